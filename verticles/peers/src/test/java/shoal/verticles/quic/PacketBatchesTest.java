package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import io.netty.channel.Channel;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.channel.socket.DatagramPacket;
import io.netty.channel.unix.SegmentedDatagramPacket;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.FrameStream;

/** Counts what 16 MiB cost between two real endpoints. On loopback they are about 1,030 packets. */
final class PacketBatchesTest {
    private static final Hash256 ROOT = Hash256.ZERO;
    private static final int PIECES = 16;
    private static final int PACKETS = (PIECES << 20) / UdpTuning.LOOPBACK_PAYLOAD_BYTES;

    private final Vertx vertx = Vertx.vertx(new VertxOptions().setPreferNativeTransport(true));
    private final List<QuicEndpoint> opened = new ArrayList<>();
    private final Counter atSocket = new Counter();
    private final Counter atCodec = new Counter();

    private static final class Counter extends ChannelDuplexHandler {
        final AtomicInteger read = new AtomicInteger();
        final AtomicInteger written = new AtomicInteger();
        final AtomicInteger refused = new AtomicInteger();
        volatile boolean refusesRuns;

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            read.incrementAndGet();
            context.fireChannelRead(message);
        }

        @Override
        public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
            if (refusesRuns && message instanceof SegmentedDatagramPacket) {
                ((DatagramPacket) message).release();
                refused.incrementAndGet();
                promise.setFailure(new IOException("sendmmsg(..) failed: Invalid argument"));
            } else {
                written.incrementAndGet();
                context.write(message, promise);
            }
        }
    }

    @BeforeEach
    void requireLinux() {
        assumeTrue(vertx.isNativeTransportEnabled(), "only Linux has segmentation offload");
    }

    @AfterEach
    void close() {
        opened.forEach(endpoint -> BlockingWait.await(endpoint.close().otherwiseEmpty()));
        BlockingWait.await(vertx.close());
    }

    @Test
    void theSystemAndNettyHandleRunsAndNotEachPacket() throws InterruptedException {
        transfer();
        assertTrue(atSocket.written.get() < PACKETS / 2, atSocket.written + " writes");
        assertTrue(atCodec.read.get() < PACKETS * 3 / 4, atCodec.read + " reads");
    }

    @Test
    void aSystemThatRefusesRunsGetsSinglePackets() throws InterruptedException {
        atSocket.refusesRuns = true;
        transfer();
        assertTrue(atSocket.refused.get() > 0 && atSocket.refused.get() <= 4, atSocket.refused + " refusals");
    }

    private QuicEndpoint open(Consumer<Channel> sockets) {
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0), List.of(), Role.NODE, "llama", null, "test", Protocol.CURRENT);
        opened.add(BlockingWait.await(QuicEndpoint.open(vertx, Identity.create(), settings, sockets)));
        return opened.getLast();
    }

    private void transfer() throws InterruptedException {
        var piece = new byte[1 << 20];
        new Random(7).nextBytes(piece);
        QuicEndpoint server = open(socket -> socket.pipeline().addFirst(atSocket));
        server.onStream(
                StreamKind.PIECES,
                stream -> stream.onFrame(_ -> stream.send(new PieceFrame.PieceData(ROOT, 0, ByteBuffer.wrap(piece)))));
        var socket = new AtomicReference<Channel>();
        QuicEndpoint client = open(socket::set);
        String diallingCodec = socket.get().pipeline().lastContext().name();
        socket.get().pipeline().addBefore(diallingCodec, null, atCodec);

        FrameStream stream =
                BlockingWait.await(client.connect(server.contact()).compose(peer -> peer.open(StreamKind.PIECES)));
        BlockingQueue<Frame> arrived = new LinkedBlockingQueue<>();
        stream.onFrame(arrived::add);
        for (int i = 0; i < PIECES; i++) {
            stream.send(new PieceFrame.RequestPiece(ROOT, 0, 64));
        }
        for (int i = 0; i < PIECES; i++) {
            assertEquals(new PieceFrame.PieceData(ROOT, 0, ByteBuffer.wrap(piece)), arrived.poll(30, TimeUnit.SECONDS));
        }
    }
}
