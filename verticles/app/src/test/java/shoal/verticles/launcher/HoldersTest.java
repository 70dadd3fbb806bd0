package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.StreamKind;
import shoal.engine.model.ModelFile;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.bus.TransferMessage;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.store.StoredFile;

/** Experts between the nodes of a real swarm. Every answer is compared with that of one process that has all experts. */
class HoldersTest {
    private static final Path MIXTURE = SmallSwarm.MODEL.resolveSibling("stories-moe-q4_0.gguf");
    private static final String SMALL_CACHE = "compute.expertBytes=1000000";
    private static final String MOVES = "compute.remoteExperts=never";

    @TempDir
    Path directory;

    private SmallSwarm swarm;
    private final Map<String, Queue<StageMessage.ExpertsPaged>> news = new ConcurrentHashMap<>();

    @BeforeEach
    void open() throws Exception {
        swarm = new SmallSwarm(directory, MIXTURE);
    }

    @AfterEach
    void close() {
        swarm.close();
    }

    private void node(String name, String... keys) throws Exception {
        swarm.start(Role.NODE, name, keys);
        news.put(name, new ConcurrentLinkedQueue<>());
        swarm.running(name).bus().listen(BusAddresses.EXPERTS_PAGED, news.get(name)::add);
    }

    private void coordinate(int nodes, String... keys) throws Exception {
        swarm.start(
                Role.COORDINATOR,
                "coordinator",
                Stream.concat(Stream.of("coordinator.nodes=" + nodes, "coordinator.warmUpSeconds=0"), Stream.of(keys))
                        .toArray(String[]::new));
    }

    /** Waits until a node tells something of its experts that passes the test. */
    private StageMessage.ExpertsPaged await(String node, Predicate<StageMessage.ExpertsPaged> test)
            throws InterruptedException {
        var found = new LinkedBlockingQueue<StageMessage.ExpertsPaged>();
        var listener = swarm.running(node)
                .bus()
                .listen(
                        BusAddresses.EXPERTS_PAGED,
                        told -> Optional.of(told).filter(test).ifPresent(found::add));
        news.get(node).stream().filter(test).forEach(found::add);
        StageMessage.ExpertsPaged told = found.poll(60, TimeUnit.SECONDS);
        listener.unregister();
        assertNotNull(
                told,
                () -> node + " told " + news.get(node).stream().reduce((_, last) -> last) + ", and the log has "
                        + swarm.log.rest());
        return told;
    }

    private void awaitHolding(String node, String row) throws InterruptedException {
        await(
                node,
                told -> told.map().stream()
                        .allMatch(each -> each.replaceAll("[^.]", "x").matches(row)));
    }

    private void assertAnswers() throws Exception {
        swarm.assertAnswers(24, Sampling.GREEDY, () -> {});
    }

    private StoredFile fileOf(String node) {
        return swarm.running(node).store().list().getFirst();
    }

    /** Starts a holder whose experts are all damaged after they were verified. Its file is sparse, so the store does not watch it. */
    private void startLiar() throws Exception {
        node("liar", "compute.holdExperts=0-3");
        var part = new TransferMessage.Part.Experts(new LayerRange(0, 7), ExpertShare.parse("0-3"));
        swarm.running("liar")
                .bus()
                .ask(
                        BusAddresses.FETCH,
                        new TransferMessage.FetchFile(
                                fileOf("rendezvous").piecesRoot(), "stories.gguf", List.of(), part, 0, null))
                .await();
        try (ModelFile model = ModelFile.open(MIXTURE);
                FileChannel file = FileChannel.open(fileOf("liar").path(), StandardOpenOption.WRITE)) {
            ExpertRegistry experts = ExpertRegistry.of(model.header());
            for (ExpertId id : experts.all()) {
                file.write(
                        ByteBuffer.allocate(1000), experts.ranges(id).getFirst().offset() + 5000);
            }
        }
    }

