package shoal.verticles.pieces;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.pieces.Peer.await;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.LayerRange;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.codec.wire.Role;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.scrub.ScrubVerticle;
import shoal.verticles.store.CorruptPieces;
import shoal.verticles.store.FileHasher;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.PieceVerifier;
import shoal.verticles.store.Rot;
import shoal.verticles.store.StoredFile;

/** Stored files whose bytes change while their size and time stay. */
@Timeout(120)
class RottenFileTest {
    private static final TransferMessage.Part FIRST_LAYERS = new TransferMessage.Part.Layers(new LayerRange(0, 3));
    private static final int IN_HEADER = 100;
    private static final int IN_FIRST_LAYERS = 1_000_000;

    @TempDir
    Path directory;

    private final List<Peer> peers = new ArrayList<>();
    private final BlockingQueue<CorruptPieces> found = new LinkedBlockingQueue<>();
    private byte[] bytes;
    private Metainfo model;
    private Path seeded;
    private Path usersCopy;
    private Peer seeder;

    @BeforeEach
    void seed() throws IOException {
        try (InputStream in = RottenFileTest.class.getResourceAsStream("/models/stories-q8_0.gguf")) {
            bytes = in.readAllBytes();
        }
        seeded = directory.resolve("seeds/stories.gguf");
        usersCopy = directory.resolve("models/stories.gguf");
        Peer.write(seeded, bytes);
        Peer.write(usersCopy, bytes);
        model = new FileHasher(BlockHasher.plain()).hash(seeded);
        seeder = seeder();
    }

    @AfterEach
    void close() {
        peers.forEach(Peer::close);
    }

    private Peer seeder() {
        return peer("seeder", "store.seedDirectory=" + seeded.getParent());
    }

    private Peer peer(String name, String... settings) {
        var peer = new Peer(directory.resolve(name), Role.NODE, List.of(), settings);
        peer.store.integrity().onDamage(found::add);
        peers.add(peer);
        return peer;
    }

    private Peer withUsersCopy() {
        return peer("node", "store.lookIn=" + usersCopy.getParent());
    }

    private TransferMessage.FileFetched fetch(Peer to, TransferMessage.Part part) {
        return await(to.bus.ask(
                BusAddresses.FETCH,
                new TransferMessage.FetchFile(
                        model.piecesRoot(), "stories.gguf", List.of(seeder.contact()), part, 0, null)));
    }

    private void scrub(Peer peer, AtomicBoolean idle, Semaphore looks, Duration interval) {
        await(peer.vertx.deployVerticle(new ScrubVerticle(
                peer.bus,
                peer.store.integrity(),
                () -> {
                    boolean now = idle.get();
                    looks.release();
                    return now;
                },
                interval)));
    }

    private CorruptPieces awaitDamage(long... offsets) throws InterruptedException {
        CorruptPieces damage = found.poll(60, TimeUnit.SECONDS);
        assertNotNull(damage, "no damage was found");
        assertArrayEquals(
                Arrays.stream(offsets)
                        .mapToInt(at -> (int) (at / model.pieceLength()))
                        .toArray(),
                damage.pieces().toBitSet().stream().toArray());
        return damage;
    }

    private void assertSound(Peer peer) throws IOException {
        StoredFile file = peer.store.find(model.piecesRoot()).orElseThrow();
        assertTrue(file.holds(IN_FIRST_LAYERS, 1));
        assertTrue(peer.store.verify(file.path(), model).containsAll(file.verified()));
    }

    @ParameterizedTest
    @CsvSource({"true,false", "false,false", "true,true", "false,true"})
    @Tag("deep")
    @Tag("transfers")
    void aFetchedFileIsCheckedAfterARestartAndOnlyItsDamagedPiecesTravel(boolean whole, boolean alsoHeader)
            throws IOException {
        Peer node = peer("node");
        Path path = fetch(node, whole ? new TransferMessage.Part.Whole() : FIRST_LAYERS)
                .path();
        node.close();
        Rot.at(path, alsoHeader ? new long[] {IN_HEADER, IN_FIRST_LAYERS} : new long[] {IN_FIRST_LAYERS});
        long sent = seeder.server.sentBytes();

        node = peer("node");
        assertEquals(path, fetch(node, FIRST_LAYERS).path());

        assertSound(node);
        seeder.close();
        assertTrue(seeder.server.sentBytes() - sent <= (alsoHeader ? 2 : 1) * model.pieceLength());
        assertTrue(found.stream().noneMatch(CorruptPieces::wasInUse));
        assertTrue(found.peek().describe().matches(".*stories.gguf.* is damaged: at least 1 of its 86 pieces .*"));
        node.close();
        assertSound(peer("node"));
    }

