package shoal.verticles.torrent.utp;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static shoal.verticles.client.BlockingWait.await;
import static shoal.verticles.torrent.spi.RecordingSwarm.awaitOn;
import static shoal.verticles.torrent.spi.RecordingSwarm.on;

import io.vertx.core.Context;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Objects;
import java.util.SplittableRandom;
import java.util.concurrent.ExecutionException;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Endpoint;
import shoal.core.utp.UtpPacket;
import shoal.verticles.torrent.spi.ByteStream;
import shoal.verticles.torrent.udp.UdpSocket;

class UtpEndpointTest {
    private final Vertx vertx = Vertx.vertx();
    private final Context context = vertx.getOrCreateContext();
    private final List<UdpSocket> sockets = new ArrayList<>();

    @AfterEach
    void close() {
        await(vertx.close());
        sockets.forEach(UdpSocket::close);
    }

    private UtpEndpoint endpoint(@Nullable Consumer<ByteStream> acceptor) throws IOException {
        sockets.add(new UdpSocket(context, new InetSocketAddress("127.0.0.1", 0)));
        return new UtpEndpoint(context, sockets.getLast(), acceptor);
    }

    private ByteStream dialFirst() throws Exception {
        return awaitOn(
                context,
                () -> endpoint(null)
                        .dial(new Endpoint("127.0.0.1", sockets.getFirst().port())));
    }

    @Test
    void anEchoComesBackWholeAndTheEndIsTold() throws Exception {
        UtpEndpoint server = on(
                context,
                () -> endpoint(stream -> stream.onBytes(bytes -> stream.write(
                        ByteBuffer.allocate(bytes.remaining()).put(bytes).flip()))));
        ByteStream stream = dialFirst();
        var sent = new byte[2_000_000];
        new SplittableRandom(1).nextBytes(sent);
        var echoed = new ByteWriter();
        awaitOn(context, () -> {
            Promise<Void> whole = Promise.promise();
            stream.onBytes(bytes -> {
                if (echoed.putBytes(bytes).size() == sent.length) {
                    whole.complete();
                }
            });
            return stream.write(ByteBuffer.wrap(sent)).compose(_ -> whole.future());
        });
        assertArrayEquals(sent, echoed.toBytes());
        assertEquals("closed the connection", awaitOn(context, () -> {
            Promise<String> reason = Promise.promise();
            stream.onClose(reason::complete);
            server.close();
            return reason.future();
        }));
        assertThrows(ExecutionException.class, () -> awaitOn(context, () -> stream.write(ByteBuffer.allocate(1))));
    }

    @Test
    void anEndpointThatOnlyDialsRefusesAtOnce() throws Exception {
        on(context, () -> endpoint(null));
        assertEquals(
                "refuses uTP",
                Objects.requireNonNull(assertThrows(ExecutionException.class, this::dialFirst)
                                .getCause())
                        .getMessage());
    }

    @Test
    void aProtocolThatThrowsDoesNotSilenceTheOthersOnItsSocket() throws Exception {
        on(context, () -> {
            sockets.add(new UdpSocket(context, new InetSocketAddress("127.0.0.1", 0)));
            sockets.getFirst().add((_, _) -> {
                throw new IllegalStateException("a test's fault");
            });
            return new UtpEndpoint(context, sockets.getFirst(), _ -> {});
        });
        assertEquals(ByteStream.Transport.UTP, dialFirst().transport());
    }

    @Test
    void oneHostHasOnlySomeOfTheHalfOpenPlaces() throws Exception {
        on(context, () -> endpoint(_ -> {}));
        try (var caller = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            caller.connect(InetAddress.getLoopbackAddress(), sockets.getFirst().port());
            caller.setSoTimeout(60_000);
            ByteBuffer none = ByteBuffer.allocate(0);
            // The loop is busy meanwhile, so no place is given up for its age.
            on(context, () -> {
                for (int i = 0; i < 65; i++) {
                    byte[] syn = new UtpPacket(UtpPacket.Type.SYN, 2 * i, 0, 0, 0, 1, 0, none, none)
                            .writeTo(ByteBuffer.allocate(UtpPacket.HEADER_BYTES))
                            .array();
                    caller.send(new DatagramPacket(syn, syn.length));
                }
                return null;
            });
            var types = new ArrayList<UtpPacket.Type>();
            while (types.size() < 65) {
                var answer = new DatagramPacket(new byte[UtpPacket.HEADER_BYTES], UtpPacket.HEADER_BYTES);
                caller.receive(answer);
                types.add(UtpPacket.parse(ByteBuffer.wrap(answer.getData())).type());
            }
            assertEquals(1, Collections.frequency(types, UtpPacket.Type.RESET));
        }
    }
}
