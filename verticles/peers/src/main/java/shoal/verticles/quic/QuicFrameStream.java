package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.PooledByteBufAllocator;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelHandlerContext;
import io.netty.handler.codec.quic.QuicStreamChannel;
import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.internal.buffer.BufferInternal;
import io.vertx.core.internal.net.QuicStreamInternal;
import io.vertx.core.net.QuicStream;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.peer.PooledBuffer;

/** A stream of frames on one QUIC stream. */
final class QuicFrameStream implements FrameStream {
    private static final Logger LOG = LoggerFactory.getLogger(QuicFrameStream.class);
    private static final ByteBuffer NOWHERE = ByteBuffer.allocate(0);

    private final QuicPeer peer;
    private final StreamKind kind;
    private final QuicStream stream;
    private final ChannelHandlerContext transport;

    private final Context loop;
    private final FrameDecoder decoder;
    private final ZeroCopyReads reading = new ZeroCopyReads(this::place);
    private volatile @Nullable Consumer<Frame> frames;
    private volatile ContextInternal owner;
    /** Not null while the first frame is awaited, to choose the stream's owner. On the stream's event loop. */
    private @Nullable StreamAcceptors candidates;

    private @Nullable Runnable end;
    private @Nullable Runnable close;
    private @Nullable Buffer begun;
    private volatile boolean closed;
    private volatile boolean lends;
    /** Of the frame that is being read; on the stream's event loop. */
    private @Nullable PooledBuffer filling;
    /** Of the frame that is being handled; on the owner's context. */
    private @Nullable PooledBuffer handled;

    /** Called on the stream's own event loop, with the stream paused. */
    QuicFrameStream(QuicPeer peer, StreamKind kind, QuicStream stream, Context owner) {
        this.peer = peer;
        this.kind = kind;
        this.stream = stream;
        this.owner = (ContextInternal) owner;
        this.loop = Objects.requireNonNull(Vertx.currentContext(), "not on an event loop");
        this.decoder = new FrameDecoder(kind, this::memory);
        peer.streamOpened();
        transport = ((QuicStreamInternal) stream).channelHandlerContext();
        transport.channel().config().setRecvByteBufAllocator(reading);
        ((QuicStreamInternal) stream).messageHandler(this::read);
        stream.endHandler(_ -> onOwner(this::heardEnd));
        stream.closeHandler(_ -> onOwner(this::wasClosed));
        stream.resetHandler(_ -> reset());
        stream.exceptionHandler(failure -> LOG.debug("stream {} of {}: {}", kind, peer, failure.toString()));
    }

    void limit(int payloadBytes) {
        decoder.limit(payloadBytes);
    }

    /** Hands the stream to the acceptor that wants its first frame. */
    void offerTo(StreamAcceptors acceptors) {
        candidates = acceptors;
        onFrame(_ -> {});
    }

    private void choose(StreamAcceptors acceptors, Frame first) {
        candidates = null;
        if (acceptors.choose(kind, first) instanceof StreamAcceptors.Acceptor chosen) {
            owner = (ContextInternal) chosen.owner();
            onOwner(() -> chosen.handler().accept(this));
        } else {
            refuse(ErrorCode.UNSUPPORTED, "no stream of kind " + kind + " begins with " + first.type() + " here");
        }
    }

    /** Bytes that came together with the stream's kind; they are the first to be decoded. */
    void begin(Buffer bytes) {
        begun = bytes.length() == 0 ? null : bytes.copy();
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
        onLoop(() -> {
            Buffer first = begun;
            if (first != null) {
                begun = null;
                read(first);
            }
            stream.resume();
        });
        return this;
    }

    @Override
    public FrameStream lendBulk() {
        lends = true;
        return this;
    }

    @Override
    public @Nullable PooledBuffer lease() {
        return handled;
    }

    @Override
    public FrameStream onEnd(Runnable handler) {
        end = handler;
        return this;
    }

    @Override
    public FrameStream onClose(Runnable handler) {
        close = handler;
        if (closed) {
            onOwner(handler);
        }
        return this;
    }

    @Override
    public Future<Void> send(List<Frame> small) {
        ByteBuf all = PooledByteBufAllocator.DEFAULT.directBuffer();
        small.forEach(frame -> all.writeBytes(FrameEncoder.toBytes(frame)));
        return write(all);
    }

    @Override
    public Future<Void> send(Frame frame) {
        List<ByteBuffer> parts = FrameEncoder.encode(frame);
        ByteBuf head =
                PooledByteBufAllocator.DEFAULT.directBuffer(parts.getFirst().remaining());
        head.writeBytes(parts.getFirst()); // beside bulk on the heap the transport would copy both
        return write(parts.size() == 1 ? head : Unpooled.wrappedBuffer(head, Unpooled.wrappedBuffer(parts.getLast())));
    }

    private Future<Void> write(ByteBuf bytes) {
        if (closed) {
            bytes.release();
            return Future.failedFuture(
                    new PeerRefusedException(ErrorCode.LOST, "The stream to " + peer + " is closed."));
        }
        // Vert.x keeps the transport from releasing a buffer that it has not made itself.
        return stream.write(BufferInternal.buffer(bytes)).onComplete(_ -> bytes.release());
    }

