package shoal.verticles.cli.files;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import com.sun.net.httpserver.SimpleFileServer;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.cli.Main;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.disk.FileOwnership;
import shoal.verticles.environment.Environment;
import shoal.verticles.fileserver.FileServerVerticle;
import shoal.verticles.identity.Identity;
import shoal.verticles.pieceserver.PieceServerVerticle;
import shoal.verticles.push.PushVerticle;
import shoal.verticles.store.ModelFileStore;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Fetching from web servers and from this machine, pushing, and looking into a store, as a user does it. */
class SwarmCommandsTest {
    @TempDir
    Path directory;

    private final PrintStream outBefore = System.out;
    private final PrintStream errBefore = System.err;
    private final ByteArrayOutputStream out = new ByteArrayOutputStream();
    private final ByteArrayOutputStream err = new ByteArrayOutputStream();
    private final byte[] bytes = new byte[700_001];
    private Path file;
    private Metainfo metainfo;

    @BeforeEach
    void capture() throws IOException {
        System.setOut(new PrintStream(out, true, StandardCharsets.UTF_8));
        System.setErr(new PrintStream(err, true, StandardCharsets.UTF_8));
        new Random(11).nextBytes(bytes);
        System.arraycopy("GGUF".getBytes(StandardCharsets.US_ASCII), 0, bytes, 0, 4);
        file = Files.write(Files.createDirectory(directory.resolve("www")).resolve("model.gguf"), bytes);
        metainfo = TorrentCommand.hash(Environment.ofProcess(), file);
    }

    @AfterEach
    void release() {
        System.setOut(outBefore);
        System.setErr(errBefore);
    }

    private CommandPeer seeder(String... settings) throws IOException {
        CommandPeer peer = CommandPeer.open(
                Environment.ofProcess(),
                directory.resolve("seeder"),
                new Endpoint("127.0.0.1", 0),
                null,
                List.of(settings));
        peer.store.adoption().adopt(file);
        BlockingWait.await(
                peer.vertx.deployVerticle(new PieceServerVerticle(peer.endpoint, peer.store, peer.bus, peer.profile)));
        return peer;
    }

    private static FileServerVerticle httpServer(CommandPeer peer) {
        return new FileServerVerticle(peer.store, peer.bus, peer.profile.upload(), "127.0.0.1", 0);
    }

    private JsonNode run(String... arguments) {
        out.reset();
        err.reset();
        assertEquals(0, Main.run(Environment.ofProcess(), arguments), () -> err.toString(StandardCharsets.UTF_8));
        return JsonMapper.shared()
                .readTree(out.toString(StandardCharsets.UTF_8).lines().toList().getLast());
    }

    private JsonNode fetch(String to, String... arguments) {
        var all = new ArrayList<>(List.of("fetch"));
        all.addAll(List.of(arguments));
        all.addAll(List.of("--json", "--out", directory.resolve(to).toString()));
        return run(all.toArray(String[]::new));
    }

    private void refused(String text, String... arguments) {
        err.reset();
        assertTrue(Main.run(Environment.ofProcess(), arguments) > 0);
        List<String> lines = err.toString(StandardCharsets.UTF_8)
                .lines()
                .filter(line -> line.startsWith("shoal: "))
                .toList();
        assertEquals(1, lines.size(), () -> err.toString(StandardCharsets.UTF_8));
        assertTrue(lines.getFirst().contains(text), lines.getFirst());
    }

    private static long bytes(JsonNode fetched, String source) {
        return fetched.path("bytes").path(source).asLong();
    }

    @Test
    void aNodesHttpServerIsASourceByItself() throws Exception {
        try (CommandPeer seeder = seeder()) {
            var server = httpServer(seeder);
            BlockingWait.await(seeder.vertx.deployVerticle(server));
            String folder = "http://127.0.0.1:" + server.port() + "/files/";
            String hash = metainfo.infoHash().toHex();
            JsonNode fetched = fetch("a", hash, "--web-seed", folder + "model.gguf");
            assertEquals(bytes.length, bytes(fetched, "http"));
            assertArrayEquals(bytes, Files.readAllBytes(directory.resolve("a/model.gguf")));
            assertEquals(bytes.length, bytes(fetch("d", hash, "--web-seed", folder), "http"));
            refused(
                    "only peers can be asked for a name. Pass --from",
                    "fetch",
                    "model.gguf",
                    "--web-seed",
                    folder,
                    "--out",
                    directory.toString());

            run(
                    "torrent",
                    file.toString(),
                    "--out",
                    directory.resolve("m.torrent").toString(),
                    "--json");
            JsonNode mixed = fetch(
                    "b",
                    "model.gguf",
                    "--web-seed",
                    folder,
                    "--torrent",
                    directory.resolve("m.torrent").toString());
            assertEquals(bytes.length, bytes(mixed, "http"));

            JsonNode both = fetch(
                    "c",
                    hash,
                    "--web-seed",
                    folder,
                    "--from",
                    seeder.endpoint.bound().toString());
            assertEquals(bytes.length, bytes(both, "http") + bytes(both, "peers"));
            assertEquals(bytes.length, bytes(both, "peers"), "peers come before web servers");
            assertArrayEquals(bytes, Files.readAllBytes(directory.resolve("c/model.gguf")));
        }
    }