    private void assertStrangersGetNoComputing() throws IOException {
        var settings = new QuicEndpoint.Settings(null, List.of(), Role.CLIENT, "", null, "test", Protocol.CURRENT);
        QuicEndpoint stranger = QuicEndpoint.open(swarm.running("a").peers().vertx(), Identity.create(), settings)
                .await();
        try {
            PeerConnection holder = stranger.connect(swarm.address("a")).await();
            Metainfo file = fileOf("a").metainfo();
            var refusal = new CompletableFuture<ErrorCode>();
            holder.open(StreamKind.EXPERTS)
                    .onSuccess(stream -> stream.onFrame(frame -> {
                                if (frame instanceof ConnectionFrame.Refused refused) {
                                    refusal.complete(refused.code());
                                } else {
                                    stream.send(new ExpertFrame.RunExpert(1, 0, 0, ByteBuffer.allocate(1024)));
                                }
                            })
                            .send(new ExpertFrame.FollowExperts(file.piecesRoot(), file.pieceLength())));
            assertEquals(
                    ErrorCode.NOT_ALLOWED,
                    refusal.orTimeout(30, TimeUnit.SECONDS).join());
            var outside = new ExpertFrame.RequestExpert(file.piecesRoot(), 0, 8);
            assertEquals(
                    ErrorCode.NOT_FOUND,
                    assertThrows(
                                    PeerRefusedException.class,
                                    () -> holder.ask(StreamKind.EXPERTS, outside, Duration.ofSeconds(30))
                                            .await())
                            .code());
        } finally {
            stranger.close().await();
        }
    }

    @Test
    @Tag("deep")
    @Tag("serving")
    void answersGoOnWhileHoldersGoAndFailOnlyWhileNobodyHasAnExpert() throws Exception {
        node("runner", SMALL_CACHE, MOVES, "compute.holdExperts=none");
        node("a", "compute.holdExperts=0-3");
        node("b", "compute.holdExperts=4-7");
        node("c", "compute.holdExperts=even");
        coordinate(4);
        swarm.awaitReady("runner");
        awaitHolding("a", "xxxx\\.{4}");
        awaitHolding("b", "\\.{4}xxxx");
        awaitHolding("c", "(x\\.){4}");
        swarm.end("rendezvous");
        assertTrue(fileOf("runner").heldBytes() < Files.size(MIXTURE) / 2);
        assertFalse(fileOf("a").isWhole());

        swarm.assertAnswers(48, Sampling.GREEDY, () -> swarm.end("c"));
        NodeId b = swarm.id("b");
        await("runner", told -> told.byHolder().containsKey(b) && told.counts().containsKey("peer_memory"));

        assertStrangersGetNoComputing();
        swarm.end("b");
        String why =
                assertThrows(PeerRefusedException.class, this::assertAnswers).getMessage();
        assertTrue(
                why.matches(".*no holder has expert [4-7] of layer \\d: node " + b.toShortHex()
                        + " had it last, and has been gone.*"),
                () -> why + swarm.log.rest());

        node("b", "compute.holdExperts=4-7", "bootstrap=" + swarm.address("a"));
        awaitHolding("b", "\\.{4}xxxx");
        assertAnswers();
    }

    @Test
    @Tag("deep")
    @Tag("serving")
    void wrongBytesAreRefusedAndAFullDiskStopsNothing() throws Exception {
        node("runner", SMALL_CACHE, MOVES, "store.quotaBytes=4500000");
        startLiar();
        coordinate(2);
        var early = new ArrayList<>(swarm.log.awaitLine("ready: .*"));
        String full = ".*not all of this node's experts are here.*quota.*";
        if (early.stream().noneMatch(line -> line.matches(full))) {
            early.addAll(swarm.log.awaitLine(full));
        }
        assertFalse(fileOf("runner").isWhole());

        // The liar is tried as soon as it is the cheapest, or has not been measured for a while.
        String caught = "node " + swarm.id("liar").toShortHex() + " sent wrong bytes for expert";
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        do {
            assertTrue(System.nanoTime() < until);
            assertAnswers();
        } while (Stream.concat(early.stream(), swarm.log.rest().stream()).noneMatch(line -> line.startsWith(caught)));
        assertAnswers();

        swarm.running("runner").store().quota().limit(0);
        var whole = new CompletableFuture<TransferMessage.FileStored>();
        swarm.running("runner").bus().listen(BusAddresses.FILE_STORED, whole::complete);
        whole.get(60, TimeUnit.SECONDS);
        assertAnswers();
        await("runner", told -> told.counts().containsKey("own_disk"));
    }

