package shoal.verticles.pieces;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.pieces.Peer.await;

import io.vertx.core.Future;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CompletionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.MerkleTree;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.ProviderRecord;
import shoal.codec.wire.Role;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.StartupMilestone;
import shoal.verticles.bus.TransferMessage;

/** Whole transfers between endpoints on loopback, each with its own store. */
class PieceTransferTest {
    private static final int PIECE = 65_536;

    @TempDir
    Path directory;

    private final List<Peer> peers = new ArrayList<>();
    private final List<ScriptedSeeder> seeders = new ArrayList<>();

    @AfterEach
    void close() {
        peers.forEach(Peer::close);
        seeders.forEach(ScriptedSeeder::close);
    }

    @Test
    void aFileOfOddSizeTravelsAndTheStepsAreTold() throws IOException {
        byte[] bytes = random(3 * 1024 * 1024 + 17);
        Metainfo file = metainfo("shard-0.gguf", bytes);
        Peer.write(directory.resolve("seeds/shard-0.gguf"), bytes);
        Peer rendezvous = peer("rendezvous", Role.RENDEZVOUS, "store.seedDirectory=" + directory.resolve("seeds"));
        Peer node = peer("node", Role.NODE, List.of(rendezvous.endpoint.bound()));
        TransferMessage.FileFetched fetched = await(node.fetch(file.infoHash().hash(), "shard-0.gguf"));
        assertEquals(file.piecesRoot(), fetched.piecesRoot());
        assertEquals(directory.resolve("node/shards/shard-0.gguf").toRealPath(), fetched.path());
        assertArrayEquals(bytes, Files.readAllBytes(fetched.path()));
        assertEquals(
                Map.of(
                        TransferMessage.Source.LOCAL, 0L,
                        TransferMessage.Source.RENDEZVOUS, (long) bytes.length,
                        TransferMessage.Source.PEERS, 0L,
                        TransferMessage.Source.HTTP, 0L),
                fetched.bytesBySource());
        var steps = node.news.stream()
                .filter(LifecycleMessage.Reached.class::isInstance)
                .map(step -> ((LifecycleMessage.Reached) step).milestone())
                .toList();
        assertEquals(
                List.of(
                        StartupMilestone.LIST_ASKED,
                        StartupMilestone.LIST_ANSWERED,
                        StartupMilestone.METADATA_ASKED,
                        StartupMilestone.METADATA_RECEIVED,
                        StartupMilestone.FIRST_PIECE_ASKED,
                        StartupMilestone.FIRST_PIECE_RECEIVED,
                        StartupMilestone.PIECES_COMPLETE,
                        StartupMilestone.PIECES_CHECKED,
                        StartupMilestone.FILE_SAVED),
                steps);
        TransferMessage.FileFetched again = await(node.fetch(file.piecesRoot(), "shard-0.gguf"));
        assertEquals(Map.of(TransferMessage.Source.LOCAL, (long) bytes.length), again.bytesBySource());
    }

    @Test
    void somebodyWhoStillDownloadsServesWhatItHas() throws IOException {
        byte[] bytes = random(40 * PIECE + 1);
        Metainfo file = metainfo("shard-1.gguf", bytes);
        ScriptedSeeder slow = seeder(Role.RENDEZVOUS, file, bytes, 80);
        Peer second = peer("second", Role.NODE);
        Peer third = peer("third", Role.NODE);
        Future<TransferMessage.FileFetched> toSecond = second.fetch(file.piecesRoot(), "shard-1.gguf", slow.contact());
        second.awaitNews(TransferMessage.PiecesVerified.class, _ -> true);
        Future<TransferMessage.FileFetched> toThird = third.fetch(file.piecesRoot(), "shard-1.gguf", second.contact());
        third.awaitPieces(10);
        assertFalse(toSecond.isComplete(), "the second cannot have all of it yet");
        await(second.server.untilAlone(1));
        Future<?> alone = second.server.untilAlone(TimeUnit.MINUTES.toMillis(1));
        assertFalse(alone.isComplete(), "the third fetches from it");
        slow.open();
        assertArrayEquals(bytes, Files.readAllBytes(await(toThird).path()));
        assertArrayEquals(bytes, Files.readAllBytes(await(toSecond).path()));
        assertEquals(bytes.length, await(toThird).bytesBySource().get(TransferMessage.Source.PEERS));
        assertEquals(bytes.length, await(toSecond).bytesBySource().get(TransferMessage.Source.RENDEZVOUS));
        await(alone);
    }