    /** A link as in Hugging Face's cache, and the file that it leads to: each has its name, info-hash and address. */
    @Test
    void theSameBytesAreFetchedByEachOfTheirNames() throws Exception {
        Path link = Files.createSymbolicLink(directory.resolve("link.gguf"), file);
        try (CommandPeer peer = CommandPeer.open(
                Environment.ofProcess(), directory.resolve("seeder"), new Endpoint("127.0.0.1", 0), null, List.of())) {
            BlockingWait.await(peer.vertx.deployVerticle(
                    new PieceServerVerticle(peer.endpoint, peer.store, peer.bus, peer.profile, List.of(file, link))));
            FileServerVerticle web = httpServer(peer);
            BlockingWait.await(peer.vertx.deployVerticle(web));
            String address = peer.endpoint.bound().toString();
            for (Path one : List.of(file, link)) {
                String name = one.getFileName().toString();
                Metainfo described = TorrentCommand.hash(Environment.ofProcess(), one);
                for (String what : List.of(name, described.infoHash().toHex())) {
                    JsonNode fetched = fetch(name + what.length(), what, "--from", address, "--stall-seconds", "5");
                    assertEquals(bytes.length, bytes(fetched, "peers"));
                    assertTrue(fetched.path("path").asString().endsWith("/" + name), fetched.toString());
                }
                fetch("web-" + name, "http://127.0.0.1:" + web.port() + "/files/" + name);
            }
        }
    }

    /** The store remembers where the bytes were seeded from before; when they go there, they are still here. */
    @Test
    void aCopyIsSeededWhenTheFirstOneGoes() throws Exception {
        seeder().close();
        Path copy = Files.copy(file, directory.resolve("copy.gguf"));
        try (CommandPeer peer = CommandPeer.open(
                Environment.ofProcess(), directory.resolve("seeder"), new Endpoint("127.0.0.1", 0), null, List.of())) {
            BlockingWait.await(peer.vertx.deployVerticle(
                    new PieceServerVerticle(peer.endpoint, peer.store, peer.bus, peer.profile, List.of(copy))));
            var told = new LinkedBlockingQueue<TransferMessage.FileStored>();
            peer.bus.listen(BusAddresses.FILE_SEEDED, told::add);
            Files.delete(file);
            TransferMessage.FileStored again = told.poll(20, TimeUnit.SECONDS);
            assertEquals("copy.gguf", again == null ? "" : again.name());
        }
    }

    /** Two at once and the pieces' way share one limit; a lower bound of time can't fail by a slow machine. */
    @Test
    void httpKeepsTheLimitsOfUploads() throws Exception {
        int rate = 1_000_000;
        try (CommandPeer seeder = seeder("upload.bytesPerSecond=" + rate);
                HttpClient client = HttpClient.newHttpClient()) {
            FileServerVerticle server = httpServer(seeder);
            BlockingWait.await(seeder.vertx.deployVerticle(server));
            URI address = URI.create("http://127.0.0.1:" + server.port() + "/files/model.gguf");
            HttpRequest whole = HttpRequest.newBuilder(address).build();
            HttpRequest part = HttpRequest.newBuilder(address)
                    .header("Range", "bytes=100001-500000")
                    .build();
            long begun = System.nanoTime();
            var one = client.sendAsync(whole, HttpResponse.BodyHandlers.ofByteArray());
            var other = client.sendAsync(part, HttpResponse.BodyHandlers.ofByteArray());
            assertArrayEquals(bytes, one.get(60, TimeUnit.SECONDS).body());
            assertArrayEquals(
                    Arrays.copyOfRange(bytes, 100_001, 500_001),
                    other.get(60, TimeUnit.SECONDS).body());
            double seconds = (System.nanoTime() - begun) / 1e9;
            double least = (bytes.length + 400_000 - 2 * 262_144) / (double) rate; // a burst, and the last part
            assertTrue(seconds >= least, seconds + " s, the limit allows no less than " + least);
        }
    }

