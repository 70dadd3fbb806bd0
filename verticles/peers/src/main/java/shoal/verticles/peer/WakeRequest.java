package shoal.verticles.peer;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.StreamKind;

/** Tells a coordinator that a request needs its nodes, so that it wakes those that sleep. */
public final class WakeRequest {
    /** A coordinator gives up sooner. */
    private static final long LIMIT_SECONDS = 75;

    private WakeRequest() {}

    /**
     * Completes with true when nodes were woken and the swarm is ready, and with false in every other case.
     *
     * @param waits is told why the request waits
     */
    public static Future<Boolean> send(PeerConnection coordinator, Consumer<String> waits) {
        return coordinator
                .open(StreamKind.WAKE)
                .compose(stream -> {
                    Promise<Boolean> done = Promise.promise();
                    stream.onClose(() -> done.tryComplete(false));
                    stream.onFrame(frame -> {
                        if (frame instanceof LivenessFrame.WakingNodes(String reason)) {
                            waits.accept(reason);
                        } else {
                            done.tryComplete(frame instanceof LivenessFrame.WakeDone(boolean isReady) && isReady);
                        }
                    });
                    stream.send(new LivenessFrame.NeedNodes()).onSuccess(_ -> stream.end());
                    return done.future()
                            .timeout(LIMIT_SECONDS, TimeUnit.SECONDS)
                            .onFailure(_ -> stream.reset());
                })
                .otherwise(false);
    }
}
