package shoal.verticles.piecefetcher;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PieceFrame;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.web.BearerTokens;
import shoal.verticles.web.HttpDownloadClient;

@Timeout(60)
class WebSeedTest {
    private final LocalHub host = new LocalHub();
    private final byte[] bytes = new byte[100_000];
    private final Metainfo metainfo;

    WebSeedTest() {
        new Random(1).nextBytes(bytes);
        var tree = new MerkleTree(Pieces.of(bytes.length));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        metainfo = Metainfo.of("m.gguf", tree.finish());
    }

    @AfterEach
    void stop() {
        host.close();
    }

    @Test
    void usesASignedTargetUntilItExpires() throws IOException {
        var valid = new AtomicInteger();
        host.fault = exchange -> {
            String path = exchange.getRequestURI().getPath();
            return path.equals("/" + valid)
                    ? LocalHub.range(exchange, bytes)
                    : LocalHub.status(exchange, path.equals("/m.gguf") ? 302 : 403, "Location", "/" + valid);
        };
        WebSeedClient server = server(Map.of());
        for (int i = 0; i < 4; i++) {
            valid.set(i / 2);
            assertArrayEquals(new byte[] {bytes[i]}, server.range(metainfo, i, 1));
        }
        assertEquals(
                List.of("/m.gguf", "/0", "/0", "/0", "/m.gguf", "/1", "/1"),
                host.requests.stream().map(LocalHub.Request::path).toList());
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void resolvesAnAddressOfTheHubOnceAndWithoutARange(boolean redirects) throws IOException {
        host.fault = exchange -> {
            String range = String.valueOf(exchange.getRequestHeaders().getFirst("Range"));
            String path = exchange.getRequestURI().getPath();
            if (redirects && path.contains("/resolve/")) {
                return LocalHub.status(exchange, 302, "Location", "/signed/" + range);
            }
            return !redirects || path.equals("/signed/null") || path.equals("/signed/" + range)
                    ? LocalHub.range(exchange, bytes)
                    : LocalHub.status(exchange, 403, "X", "");
        };
        var server = new WebSeedClient(
                new HttpDownloadClient(Map.of(), BearerTokens.NONE),
                URI.create(host.endpoint() + "/o/m/resolve/main/m.gguf"),
                null);
        for (int i = 0; i < 3; i++) {
            assertArrayEquals(new byte[] {bytes[i]}, server.range(metainfo, i, 1));
        }
        assertEquals(
                List.of("", "bytes=0-0", "bytes=1-1", "bytes=2-2"),
                host.requests.stream().map(LocalHub.Request::range).toList());
    }

    @Test
    void goesThroughTheProxyAndKeepsTheFoldersSignature() throws IOException {
        try (var proxy = new LocalHub()) {
            proxy.fault =
                    exchange -> exchange.getRequestURI().toString().equals(host.endpoint() + "/m.gguf.torrent?secret")
                            ? LocalHub.range(exchange, metainfo.toTorrent())
                            : LocalHub.status(exchange, 404, "Server", "proxy");
            WebSeedClient server = server(Map.of("HTTP_PROXY", proxy.endpoint()));
            assertEquals(Optional.of(metainfo), server.torrent(metainfo.piecesRoot()));
            assertEquals(List.of(), host.requests);
            assertEquals(host.endpoint() + "/", new DownloadSource(server).toString());
        }
    }

    @Test
    void asksByHashWhereANameIsAmbiguous() throws IOException {
        host.fault = exchange -> exchange.getRequestURI()
                        .getPath()
                        .equals("/" + metainfo.piecesRoot().toHex())
                ? LocalHub.range(exchange, bytes)
                : LocalHub.status(exchange, 409, "Server", "shoal");
        assertArrayEquals(bytes, server(Map.of()).range(metainfo, 0, bytes.length));
    }

    @Test
    void saysWhyAServerFailsAndForHowLong() {
        WebSeedClient server = server(Map.of());
        host.fault = exchange -> LocalHub.status(exchange, 503, "Retry-After", "7");
        assertEquals("PT7S answers 503 and asks to wait 7 s", ask(server));
        assertEquals(3, server.concurrency());
        host.fault = exchange -> LocalHub.content(exchange, "<html>".getBytes(StandardCharsets.UTF_8), "");
        assertTrue(ask(server).contains("a web page"));
        host.fault = exchange -> {
            exchange.getResponseHeaders().set("Content-Encoding", "gzip");
            return LocalHub.range(exchange, bytes);
        };
        assertTrue(ask(server).contains("Content-Encoding: gzip"));
    }

    private String ask(WebSeedClient server) {
        var outcome = new CompletableFuture<String>();
        var listener = new WebSeed.Listener() {
            @Override
            public void heard(WebSeed seed, Frame frame) {
                outcome.complete("answered");
            }

            @Override
            public void failed(WebSeed seed, String why, boolean forLong, Duration pause) {
                outcome.complete(pause + " " + why);
            }
        };
        new WebSeed(server, () -> metainfo, listener).send(new PieceFrame.RequestPiece(metainfo.piecesRoot(), 0, 1));
        return outcome.orTimeout(50, TimeUnit.SECONDS).join();
    }

    private WebSeedClient server(Map<String, String> environment) {
        URI folder = URI.create(host.endpoint().replace("//", "//me:secret@") + "/?secret");
        return new WebSeedClient(new HttpDownloadClient(environment, BearerTokens.NONE), folder, "m.gguf");
    }
}
