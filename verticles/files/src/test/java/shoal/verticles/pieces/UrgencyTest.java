package shoal.verticles.pieces;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.pieces.Peer.await;

import io.vertx.core.Future;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Proxy;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletionException;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.base.LayerRange;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Role;
import shoal.codec.wire.Urgency;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.peer.NetworkPath;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.StoredLayers;

/** Fetches of one model that differ in how urgent they are. The first source has layers 0 to 3 only, so a fetch of others lasts. */
class UrgencyTest {
    @TempDir
    Path directory;

    private final List<Peer> peers = new ArrayList<>();
    private Metainfo model;
    private Peer whole;
    private Peer half;
    private Peer node;

    @BeforeEach
    void start() throws IOException {
        Path file = directory.resolve("seeds/stories.gguf");
        try (InputStream in = UrgencyTest.class.getResourceAsStream("/models/stories-q8_0.gguf")) {
            Peer.write(file, in.readAllBytes());
        }
        whole = peer("whole", "store.seedDirectory=" + file.getParent());
        model = whole.store.adoption().adopt(file).metainfo();
        half = peer("half");
        await(fetch(half, layers(0, 3), Urgency.NOW, whole));
        node = peer("node");
    }

    @AfterEach
    void close() {
        peers.forEach(Peer::close);
    }

    private Peer peer(String name, String... settings) {
        var peer = new Peer(directory.resolve(name), Role.NODE, List.of(), settings);
        peer.bus.listen(BusAddresses.UNDER_WAY, peer.news::add);
        peer.bus.listen(BusAddresses.FETCH_BEGUN, peer.news::add);
        peers.add(peer);
        return peer;
    }

    private static TransferMessage.Part layers(int first, int last) {
        return new TransferMessage.Part.Layers(new LayerRange(first, last));
    }

    private Future<TransferMessage.FileFetched> fetch(Peer to, TransferMessage.Part part, Urgency urgency, Peer from) {
        return to.bus.ask(
                BusAddresses.FETCH,
                new TransferMessage.FetchFile(model.piecesRoot(), model.name(), List.of(from.contact()), part, 0, null)
                        .as(urgency));
    }

    private static void awaitWork(Peer peer, Urgency... underWay) {
        peer.awaitNews(Set.class, Set.of(underWay)::equals);
    }

    @Test
    void peersHearOfAnswersUntilTheseEndOrTheirMachineDies() {
        await(node.endpoint.connect(half.contact()));
        node.bus.tell(BusAddresses.ANSWERING, true);
        awaitWork(node, Urgency.NOW);
        Peer late = peer("late");
        await(late.endpoint.connect(node.contact()));
        awaitWork(late, Urgency.NOW);
        node.bus.tell(BusAddresses.ANSWERING, false);
        awaitWork(late);
        node.bus.tell(BusAddresses.ANSWERING, true);
        awaitWork(late, Urgency.NOW);
        node.close();
        awaitWork(late);
    }

    @Test
    void aFailoverJoinsTheFetchOfASpareAndMakesItUrgent() {
        var spare = fetch(node, layers(2, 6), Urgency.SPARE, half);
        node.awaitNews(TransferMessage.FetchBegun.class, _ -> true);
        awaitWork(half, Urgency.SPARE);
        var needed = fetch(node, layers(2, 6), Urgency.NOW, half);
        node.awaitNews(TransferMessage.FetchBegun.class, _ -> true);
        awaitWork(half, Urgency.NOW);
        await(fetch(node, layers(2, 6), Urgency.NOW, whole));
        assertEquals(await(spare), await(needed));
    }

    @Test
    void aCopyGivesWayToASpareAndGoesOnAfterIt() {
        var copy = fetch(node, new TransferMessage.Part.Whole(), Urgency.COPY, half);
        var shared = fetch(node, new TransferMessage.Part.Whole(), Urgency.COPY, half);
        node.awaitNews(TransferMessage.FetchBegun.class, _ -> true);
        await(fetch(node, layers(5, 6), Urgency.SPARE, whole));
        assertFalse(copy.failed() || shared.failed());
        node.hint(whole.contact());
        assertEquals(await(copy).path(), await(shared).path());
    }

