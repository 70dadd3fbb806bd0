package shoal.verticles.inferencestage;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.util.ArrayList;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.wire.Urgency;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.driver.BackoffTimer;

/**
 * Has the open stages measured for some milliseconds now and then, while nothing else computes: every two seconds at first, then less
 * often, and after the first few never for more than 0.2 % of a core, and only while a coordinator asks for the figures. In between,
 * weights that were fetched settle in large pages, and new groups warm up. It also tells the machine whether answers run here.
 * One event loop.
 */
final class IdleSpeedSampler {
    private static final Logger LOG = LoggerFactory.getLogger(IdleSpeedSampler.class);
    private static final long LOOK_MILLIS = 250;

    /** So long after work ended there may be more of it. */
    private static final long QUIET_NANOS = 400_000_000;

    /** A client's next request, or the next turn of this stage, mostly comes within this time. */
    private static final long ANSWERING_NANOS = 1_500_000_000;

    private static final long FIRST_PAUSE_NANOS = 2_000_000_000L;
    private static final long LAST_PAUSE_NANOS = 10_000_000_000L;
    private static final int PAUSE_TO_SLICE = 100;

    /** The same after the first slices, for each thread that computes. */
    private static final int LATER_PAUSE_TO_SLICE = 500;

    /** So many slices are taken at the first pace. */
    private static final int FIRST_SLICES = 8;

    /** The first slice may take seconds, for the JIT compiler and the disk. So many follow soon, however long they take. */
    private static final int PROMPT_SLICES = 4;

    private final ComputeThread compute;
    private final StageRegistry host;
    private final CommandBus bus;
    private final List<Runnable> putOff = new ArrayList<>();
    private final BackoffTimer pulse;
    private int working;
    private boolean idling; // Whether a task of this class is on the computing thread.
    private boolean hasAnswered;
    private boolean answersHere;
    private boolean answersAnywhere;
    private int taken;
    private long workedNanos;
    private long nextNanos;

    IdleSpeedSampler(Vertx vertx, ComputeThread compute, StageRegistry host, CommandBus bus) {
        this.bus = bus;
        this.compute = compute;
        this.host = host;
        workedNanos = System.nanoTime();
        nextNanos = workedNanos;
        pulse = new BackoffTimer(vertx, LOOK_MILLIS, LAST_PAUSE_NANOS / 1_000_000, this::look);
        bus.listen(BusAddresses.UNDER_WAY, work -> {
            answersAnywhere = work.contains(Urgency.NOW);
            pulse.wake();
        });
    }

    /** Other stages are open than before: what they give is looked at soon. */
    void opened() {
        taken = 0;
        nextNanos = System.nanoTime();
        pulse.wake();
    }

    /** Work waits for the computing thread. */
    void workBegins() {
        if (working++ == 0 && System.nanoTime() - workedNanos > QUIET_NANOS) {
            bus.tell(BusAddresses.BUSY, new LifecycleMessage.Busy());
        }
        if (!answersHere) {
            answersHere = true;
            hasAnswered = true;
            bus.tell(BusAddresses.ANSWERING, true);
            pulse.wake();
        }
    }

    /** Whether an answer may need the computing thread at any moment. A stage's turn can be many seconds away while others prefill a prompt. */
    boolean isNeededForAnswers() {
        return answersHere || answersAnywhere && hasAnswered && !host.isIdle();
    }

    /** Runs it once no answer needs the computing thread. */
    void afterAnswers(Runnable task) {
        putOff.add(task);
        pulse.wake();
    }

    void workEnds() {
        working--;
        workedNanos = System.nanoTime();
        host.worked();
    }

    /** Returns whether there is or may soon be something to do. */
    private boolean look() {
        long now = System.nanoTime();
        if (answersHere && working == 0 && now - workedNanos > ANSWERING_NANOS) {
            answersHere = false;
            bus.tell(BusAddresses.ANSWERING, false);
        }
        if (working > 0 || idling || now - workedNanos < QUIET_NANOS || now - host.helpedNanos() < QUIET_NANOS) {
            return true;
        }
        if (isNeededForAnswers()) {
            if (host.withColdGroup() != null) { // Its next answer would pay for the cold code.
                idle(host::warmGroup).onSuccess(_ -> look());
            }
            return true;
        }
        if (!putOff.isEmpty()) {
            putOff.removeFirst().run();
            return true;
        }
        if (!host.hasStages()) {
            return false;
        }
        if (taken > 0 && hasAnswered) {
            taken = Math.max(taken, host.speedMeter().samples()); // Answers measure it too.
        }
        if (now - nextNanos >= 0 && (taken < FIRST_SLICES || host.speedMeter().takeWishForSpeeds())) {
            idle(host.speedMeter()::measure).onComplete(_ -> {
                long took = System.nanoTime() - now;
                long pause = ++taken < FIRST_SLICES ? FIRST_PAUSE_NANOS : LAST_PAUSE_NANOS;
                long factor = taken < PROMPT_SLICES
                        ? 1
                        : taken < FIRST_SLICES ? PAUSE_TO_SLICE : (long) LATER_PAUSE_TO_SLICE * host.threads();
                nextNanos = System.nanoTime() + Math.max(pause, factor * took);
            });
        } else if (host.isUnsettled(now)) {
            idle(host::settle);
        } else if (host.withColdGroup() != null) {
            idle(host::warmGroup).onSuccess(_ -> look());
        } else {
            return taken < FIRST_SLICES;
        }
        return true;
    }

    /** Does a little on the computing thread; that is no work that more of is likely to follow. */
    private Future<?> idle(Runnable task) {
        idling = true;
        return compute.run(() -> {
                    task.run();
                    return null;
                })
                .onFailure(failure -> LOG.debug("what is done when nothing else is failed: {}", failure.toString()))
                .onComplete(_ -> idling = false);
    }
}