    @Test
    void anInterruptedFetchGoesOnWhereItStopped() throws IOException {
        byte[] bytes = random(30 * PIECE + 4711);
        Metainfo file = metainfo("shard-2.gguf", bytes);
        ScriptedSeeder slow = seeder(Role.NODE, file, bytes, 44);
        Peer first = peer("node", Role.NODE);
        Future<TransferMessage.FileFetched> interrupted =
                first.fetch(file.infoHash().hash(), "shard-2.gguf", slow.contact());
        first.awaitPieces(5);
        first.close();
        assertFalse(interrupted.succeeded());
        slow.open();
        Peer again = peer("node", Role.NODE);
        TransferMessage.FileFetched fetched =
                await(again.fetch(file.infoHash().hash(), "shard-2.gguf", slow.contact()));
        long local = fetched.bytesBySource().get(TransferMessage.Source.LOCAL);
        // Pieces come in any order, so the short last one may be among the five.
        assertTrue(local >= 4L * PIECE + bytes.length % PIECE, "only " + local + " bytes were kept");
        assertEquals(bytes.length - local, fetched.bytesBySource().get(TransferMessage.Source.PEERS));
        assertArrayEquals(bytes, Files.readAllBytes(fetched.path()));
    }

    @Test
    void whoSendsABadPieceIsDroppedAndTheFileComesFromAnother() throws Exception {
        byte[] bytes = random(20 * PIECE);
        Metainfo file = metainfo("shard-3.gguf", bytes);
        ScriptedSeeder liar = seeder(Role.NODE, file, new byte[bytes.length], Long.MAX_VALUE);
        ScriptedSeeder honest = seeder(Role.NODE, file, bytes, 8);
        Peer node = peer("node", Role.NODE);
        try (var log = new CapturedLog()) {
            Future<TransferMessage.FileFetched> fetching =
                    node.fetch(file.piecesRoot(), "shard-3.gguf", liar.contact(), honest.contact());
            assertTrue(liar.dropped.await(20, TimeUnit.SECONDS));
            assertFalse(fetching.isComplete());
            honest.open();
            assertArrayEquals(bytes, Files.readAllBytes(await(fetching).path()));
            log.awaitLine("\\[TORRENT\\] dropped node " + liar.contact().id().toShortHex()
                    + " at .*: piece \\d+ does not match its hash");
        }
    }

    @Test
    void aFileMovedIntoTheSeedDirectoryIsSeededWithoutARestartAndAReplacedOneIsNoticed() throws IOException {
        Path seeds = directory.resolve("seeds");
        Files.createDirectories(seeds);
        Peer rendezvous = peer("rendezvous", Role.RENDEZVOUS, "store.seedDirectory=" + seeds);
        Peer node = peer("node", Role.NODE, List.of(rendezvous.endpoint.bound()));
        byte[] one = random(5 * PIECE + 1);
        Peer.write(directory.resolve("elsewhere.gguf"), one);
        Files.move(directory.resolve("elsewhere.gguf"), seeds.resolve("shard-0.gguf"));
        Hash256 first = metainfo("shard-0.gguf", one).infoHash().hash();
        assertArrayEquals(
                one, Files.readAllBytes(await(node.fetch(first, "shard-0.gguf")).path()));

        byte[] two = random(6 * PIECE);
        Peer.write(seeds.resolve("shard-0.gguf"), two);
        Peer other = peer("other", Role.NODE, List.of(rendezvous.endpoint.bound()));
        Hash256 second = metainfo("shard-0.gguf", two).infoHash().hash();
        assertArrayEquals(
                two,
                Files.readAllBytes(await(other.fetch(second, "shard-0.gguf")).path()));

        Files.delete(seeds.resolve("shard-0.gguf"));
        awaitTrue(() -> rendezvous
                .store
                .find(metainfo("shard-0.gguf", two).piecesRoot())
                .isEmpty());
    }

