package shoal.verticles.scrub;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import shoal.codec.base.Hash256;
import shoal.codec.wire.Urgency;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.store.CorruptPieces;
import shoal.verticles.store.PieceVerifier;

/**
 * Hashes the pieces in use on one worker: those that this process has not hashed yet as soon as no answer is in the way, and all of them
 * again now and then while the machine is idle. It publishes all damage that is found in the store, by whomever.
 */
public final class ScrubVerticle extends VerticleBase {
    public static final Duration INTERVAL = Duration.ofHours(1);

    private static final Logger LOG = LoggerFactory.getLogger(ScrubVerticle.class);

    /** The pause after a pass is at least this multiple of its work, which bounds the cost for large models on slow disks. */
    private static final int PAUSE_TO_WORK = 500;

    private static final long RETRY_MILLIS = 1_000;
    /** A first request most likely comes at once. */
    private static final Duration QUIET = Duration.ofSeconds(1);
    /** A machine that is never quiet must find damage too. */
    private static final Duration MOST_YIELDED = Duration.ofSeconds(20);

    /** From then on, the pause after a step beside answers is this multiple of its work. */
    private static final int PAUSE_TO_WORK_BESIDE_ANSWERS = 9;

    /** Damage is often found piece by piece, and one warning is enough for all of them. */
    private static final long QUIET_MILLIS = 60_000;

    private final Set<Hash256> reported = ConcurrentHashMap.newKeySet();
    private final CommandBus bus;
    private final PieceVerifier integrity;
    private final BooleanSupplier idle;
    private Predicate<Duration> quiet = _ -> true;
    private long yieldsUntilNanos;
    private final Duration interval;
    private boolean checking;
    private boolean checkAgain;
    private boolean stopped;
    private boolean answering; // Whether any machine computes answers, or fetches what they wait for.

    /** @param idle whether nothing computes now; it must not block */
    public ScrubVerticle(CommandBus bus, PieceVerifier integrity, BooleanSupplier idle, Duration interval) {
        this.bus = bus;
        this.integrity = integrity;
        this.idle = idle;
        this.interval = interval;
    }

    /**
     * Call it before the verticle is deployed.
     *
     * @param given whether nothing was loaded or computed for so long; it must not block
     */
    public ScrubVerticle yieldingUnless(Predicate<Duration> given) {
        quiet = given;
        return this;
    }

    @Override
    public Future<?> start() {
        bus.listen(BusAddresses.UNDER_WAY, work -> answering = work.contains(Urgency.NOW));
        integrity.onDamage(this::publish);
        integrity.onUnchecked(() -> context.runOnContext(_ -> {
            if (!checking) {
                yieldsUntilNanos = System.nanoTime() + MOST_YIELDED.toNanos();
            }
            checkUnchecked();
        }));
        vertx.setTimer(interval.toMillis(), _ -> beginPass());
        yieldsUntilNanos = System.nanoTime();
        checkUnchecked();
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        stopped = true;
        integrity.onUnchecked(() -> {});
        return Future.succeededFuture();
    }

    private void publish(CorruptPieces damage) {
        Hash256 root = damage.file().piecesRoot();
        boolean isNews = reported.add(root);
        if (isNews) {
            vertx.setTimer(QUIET_MILLIS, _ -> reported.remove(root));
        }
        LOG.atLevel(isNews ? Level.WARN : Level.DEBUG)
                .log(
                        "{}. Shoal fetches what it needs again. Check this disk; if no source has the file, replace it.",
                        damage.describe());
        bus.tell(
                BusAddresses.FILE_DAMAGED,
                new TransferMessage.FileDamaged(damage.file(), damage.path(), damage.usedAs(), damage.wasInUse()));
    }

    private void checkUnchecked() {
        if (checking || stopped) {
            checkAgain = true;
            return;
        }
        checking = true;
        checkAgain = false;
        boolean yields = System.nanoTime() - yieldsUntilNanos < 0 && (answering || !quiet.test(QUIET));
        (yields ? vertx.timer(QUIET.toMillis() / 4).map(true) : checkSome()).onSuccess(more -> {
            checking = false;
            if (more || checkAgain) {
                checkUnchecked();
            }
        });
    }

    private Future<Boolean> checkSome() {
        long begun = System.nanoTime();
        return step(integrity::checkUnchecked)
                .compose(more -> more && answering
                        ? vertx.timer(1 + PAUSE_TO_WORK_BESIDE_ANSWERS * (System.nanoTime() - begun) / 1_000_000)
                                .map(true)
                        : Future.succeededFuture(more));
    }

    private void beginPass() {
        step(() -> {
                    integrity.beginPass();
                    return true;
                })
                .onSuccess(_ -> goOnWithPass(0));
    }

    private void goOnWithPass(long workedNanos) {
        if (stopped) {
            return;
        }
        if (answering || !idle.getAsBoolean()) {
            vertx.setTimer(RETRY_MILLIS, _ -> goOnWithPass(workedNanos));
            return;
        }
        long begun = System.nanoTime();
        step(integrity::checkDue).onSuccess(more -> {
            if (more) {
                goOnWithPass(workedNanos + System.nanoTime() - begun);
            } else if (!stopped) {
                vertx.setTimer(
                        Math.max(interval.toMillis(), PAUSE_TO_WORK * workedNanos / 1_000_000), _ -> beginPass());
            }
        });
    }

    /** A step fails if its file is closed meanwhile. Other files may still wait then. */
    private Future<Boolean> step(Callable<Boolean> work) {
        return vertx.executeBlocking(work, false).recover(failure -> {
            LOG.debug("pieces were not checked: {}", failure.toString());
            return stopped
                    ? Future.succeededFuture(false)
                    : vertx.timer(RETRY_MILLIS).map(true);
        });
    }
}