    @Override
    public boolean isFull() {
        return stream.writeQueueFull();
    }

    @Override
    public FrameStream onDrain(Runnable handler) {
        stream.drainHandler(_ -> onOwner(handler));
        return this;
    }

    @Override
    public void pause() {
        stream.pause();
    }

    @Override
    public void resume() {
        stream.resume();
    }

    /**
     * Never within the transport's read, where a bare FIN waits. Should the peer's FIN be read meanwhile, quiche forgets the stream with
     * ours unsent, and the peer's side stays open and counts against the connection's streams for good.
     */
    @Override
    public Future<Void> end() {
        if (!transport.executor().inEventLoop()) {
            return sendFin();
        }
        Promise<Void> ended = ((ContextInternal) loop).promise();
        loop.runOnContext(_ -> sendFin().onComplete(ended));
        return ended.future();
    }

    private Future<Void> sendFin() {
        var channel = (QuicStreamChannel) transport.channel();
        return stream.end().onSuccess(_ -> FinRetransmission.start(channel.parent(), channel.streamId()));
    }

    @Override
    public void refuse(ErrorCode code, String message) {
        String bounded = Bounds.abridge(message, Frame.MAX_MESSAGE_CHARACTERS);
        send(new ConnectionFrame.Refused(code, bounded)).onComplete(_ -> end());
    }

    @Override
    public void reset() {
        stream.reset(0);
        stream.abort(0);
        transport.close(); // Vert.x would first send what waits, which may be never
        ResetStreamCleanup.forget((QuicStreamChannel) transport.channel());
        onOwner(this::wasClosed);
    }

    private ByteBuffer memory(int size) {
        if (!lends) {
            return ByteBuffer.allocate(size);
        }
        PooledBuffer lease = PooledBuffer.of(size);
        filling = lease;
        return lease.bytes();
    }

    private ByteBuffer place() {
        return filling == null ? NOWHERE : decoder.place();
    }

    /** As they come from the transport; what came while the stream was paused was copied. */
    private void read(Object message) {
        if (message instanceof ByteBuf bytes) {
            try {
                decode(bytes, reading.take(bytes));
            } finally {
                bytes.release();
            }
        } else if (message instanceof BufferInternal copied) {
            decode(copied.getByteBuf(), false);
        }
    }

    /** On the stream's event loop, so that bytes are copied once at most: from the transport's buffers to the frame. */
    private void decode(ByteBuf bytes, boolean inPlace) {
        if (closed) {
            return;
        }
        try {
            if (inPlace) {
                decoder.placed(bytes.readableBytes(), this::decoded);
            } else {
                decoder.feed(bytes.nioBuffer(), this::decoded);
            }
        } catch (MalformedException malformed) {
            malformed(malformed);
        }
        if (closed) {
            letGo();
        }
    }

    private void decoded(Frame frame) {
        if (candidates != null) {
            choose(candidates, frame);
        }
        PooledBuffer lease = filling;
        filling = null;
        onOwner(() -> handle(frame, lease));
    }

    private void handle(Frame frame, @Nullable PooledBuffer lease) {
        Consumer<Frame> handler = frames;
        try {
            if (!closed && handler != null) {
                handled = lease;
                handler.accept(frame);
            }
        } catch (MalformedException malformed) {
            malformed(malformed);
        } finally {
            handled = null;
            if (lease != null) {
                lease.release();
            }
        }
    }

    private void malformed(MalformedException malformed) {
        peer.blame("sent what is no frame on a stream of kind " + kind + ": " + malformed.getMessage());
        refuse(ErrorCode.MALFORMED, malformed.getMessage() == null ? "" : malformed.getMessage());
        reset();
    }

    /** The frame that was being read will not come. On the stream's event loop. */
    private void letGo() {
        PooledBuffer lease = filling;
        filling = null;
        if (lease != null) {
            lease.release();
        }
    }

    /** QUIC frees a stream only once both sides have ended it. No owner ends one that nobody took, or one that runs one way. */
    private void heardEnd() {
        if (end != null) {
            end.run();
        } else if (candidates != null || kind == StreamKind.STAGE && !stream.isLocalCreated()) {
            end();
        }
    }

    private void wasClosed() {
        if (!closed) {
            closed = true;
            peer.streamClosed();
            if (lends) {
                onLoop(this::letGo);
            }
            if (close != null) {
                close.run();
            }
        }
    }

    private void onLoop(Runnable task) {
        if (Vertx.currentContext() == loop) {
            task.run();
        } else {
            loop.runOnContext(_ -> task.run());
        }
    }

    /** At once where the stream's event loop is the owner's too. */
    private void onOwner(Runnable task) {
        if (Vertx.currentContext() == owner) {
            task.run();
        } else if (owner.isEventLoopContext() && owner.nettyEventLoop().inEventLoop()) {
            owner.dispatch(task);
        } else {
            owner.runOnContext(_ -> task.run());
        }
    }
}
