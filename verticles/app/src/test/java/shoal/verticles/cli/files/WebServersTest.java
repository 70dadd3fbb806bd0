package shoal.verticles.cli.files;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpExchange;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.stream.Stream;
import java.util.zip.GZIPOutputStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.metainfo.Bencode;
import shoal.codec.metainfo.Metainfo;
import shoal.verticles.cli.Main;
import shoal.verticles.cli.common.ExitCodes;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.HubToken;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.web.HttpDownloadClient;

/** {@code fetch} against the habits of real web servers, by URL and as web seeds. */
@Timeout(120)
class WebServersTest {
    @TempDir
    private Path directory;

    private final LocalHub server = new LocalHub();
    private final Map<String, String> environment = new HashMap<>();
    private final byte[] bytes = new byte[300_001];

    @BeforeEach
    void fill() {
        new Random(3).nextBytes(bytes);
    }

    @AfterEach
    void stop() {
        server.close();
    }

    @ParameterizedTest
    @CsvSource({
        "/o/r/blob/main/m.gguf, text/html, <!-- a page -->, /resolve/ in place of /blob/",
        "/download, application/octet-stream, ' <!DOCTYPE html><p>Log in', a web page",
        "/m.GGUF, application/json, {\"error\":1}, a page of text",
        "/m.gguf, text/plain, version https://git-lfs.example/spec/v1, a Git LFS pointer"
    })
    void keepsNoPageAsAModel(String path, String type, String body, String cause) {
        server.fault = exchange -> chunked(exchange, "Content-Type", type, body.getBytes(StandardCharsets.UTF_8));
        assertRefused(path + "?secret", cause);
        assertEquals(1, server.requests.size());
        assertArrayEquals(new String[] {".shoal"}, directory.toFile().list());
    }

    @ParameterizedTest
    @CsvSource({"/get.php?id=3, offered.gguf", "/?id=3, offered.gguf", "/typed.gguf, typed.gguf"})
    void takesAFileWithoutALengthFromAScript(String path, String name) throws IOException {
        server.fault = exchange -> {
            exchange.getResponseHeaders().set("Content-Type", "text/html");
            return chunked(exchange, "Content-Disposition", "attachment; filename=offered.gguf", bytes);
        };
        assertEquals(directory.resolve(name), download(path).path());
        assertRefused(path, name + " exists");
    }

    @Test
    void noticesThatAModelWithoutALengthIsCutAndResumesIt() throws IOException {
        ByteBuffer.wrap(bytes)
                .order(ByteOrder.LITTLE_ENDIAN)
                .put("GGUF".getBytes(StandardCharsets.US_ASCII))
                .putInt(3)
                .putLong(1)
                .putLong(0) // one tensor, no metadata
                .putLong(1)
                .put((byte) 't')
                .putInt(1)
                .putLong(70_000)
                .putInt(0)
                .putLong(0);
        server.fault = exchange -> chunked(exchange, "ETag", "\"1\"", Arrays.copyOf(bytes, 100_001));
        assertRefused("/m.gguf", "before the model's end");
        server.fault = exchange -> chunked(exchange, "ETag", "\"1\"", bytes);
        assertEquals(100_000, download("/m.gguf").local());
    }

    @Test
    void decodesGzipAndRefusesOtherEncodings() throws IOException {
        var packed = new ByteArrayOutputStream();
        try (var gzip = new GZIPOutputStream(packed)) {
            gzip.write(bytes);
        }
        server.fault = exchange -> {
            exchange.getResponseHeaders().set("Content-Encoding", "gzip");
            return "identity".equals(exchange.getRequestHeaders().getFirst("Accept-Encoding"))
                    && LocalHub.beginning(exchange, packed.toByteArray(), packed.size());
        };
        download("/a.gguf");
        server.fault = exchange -> chunked(exchange, "Content-Encoding", "br", bytes);
        assertRefused("/b.gguf", "Content-Encoding: br");
        server.fault = exchange -> chunked(exchange, "Content-Encoding", "gzip", bytes);
        assertRefused("/b.gguf", "no valid gzip");
        download("/b.gguf.gz");
    }

    /** The server ignores If-Range, which the last row relies on. */
    @ParameterizedTest
    @CsvSource({
        "/m.gguf?new, \"1\", 100000",
        "/m.gguf?new, \"2\", 0",
        "/other/m.gguf?new, \"1\", 0",
        "/m.gguf?secret, \"2\", 0"
    })
    void aNewSignatureResumesTheSameFileOnly(String path, String tag, long kept) throws IOException {
        server.fault = exchange -> {
            exchange.getResponseHeaders().set("ETag", "\"1\"");
            return server.requests.size() == 1
                    ? LocalHub.beginning(exchange, bytes, 100_000)
                    : LocalHub.status(exchange, 403, "Server", "store");
        };
        assertRefused("/m.gguf?secret", "a new one resumes");
        server.fault = exchange -> {
            exchange.getResponseHeaders().set("ETag", tag);
            return LocalHub.range(exchange, bytes);
        };
        assertEquals(kept, download(path).local());
    }

