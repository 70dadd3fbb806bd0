package shoal.verticles.quic;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.internal.ContextInternal;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.LivenessFrame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.peer.PooledBuffer;

/**
 * One end of a stream within the process. Frames are encoded and decoded as on the wire, so each side owns its buffers and the same limits
 * hold. The small, immutable ones of each token and heartbeat pass as they are. Both ends share one lock, under which no handler runs.
 */
final class LoopbackStream implements FrameStream {
    private static final int WINDOW_BYTES = 1 << 20;

    /** What a frame that is not encoded counts against the window. */
    private static final int SMALL_FRAME_BYTES = 64;

    private final LoopbackPeer peer;
    private final StreamKind kind;
    private final Object lock;
    private final ArrayDeque<Sent> inbox = new ArrayDeque<>();
    private final FrameDecoder decoder;
    private volatile ContextInternal owner;
    private volatile @Nullable Consumer<Frame> frames;
    private volatile @Nullable Runnable end;
    private volatile @Nullable Runnable close;
    private volatile @Nullable Runnable drain;
    private LoopbackStream other = this;
    private boolean isTaken;
    private boolean paused;
    private boolean ended;
    private boolean hasHeardEnd;
    private boolean closed;
    private long waitingBytes;

    /**
     * @param frame null for the end
     * @param delivered null if the sender was not kept waiting
     */
    private record Sent(
            @Nullable Frame frame, int bytes, @Nullable Promise<Void> delivered) {}

    private LoopbackStream(LoopbackPeer peer, StreamKind kind, ContextInternal owner, Object lock) {
        this.peer = peer;
        this.kind = kind;
        this.owner = owner;
        this.lock = lock;
        decoder = new FrameDecoder(kind);
    }

    /** Returns the opener's end. The other goes to its acceptor with the first frame. */
    static LoopbackStream open(LoopbackPeer peer, StreamKind kind, ContextInternal owner) {
        var lock = new Object();
        var near = new LoopbackStream(peer, kind, owner, lock);
        near.isTaken = true;
        near.other = new LoopbackStream(peer, kind, owner, lock);
        near.other.other = near;
        return near;
    }

    @Override
    public PeerConnection peer() {
        return peer;
    }

    @Override
    public Context context() {
        return owner;
    }

    @Override
    public FrameStream onFrame(Consumer<Frame> handler) {
        frames = handler;
        resume();
        return this;
    }

    @Override
    public FrameStream lendBulk() {
        return this;
    }

    @Override
    public @Nullable PooledBuffer lease() {
        return null;
    }

    @Override
    public FrameStream onEnd(Runnable handler) {
        end = handler;
        return this;
    }

    @Override
    public FrameStream onClose(Runnable handler) {
        synchronized (lock) {
            close = handler;
            if (closed) {
                later(this::tellClose);
            }
        }
        return this;
    }

    @Override
    public FrameStream onDrain(Runnable handler) {
        drain = handler;
        return this;
    }

    @Override
    public Future<Void> send(List<Frame> small) {
        return Future.all(small.stream().map(this::send).toList()).mapEmpty();
    }

    @Override
    public Future<Void> send(Frame frame) {
        byte[] bytes = passesAsItIs(frame) ? null : FrameEncoder.toBytes(frame);
        Promise<Void> sent = owner.owner().promise();
        boolean waits;
        synchronized (lock) {
            if (closed || ended) {
                return Future.failedFuture(
                        new PeerRefusedException(ErrorCode.LOST, "The stream to " + peer + " is closed."));
            }
            waits = isFull();
            if (bytes == null) {
                other.take(new Sent(frame, SMALL_FRAME_BYTES, waits ? sent : null));
            } else {
                other.decoder.feed(
                        ByteBuffer.wrap(bytes), copy -> other.take(new Sent(copy, bytes.length, waits ? sent : null)));
            }
        }
        if (!waits) {
            sent.complete();
        }
        return sent.future();
    }

