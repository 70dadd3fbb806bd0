package shoal.verticles.inferencestage;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.prefix.KvMessage;
import shoal.core.swarm.PacedFrames;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.FrameStream;

/** The stream from a stage to its spare. Across a network it forms no queue. One event loop. */
final class KvBackupStream {
    private final FrameStream stream;
    private final @Nullable StateMachineDriver<PacedFrames.Input, PacedFrames.Effect> paced;
    private Promise<Void> arrival = Promise.promise();

    KvBackupStream(
            Vertx vertx,
            FrameStream stream,
            Consumer<KvMessage.Window> wanted,
            Consumer<ConnectionFrame.Refused> refused,
            Runnable closed) {
        this.stream = stream;
        paced = stream.peer().crossesNetwork()
                ? new StateMachineDriver<>(
                        vertx,
                        new PacedFrames(StateMachineDriver.nowNanos()),
                        new PacedFrames.Input.Tick(),
                        this::carryOut)
                : null;
        stream.onFrame(frame -> {
            if (frame instanceof ConnectionFrame.Refused refusal) {
                refused.accept(refusal);
            } else if (KvMessage.isIn(frame) && KvMessage.of(frame) instanceof KvMessage.Window window) {
                wanted.accept(window);
            } else if (frame instanceof KvCacheFrame.SliceTaken && paced != null) {
                paced.feed(new PacedFrames.Input.Taken());
            }
        });
        stream.onClose(() -> {
            stop();
            closed.run();
        });
    }

    /** The frames' bulk buffers must stay as they are until the future completes. */
    Future<Void> send(List<Frame> frames) {
        if (paced == null) {
            Future<Void> sent = Future.succeededFuture();
            for (Frame frame : frames) {
                sent = sent.compose(_ -> stream.send(frame));
            }
            return sent;
        }
        Future<Void> arrived = arrival.future();
        for (Frame frame : frames) {
            paced.feed(new PacedFrames.Input.Queue(frame));
        }
        return arrived;
    }

    private void carryOut(PacedFrames.Effect effect) {
        switch (effect) {
            case PacedFrames.Effect.Send(KvCacheFrame.CopySlice slice) -> stream.send(slice);
            case PacedFrames.Effect.Arrived() -> {
                Promise<Void> arrived = arrival;
                arrival = Promise.promise();
                arrived.tryComplete();
            }
        }
    }

    void end() {
        stop();
        stream.end();
    }

    private void stop() {
        if (paced != null) {
            paced.stop();
            arrival.tryFail("the stream has ended");
        }
    }
}
