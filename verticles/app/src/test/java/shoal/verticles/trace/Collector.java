package shoal.verticles.trace;

import static org.junit.jupiter.api.Assertions.assertNotNull;

import com.sun.net.httpserver.Headers;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;

/** Receives OTLP over HTTP, and reads the fields of opentelemetry/proto/trace/v1/trace.proto that tests ask for. */
public final class Collector implements AutoCloseable {
    private final HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    private final BlockingQueue<Received> arriving = new LinkedBlockingQueue<>();
    private final List<Received> received = new ArrayList<>();
    private final StringBuffer bodies = new StringBuffer();
    volatile Headers headers;
    volatile int status = 200;

    /** @param attributes the span's and its resource's, as text */
    public record Received(String trace, String id, String parent, String name, Map<String, String> attributes) {}

    public Collector() throws IOException {
        server.createContext("/v1/traces", exchange -> {
            byte[] body = exchange.getRequestBody().readAllBytes();
            bodies.append(new String(body, StandardCharsets.ISO_8859_1));
            headers = exchange.getRequestHeaders();
            read(body);
            exchange.sendResponseHeaders(status, -1);
            exchange.close();
        });
        server.start();
    }

    public String endpoint() {
        return "http://127.0.0.1:" + server.getAddress().getPort();
    }

    /** Waits until the spans so far meet a condition, and returns them. */
    public List<Received> await(Predicate<List<Received>> condition) throws InterruptedException {
        arriving.drainTo(received);
        while (!condition.test(received)) {
            Received next = arriving.poll(60, TimeUnit.SECONDS);
            assertNotNull(next, () -> "spans are missing among " + received);
            received.add(next);
        }
        return List.copyOf(received);
    }

    /** Returns all bytes that were received. */
    public String bodies() {
        return bodies.toString();
    }

    private void read(byte[] request) {
        for (byte[] ofResource : all(request, 1)) {
            for (byte[] ofScope : all(ofResource, 2)) {
                for (byte[] span : all(ofScope, 2)) {
                    Map<String, String> attributes = attributes(one(ofResource, 1), 1);
                    attributes.putAll(attributes(span, 9));
                    arriving.add(new Received(hex(span, 1), hex(span, 2), hex(span, 4), text(span, 5), attributes));
                }
            }
        }
    }

    private static Map<String, String> attributes(byte[] message, int field) {
        var attributes = new HashMap<String, String>();
        for (byte[] pair : all(message, field)) {
            byte[] value = one(pair, 2);
            // A value is a text, a whole number, or a list of which the first text is taken.
            attributes.put(text(pair, 1), text(value, 1) + text(value, 3) + text(one(one(value, 5), 1), 1));
        }
        return attributes;
    }

    private static String hex(byte[] message, int field) {
        return HexFormat.of().formatHex(one(message, field));
    }

    private static String text(byte[] message, int field) {
        return new String(one(message, field), StandardCharsets.UTF_8);
    }

    private static byte[] one(byte[] message, int field) {
        return all(message, field).stream().findFirst().orElse(new byte[0]);
    }

    /** Returns a varint as its decimal digits. */
    private static List<byte[]> all(byte[] message, int field) {
        var values = new ArrayList<byte[]>();
        ByteBuffer in = ByteBuffer.wrap(message);
        while (in.hasRemaining()) {
            long tag = varint(in);
            byte[] value = switch ((int) tag & 7) {
                case 0 -> Long.toString(varint(in)).getBytes(StandardCharsets.UTF_8);
                case 1 -> take(in, 8);
                case 2 -> take(in, (int) varint(in));
                case 5 -> take(in, 4);
                default -> throw new IllegalArgumentException("tag " + tag + " is no protocol buffer's");
            };
            if (tag >> 3 == field) {
                values.add(value);
            }
        }
        return values;
    }

    private static byte[] take(ByteBuffer in, int size) {
        byte[] bytes = new byte[size];
        in.get(bytes);
        return bytes;
    }

    private static long varint(ByteBuffer in) {
        byte next = in.get();
        return next >= 0 ? next : next & 0x7f | varint(in) << 7;
    }

    @Override
    public void close() {
        server.stop(0);
    }
}