    private boolean passesAsItIs(Frame frame) {
        return kind == StreamKind.STAGE
                ? frame instanceof BatchFrame.TokenBatch || frame instanceof BatchFrame.TokensSampled
                : kind == StreamKind.WATCH
                        && (frame instanceof LivenessFrame.Beat
                                || frame instanceof LivenessFrame.BeatBack
                                || frame instanceof LivenessFrame.AskLease
                                || frame instanceof LivenessFrame.Lease);
    }

    @Override
    public boolean isFull() {
        synchronized (lock) {
            return other.waitingBytes > WINDOW_BYTES;
        }
    }

    @Override
    public void pause() {
        synchronized (lock) {
            paused = true;
        }
    }

    @Override
    public void resume() {
        synchronized (lock) {
            paused = false;
            if (!inbox.isEmpty()) {
                later(this::deliver);
            }
        }
    }

    @Override
    public Future<Void> end() {
        synchronized (lock) {
            if (!other.isTaken) {
                reset();
            } else if (!ended && !closed) {
                ended = true;
                other.take(new Sent(null, 0, null));
                closeIfOver();
            }
        }
        return Future.succeededFuture();
    }

    @Override
    public void refuse(ErrorCode code, String message) {
        send(new ConnectionFrame.Refused(code, Bounds.abridge(message, Frame.MAX_MESSAGE_CHARACTERS)));
        end();
    }

    @Override
    public void reset() {
        synchronized (lock) {
            markClosed();
        }
        // What was sent before is handled first, as it would be after a round trip.
        other.later(() -> {
            synchronized (lock) {
                other.markClosed();
            }
        });
    }

    /** Under the lock. */
    private void take(Sent sent) {
        if (!isTaken && sent.frame() instanceof Frame first) {
            isTaken = true;
            StreamAcceptors.Acceptor acceptor = peer.acceptors().choose(kind, first);
            owner = acceptor == null ? owner : (ContextInternal) acceptor.owner();
            Consumer<FrameStream> handler = acceptor != null
                    ? acceptor.handler()
                    : stream -> stream.onFrame(_ -> {})
                            .refuse(ErrorCode.UNSUPPORTED, "it takes no such stream of kind " + kind);
            later(() -> handler.accept(this));
        }
        inbox.add(sent);
        waitingBytes += sent.bytes();
        later(closed ? this::discard : this::deliver);
    }

    private void deliver() {
        while (true) {
            Consumer<Frame> handler = frames;
            Sent next;
            synchronized (lock) {
                if (paused || closed || handler == null || inbox.isEmpty()) {
                    return;
                }
                next = inbox.remove();
                boolean wasFull = other.isFull();
                waitingBytes -= next.bytes();
                if (wasFull && !other.isFull() && other.drain instanceof Runnable drained) {
                    other.later(drained);
                }
            }
            if (next.delivered() != null) {
                next.delivered().complete();
            }
            if (next.frame() == null) {
                heardEnd();
            } else {
                handle(handler, next.frame());
            }
        }
    }

    private void handle(Consumer<Frame> handler, Frame frame) {
        try {
            handler.accept(frame);
        } catch (MalformedException malformed) {
            refuse(ErrorCode.MALFORMED, String.valueOf(malformed.getMessage()));
            reset();
        }
    }

    private void heardEnd() {
        if (end instanceof Runnable handler) {
            handler.run();
        }
        synchronized (lock) {
            hasHeardEnd = true;
            closeIfOver();
        }
    }

    /** Under the lock. */
    private void closeIfOver() {
        if (ended && hasHeardEnd) {
            markClosed();
        }
    }

    /** Under the lock. */
    private void markClosed() {
        if (!closed) {
            closed = true;
            later(this::discard);
            later(this::tellClose);
        }
    }

    private void discard() {
        List<Sent> lost;
        synchronized (lock) {
            lost = List.copyOf(inbox);
            inbox.clear();
            waitingBytes = 0;
        }
        lost.stream()
                .map(Sent::delivered)
                .filter(Objects::nonNull)
                .forEach(waiting -> waiting.fail(new PeerRefusedException(ErrorCode.LOST, "The stream was reset.")));
    }

    private void tellClose() {
        Runnable handler = close;
        close = null;
        if (handler != null) {
            handler.run();
        }
    }

    private void later(Runnable task) {
        owner.runOnContext(_ -> task.run());
    }
}
