package shoal.bench.serving;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.regex.Pattern;

/**
 * Streams answers of a fixed length to prompts of token ids, so that all servers do the same work. It reads plain sockets and parses no
 * event, since a GPU sends ten thousand a second, and the client shares the server's cores.
 */
record Completions(int port) {
    static final String PATH = "/v1/completions";

    private static final String REQUEST = """
            {"model":"default","prompt":%s,"max_tokens":%d,"ignore_eos":true,"stream":true,"stream_options":{"include_usage":true},\
            "temperature":0.8,"top_k":40,"top_p":0.95,"min_p":0.05}""";

    /** The last events, of which one has the usage. */
    private static final int TAIL = 3_000;

    /** When the request was sent, and when the first and the last text came, in nanoseconds. */
    record Times(long asked, long first, long last) {}

    /** @throws IOException if the answer has another length */
    Times ask(int[] prompt, int tokens) throws IOException {
        String body = String.format(Locale.ROOT, REQUEST, Arrays.toString(prompt), tokens);
        String request = "POST " + PATH + " HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Type: application/json\r\n"
                + "Connection: close\r\nContent-Length: " + body.length() + "\r\n\r\n" + body;
        long asked = System.nanoTime();
        long first = asked;
        long last = asked;
        var tail = new StringBuilder();
        try (var socket = new Socket(InetAddress.getLoopbackAddress(), port)) {
            socket.getOutputStream().write(request.getBytes(StandardCharsets.ISO_8859_1));
            InputStream in = socket.getInputStream();
            var buffer = new byte[1 << 14];
            for (int count = in.read(buffer); count >= 0; count = in.read(buffer)) {
                String piece = new String(buffer, 0, count, StandardCharsets.ISO_8859_1);
                if (piece.contains("\"text\"")) {
                    last = System.nanoTime();
                    first = first == asked ? last : first;
                }
                tail.delete(0, Math.max(0, tail.length() - TAIL)).append(piece);
                if (piece.contains("data: [DONE]")) {
                    break;
                }
            }
        }
        if (!Pattern.compile("\"completion_tokens\": ?" + tokens + "\\b")
                .matcher(tail)
                .find()) {
            throw new IOException("an answer lacks its " + tokens + " tokens, and ends with: "
                    + tail.substring(Math.max(0, tail.length() - 300)).replaceAll("\\s+", " "));
        }
        return new Times(asked, first, last);
    }

    /** Lets all users begin at once, and returns their results in their order. */
    static <T> List<T> atOnce(List<? extends Callable<T>> users) throws InterruptedException, ExecutionException {
        try (var threads = Executors.newVirtualThreadPerTaskExecutor()) {
            var results = new ArrayList<T>();
            for (Future<T> each : threads.invokeAll(users)) {
                results.add(each.get());
            }
            return results;
        }
    }
}