    @Test
    void twoWhoAskForTheSameFileGetOneFetch() throws IOException {
        byte[] bytes = random(12 * PIECE + 5);
        Metainfo file = metainfo("model.gguf", bytes);
        Peer.write(directory.resolve("seeder/shards/model.gguf"), bytes);
        Peer seeder = peer("seeder", Role.NODE);
        Peer node = peer("node", Role.NODE);
        var byHash = node.fetch(file.infoHash().hash(), "model.gguf", seeder.contact());
        var byRoot = node.fetch(file.piecesRoot(), "model.gguf", seeder.contact());
        assertEquals(bytes.length, await(byHash).bytesBySource().get(TransferMessage.Source.PEERS));
        assertEquals(await(byHash), await(byRoot));
        assertEquals(
                1,
                node.news.stream()
                        .filter(TransferMessage.FileStored.class::isInstance)
                        .count());
    }

    @Test
    void theDhtIsToldAndAsked() throws IOException {
        byte[] bytes = random(2 * PIECE + 9);
        Metainfo file = metainfo("model.gguf", bytes);
        Peer.write(directory.resolve("seeder/shards/model.gguf"), bytes);
        var announced = new LinkedBlockingQueue<Hash256>();
        Peer seeder = peer("seeder", Role.NODE);
        seeder.bus.answerLocally(BusAddresses.ANNOUNCE, announce -> {
            announced.add(announce.key());
            return Future.succeededFuture(1);
        });
        awaitTrue(() -> announced.contains(file.piecesRoot()));
        Peer node = peer("node", Role.NODE);
        node.bus.answerLocally(BusAddresses.FIND_PROVIDERS, asked -> {
            var record = new ProviderRecord(asked.key(), seeder.contact(), new byte[0], 1, 2);
            return Future.succeededFuture(new DhtMessage.ProvidersFound(
                    List.of(seeder.endpoint.identity().sign(record))));
        });
        assertArrayEquals(
                bytes,
                Files.readAllBytes(
                        await(node.fetch(file.piecesRoot(), "model.gguf")).path()));
    }

    @Test
    void aNodeThatKnowsOnlyTheRendezvousFindsWhoHasTheFileByTheDht() throws IOException {
        byte[] bytes = random(9 * PIECE + 3);
        Metainfo file = metainfo("model.gguf", bytes);
        Peer rendezvous = peer("rendezvous", Role.RENDEZVOUS);
        rendezvous.joinDht(Role.RENDEZVOUS, List.of());
        Peer.write(directory.resolve("seeder/shards/model.gguf"), bytes);
        Peer seeder = peer("seeder", Role.NODE);
        seeder.joinDht(Role.NODE, List.of(rendezvous.endpoint.bound()));
        Peer node = peer("node", Role.NODE, List.of(rendezvous.endpoint.bound()));
        node.joinDht(Role.NODE, List.of(rendezvous.endpoint.bound()));
        TransferMessage.FileFetched fetched = await(node.fetch(file.piecesRoot(), "model.gguf"));
        assertArrayEquals(bytes, Files.readAllBytes(fetched.path()));
        assertEquals(bytes.length, fetched.bytesBySource().get(TransferMessage.Source.PEERS));
    }