    @Test
    void placedByExpertsHoldersComputeAllButThePrivateLayers() throws Exception {
        node("runner", "compute.remoteExperts=always");
        node("holder");
        coordinate(
                2,
                "coordinator.placeBy=experts",
                "coordinator.privateNodes=" + swarm.id("runner").toHex());
        swarm.awaitReady("runner");
        awaitHolding("holder", "\\.{4}xxxx");
        // A stage that signs computes all its experts itself, but only for as long as that answer takes.
        assertTrue(swarm.http("/v1/completions", "{\"prompt\": \"A\", \"max_tokens\": 1, \"receipt\": true}")
                .contains("\"receipt\""));
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        do {
            assertTrue(System.nanoTime() < until);
            assertAnswers();
        } while (news.get("runner").stream().noneMatch(told -> told.counts().getOrDefault("computed", 0L) > 100));
        for (StageMessage.ExpertsPaged told : news.get("runner")) {
            assertTrue((told.map().getFirst() + told.map().getLast()).matches("[.oHDd]+"), told::toString);
        }
        swarm.assertAnswers(48, Sampling.GREEDY, () -> swarm.end("holder"));
    }

    @Test
    @Tag("deep")
    @Tag("serving")
    void aHolderThatComputesWronglyIsFoundByItsFirstResult() throws Exception {
        startLiar();
        node("runner", SMALL_CACHE, "compute.remoteExperts=always");
        Hash256 root = fileOf("rendezvous").piecesRoot();
        swarm.running("runner")
                .bus()
                .ask(
                        BusAddresses.FETCH,
                        new TransferMessage.FetchFile(
                                root, "stories.gguf", List.of(), new TransferMessage.Part.Whole(), 0, null))
                .await();
        swarm.running("liar")
                .bus()
                .ask(
                        BusAddresses.SHARE_EXPERTS,
                        new Command.ShareExperts(
                                root, "stories.gguf", 0, ExpertShare.NONE, false, List.of(), List.of()))
                .await();
        awaitHolding("liar", "x{4}.{4}");
        coordinate(2);
        List<String> early = swarm.log.awaitLine("ready: .*");
        String caught =
                "node " + swarm.id("liar").toShortHex() + " (computed a wrong result|sent wrong bytes) for expert.*";
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        do {
            assertTrue(System.nanoTime() < until);
            assertAnswers();
        } while (Stream.concat(early.stream(), swarm.log.rest().stream()).noneMatch(line -> line.matches(caught)));
    }

    @Test
    @Tag("deep")
    @Tag("serving")
    void aLimitBelowWhatATokenNeedsIsSaidBeforeAnythingIsFetched() throws Exception {
        node("runner", "compute.expertBytes=1000");
        coordinate(1);
        swarm.log.awaitLine("waiting for .*the limit for experts is 1,000 bytes, but every token needs 2 experts.*");
        assertEquals(List.of(), swarm.running("runner").store().list());
    }

    @Test
    @Tag("deep")
    @Tag("serving")
    void aMixtureThatFitsNowhereIsPaged() throws Exception {
        node("runner", "compute.memoryBytes=7000000");
        coordinate(1);
        swarm.awaitReady("runner");
        assertAnswers();
        await("runner", told -> told.counts().containsKey("evicted"));
    }
}
