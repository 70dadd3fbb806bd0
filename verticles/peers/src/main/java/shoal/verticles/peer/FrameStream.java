package shoal.verticles.peer;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;

/**
 * A stream that carries frames in both directions. Handlers run on the context that owns the stream: the one that opened it, or the one
 * that registered for its kind. Frames are held back until {@link #onFrame} is set.
 */
public interface FrameStream {
    PeerConnection peer();

    /** Where handlers run. */
    Context context();

    /** Takes each frame as it comes; a frame's buffers are the taker's, but for those that are {@link #lendBulk lent}. */
    FrameStream onFrame(Consumer<Frame> handler);

    /** From now on the bytes of pieces lie in memory that is lent: they are valid until the handler returns, unless retained. */
    FrameStream lendBulk();

    /** What the bytes of the piece that is being handled lie in; null where they are the handler's. */
    @Nullable PooledBuffer lease();

    /** The peer has sent its last frame. */
    FrameStream onEnd(Runnable handler);

    /** The stream is gone, in whatever way; called once. */
    FrameStream onClose(Runnable handler);

    /** Queues small frames as one, so that they share a datagram: each costs both sides as much as 16 KB of a file. */
    Future<Void> send(List<Frame> small);

    /** Queues a frame. The frame's bulk buffer must stay as it is until the future completes. */
    Future<Void> send(Frame frame);

    /** Whether so much is queued that the sender should wait for {@link #onDrain}. */
    boolean isFull();

    FrameStream onDrain(Runnable handler);

    void pause();

    void resume();

    /** No further frame will be sent; the peer's may still come. */
    Future<Void> end();

    /** Sends a last frame that says why, and ends. */
    void refuse(ErrorCode code, String message);

    /** Gives up both directions at once, and fails what waits to be sent. */
    void reset();
}