    @Test
    @Tag("deep")
    @Tag("transfers")
    void wrongBytesFromAWebServerAreNotKept() throws Exception {
        byte[] wrong = bytes.clone();
        wrong[300_000] ^= 1;
        try (CommandPeer seeder = seeder();
                Nginx nginx = Nginx.start(directory, "model.gguf", wrong)) {
            JsonNode fetched = fetch(
                    "a",
                    metainfo.infoHash().toHex(),
                    "--web-seed",
                    nginx.address + "model.gguf",
                    "--stall-seconds",
                    "1",
                    "--torrent",
                    torrent());
            assertEquals(bytes.length, bytes(fetched, "http"));
        } catch (AssertionError stalls) {
            assertTrue(
                    stalls.getMessage().contains("does not match its hash")
                            || stalls.getMessage().contains("is kept; start it again"),
                    stalls.getMessage());
            assertFalse(Files.exists(directory.resolve("a/model.gguf")));
            return;
        }
        throw new AssertionError("a file with a wrong byte was taken");
    }

    @Test
    void aSeededFileThatChangesIsSeededUnderItsNewHashAndADeletedOneNoMore() throws Exception {
        try (CommandPeer peer = CommandPeer.open(
                Environment.ofProcess(), directory.resolve("seeder"), new Endpoint("127.0.0.1", 0), null, List.of())) {
            peer.store.adoption().adopt(file);
            var told = new LinkedBlockingQueue<Object>();
            peer.bus.listen(BusAddresses.FILE_SEEDED, told::add);
            peer.bus.listen(BusAddresses.WITHDRAW, told::add);
            BlockingWait.await(peer.vertx.deployVerticle(
                    new PieceServerVerticle(peer.endpoint, peer.store, peer.bus, peer.profile, List.of(file))));
            String address = peer.endpoint.bound().toString();
            byte[] other = Arrays.copyOf(bytes, 300_000);
            other[7] ^= 1;
            Path written = Files.write(directory.resolve("written"), other);
            Files.move(written, file, StandardCopyOption.REPLACE_EXISTING);
            Metainfo now = TorrentCommand.hash(Environment.ofProcess(), file);
            assertEquals(new DhtMessage.Withdraw(metainfo.piecesRoot()), told.poll(20, TimeUnit.SECONDS));
            assertEquals(
                    new TransferMessage.FileStored(
                            now.piecesRoot(), now.infoHash().hash(), "model.gguf", other.length),
                    told.poll(20, TimeUnit.SECONDS));
            JsonNode fetched = fetch("a", now.infoHash().toHex(), "--from", address);
            assertEquals(other.length, bytes(fetched, "peers"));
            assertArrayEquals(other, Files.readAllBytes(directory.resolve("a/model.gguf")));
            refused(
                    "no peer that was asked",
                    "fetch",
                    metainfo.infoHash().toHex(),
                    "--from",
                    address,
                    "--stall-seconds",
                    "1",
                    "--out",
                    directory.resolve("b").toString());
            Files.delete(file);
            assertEquals(new DhtMessage.Withdraw(now.piecesRoot()), told.poll(20, TimeUnit.SECONDS));
        }
    }

    private String torrent() {
        String path = directory.resolve("m.torrent").toString();
        run("torrent", file.toString(), "--out", path, "--json");
        return path;
    }

    @Test
    @Tag("deep")
    @Tag("transfers")
    void anyWebServerWillDo() throws Exception {
        try (Nginx nginx = Nginx.start(directory, "model.gguf", bytes)) {
            JsonNode seed =
                    fetch("a", metainfo.infoHash().toHex(), "--web-seed", nginx.address, "--torrent", torrent());
            assertEquals(bytes.length, bytes(seed, "http"));
            JsonNode bare = fetch("b", nginx.address + "model.gguf");
            assertEquals(bytes.length, bytes(bare, "http"));
            assertEquals(-1, Files.mismatch(file, Path.of(bare.path("path").asString())));
            refused(
                    "answers 404",
                    "fetch",
                    nginx.address + "other.gguf",
                    "--out",
                    directory.resolve("c").toString());
        }
    }