    @Test
    void aPieceThatHasRottedOnTheSeedersDiskComesFromAnother() throws Exception {
        byte[] bytes = random(10 * PIECE);
        Metainfo file = metainfo("shard-0.gguf", bytes);
        Path rotting = directory.resolve("rotten/shards/shard-0.gguf");
        Peer.write(rotting, bytes);
        Peer rotten = peer("rotten", Role.NODE);
        FileTime before = Files.getLastModifiedTime(rotting);
        try (var channel = FileChannel.open(rotting, StandardOpenOption.WRITE)) {
            channel.write(ByteBuffer.wrap(new byte[1]), 3 * PIECE + (bytes[3 * PIECE] == 0 ? 1 : 0));
        }
        Files.setLastModifiedTime(rotting, before); // as a failing disk does
        Peer.write(directory.resolve("sound/shards/shard-0.gguf"), bytes);
        Peer sound = peer("sound", Role.RENDEZVOUS);
        Peer node = peer("node", Role.NODE);
        TransferMessage.FileFetched fetched =
                await(node.fetch(file.piecesRoot(), "shard-0.gguf", rotten.contact(), sound.contact()));
        assertArrayEquals(bytes, Files.readAllBytes(fetched.path()));
        assertTrue(fetched.bytesBySource().get(TransferMessage.Source.RENDEZVOUS) >= PIECE);
    }

    @Test
    void theSameBytesStaySeededUnderTheNamesThatAreLeft() throws Exception {
        byte[] bytes = random(3 * PIECE);
        Path seeds = directory.resolve("seeds");
        for (String name : List.of("a.gguf", "b.gguf", "c.gguf")) {
            Peer.write(seeds.resolve(name), bytes);
        }
        try (var log = new CapturedLog()) {
            Peer rendezvous = peer("rendezvous", Role.RENDEZVOUS, "store.seedDirectory=" + seeds);
            log.awaitLine(".*Total files available for seeding: 3");
            Files.delete(seeds.resolve("b.gguf"));
            log.awaitLine(".*no longer seeding b.gguf.*");
            assertEquals(2, rendezvous.store.list().size());
            Files.delete(seeds.resolve("a.gguf")); // the one that was read
            log.awaitLine(".*no longer seeding a.gguf.*");
            log.awaitLine(".*Seeding file: c.gguf.*");
            Metainfo left = metainfo("c.gguf", bytes);
            assertEquals(left, rendezvous.store.list().getFirst().metainfo());
            TransferMessage.FileFetched fetched =
                    await(peer("node", Role.NODE).fetch(left.infoHash().hash(), "c.gguf", rendezvous.contact()));
            assertArrayEquals(bytes, Files.readAllBytes(fetched.path()));
        }
    }

    /** One of them is the one that is read. */
    @ParameterizedTest
    @ValueSource(strings = {"a.gguf", "b.gguf"})
    void aFetchGoesOnWhenTheSameBytesGoUnderAnotherName(String gone) throws IOException {
        byte[] bytes = random(100 * PIECE);
        Path seeds = directory.resolve("seeds");
        Peer.write(seeds.resolve("a.gguf"), bytes);
        Peer.write(seeds.resolve("b.gguf"), bytes);
        String left = gone.equals("a.gguf") ? "b.gguf" : "a.gguf";
        Peer seeder = peer("seeder", Role.NODE, "store.seedDirectory=" + seeds, "upload.bytesPerSecond=" + 30 * PIECE);
        Peer node = peer("node", Role.NODE);
        var fetching = node.fetch(metainfo(left, bytes).infoHash().hash(), left, seeder.contact());
        node.awaitPieces(10);
        Files.delete(seeds.resolve(gone));
        assertArrayEquals(bytes, Files.readAllBytes(await(fetching).path()));
        Peer late = peer("late", Role.NODE, "torrent.stallSeconds=1");
        var refused = late.fetch(metainfo(gone, bytes).infoHash().hash(), gone, seeder.contact());
        assertThrows(CompletionException.class, () -> await(refused));
    }