    @Test
    void whatIsHereDoesNotWaitForAnUrgentFetch() {
        await(fetch(node, layers(1, 2), Urgency.NOW, half));
        var lasting = fetch(node, layers(5, 6), Urgency.NOW, half);
        await(fetch(node, new TransferMessage.Part.Header(), Urgency.NOW, half));
        await(fetch(node, layers(1, 1), Urgency.SPEEDUP, half));
        assertFalse(lasting.isComplete());
    }

    @Test
    void onlyACopyThatWasAskedForCrossesARelay() {
        var far = new Peer(
                directory.resolve("far"),
                "127.0.0.1",
                Role.NODE,
                List.of(whole.endpoint.bound()),
                UrgencyTest::relayed,
                "torrent.stallSeconds=1");
        peers.add(far);
        var file = new FileEntry(model.infoHash().hash(), model.piecesRoot(), model.name(), model.length());
        assertThrows(
                CompletionException.class,
                () -> await(far.bus.ask(BusAddresses.FETCH, TransferMessage.FetchFile.copy(file, false))));
        assertEquals(List.of(), far.store.list());

        var patient = new Peer(
                directory.resolve("patient"),
                "127.0.0.1",
                Role.NODE,
                List.of(whole.endpoint.bound()),
                UrgencyTest::relayed);
        peers.add(patient);
        assertEquals(
                model.length(),
                await(patient.bus.ask(BusAddresses.FETCH, TransferMessage.FetchFile.copy(file, true)))
                        .size());
    }

    @Test
    void aSpareOfAllLayersCrossesNoRelayUntilAnAnswerNeedsIt() {
        var far = new Peer(
                directory.resolve("far"),
                "127.0.0.1",
                Role.NODE,
                List.of(),
                UrgencyTest::relayed,
                "torrent.stallSeconds=3");
        peers.add(far);
        await(fetch(far, layers(0, 2), Urgency.SPARE, whole));
        var refusal =
                assertThrows(CompletionException.class, () -> await(fetch(far, layers(3, 7), Urgency.SPARE, whole)));
        assertTrue(refusal.getMessage().contains("no whole copy crosses"), refusal::getMessage);
        await(fetch(far, layers(3, 7), Urgency.NOW, whole));
    }

    @Test
    void aFetchEndsWhenItsFileIsAddedToTheStore() throws IOException {
        // Otherwise the step after the header may find the file by itself.
        await(fetch(node, new TransferMessage.Part.Header(), Urgency.NOW, half));
        node.awaitNews(TransferMessage.FetchBegun.class, _ -> true);
        var waiting = fetch(node, layers(5, 6), Urgency.NOW, half);
        node.awaitNews(TransferMessage.FetchBegun.class, _ -> true);
        node.store.adoption().adopt(Files.copy(directory.resolve("seeds/stories.gguf"), directory.resolve("own.gguf")));
        node.bus.tell(
                BusAddresses.FILE_STORED,
                new TransferMessage.FileStored(
                        model.piecesRoot(), model.infoHash().hash(), model.name(), model.length()));
        assertEquals(
                Set.of(TransferMessage.Source.LOCAL),
                await(waiting).bytesBySource().keySet());
    }

    /** Every connection that it makes says that it goes through a relay. */
    private static PeerNetwork relayed(PeerNetwork real) {
        var way = new NetworkPath(new Endpoint("127.0.0.1", 1), false, "a test says so");
        return replacing(
                PeerNetwork.class,
                real,
                "connect",
                connecting -> ((Future<?>) connecting)
                        .map(peer -> replacing(PeerConnection.class, (PeerConnection) peer, "way", _ -> way)));
    }

    private static <T> T replacing(Class<T> type, T real, String name, UnaryOperator<Object> result) {
        return type.cast(
                Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (_, method, arguments) -> {
                    Object given = method.invoke(real, arguments);
                    return method.getName().equals(name) ? result.apply(given) : given;
                }));
    }

    @Test
    void aStoreKnowsTheLayersOfItsPartialModels() {
        var stored = new StoredLayers(half.store);
        assertEquals(Map.of(model.piecesRoot(), List.of(new LayerRange(0, 3))), stored.all());
        await(fetch(half, layers(5, 6), Urgency.NOW, whole));
        assertEquals(Map.of(model.piecesRoot(), List.of(new LayerRange(0, 3), new LayerRange(5, 6))), stored.all());
        assertEquals(Map.of(), new StoredLayers(whole.store).all());
    }
}
