package shoal.verticles.lan;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.UnaryOperator;

/** A home router's three mapping services on loopback, with switches for what routers do differently. */
final class LoopbackRouter implements AutoCloseable {
    private static final InetAddress HERE = InetAddress.ofLiteral("127.0.0.1");

    /** Inner port by outer port. */
    final Map<Integer, Integer> forwarded = new ConcurrentHashMap<>();

    final List<String> pathsAsked = new CopyOnWriteArrayList<>();
    volatile String speaks;
    volatile String outer = "203.0.113.7";
    volatile int lifetime = 600;
    /** What it answers to a lease that ends; 0 if it grants such leases. */
    volatile int leaseFault;

    volatile UnaryOperator<byte[]> spoilPcp = answer -> answer;
    volatile String location;
    volatile String description = """
            <?xml version="1.0"?><root xmlns="urn:schemas-upnp-org:device-1-0"><device><serviceList>
            <service><serviceType>urn:schemas-upnp-org:service:Layer3Forwarding:1</serviceType><controlURL>/l3</controlURL></service>
            <service><controlURL>/unused</controlURL><serviceType>urn:schemas-upnp-org:service:WANPPPConnection:1</serviceType></service>
            <service><controlURL>/control</controlURL><serviceType>urn:schemas-upnp-org:service:WANIPConnection:1</serviceType></service>
            </serviceList></device></root>""";

    private final DatagramSocket udp = new DatagramSocket(0, HERE);
    private final HttpServer http = HttpServer.create(new InetSocketAddress(HERE, 0), 0);

    LoopbackRouter(String speaks) throws IOException {
        this.speaks = speaks;
        location = url("/description");
        http.createContext("/", this::serve);
        http.start();
        Thread.ofPlatform().daemon().start(this::listen);
    }

    String url(String path) {
        return "http://127.0.0.1:" + http.getAddress().getPort() + path;
    }

    Gateway gateway() {
        var address = new InetSocketAddress(HERE, udp.getLocalPort());
        return new Gateway(HERE, address, List.of(address));
    }

    @Override
    public void close() {
        udp.close();
        http.stop(0);
    }

    private void listen() {
        try {
            while (true) {
                var packet = new DatagramPacket(new byte[1500], 1500);
                udp.receive(packet);
                byte[] answer = answer(ByteBuffer.wrap(packet.getData(), 0, packet.getLength()));
                if (answer.length > 0) {
                    udp.send(new DatagramPacket(answer, answer.length, packet.getSocketAddress()));
                }
            }
        } catch (IOException closed) {
            // The test has ended.
        }
    }

    private byte[] answer(ByteBuffer question) {
        byte[] address = InetAddress.ofLiteral(outer).getAddress();
        if (speaks.isEmpty()) {
            return new byte[0];
        }
        if (question.get(0) == 'M') {
            return ("HTTP/1.1 200 OK\r\nST: urn:schemas-upnp-org:device:InternetGatewayDevice:1\r\nLocation: "
                            + location + "\r\n\r\n")
                    .getBytes(StandardCharsets.US_ASCII);
        }
        byte operation = (byte) (0x80 | question.get(1));
        if (question.get(0) == 2 && speaks.equals("PCP")) {
            int seconds = Math.min(lifetime, question.getInt(4));
            return spoilPcp.apply(ByteBuffer.allocate(60)
                    .put(0, (byte) 2)
                    .put(1, operation)
                    .putInt(4, seconds)
                    .put(24, question, 24, 18)
                    .putChar(42, forward(question.getChar(40), seconds))
                    .putShort(54, (short) -1)
                    .put(56, address)
                    .array());
        }
        if (question.get(0) != 0 || !speaks.equals("NAT-PMP")) {
            return new byte[] {0, operation, 0, 1, 0, 0, 0, 0};
        }
        if (question.get(1) == 0) {
            return ByteBuffer.allocate(12).put(1, operation).put(8, address).array();
        }
        int seconds = Math.min(lifetime, question.getInt(8));
        return ByteBuffer.allocate(16)
                .put(1, operation)
                .putChar(8, question.getChar(4))
                .putChar(10, forward(question.getChar(4), seconds))
                .putInt(12, seconds)
                .array();
    }

    /** Grants the port after the inner one, so that a client which assumes its wish is noticed. */
    private char forward(int inner, int seconds) {
        forwarded.compute(inner + 1, (_, _) -> seconds == 0 ? null : inner);
        return (char) (inner + 1);
    }

    private void serve(HttpExchange exchange) throws IOException {
        String path = exchange.getRequestURI().getPath();
        pathsAsked.add(path);
        String body = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
        String answer = "<ok/>";
        int status = 200;
        int fault = 0;
        if (path.equals("/description")) {
            answer = description;
        } else if (path.equals("/moved")) {
            exchange.getResponseHeaders().add("Location", url("/description"));
            status = 302;
        } else if (body.contains("GetExternalIPAddress")) {
            answer = "<r><NewExternalIPAddress>" + (path.equals("/control") ? outer : "")
                    + "</NewExternalIPAddress></r>";
        } else if (body.contains("DeletePortMapping")) {
            forwarded.remove(number(body, "NewExternalPort"));
        } else if (leaseFault != 0 && number(body, "NewLeaseDuration") != 0) {
            fault = leaseFault;
        } else {
            int inner = number(body, "NewInternalPort");
            fault = forwarded.computeIfAbsent(number(body, "NewExternalPort"), _ -> inner) == inner ? 0 : 718;
        }
        byte[] bytes =
                (fault == 0 ? answer : "<f><errorCode>" + fault + "</errorCode></f>").getBytes(StandardCharsets.UTF_8);
        try (exchange) {
            exchange.sendResponseHeaders(fault == 0 ? status : 500, bytes.length);
            exchange.getResponseBody().write(bytes);
        }
    }

    private static int number(String body, String name) {
        return Integer.parseInt(body.replaceFirst(".*<" + name + ">(\\d+)<.*", "$1"));
    }
}
