package shoal.verticles.cli.files;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.metainfo.Pieces;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.environment.Environment;
import shoal.verticles.web.BearerTokens;
import shoal.verticles.web.HttpDownloadClient;

class WebDownloadTest {
    private static final HttpDownloadClient CLIENT = new HttpDownloadClient(Map.of(), BearerTokens.NONE);

    @Test
    void refusesAFileForWhichThereIsNoRoom(@TempDir Path directory) throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            exchange.sendResponseHeaders(200, Pieces.MAX_LENGTH);
            exchange.getResponseBody().write(1);
            exchange.getResponseBody().flush();
        });
        server.start();
        try {
            URI address = URI.create("http://127.0.0.1:" + server.getAddress().getPort() + "/model.gguf");
            var download = new WebDownload(
                    Environment.ofProcess(),
                    address,
                    directory,
                    directory,
                    0,
                    new ProgressDisplay(Environment.ofProcess(), true));
            var refused = assertThrows(IOException.class, () -> download.run(CLIENT));
            assertTrue(
                    String.valueOf(refused.getMessage()).startsWith("model.gguf needs 17592 GB in "),
                    refused::getMessage);
        } finally {
            server.stop(0);
        }
    }

    /** The JVM's client would rather speak HTTP/2, by which one file comes at a third of the speed. */
    @Test
    void speaksTheFasterHttp(@TempDir Path directory) throws Exception {
        var upgrade = new AtomicReference<@Nullable String>();
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            upgrade.set(exchange.getRequestHeaders().getFirst("Upgrade"));
            exchange.sendResponseHeaders(200, 5);
            exchange.getResponseBody().write(new byte[5]);
            exchange.close();
        });
        server.start();
        try {
            URI address = URI.create("http://127.0.0.1:" + server.getAddress().getPort() + "/model.gguf");
            new WebDownload(
                            Environment.ofProcess(),
                            address,
                            directory,
                            directory,
                            0,
                            new ProgressDisplay(Environment.ofProcess(), true))
                    .run(CLIENT, _ -> {});
            assertNull(upgrade.get());
        } finally {
            server.stop(0);
        }
    }

    /** What an interrupted fetch has left is of the old file, whatever the server says of the new one before it can be taken. */
    @Test
    void nothingOfAnOldFileIsInANewOne(@TempDir Path directory) throws Exception {
        byte[] old = new byte[100_000];
        byte[] now = new byte[100_000];
        Arrays.fill(now, (byte) 1);
        var requests = new AtomicInteger();
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            int request = requests.getAndIncrement();
            String range = exchange.getRequestHeaders().getFirst("Range");
            exchange.getResponseHeaders().set("ETag", request == 0 ? "\"old\"" : "\"new\"");
            if (request == 0) {
                exchange.sendResponseHeaders(200, old.length);
                exchange.getResponseBody().write(old, 0, old.length / 2); // and breaks off
            } else if (request == 1) {
                exchange.sendResponseHeaders(200, Pieces.MAX_LENGTH);
                exchange.getResponseBody().write(now, 0, 1);
            } else {
                boolean rest = "\"new\"".equals(exchange.getRequestHeaders().getFirst("If-Range"));
                int from = rest ? Integer.parseInt(range.substring(6, range.length() - 1)) : 0;
                exchange.getResponseHeaders()
                        .set("Content-Range", "bytes " + from + "-" + (now.length - 1) + "/" + now.length);
                exchange.sendResponseHeaders(rest ? 206 : 200, now.length - from);
                exchange.getResponseBody().write(now, from, now.length - from);
            }
            exchange.getResponseBody().flush();
            exchange.close();
        });
        server.start();
        try {
            URI address = URI.create("http://127.0.0.1:" + server.getAddress().getPort() + "/model.gguf");
            Path place = directory.resolve("model.gguf");
            var progress = new ProgressDisplay(Environment.ofProcess(), true);
            assertThrows(
                    IOException.class,
                    () -> new WebDownload(Environment.ofProcess(), address, directory, directory, 0, progress)
                            .run(CLIENT, _ -> {}));
            new WebDownload(Environment.ofProcess(), address, directory, directory, 0, progress).run(CLIENT, _ -> {});
            assertArrayEquals(now, Files.readAllBytes(place));
        } finally {
            server.stop(0);
        }
    }

    /** It was killed before the file had its name, or the name was taken. */
    @Test
    void whatHasAllComeDoesNotComeAgain(@TempDir Path directory) throws Exception {
        byte[] bytes = new byte[100_000];
        Path place = directory.resolve("model.gguf");
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            String range = exchange.getRequestHeaders().getFirst("Range");
            int from = range == null ? 0 : Integer.parseInt(range.substring(6, range.length() - 1));
            if (range == null) {
                Files.createFile(place);
            }
            exchange.getResponseHeaders().set("ETag", "\"v1\"");
            exchange.getResponseHeaders().set("Content-Range", "bytes " + from + "-99999/100000");
            boolean past = from == bytes.length;
            exchange.sendResponseHeaders(range == null ? 200 : past ? 416 : 206, past ? -1 : bytes.length - from);
            exchange.getResponseBody().write(bytes, from, bytes.length - from);
            exchange.close();
        });
        server.start();
        try {
            URI address = URI.create("http://127.0.0.1:" + server.getAddress().getPort() + "/model.gguf");
            var progress = new ProgressDisplay(Environment.ofProcess(), true);
            var taken = assertThrows(
                    IOException.class,
                    () -> new WebDownload(Environment.ofProcess(), address, directory, directory, 0, progress)
                            .run(CLIENT, _ -> {}));
            assertTrue(String.valueOf(taken.getMessage()).contains("so the file stays at"), taken::getMessage);
            Files.delete(place);
            assertEquals(
                    1,
                    new WebDownload(Environment.ofProcess(), address, directory, directory, 0, progress)
                            .run(CLIENT, _ -> {})
                            .http());
            assertArrayEquals(bytes, Files.readAllBytes(place));
        } finally {
            server.stop(0);
        }
    }
}