    /** However long the copying pauses: what is waited for is told once. */
    @Test
    void aModelThatIsCopiedHalfIsNotSeededBeforeItIsWhole() throws Exception {
        byte[] model;
        try (InputStream in = PieceTransferTest.class.getResourceAsStream("/models/stories-q8_0.gguf")) {
            model = in.readAllBytes();
        }
        Path seeds = Files.createDirectory(directory.resolve("seeds"));
        try (var log = new CapturedLog()) {
            Peer rendezvous = peer("rendezvous", Role.RENDEZVOUS, "store.seedDirectory=" + seeds);
            Files.write(seeds.resolve("model.gguf"), Arrays.copyOf(model, model.length / 2));
            log.awaitLine(".*model.gguf is not whole: its header tells of at least .*");
            assertEquals(List.of(), rendezvous.store.list());
            Files.write(seeds.resolve("model.gguf"), model);
            awaitTrue(() -> !rendezvous.store.list().isEmpty());
            assertEquals(
                    metainfo("model.gguf", model),
                    rendezvous.store.list().getFirst().metainfo());
        }
    }

    @Test
    void theStartIsLoggedAsOperatorsKnowIt() {
        var hashes = new ArrayList<String>();
        for (int shard = 0; shard < 4; shard++) {
            byte[] bytes = random(PIECE + shard);
            String name = "shard-" + shard + ".gguf";
            Peer.write(directory.resolve("node/shards").resolve(name), bytes);
            hashes.add(name + " (hash: " + metainfo(name, bytes).infoHash() + ")");
        }
        try (var log = new CapturedLog()) {
            Peer node = peer("node", Role.NODE);
            node.bus.answerLocally(BusAddresses.ANNOUNCE, _ -> Future.succeededFuture(1));
            List<String> lines = log.awaitLine(".*auto-propagation enabled");
            var expected = new ArrayList<String>();
            hashes.forEach(hash -> expected.add("[TORRENT] ✓ Seeding primary shard: " + hash));
            expected.add("[TORRENT] Primary shards (0-3): 4/4 seeded");
            expected.add("[TORRENT] Total files available for seeding: 4");
            expected.add("[TORRENT] Registering 4 torrent file(s) in DHT for auto-propagation...");
            hashes.forEach(hash -> expected.add("[TORRENT] ✓ Registered torrent file in DHT: " + hash));
            expected.add("[TORRENT] ✓ All torrent files registered in DHT - auto-propagation enabled");
            lines.removeIf(line -> !line.startsWith("[TORRENT]"));
            assertEquals(expected, lines);
        }
    }

    @Test
    void aFileThatNobodyHasFailsWithOneLine() {
        Peer empty = peer("empty", Role.RENDEZVOUS);
        Peer node = peer("node", Role.NODE, List.of(empty.endpoint.bound()), "torrent.stallSeconds=3");
        Hash256 unknown = Hash256.sha256("nobody".getBytes(StandardCharsets.UTF_8));
        var failure = assertThrows(CompletionException.class, () -> await(node.fetch(unknown, "shard-9.gguf")));
        String line = String.valueOf(failure.getCause().getMessage());
        assertTrue(line.startsWith("shard-9.gguf: no peer that was asked within 3 s gave its metadata"), line);
        assertTrue(line.contains("rendezvous " + empty.endpoint.nodeId().toShortHex()), line);
    }

    @Test
    void aFileWhoseOnlySourceLeavesFailsAndSaysWhatIsMissing() {
        byte[] bytes = random(40 * PIECE);
        Metainfo file = metainfo("shard-4.gguf", bytes);
        ScriptedSeeder slow = seeder(Role.NODE, file, bytes, 8);
        Peer node = peer("node", Role.NODE, "torrent.stallSeconds=1");
        var fetch = node.fetch(file.piecesRoot(), "shard-4.gguf", slow.contact());
        node.awaitNews(TransferMessage.PiecesVerified.class, _ -> true);
        slow.close();
        var failure = assertThrows(CompletionException.class, () -> await(fetch));
        String line = String.valueOf(failure.getCause().getMessage());
        assertTrue(line.startsWith("shard-4.gguf: "), line);
        assertFalse(line.contains("Missing: "), () -> "says the same twice: " + line);
        assertTrue(line.matches(".*\\d+ of 40 pieces.*" + slow.contact().id().toShortHex() + ".*"), line);
    }