    @Test
    void sendsTheHubsTokenWithAUrlOnTheHubAlone() throws IOException {
        server.fault = exchange -> LocalHub.range(exchange, bytes);
        environment.put("HF_TOKEN", "t");
        download("/a.gguf");
        environment.put("HF_ENDPOINT", server.endpoint());
        download("/b.gguf");
        assertEquals(
                List.of("", "Bearer t"),
                server.requests.stream().map(LocalHub.Request::authorization).toList());
    }

    @Test
    void fetchesFromTheWebSeedsOfLinksAndTorrents() throws IOException {
        Metainfo metainfo =
                TorrentCommand.hash(Environment.ofProcess(), Files.write(directory.resolve("m.gguf"), bytes));
        server.fault = exchange -> LocalHub.range(
                exchange, exchange.getRequestURI().getPath().endsWith(".torrent") ? metainfo.toTorrent() : bytes);
        String folder = server.endpoint() + "/files/";
        String link = " MAGNET:?xt=urn:btmh:1220" + metainfo.infoHash() + "&amp;ws=" + folder;
        assertFetched("a", link + "&dn=owner/model: 100%\n");
        Files.writeString(Files.createDirectory(directory.resolve("b")).resolve("label"), "unrelated");
        assertFetched("b", link + "&dn=label");

        var entries = new HashMap<>(((Bencode.Dict) Bencode.parse(metainfo.toTorrent())).entries());
        entries.put("url-list", Bencode.Bytes.ofText(folder));
        Path torrent = Files.write(
                directory.resolve("m.torrent"), Bencode.Dict.of(entries).encode());
        assertFetched("c", torrent.toString());

        Path token = Files.writeString(directory.resolve("token"), "Bearer t\r\n", StandardCharsets.UTF_16);
        assertFetched("d", folder + "m.gguf", "--token-file", token.toString());
        assertTrue(server.requests.contains(new LocalHub.Request("/files/m.gguf", "", "Bearer t")));
    }

    @Test
    void leavesAWebSeedAloneThatAsksForAPause() {
        server.fault = exchange -> LocalHub.status(exchange, 429, "Retry-After", "3600");
        String[] arguments = {
            "fetch",
            "0".repeat(64),
            "--web-seed",
            server.endpoint(),
            "--stall-seconds",
            "2",
            "--out",
            directory.toString()
        };
        assertEquals(ExitCodes.FAILURE, Main.run(Environment.ofProcess(), arguments));
        assertTrue(server.requests.size() <= 1, server.requests::toString);
    }

    private void assertFetched(String folder, String... arguments) throws IOException {
        Path out = directory.resolve(folder);
        assertEquals(
                0,
                Main.run(
                        Environment.ofProcess(),
                        Stream.concat(Stream.of("fetch", "--out", out.toString()), Stream.of(arguments))
                                .toArray(String[]::new)));
        assertArrayEquals(bytes, Files.readAllBytes(out.resolve("m.gguf")));
    }

    private static boolean chunked(HttpExchange exchange, String header, String value, byte[] body) throws IOException {
        exchange.getResponseHeaders().set(header, value);
        return LocalHub.content(
                exchange,
                body,
                Objects.requireNonNullElse(exchange.getRequestHeaders().getFirst("Range"), ""));
    }

    /** Also checks the file's bytes and hash. */
    private WebDownload.Done download(String path) throws IOException {
        WebDownload.Done done = new WebDownload(
                        Environment.ofProcess(),
                        URI.create(server.endpoint() + path),
                        directory,
                        directory.resolve(".shoal"),
                        0,
                        new ProgressDisplay(Environment.ofProcess(), false))
                .run(new HttpDownloadClient(environment, new HubToken(environment)), _ -> {});
        assertArrayEquals(bytes, Files.readAllBytes(done.path()));
        assertEquals(TorrentCommand.hash(Environment.ofProcess(), done.path()), done.metainfo());
        return done;
    }

    private void assertRefused(String path, String cause) {
        String message = String.valueOf(
                assertThrows(IOException.class, () -> download(path)).getMessage());
        assertTrue(message.contains(cause) && !message.contains("secret") && !message.contains("again"), message);
    }
}