    @Test
    void aUsersFileIsCheckedInTheBackgroundAndNeverWrittenTo() throws Exception {
        Peer node = withUsersCopy();
        fetch(node, FIRST_LAYERS);
        node.close();
        Rot.at(usersCopy, IN_FIRST_LAYERS);
        byte[] rotten = Files.readAllBytes(usersCopy);

        node = withUsersCopy();
        assertEquals(usersCopy.toRealPath(), fetch(node, FIRST_LAYERS).path());
        assertEquals(List.of(), List.copyOf(found), "no answer waits for the check");
        scrub(node, new AtomicBoolean(), new Semaphore(0), ScrubVerticle.INTERVAL);
        assertTrue(awaitDamage(IN_FIRST_LAYERS).wasInUse());

        assertTrue(fetch(node, FIRST_LAYERS).path().startsWith(node.store.root()));
        assertSound(node);
        assertArrayEquals(rotten, Files.readAllBytes(usersCopy));
        node.close();
        node = withUsersCopy();
        assertTrue(fetch(node, FIRST_LAYERS).path().startsWith(node.store.root()), "the repair outlives the process");
        assertEquals(model.pieceLength(), seeder.server.sentBytes());
    }

    @Test
    void aFileThatIsWrittenOverIsReportedGoneThoughARepairBeginsFirst() throws Exception {
        Peer first = withUsersCopy();
        fetch(first, new TransferMessage.Part.Header());
        first.close();
        Rot.at(usersCopy, IN_FIRST_LAYERS);
        Peer node = withUsersCopy();
        fetch(node, FIRST_LAYERS);
        scrub(node, new AtomicBoolean(), new Semaphore(0), ScrubVerticle.INTERVAL);
        awaitDamage(IN_FIRST_LAYERS);
        var gone = new LinkedBlockingQueue<Path>();
        node.store.onRemoved(file -> gone.add(file.path()));

        Files.write(usersCopy, Arrays.copyOf(bytes, bytes.length + 1));
        node.store.begin(model, 0);

        assertEquals(List.of(usersCopy.toRealPath()), List.copyOf(gone));
    }

    @Test
    void theHeaderOfAUsersFileIsCheckedBeforeItIsRead() throws Exception {
        Peer node = withUsersCopy();
        fetch(node, new TransferMessage.Part.Header());
        node.close();
        Rot.at(usersCopy, IN_HEADER);

        Path header = fetch(withUsersCopy(), new TransferMessage.Part.Header()).path();

        assertFalse(awaitDamage(IN_HEADER).wasInUse());
        assertEquals(bytes[IN_HEADER], Files.readAllBytes(header)[IN_HEADER]);
    }

    @Test
    @Tag("deep")
    @Tag("transfers")
    void piecesInUseAreCheckedAgainButOnlyWhileTheMachineIsIdle() throws Exception {
        Peer node = peer("node");
        Path path = fetch(node, FIRST_LAYERS).path();
        node.store.hold(model.piecesRoot(), "layers");
        Rot.at(path, IN_FIRST_LAYERS);
        var idle = new AtomicBoolean();
        var looks = new Semaphore(0);

        scrub(node, idle, looks, Duration.ofMillis(1));
        looks.acquire(2);
        assertEquals(List.of(), List.copyOf(found));
        idle.set(true);

        assertTrue(awaitDamage(IN_FIRST_LAYERS).wasInUse());
        fetch(node, FIRST_LAYERS);
        assertSound(node);
    }