    @Test
    void aFileAskedForByContentGetsTheNameThatItWasAskedForUnder() throws IOException {
        byte[] bytes = random(3 * PIECE);
        Metainfo file = metainfo("shard-0.gguf", bytes);
        Peer.write(directory.resolve("seeder/shards/shard-0.gguf"), bytes);
        Peer seeder = peer("seeder", Role.NODE);
        Peer node = peer("node", Role.NODE);
        TransferMessage.FileFetched fetched = await(node.fetch(file.piecesRoot(), "mine.gguf", seeder.contact()));
        assertEquals("mine.gguf", fetched.path().getFileName().toString());
    }

    /** By the pieces root alone, nobody can tell where the last piece ends. */
    @Test
    void whoLiesAboutTheSizeIsNotBelievedWhereItIsKnown() throws IOException {
        byte[] bytes = random(5 * PIECE + 100);
        Metainfo file = metainfo("shard-0.gguf", bytes);
        byte[] info = new String(file.infoBytes(), StandardCharsets.ISO_8859_1)
                .replace("i" + bytes.length + "e", "i" + (bytes.length - 1) + "e")
                .getBytes(StandardCharsets.ISO_8859_1);
        ScriptedSeeder liar =
                seeder(Role.NODE, Metainfo.ofInfo(info, file.pieceLayer()), Arrays.copyOf(bytes, bytes.length - 1), 99);
        Peer.write(directory.resolve("honest/shards/shard-0.gguf"), bytes);
        Peer honest = peer("honest", Role.NODE);
        Peer node = peer("node", Role.NODE, "torrent.stallSeconds=1");
        var believed = node.fetch(file.piecesRoot(), "shard-0.gguf", liar.contact());
        assertThrows(CompletionException.class, () -> await(believed));
        var wish = new TransferMessage.FetchFile(
                file.piecesRoot(),
                "shard-0.gguf",
                List.of(liar.contact(), honest.contact()),
                new TransferMessage.Part.Whole(),
                bytes.length,
                null);
        TransferMessage.FileFetched fetched = await(node.bus.ask(BusAddresses.FETCH, wish));
        assertArrayEquals(bytes, Files.readAllBytes(fetched.path()));
    }

    @Test
    void whatIsHereUnderAnotherNameIsFoundByTheInfoHashOfThisOne() throws IOException {
        byte[] bytes = random(3 * PIECE);
        Peer.write(directory.resolve("node/shards/mine.gguf"), bytes);
        Peer node = peer("node", Role.NODE, "torrent.stallSeconds=1");
        Hash256 hash = metainfo("shard-0.gguf", bytes).infoHash().hash();
        TransferMessage.FileFetched fetched = await(node.fetch(hash, "shard-0.gguf"));
        assertEquals(Map.of(TransferMessage.Source.LOCAL, (long) bytes.length), fetched.bytesBySource());
    }

    /** @param blocksAllowed how many it sends before it is opened */
    private ScriptedSeeder seeder(Role role, Metainfo file, byte[] bytes, long blocksAllowed) {
        var seeder = new ScriptedSeeder(role, file, bytes, blocksAllowed);
        seeders.add(seeder);
        return seeder;
    }

    private static void awaitTrue(BooleanSupplier condition) {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(20);
        while (!condition.getAsBoolean()) {
            assertTrue(System.nanoTime() < end, "it did not come true in 20 s");
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(20));
        }
    }

    private Peer peer(String name, Role role, String... settings) {
        return peer(name, role, List.of(), settings);
    }

    private Peer peer(String name, Role role, List<Endpoint> origins, String... settings) {
        var peer = new Peer(directory.resolve(name), role, origins, settings);
        peers.add(peer);
        return peer;
    }

    private static byte[] random(int size) {
        byte[] bytes = new byte[size];
        new Random(size).nextBytes(bytes);
        return bytes;
    }

    private static Metainfo metainfo(String name, byte[] bytes) {
        var tree = new MerkleTree(Pieces.of(bytes.length));
        tree.add(ByteBuffer.wrap(bytes), BlockHasher.plain());
        return Metainfo.of(name, tree.finish());
    }
}