    @Test
    void aServerWithoutRangesIsFetchedFromButNotMixedIn() throws Exception {
        HttpServer plain = SimpleFileServer.createFileServer(
                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0),
                file.getParent().toRealPath(),
                SimpleFileServer.OutputLevel.NONE);
        plain.start();
        try {
            String address = "http://127.0.0.1:" + plain.getAddress().getPort() + "/model.gguf";
            JsonNode bare = fetch("a", address);
            assertEquals(bytes.length, bytes(bare, "http"));
            JsonNode slow = fetch("slow", address, "--rate", "1000000");
            assertTrue(slow.path("seconds").asDouble() >= bytes.length / 1e6, slow.toString());
            refused(
                    "only a server that gives ranges can be used",
                    "fetch",
                    metainfo.infoHash().toHex(),
                    "--torrent",
                    torrent(),
                    "--web-seed",
                    address,
                    "--stall-seconds",
                    "1",
                    "--out",
                    directory.resolve("b").toString());
        } finally {
            plain.stop(0);
        }
    }

    @Test
    void anInterruptedAddressGoesOnWhereItStopped() throws Exception {
        HttpServer breaking = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        var ranges = new ArrayList<String>();
        breaking.createContext("/", exchange -> halfAtATime(exchange, ranges));
        breaking.start();
        try {
            JsonNode fetched =
                    fetch("a", "http://127.0.0.1:" + breaking.getAddress().getPort() + "/dir/model.gguf?x=1");
            assertArrayEquals(bytes, Files.readAllBytes(directory.resolve("a/model.gguf")));
            assertTrue(bytes(fetched, "http") <= bytes.length + 1, fetched.toString());
            assertTrue(ranges.size() > 3, ranges.toString());
        } finally {
            breaking.stop(0);
        }
    }

    @Test
    void whatAnAddressHasLeftIsListedAndDeleted() throws Exception {
        HttpServer breaking = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        var ranges = new ArrayList<String>();
        breaking.createContext("/", exchange -> {
            if (ranges.isEmpty()) {
                halfAtATime(exchange, ranges);
            } else {
                exchange.sendResponseHeaders(404, -1);
            }
        });
        breaking.start();
        String out = directory.resolve("a").toString();
        try {
            String address = "127.0.0.1:" + breaking.getAddress().getPort() + "/dir/model.gguf";
            refused("answers 404", "fetch", "http://me:secret@" + address + "?key=secret", "--out", out);
            assertEquals(0, Main.run(Environment.ofProcess(), new String[] {"ls", "--store", out}));
            assertTrue(this.out
                    .toString(StandardCharsets.UTF_8)
                    .contains("shoal ls --store " + Path.of(out).toRealPath()));
            JsonNode listed = run("ls", "--json", "--store", out + "/.shoal");
            JsonNode left = listed.path("from_web").path(0);
            assertEquals("http://" + address, left.path("address").asString());
            assertEquals("model.gguf", left.path("name").asString());
            assertEquals(bytes.length, left.path("size").asInt());
            assertEquals(bytes.length / 2, left.path("held").asInt());
            assertEquals(bytes.length / 2, listed.path("bytes").asInt());
            JsonNode deleted = run("rm", "--json", "--store", out + "/.shoal", "model.gguf");
            assertEquals(bytes.length / 2, deleted.path("freed").asInt());
            assertFalse(Files.exists(Path.of(left.path("path").asString()).getParent()));
            refused("is not in", "rm", "--store", out + "/.shoal", "model.gguf");
        } finally {
            breaking.stop(0);
        }
    }

    /** Sends half of what is left of the file and then breaks the connection, until little is left. */
    private void halfAtATime(HttpExchange exchange, List<String> ranges) throws IOException {
        String range = exchange.getRequestHeaders().getFirst("Range");
        ranges.add(String.valueOf(range));
        int from = range == null ? 0 : Integer.parseInt(range.substring(6, range.length() - 1));
        exchange.getResponseHeaders().set("ETag", "\"v1\"");
        if (range != null) {
            assertEquals("\"v1\"", exchange.getRequestHeaders().getFirst("If-Range"));
            exchange.getResponseHeaders()
                    .set("Content-Range", "bytes " + from + "-" + (bytes.length - 1) + "/" + bytes.length);
        }
        exchange.sendResponseHeaders(range == null ? 200 : 206, bytes.length - from);
        int count = bytes.length - from < 50_000 ? bytes.length - from : (bytes.length - from) / 2;
        exchange.getResponseBody().write(bytes, from, count);
        exchange.getResponseBody().flush();
        exchange.close();
    }

    @Test
    void whatIsHereNeedsNobody() throws Exception {
        String hash = metainfo.infoHash().toHex();
        JsonNode fetched = fetch("a", hash, "--look-in", file.getParent().toString());
        assertEquals(bytes.length, bytes(fetched, "local"));
        Path linked = directory.resolve("a/model.gguf");
        assertArrayEquals(bytes, Files.readAllBytes(linked));
        assertTrue(Files.isSameFile(file, linked), "it is linked, not copied");
    }

    @Test
    void anotherFileOfThatNameIsNotTakenForIt() throws Exception {
        Path other = Files.createDirectory(directory.resolve("a")).resolve("model.gguf");
        Files.write(other, new byte[] {1, 2, 3});
        refused(
                "exists with other content",
                "fetch",
                metainfo.infoHash().toHex(),
                "--look-in",
                file.getParent().toString(),
                "--out",
                other.getParent().toString());
        assertEquals(3, Files.size(other));
    }

    /** An info-hash is also that of the name, which the file that is here need not have: the link tells it. */
    @Test
    void aMagnetLinkFindsWhatIsHereUnderAnyNameOrFailsAtOnce() throws Exception {
        Path there = Files.createDirectories(directory.resolve("there"));
        Files.move(file, there.resolve("blob"));
        String link = "magnet:?xt=urn:btmh:1220" + metainfo.infoHash().toHex();
        JsonNode fetched = fetch("a", link + "&dn=model.gguf", "--look-in", there.toString());
        assertEquals(bytes.length, bytes(fetched, "local"));
        assertArrayEquals(bytes, Files.readAllBytes(directory.resolve("a/model.gguf")));

        Path links = Files.createDirectory(directory.resolve("links"));
        Files.createSymbolicLink(links.resolve("model.gguf"), there.resolve("blob"));
        assertEquals(bytes.length, bytes(fetch("c", link, "--look-in", links.toString()), "local"));
        assertArrayEquals(bytes, Files.readAllBytes(directory.resolve("c/model.gguf")));

        String out = directory.resolve("b").toString();
        refused("No source is known", "fetch", link, "--look-in", there.toString(), "--out", out);
        String missing = directory.resolve("missing").toString();
        refused("'" + missing + "' is no directory", "fetch", link, "--look-in", missing, "--out", out);
        String blob = there.resolve("blob").toString();
        refused("'" + blob + "' is no directory", "fetch", link, "--look-in", blob, "--out", out);
    }

    @Test
    void onlySomeLayersAreFetched() throws Exception {
        try (InputStream in = SwarmCommandsTest.class.getResourceAsStream("/models/stories-q8_0.gguf")) {
            Files.write(file, in.readAllBytes());
        }
        try (CommandPeer seeder = seeder()) {
            String address = seeder.endpoint.bound().toString();
            JsonNode fetched = fetch("a", "model.gguf", "--from", address, "--layers", "2-3");
            Path sparse = Path.of(fetched.path("path").asString());
            assertEquals(Files.size(file), Files.size(sparse));
            assertTrue(bytes(fetched, "peers") < Files.size(file) / 2, fetched.toString());
            List<JsonNode> told = out.toString(StandardCharsets.UTF_8)
                    .lines()
                    .map(JsonMapper.shared()::readTree)
                    .filter(line -> line.has("verified"))
                    .toList();
            assertEquals(
                    1, told.stream().map(line -> line.path("size")).distinct().count(), told.toString());
            assertEquals(
                    1,
                    told.stream()
                            .filter(line -> line.path("verified").equals(line.path("size")))
                            .count(),
                    told.toString());
            JsonNode rest = fetch("a", "model.gguf", "--from", address);
            assertEquals(Files.size(file), bytes(rest, "peers") + bytes(fetched, "peers"));
            assertEquals(-1, Files.mismatch(file, directory.resolve("a/model.gguf")));
            refused(
                    "layers 7-9 are asked for, the model has 0-7",
                    "fetch",
                    "model.gguf",
                    "--from",
                    address,
                    "--layers",
                    "7-9",
                    "--out",
                    directory.resolve("b").toString());
            refused("'x' is no layer range", "fetch", "model.gguf", "--from", address, "--layers", "x");
        }
    }

    @Test
    void aPushThatGoesOnUnderAnotherNameIsSeededUnderThatOne() throws Exception {
        Path key = directory.resolve("identity.pem");
        String id = Identity.loadOrCreate(key).nodeId().toHex();
        Path seeds = directory.resolve("seeds");
        var settings = List.of("store.seedDirectory=" + seeds, "push.allow=" + id);
        var here = new Endpoint("127.0.0.1", 0);
        Path two = Files.copy(file, directory.resolve("two.gguf"));
        Path three = Files.copy(file, directory.resolve("three.gguf"));
        Path hidden = Files.copy(file, directory.resolve(".hidden.gguf"));
        try (CommandPeer rendezvous =
                CommandPeer.open(Environment.ofProcess(), directory.resolve("rendezvous"), here, null, settings)) {
            BlockingWait.await(rendezvous.vertx.deployVerticle(new PieceServerVerticle(
                    rendezvous.endpoint, rendezvous.store, rendezvous.bus, rendezvous.profile)));
            BlockingWait.await(rendezvous.vertx.deployVerticle(
                    new PushVerticle(rendezvous.endpoint, rendezvous.store, rendezvous.bus, rendezvous.profile)));
            rendezvous.store.begin(metainfo); // an earlier push, of model.gguf, has left a piece
            rendezvous
                    .store
                    .pieces()
                    .write(metainfo.piecesRoot(), 2, java.nio.ByteBuffer.wrap(bytes, 2 * 65_536, 65_536));
            String to = rendezvous.endpoint.bound().toString();
            String[] push = {"push", "--to", to, "--identity", key.toString(), "--json", ""};
            push[push.length - 1] = two.toString();
            assertEquals("two.gguf", run(push).path("name").asString());
            assertArrayEquals(bytes, Files.readAllBytes(seeds.resolve("two.gguf")));
            assertEquals(bytes.length, bytes(fetch("a", "two.gguf", "--from", to), "peers"));
            refused("There are [two.gguf].", "fetch", "model.gguf", "--from", to, "--out", directory.toString());
            push[push.length - 1] = three.toString();
            assertEquals("two.gguf", run(push).path("name").asString(), "it is not there as three.gguf");
            push[push.length - 1] = hidden.toString();
            refused("'.hidden.gguf' is no name for a file to seed; it must not begin with a dot", push);
        }
        try (CommandPeer again =
                CommandPeer.open(Environment.ofProcess(), directory.resolve("rendezvous"), here, null, settings)) {
            assertEquals(
                    List.of("two.gguf"),
                    again.store.list().stream()
                            .map(stored -> stored.metainfo().name())
                            .toList());
        }
    }

    @Test
    void aPushIsAllowedByKeyResumedAndRenamed() throws Exception {
        Path key = directory.resolve("me/identity.pem");
        out.reset();
        assertEquals(
                0,
                Main.run(Environment.ofProcess(), new String[] {"push", "--identity", key.toString(), "--show-key"}));
        String id = out.toString(StandardCharsets.UTF_8).strip();
        assertEquals(Identity.loadOrCreate(key).nodeId().toHex(), id);
        Path seeds = directory.resolve("seeds");
        Path shard = Files.write(directory.resolve("shard-v2-3.gguf"), bytes);
        Path second = Files.write(directory.resolve("other.gguf"), Arrays.copyOf(bytes, 70_000));
        try (CommandPeer rendezvous = CommandPeer.open(
                Environment.ofProcess(),
                directory.resolve("rendezvous"),
                new Endpoint("127.0.0.1", 0),
                null,
                List.of("store.seedDirectory=" + seeds, "push.allow=" + id))) {
            BlockingWait.await(rendezvous.vertx.deployVerticle(new PieceServerVerticle(
                    rendezvous.endpoint, rendezvous.store, rendezvous.bus, rendezvous.profile)));
            BlockingWait.await(rendezvous.vertx.deployVerticle(
                    new PushVerticle(rendezvous.endpoint, rendezvous.store, rendezvous.bus, rendezvous.profile)));
            rendezvous.store.begin(TorrentCommand.hash(
                    Environment.ofProcess(),
                    Files.copy(shard, directory.resolve("shard-3.gguf")))); // an earlier push has left three pieces
            for (int piece = 2; piece < 5; piece++) {
                rendezvous
                        .store
                        .pieces()
                        .write(metainfo.piecesRoot(), piece, java.nio.ByteBuffer.wrap(bytes, piece * 65_536, 65_536));
            }
            String to = rendezvous.endpoint.bound().toString();
            run("push", "--to", to, "--identity", key.toString(), "--json", shard.toString(), second.toString());
            List<JsonNode> lines = out.toString(StandardCharsets.UTF_8)
                    .lines()
                    .map(line -> JsonMapper.shared().readTree(line))
                    .filter(line -> line.has("sent"))
                    .toList();
            assertEquals(
                    List.of("shard-3.gguf", "other.gguf"),
                    lines.stream().map(line -> line.path("name").asString()).toList());
            assertEquals(
                    bytes.length - 3 * 65_536, lines.getFirst().path("sent").asInt());
            assertArrayEquals(bytes, Files.readAllBytes(seeds.resolve("shard-3.gguf")));
            JsonNode again = run("push", "--to", to, "--identity", key.toString(), "--json", second.toString());
            assertEquals(0, again.path("sent").asInt());
            JsonNode fetched = fetch("a", "other.gguf", "--from", to);
            assertEquals(70_000, bytes(fetched, "peers"));
            Files.write(second, Arrays.copyOf(bytes, 80_000));
            refused(
                    "has another file called other.gguf",
                    "push",
                    "--to",
                    to,
                    "--identity",
                    key.toString(),
                    second.toString());
            assertEquals(70_000, Files.size(seeds.resolve("other.gguf")));
            Path newer = Files.copy(second, directory.resolve("shard-v3-3.gguf"));
            run("push", "--to", to, "--identity", key.toString(), "--json", newer.toString());
            assertEquals(80_000, Files.size(seeds.resolve("shard-3.gguf")));
            refused(
                    "this key may not push here. Add ",
                    "push",
                    "--to",
                    to,
                    "--identity",
                    directory.resolve("stranger.pem").toString(),
                    second.toString());
            Path noModel = Files.write(directory.resolve("notes.txt"), new byte[5]);
            refused(
                    "'notes.txt' is no name for a file to seed",
                    "push",
                    "--to",
                    to,
                    "--identity",
                    key.toString(),
                    noModel.toString());
        }
    }

    @Test
    void aStoreIsListedPinnedAndCleared() throws Exception {
        Path root = directory.resolve("seeder");
        try (CommandPeer seeder = seeder()) {
            Path shard = seeder.store.shardsDirectory().resolve("shard-0.gguf");
            Files.write(shard, Arrays.copyOf(bytes, 100_000));
            Metainfo own = seeder.store.adoption().adopt(shard).metainfo();
            seeder.store.hold(own.piecesRoot(), "layers 0-3");
            JsonNode list = run("ls", "--store", root.toString(), "--json");
            assertEquals(100_000, list.path("bytes").asInt());
            assertEquals(2, list.path("files").size());
            assertEquals(
                    "layers 0-3",
                    list.path("files").get(1).path("used_for").get(0).asString());
            refused("is in use by process", "rm", "--store", root.toString(), "shard-0.gguf");
            seeder.store.release(own.piecesRoot(), "layers 0-3");
            run("pin", "--store", root.toString(), "shard-0.gguf", "--json");
            refused("is pinned. Unpin it first", "rm", "--store", root.toString(), "shard-0.gguf");
            run(
                    "pin",
                    "--off",
                    "--store",
                    root.toString(),
                    own.infoHash().toHex().substring(0, 8),
                    "--json");
            refused("is served by process", "rm", "--store", root.toString(), "model.gguf");
            refused("Delete it there", "rm", "--store", root.toString(), "shard-0.gguf");
            new FileOwnership(root.resolve("written"))
                    .mark(shard, own.piecesRoot().toHex());
            assertEquals(
                    100_000,
                    run("rm", "--store", root.toString(), "shard-0.gguf", "--json")
                            .path("freed")
                            .asInt());
            assertFalse(Files.exists(shard));
            long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
            while (seeder.store.find(own.piecesRoot()).isPresent()) { // the running process notices
                assertTrue(System.nanoTime() < end, "the deleted file is still offered");
                LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
            }
        }
        assertTrue(run("rm", "--store", root.toString(), "model.gguf", "--json")
                        .path("freed")
                        .asInt()
                == 0);
        assertTrue(Files.exists(file), "what lies elsewhere is only forgotten");
        refused("is no directory", "ls", "--store", directory.resolve("none").toString());
        Path joined =
                Files.createDirectories(directory.resolve("join/node/shards")).resolve("layers.gguf");
        Files.copy(file, joined);
        try (ModelFileStore store =
                ModelFileStore.open(directory.resolve("join/node"), joined.resolveSibling("."), BlockHasher.plain())) {
            store.adoption().scan(store.shardsDirectory(), (path, failure) -> fail(path + ": " + failure));
        }
        out.reset();
        assertEquals(0, Main.run(Environment.ofProcess(), new String[] {"ls", "--store", directory.toString()}));
        String said = out.toString(StandardCharsets.UTF_8);
        assertTrue(said.startsWith("layers.gguf") && said.contains("1 file, "), said);
        assertTrue(said.contains("shoal ls --store " + root.toRealPath() + System.lineSeparator()), said);
        assertEquals(
                0,
                run("rm", "--store", directory.toString(), "layers.gguf", "--json")
                        .path("freed")
                        .asInt());
        assertTrue(Files.exists(joined), "what a user has copied in is only forgotten");
    }

    @Test
    void aFileIsComparedWithItsTorrent() throws Exception {
        String torrent = torrent();
        assertTrue(run("verify-file", file.toString(), "--torrent", torrent, "--json")
                .path("ok")
                .asBoolean());
        byte[] wrong = bytes.clone();
        wrong[70_000] ^= 1;
        Path folder = Files.createDirectory(directory.resolve("damaged"));
        Path other = Files.write(folder.resolve("wrong.gguf"), Arrays.copyOf(wrong, 690_000));
        refused(
                "2 of 11 pieces are wrong, the first is piece 1. It has 690,000 bytes, expected 700,001."
                        + " Fetch it into another folder with --look-in " + folder + ":",
                "verify-file",
                other.toString(),
                "--torrent",
                torrent);
        try (CommandPeer seeder = seeder()) {
            String from = seeder.endpoint.bound().toString();
            JsonNode fetched = fetch("a", "model.gguf", "--from", from, "--look-in", folder.toString());
            assertEquals(65_536 + bytes.length % 65_536, bytes(fetched, "peers"));
            assertArrayEquals(bytes, Files.readAllBytes(directory.resolve("a/model.gguf")));
        }
        refused("does not exist", "verify-file", file.toString(), "--torrent", "none.torrent");
        refused("wrong.gguf: ", "verify-file", file.toString(), "--torrent", other.toString());
    }

    /** A web server that nobody here wrote, on a port of its own. */
    private record Nginx(Process process, String address) implements AutoCloseable {
        static Nginx start(Path directory, String name, byte[] content) throws Exception {
            Path program = Path.of("/usr/sbin/nginx");
            assumeTrue(Files.isExecutable(program), "nginx is not installed");
            int port;
            try (var probe = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
                port = probe.getLocalPort();
            }
            Path root = Files.createDirectories(directory.resolve("nginx/root"));
            Files.write(root.resolve(name), content);
            Path config = directory.resolve("nginx/nginx.conf");
            Files.writeString(
                    config,
                    "daemon off; worker_processes 1; pid " + directory.resolve("nginx/pid") + "; error_log stderr;\n"
                            + "user " + System.getProperty("user.name") + ";\n"
                            + "events {}\nhttp { access_log off; client_body_temp_path " + directory
                            + "/nginx/t1; proxy_temp_path " + directory + "/nginx/t2; fastcgi_temp_path " + directory
                            + "/nginx/t3; uwsgi_temp_path " + directory + "/nginx/t4; scgi_temp_path " + directory
                            + "/nginx/t5; server { listen 127.0.0.1:" + port + "; root " + root + "; } }\n");
            Process process = new ProcessBuilder(program.toString(), "-c", config.toString())
                    .redirectErrorStream(true)
                    .redirectOutput(directory.resolve("nginx/log").toFile())
                    .start();
            long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(10);
            while (true) {
                try (var socket = new Socket("127.0.0.1", port)) {
                    return new Nginx(process, "http://127.0.0.1:" + port + "/");
                } catch (IOException notYet) {
                    assertTrue(
                            process.isAlive() && System.nanoTime() < end,
                            () -> "nginx did not start: " + read(directory.resolve("nginx/log")));
                    LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
                }
            }
        }

        private static String read(Path log) {
            try {
                return Files.readString(log);
            } catch (IOException unreadable) {
                return unreadable.toString();
            }
        }

        @Override
        public void close() {
            process.destroy();
        }
    }
}
