package shoal.verticles.inferencestage;

import io.vertx.core.Vertx;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Contact;
import shoal.codec.command.Command;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.StreamKind;
import shoal.core.prefix.KvMessage;
import shoal.verticles.peer.PeerNetwork;

/**
 * Sends the keys and values of a stage to the node that stands by for it, so that little must be computed again when that takes over.
 * Nothing waits for it: while the stage decodes, frames are under way for a quarter of the time at most.
 * One event loop.
 */
final class KvBackupSender {
    private static final Logger LOG = LoggerFactory.getLogger(KvBackupSender.class);

    /** After a frame the way is left to others for so many times the time that it took. */
    private static final int PAUSE_TO_FRAME = 3;

    private static final long LEAST_PAUSE_MILLIS = 1;
    private static final long REST_STEP_MILLIS = 250;
    private static final long RETRY_MILLIS = 5000;

    /** Pages are copied out between micro-batches. Behind a prompt's long chunks, a turn may copy so much for each millisecond that it has waited. */
    private static final long BYTES_PER_WAITED_MILLI = 64 << 10;

    private static final long MOST_BATCH_BYTES = 32 << 20;

    private final Vertx vertx;
    private final PeerNetwork endpoint;
    private final ComputeThread compute;
    private final PipelineStage stage;

    private @Nullable Contact target;
    private volatile @Nullable KvBackupStream stream;
    private boolean busy;

    /** Whether something has happened since the last batch was begun. */
    private boolean hasNews;

    /** For the computing thread's next turn, in order. */
    private final Queue<Runnable> told = new ConcurrentLinkedQueue<>();

    KvBackupSender(Vertx vertx, PeerNetwork endpoint, ComputeThread compute, PipelineStage stage) {
        this.vertx = vertx;
        this.endpoint = endpoint;
        this.compute = compute;
        this.stage = stage;
    }

    /** This node stands by from now on; null for none. */
    void to(@Nullable Contact node, Command.ExecuteTask task) {
        if (Objects.equals(node, target)) {
            return;
        }
        end();
        target = node;
        open(task);
    }

    private void open(Command.ExecuteTask task) {
        Contact node = target;
        if (node == null || node.id().equals(endpoint.nodeId())) {
            return;
        }
        endpoint.connect(node)
                .compose(peer -> peer.open(StreamKind.STAGE))
                .onSuccess(opened -> {
                    if (target != node) {
                        opened.end();
                        return;
                    }
                    told.add(stage::copyAnew);
                    stream = new KvBackupStream(
                            vertx,
                            opened,
                            window -> wanted(node, window, task),
                            refusal -> refused(node, refusal),
                            () -> closed(node, task));
                    look(task);
                })
                .onFailure(failure -> {
                    LOG.debug("no copies to {}: {}", node, failure.getMessage());
                    retry(node, task);
                });
    }

    private void wanted(Contact node, KvMessage.Window window, Command.ExecuteTask task) {
        if (target == node) {
            told.add(() -> stage.copies().take(window));
            look(task);
        }
    }

    private void catchUp() {
        while (told.poll() instanceof Runnable next) {
            next.run();
        }
    }

    private void disconnect() {
        stream = null;
        told.add(stage.copies()::close);
        compute.execute(this::catchUp);
    }

    private void closed(Contact node, Command.ExecuteTask task) {
        if (target == node) {
            disconnect();
            retry(node, task);
        }
    }

    private void retry(Contact node, Command.ExecuteTask task) {
        vertx.setTimer(RETRY_MILLIS, _ -> {
            if (target == node && stream == null) {
                open(task);
            }
        });
    }

    private void refused(Contact node, ConnectionFrame.Refused refusal) {
        if (target == node) {
            LOG.info(
                    "{} takes no copies of layers {}: {}", target, stage.stage().range(), refusal.message());
            end();
        }
    }

    /** Sends what is new, if nothing is under way. */
    void look(Command.ExecuteTask task) {
        KvBackupStream open = stream;
        hasNews = busy;
        if (open == null || busy) {
            return;
        }
        busy = true;
        long askedNanos = System.nanoTime();
        compute.runNext(() -> {
                    catchUp();
                    return stage.nextCopies(
                            task,
                            stage.stage().arithmetic().text(),
                            stream != open
                                    ? 0
                                    : Math.clamp(
                                            millisSince(askedNanos) * BYTES_PER_WAITED_MILLI, 1, MOST_BATCH_BYTES));
                })
                .onFailure(failure -> {
                    busy = false;
                    LOG.warn("layers {} are not copied: {}", stage.stage().range(), failure.toString());
                    end();
                })
                .onSuccess(batch -> {
                    if (batch.frames().isEmpty() || stream != open) {
                        busy = false;
                        if (hasNews) {
                            look(task);
                        }
                        return;
                    }
                    long begun = System.nanoTime();
                    open.send(batch.frames())
                            .onComplete(_ -> rest(batch.isBusy() ? PAUSE_TO_FRAME * millisSince(begun) : 0, task));
                });
    }

    /** The rest ends early once the stage falls idle, since a finished turn's mirror waits for its last pages. */
    private void rest(long millis, Command.ExecuteTask task) {
        vertx.setTimer(Math.clamp(millis, LEAST_PAUSE_MILLIS, REST_STEP_MILLIS), _ -> {
            if (millis > REST_STEP_MILLIS && (hasNews || !compute.isIdle())) {
                hasNews = false;
                rest(millis - REST_STEP_MILLIS, task);
            } else {
                busy = false;
                look(task);
            }
        });
    }

    private static long millisSince(long nanos) {
        return (System.nanoTime() - nanos) / 1_000_000;
    }

    /** The stage has no KV backup any more. */
    void end() {
        target = null;
        KvBackupStream open = stream;
        if (open != null) {
            disconnect();
            open.end();
        }
    }
}