    @Test
    void aFileThatIsOverwrittenWhileInUseIsCheckedAtOnceAndOneThatIsOnlyTouchedPasses() throws Exception {
        Peer node = withUsersCopy();
        fetch(node, FIRST_LAYERS);
        node.store.hold(model.piecesRoot(), "layers");
        Files.setLastModifiedTime(usersCopy, FileTime.fromMillis(1_000));
        node.store.sweep();
        assertTrue(node.store.integrity().checkUnchecked());
        assertEquals(List.of(), List.copyOf(found));

        fetch(node, FIRST_LAYERS);
        scrub(node, new AtomicBoolean(), new Semaphore(0), ScrubVerticle.INTERVAL);
        Rot.at(usersCopy, IN_FIRST_LAYERS);
        Files.setLastModifiedTime(usersCopy, FileTime.fromMillis(2_000));

        assertTrue(awaitDamage(IN_FIRST_LAYERS).wasInUse());
    }

    @Test
    void aSeederSendsNoRottenPieceAndKeepsItsModel() throws Exception {
        seeder.close();
        Rot.at(seeded, bytes.length - 1);
        seeder = seeder();
        long lastBlock = model.pieces().blockCount() - 1;

        assertThrows(
                IOException.class,
                () -> seeder.store
                        .pieces()
                        .read(model.piecesRoot(), lastBlock, 1, ByteBuffer.allocate(Pieces.BLOCK_SIZE)));

        awaitDamage(bytes.length - 1);
        assertEquals(
                model.piecesRoot(),
                seeder.store.adoption().adopt(seeded).piecesRoot(),
                "it is not taken for a new model");
        Peer node = peer("node");
        fetch(node, FIRST_LAYERS);
        assertSound(node);
    }

    @Test
    void aUsersFileInUseThatIsWrittenOverIsFoundOnceAndATouchedOneIsNot() throws IOException {
        try (ModelFileStore store = ModelFileStore.open(directory.resolve("store"), BlockHasher.plain())) {
            PieceVerifier integrity = store.integrity();
            integrity.onDamage(found::add);
            StoredFile file = store.adoption().adopt(usersCopy);
            store.hold(file.piecesRoot(), "a stage");
            integrity.use(file.piecesRoot(), file.verified());

            Files.setLastModifiedTime(usersCopy, FileTime.fromMillis(1000));
            store.sweep();
            assertEquals(Set.of(), integrity.findOverwritten());

            Files.write(usersCopy, Arrays.copyOf(bytes, IN_FIRST_LAYERS));
            assertEquals(Set.of(file.piecesRoot()), integrity.findOverwritten());
            assertTrue(found.remove().wasInUse());
            assertEquals(Set.of(), integrity.findOverwritten());
        }
    }

    @Test
    @Tag("deep")
    @Tag("transfers")
    void anOverwrittenFileIsFoundAlsoIfTheBackgroundCheckCameFirst() throws IOException {
        try (ModelFileStore store = ModelFileStore.open(directory.resolve("store"), BlockHasher.plain())) {
            StoredFile file = store.adoption().adopt(usersCopy);
            store.hold(file.piecesRoot(), "a stage");
            store.integrity().use(file.piecesRoot(), file.verified());
            Files.write(usersCopy, Arrays.copyOf(bytes, IN_FIRST_LAYERS));
            store.sweep();
            assertTrue(store.integrity().checkUnchecked());
            assertEquals(Set.of(file.piecesRoot()), store.integrity().findOverwritten());
            assertEquals(Set.of(), store.integrity().findOverwritten());
        }
    }

    @Test
    @Tag("deep")
    @Tag("transfers")
    void anOverwrittenFileIsFoundAlsoIfItsLinkWasDeletedMeanwhile() throws IOException {
        try (ModelFileStore store = ModelFileStore.open(directory.resolve("store"), BlockHasher.plain())) {
            Path link = Files.createSymbolicLink(directory.resolve("link.gguf"), usersCopy);
            StoredFile file = store.adoption().adopt(link);
            store.hold(file.piecesRoot(), "a stage");
            store.integrity().use(file.piecesRoot(), file.verified());
            Files.write(usersCopy, Arrays.copyOf(bytes, IN_FIRST_LAYERS));
            Files.delete(link);
            store.sweep();
            assertEquals(Set.of(file.piecesRoot()), store.integrity().findOverwritten());
        }
    }
}
