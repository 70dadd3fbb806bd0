package shoal.verticles.web;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpExchange;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.hub.LocalHub;

/** A real server, and a clock that moves with the bytes: one connection brings a megabyte in a second. */
final class ParallelRangesTest {
    private static final byte[] FILE = new byte[24_000_017];

    static {
        new Random(1).nextBytes(FILE);
    }

    private final LocalHub server = new LocalHub();
    private final List<Duration> pauses = new ArrayList<>();
    private final ByteArrayOutputStream hashed = new ByteArrayOutputStream();
    private final AtomicInteger ranges = new AtomicInteger();

    @TempDir
    private Path directory;

    private int gain = 10;
    private long cancelledAt = Long.MAX_VALUE;
    private long nanos;

    @AfterEach
    void close() {
        server.close();
    }

    private static boolean isBounded(HttpExchange exchange) {
        return String.valueOf(exchange.getRequestHeaders().getFirst("Range")).matches(".*-\\d+");
    }

    /** @param onRange may answer a request for a range of several connections, and gets its number in {@link #ranges} */
    private void serve(LocalHub.Fault onRange) {
        server.fault = exchange -> {
            exchange.getResponseHeaders().set("ETag", "\"1\"");
            return isBounded(exchange) && ranges.incrementAndGet() > 0 && onRange.answer(exchange)
                    || LocalHub.range(exchange, FILE);
        };
    }

    private long download() throws IOException {
        var target = new ResumableDownload.Target() {
            private long before = partial().toFile().length();

            @Override
            public Path partial() {
                return directory.resolve("part");
            }

            @Override
            public ResumableDownload.Resume resume() {
                return new ResumableDownload.Resume(partial().toFile().length(), "\"1\"");
            }

            @Override
            public void inspect(HttpDownloadResponse response) {}

            @Override
            public long accept(long offset, long size, String validator) {
                return size;
            }

            @Override
            public Consumer<ByteBuffer> newHasher(long size) {
                hashed.reset();
                return bytes -> {
                    var copy = new byte[bytes.remaining()];
                    bytes.get(copy);
                    hashed.writeBytes(copy);
                };
            }

            @Override
            public void progress(long done, long size) {
                nanos += (done - before)
                        * 1000
                        / (server.requests.getLast().range().matches(".*-\\d+") ? gain : 1);
                before = done;
                if (done >= cancelledAt) {
                    throw new CancellationException();
                }
            }
        };
        var client = new HttpDownloadClient(Map.of(), BearerTokens.NONE);
        long travelled = new ResumableDownload(
                        client, URI.create(server.endpoint() + "/f"), Duration.ofSeconds(30), 0, target, () -> nanos)
                .run(new RetryPolicy(ResumableDownload.ATTEMPTS, pauses::add, _ -> {}));
        assertArrayEquals(FILE, Files.readAllBytes(target.partial()));
        assertArrayEquals(FILE, hashed.toByteArray());
        return travelled;
    }

    private long streams() {
        return server.requests.size() - ranges.get();
    }

    @Test
    void sixteenConnectionsReadTheRestWhereEachGetsAPartOfTheLine() throws IOException {
        var all = new CountDownLatch(1 + 16);
        serve(exchange -> {
            boolean isProbe = all.getCount() == 1 + 16;
            all.countDown();
            return !isProbe && !all.await(20, TimeUnit.SECONDS) && LocalHub.status(exchange, 404, "Server", "late");
        });
        assertEquals(FILE.length, download());
        assertEquals(1, streams());
        assertTrue(nanos < 4e9, () -> nanos + " ns");
    }

    @Test
    void oneConnectionGoesOnWhereItFillsTheLine() throws IOException {
        gain = 1;
        serve(_ -> false);
        assertEquals(FILE.length, download());
        assertEquals(2, streams());
    }

    @Test
    void aServerWithoutRangesKeepsItsFirstConnection() throws IOException {
        serve(exchange -> LocalHub.beginning(exchange, FILE, FILE.length));
        assertEquals(FILE.length, download());
        assertEquals(List.of(1L, 1), List.of(streams(), ranges.get()));
    }

    @Test
    void aLinkThatExpiresIsReadToItsEndByTheFirstConnection() throws IOException {
        serve(_ -> false);
        LocalHub.Fault valid = server.fault;
        server.fault = exchange -> server.requests.size() > 20
                ? LocalHub.status(exchange, 410, "Server", "expired")
                : valid.answer(exchange);
        assertEquals(FILE.length, download());
        assertEquals(List.of(), pauses);
    }

    @Test
    void aRangeThatNamesNoVersionIsNeverAppended() throws IOException {
        serve(exchange -> {
            exchange.getResponseHeaders().remove("ETag");
            return LocalHub.range(exchange, new byte[FILE.length]);
        });
        assertEquals(FILE.length, download());
    }

    @Test
    void aRefusalIsWaitedForAsLongAsItAsks() throws IOException {
        var untilRefusal = new AtomicInteger(5);
        serve(exchange -> untilRefusal.decrementAndGet() == 0 && LocalHub.status(exchange, 429, "Retry-After", "7"));
        assertEquals(FILE.length, download());
        assertEquals(List.of(Duration.ofSeconds(7)), pauses);
    }

    @Test
    void aServerThatForbidsFurtherConnectionsFailsNoDownload() throws IOException {
        serve(exchange -> ranges.get() > 1 && LocalHub.status(exchange, 403, "Server", "one each"));
        assertEquals(FILE.length, download());
    }

    @Test
    void aRangeOfAnotherVersionIsNeverAppended() throws IOException {
        serve(exchange -> {
            exchange.getResponseHeaders().set("ETag", ranges.get() > 1 ? "\"2\"" : "\"1\"");
            return ranges.get() > 1 && LocalHub.range(exchange, new byte[FILE.length]);
        });
        assertEquals(FILE.length, download());
    }

    @Test
    void aCancelledDownloadLeavesABeginningToResume() throws IOException {
        serve(_ -> false);
        cancelledAt = FILE.length / 2;
        assertThrows(CancellationException.class, this::download);
        byte[] left = Files.readAllBytes(directory.resolve("part"));
        assertArrayEquals(Arrays.copyOf(FILE, left.length), left);

        cancelledAt = Long.MAX_VALUE;
        assertEquals(FILE.length - left.length, download());
    }
}
