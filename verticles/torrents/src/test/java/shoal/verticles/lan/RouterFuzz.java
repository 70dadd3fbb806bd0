package shoal.verticles.lan;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpRequest;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import shoal.verticles.fuzz.Fuzzed;

/** What a router answers by PCP and NAT-PMP. It is a socket of this class, which sends the input, and then refuses. */
public final class RouterFuzz implements Fuzzed {
    private static final int PORT = 51_820;
    private static final String NONCE = "the-12-bytes";

    private final DatagramSocket router = new DatagramSocket(0, InetAddress.getLoopbackAddress());
    private final Gateway gateway =
            new Gateway(router.getLocalAddress(), (InetSocketAddress) router.getLocalSocketAddress(), List.of());
    private volatile List<byte[]> answers = List.of();

    public RouterFuzz() throws IOException {
        Thread.ofPlatform().daemon().start(() -> {
            try {
                while (true) {
                    answer();
                }
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        });
    }

    private void answer() throws IOException {
        var question = new java.net.DatagramPacket(new byte[60], 60);
        router.receive(question);
        String nonce = new String(question.getData(), 24, NONCE.length(), StandardCharsets.ISO_8859_1);
        byte[] refusal = {question.getData()[0], (byte) (0x80 | question.getData()[1]), 0, 2};
        for (byte[] each : Stream.concat(answers.stream(), Stream.of(refusal)).toList()) {
            byte[] answer = Fuzzed.latin1(new String(each, StandardCharsets.ISO_8859_1).replace(NONCE, nonce));
            router.send(new java.net.DatagramPacket(answer, answer.length, question.getSocketAddress()));
        }
    }

    @Override
    public List<byte[]> seeds() {
        int outer = 0xc0000201;
        return List.of(
                ByteBuffer.allocate(60)
                        .putInt(0x02810000)
                        .putInt(60)
                        .put(24, Fuzzed.latin1(NONCE))
                        .put(36, (byte) 17)
                        .putChar(40, (char) PORT)
                        .putChar(42, (char) PORT)
                        .putShort(54, (short) -1)
                        .putInt(56, outer)
                        .array(),
                Fuzzed.join(
                        ByteBuffer.allocate(12)
                                .putInt(0x00800000)
                                .putInt(1)
                                .putInt(outer)
                                .array(),
                        ByteBuffer.allocate(16)
                                .putInt(0x00810000)
                                .putInt(1)
                                .putChar((char) PORT)
                                .putChar((char) PORT)
                                .putInt(60)
                                .array()));
    }

    @Override
    public void read(byte[] input) {
        answers = Fuzzed.split(input);
        for (MappingProtocol protocol : List.of(new Pcp(gateway, PORT), new NatPmp(gateway, PORT))) {
            try {
                protocol.map(PORT, Duration.ofMinutes(1), Deadline.after(Duration.ofSeconds(30)));
            } catch (IOException declared) {
                // The router has refused.
            }
        }
    }

    /** UPnP's answers. They are read without sockets, since they name the ports to call. */
    public static final class Upnp implements Fuzzed {
        private final InetAddress router = InetAddress.ofLiteral("192.0.2.1");
        private final Igd igd = new Igd(new Gateway(router, new InetSocketAddress(router, 1), List.of()), PORT);

        @Override
        public List<byte[]> seeds() {
            return List.of(
                    Fuzzed.join(
                            Fuzzed.utf8(
                                    "HTTP/1.1 200 OK\r\nST: InternetGatewayDevice:1\r\nLOCATION: http://192.0.2.1:5000/root.xml\r\n"),
                            Fuzzed.utf8(
                                    "<?xml version=\"1.0\" encoding=\"utf-8\"?><root xmlns=\"urn:a\"><URLBase>http://192.0.2.1/</URLBase><service><serviceType>"
                                            + "urn:schemas-upnp-org:service:WANIPConnection:1</serviceType><controlURL>/ctl</controlURL></service></root>")));
        }

        @Override
        public void read(byte[] input) {
            List<byte[]> answers = Fuzzed.split(input);
            try {
                URI location = igd.atRouter(null, Igd.location(ByteBuffer.wrap(answers.getFirst())));
                HttpRequest.newBuilder(location);
                for (Igd.Service service : igd.services(location, answers.getLast())) {
                    assertEquals(
                            router.getHostAddress(),
                            HttpRequest.newBuilder(service.control())
                                    .build()
                                    .uri()
                                    .getHost());
                }
            } catch (IOException declared) {
                // It is no gateway's answer.
            }
        }
    }
}
