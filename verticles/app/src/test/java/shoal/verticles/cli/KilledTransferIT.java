package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import com.sun.net.httpserver.HttpServer;
import java.io.BufferedReader;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardWatchEventKinds;
import java.nio.file.WatchService;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.verticles.store.ModelFileStore;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Real processes, killed in the middle of a transfer, or interrupted while they write. */
@Timeout(value = 180, unit = TimeUnit.SECONDS, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
@Tag("deep")
@Tag("transfers")
class KilledTransferIT {
    private static final int SIZE = 12 * 1024 * 1024 + 5;
    private static final String RATE = "3000000";

    @TempDir
    Path directory;

    private final List<Process> processes = new ArrayList<>();

    @AfterEach
    void end() throws InterruptedException {
        for (Process process : processes) {
            process.destroyForcibly().waitFor();
        }
    }

    @Test
    void aKilledLeecherGoesOnAndFetchesNoJournalledPieceTwice() throws Exception {
        byte[] bytes = file();
        Process seeder = shoal("seed", directory.resolve("model.gguf").toString(), "--rate", RATE, "--json");
        JsonNode seeded = json(next(seeder));
        String[] fetch = fetch(seeded);
        Process first = shoal(fetch);
        awaitVerified(first, SIZE / 4);
        first.destroyForcibly().waitFor();

        long journalled = journalled(seeded);
        assertTrue(journalled >= SIZE / 4, "only " + journalled + " bytes were kept");
        assertTrue(journalled < SIZE, "it was whole before it was killed");
        JsonNode done = last(shoal(fetch));
        assertEquals(journalled, done.path("bytes").path("local").asLong());
        assertEquals(SIZE - journalled, done.path("bytes").path("peers").asLong());
        long uploaded = 0;
        while (uploaded < SIZE) { // one line a second, as long as there is news
            uploaded = json(next(seeder)).path("uploaded").asLong();
        }
        assertTrue(uploaded < SIZE * 3L / 2, uploaded + " bytes were sent for " + SIZE);
        assertArrayEquals(bytes, Files.readAllBytes(Path.of(done.path("path").asString())));
    }

    @Test
    void aKilledSeederThatComesBackIsFoundAgain() throws Exception {
        byte[] bytes = file();
        String model = directory.resolve("model.gguf").toString();
        Process seeder = shoal("seed", model, "--rate", RATE, "--json");
        JsonNode seeded = json(next(seeder));
        Process leecher = shoal(fetch(seeded));
        awaitVerified(leecher, SIZE / 4);
        seeder.destroyForcibly().waitFor();
        shoal("seed", model, "--port", seeded.path("port").asString());
        JsonNode done = last(leecher);
        assertEquals(SIZE, done.path("bytes").path("peers").asLong());
        assertEquals(0, done.path("bytes").path("local").asLong());
        assertArrayEquals(bytes, Files.readAllBytes(Path.of(done.path("path").asString())));
    }

    @Test
    void anAddressIsFetchedByOneAtATimeAndGoesOnWhenThatOneIsKilled() throws Exception {
        byte[] bytes = file();
        int half = SIZE / 2;
        var end = new CountDownLatch(1);
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.createContext("/", exchange -> {
            String range = exchange.getRequestHeaders().getFirst("Range");
            int from = range == null ? 0 : Integer.parseInt(range.substring(6, range.length() - 1));
            exchange.getResponseHeaders().set("ETag", "\"v1\"");
            exchange.getResponseHeaders().set("Content-Range", "bytes " + from + "-" + (SIZE - 1) + "/" + SIZE);
            exchange.sendResponseHeaders(range == null ? 200 : 206, SIZE - from);
            exchange.getResponseBody().write(bytes, from, range == null ? half : SIZE - from);
            exchange.getResponseBody().flush();
            if (range == null) {
                awaitQuietly(end); // the first one is still at it
            }
            exchange.close();
        });
        server.start();
        try {
            Path out = directory.resolve("out");
            String address = "http://127.0.0.1:" + server.getAddress().getPort() + "/far.gguf";
            String[] fetch = {"fetch", address, "--out", out.toString(), "--json"};
            Process first = shoal(fetch);
            awaitVerified(first, 1);
            assertNotEquals(0, shoal(fetch).waitFor());
            String why = out.resolve("far.gguf") + " is being fetched by another Shoal (process " + first.pid() + "). ";
            assertEquals(
                    1,
                    errors().lines()
                            .filter(line -> line.startsWith("shoal: " + why))
                            .count(),
                    errors());
            assertNotEquals(
                    0,
                    shoal("rm", "far.gguf", "--store", out.resolve(".shoal").toString())
                            .waitFor());
            first.destroyForcibly().waitFor();
            JsonNode done = last(shoal(fetch));
            assertTrue(done.path("bytes").path("local").asLong() > 0, done.toString());
            assertArrayEquals(bytes, Files.readAllBytes(out.resolve("far.gguf")));
        } finally {
            end.countDown();
            server.stop(0);
        }
    }

    private static void awaitQuietly(CountDownLatch end) {
        try {
            end.await();
        } catch (InterruptedException stopped) {
            Thread.currentThread().interrupt();
        }
    }

    @Test
    void onlyWhatIsNamedIsSeededThoughTheStoreRemembersMore() throws Exception {
        String store = directory.resolve("store").toString();
        file();
        Process first = shoal("seed", directory.resolve("model.gguf").toString(), "--store", store, "--json");
        String before =
                json(next(first)).path("files").path(0).path("info_hash").asString();
        first.destroy();
        first.waitFor();
        Path other = Files.write(directory.resolve("other.gguf"), new byte[100_000]);
        Files.write(directory.resolve("store/shards/third.gguf"), new byte[99_000]);
        JsonNode seeded = json(next(shoal("seed", other.toString(), "--store", store, "--json")));
        String from = "127.0.0.1:" + seeded.path("port").asString();
        String out = directory.resolve("out").toString();
        Process byName = shoal("fetch", "model.gguf", "--from", from, "--out", out);
        assertTrue(byName.waitFor() > 0);
        assertTrue(errors().contains("There are [other.gguf]."), errors());
        Process byHash = shoal("fetch", before, "--from", from, "--out", out, "--stall-seconds", "1");
        assertTrue(byHash.waitFor() > 0, "it is handed out to who knows its hash");
    }

    @Test
    void aPushThatIsStoppedLeavesNothingBehind() throws Exception {
        file();
        Path temporary = directory.resolve("temporary");
        Process push = shoal(
                "push",
                directory.resolve("model.gguf").toString(),
                "--to",
                "127.0.0.1:9", // nobody answers there
                "--identity",
                directory.resolve("identity.pem").toString());
        while (!hasPush(temporary)) {
            assertTrue(push.isAlive(), errors());
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
        }
        push.destroy(); // as Ctrl-C does
        push.waitFor();
        assertFalse(hasPush(temporary), "the scratch directory is left");
    }

    private static boolean hasPush(Path temporary) throws IOException {
        try (DirectoryStream<Path> left = Files.newDirectoryStream(temporary, "shoal-push-*")) {
            return left.iterator().hasNext();
        }
    }

    @Test
    void twoProcessesCannotHaveTheSameStore() throws Exception {
        file();
        String model = directory.resolve("model.gguf").toString();
        String store = directory.resolve("store").toString();
        next(shoal("seed", model, "--store", store, "--json"));
        Process second = shoal("seed", model, "--store", store, "--json");
        String said = new String(second.getErrorStream().readAllBytes(), java.nio.charset.StandardCharsets.UTF_8);
        assertTrue(second.waitFor() > 0);
        List<String> lines =
                said.lines().filter(line -> line.startsWith("shoal: ")).toList();
        assertEquals(1, lines.size(), said);
        assertTrue(lines.getFirst().matches(".*store is in use by another Shoal \\(process \\d+\\)\\. .*"), said);
    }

    /** Files that nobody takes up again end with the program, and with what interrupts it. */
    @Test
    void whatIsInterruptedLeavesNoHiddenFile() throws Exception {
        String model = directory.resolve("model.gguf").toString();
        String[] make = {"make-model", "--like", "qwen3-0.6b", "--type", "Q4_0", "--out"};
        Path out = Files.createDirectory(directory.resolve("out"));
        interrupt(out, Stream.concat(Stream.of(make), Stream.of(out + "/new.gguf")));
        assertEquals(
                0,
                shoal(Stream.concat(Stream.of(make), Stream.of(model)).toArray(String[]::new))
                        .waitFor(),
                errors());
        interrupt(out, Stream.of("quantize", model, out + "/new.gguf", "Q8_0", "--allow-requantize"));
        interrupt(out, Stream.of("split", model, "--shards", "1", "--out", out.toString()));
        try (DirectoryStream<Path> left = Files.newDirectoryStream(directory.resolve("temporary"), "shoal-*")) {
            assertFalse(left.iterator().hasNext(), "a scratch directory is left");
        }
    }

    /** As Ctrl-C does, once a command has begun to write to a directory. */
    private void interrupt(Path out, Stream<String> command) throws Exception {
        try (WatchService watch = out.getFileSystem().newWatchService()) {
            out.register(watch, StandardWatchEventKinds.ENTRY_CREATE);
            Process process = shoal(command.toArray(String[]::new));
            assertNotNull(watch.poll(60, TimeUnit.SECONDS), "nothing was written");
            process.destroy();
            assertNotEquals(0, process.waitFor(), "it was done before");
        }
        try (Stream<Path> left = Files.list(out)) {
            assertEquals(List.of(), left.toList());
        }
    }

    private byte[] file() throws IOException {
        byte[] bytes = new byte[SIZE];
        new Random(SIZE).nextBytes(bytes);
        Files.write(directory.resolve("model.gguf"), bytes);
        return bytes;
    }

    /** Scripts read the first line of {@code seed --json}: exactly this shape. */
    private static void assertShape(JsonNode seeded) {
        assertEquals(List.of("port", "files"), List.copyOf(seeded.propertyNames()));
        JsonNode file = seeded.path("files").path(0);
        assertEquals(List.of("name", "info_hash", "size"), List.copyOf(file.propertyNames()));
        assertTrue(seeded.path("port").isInt() && seeded.path("files").size() == 1, seeded.toString());
        assertEquals("model.gguf", file.path("name").asString());
        assertTrue(file.path("info_hash").asString().matches("[0-9a-f]{64}"), seeded.toString());
        assertEquals(SIZE, file.path("size").asLong());
    }

    private String[] fetch(JsonNode seeded) {
        assertShape(seeded);
        return new String[] {
            "fetch",
            seeded.path("files").path(0).path("info_hash").asString(),
            "--from",
            "127.0.0.1:" + seeded.path("port").asString(),
            "--out",
            directory.resolve("out").toString(),
            "--json"
        };
    }

    /** What a process that starts now would find: bytes of the pieces that the map on disk names. */
    private long journalled(JsonNode seeded) throws IOException {
        Hash256 hash =
                Hash256.parse(seeded.path("files").path(0).path("info_hash").asString());
        try (ModelFileStore store = ModelFileStore.open(directory.resolve("out/.shoal"), BlockHasher.plain())) {
            return store.find(new shoal.codec.metainfo.InfoHash(hash))
                    .orElseThrow()
                    .heldBytes();
        }
    }

    private Process shoal(String... arguments) throws IOException {
        var command = new ArrayList<String>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(Relaunch.flags(Checkout.JAR, arguments));
        command.addAll(List.of(
                "-Xmx256m",
                "-Dshoal.relaunched=true",
                "-Djava.io.tmpdir=" + Files.createDirectories(directory.resolve("temporary")),
                "-jar",
                Checkout.JAR.toString()));
        command.addAll(List.of(arguments));
        Path errors = directory.resolve("errors" + processes.size());
        var builder = new ProcessBuilder(command);
        if (!List.of(arguments).contains("--store")) {
            builder.redirectError(errors.toFile());
        }
        Process process = builder.start();
        processes.add(process);
        return process;
    }

    private String next(Process process) throws IOException {
        String line = lines(process).readLine();
        return line == null ? fail("the process ended:\n" + errors()) : line;
    }

    private String errors() throws IOException {
        var all = new StringBuilder();
        for (int i = 0; i < processes.size(); i++) {
            Path errors = directory.resolve("errors" + i);
            all.append(Files.exists(errors) ? Files.readString(errors) : "");
        }
        return all.toString();
    }

    private static BufferedReader lines(Process process) {
        return process.inputReader();
    }

    private static JsonNode json(String line) {
        return JsonMapper.shared().readTree(line);
    }

    private void awaitVerified(Process process, long bytes) throws IOException {
        while (json(next(process)).path("verified").asLong() < bytes) {
            // one line a second
        }
    }

    private JsonNode last(Process process) throws Exception {
        List<String> all = lines(process).lines().toList();
        assertEquals(0, process.waitFor(), errors());
        return json(all.getLast());
    }
}
