package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;
import shoal.codec.wire.StreamKind;
import shoal.engine.model.Stage;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.quic.QuicEndpoint;

/** The second half of a model's file is held back: its first layers compute meanwhile, and the tokens are those of a whole one. */
class EarlyStageTest {
    private static final Path MODEL = Path.of(System.getProperty("shoal.repository"))
            .resolve("verticles/src/main/resources/models/stories-q8_0.gguf");
    private static final int LAYERS = 8;
    private static final int TOKENS = 12;
    private static final long PIPELINE = 7;
    private static final long SESSION = 3;
    private static final List<Integer> PROMPT = Arrays.asList(
            1, 40, 51, 62, 73, 84, 95, 106, 117, 128, 139, 150, 161, 172, 183, 194, 205, 216, 227, 238, 249, 260, 271);

    /** A micro-batch each. */
    private static final List<Slice> PARTS = List.of(
            new Slice(SESSION, 0, 10, false), new Slice(SESSION, 10, 9, false), new Slice(SESSION, 19, 4, true));

    @TempDir
    private Path directory;

    private final Profile profile = new ProfileReader()
            .set("compute.contextLength=64")
            .set("compute.threads=1")
            .read();
    private byte[] bytes;
    private Half file;

    /** A file of which the bytes behind the middle are zeros until they come. */
    private final class Half implements StageMessage.PendingBytes {
        private final Path path = directory.resolve("model.gguf");
        private long here = bytes.length / 2;
        private String failure = "";

        Half() throws IOException {
            try (var file = new RandomAccessFile(path.toFile(), "rw")) {
                file.setLength(bytes.length);
                file.write(bytes, 0, (int) here);
            }
        }

        synchronized void comeWhole() throws IOException {
            Files.write(path, bytes, java.nio.file.StandardOpenOption.WRITE);
            here = bytes.length;
            notifyAll();
        }

        synchronized void neverCome(String why) {
            failure = why;
            notifyAll();
        }

        @Override
        public synchronized boolean holds(long offset, long size) {
            return offset + size <= here;
        }

        @Override
        public synchronized void await(long offset, long size) throws IOException, InterruptedException {
            while (offset + size > here) {
                if (!failure.isEmpty()) {
                    throw new IOException(failure);
                }
                wait();
            }
        }

        @Override
        public void layersReady(int count) {}

        StageMessage.OpenStage wish() {
            return new StageMessage.OpenStage(
                    path,
                    Hash256.ZERO,
                    Hash256.ZERO,
                    new LayerRange(0, LAYERS - 1),
                    0,
                    null,
                    this,
                    Overlays.NONE,
                    List.of(),
                    false);
        }
    }

    @BeforeEach
    void write() throws IOException {
        bytes = Files.readAllBytes(MODEL);
        file = new Half();
    }

    private static Command.ExecuteTask task(Epoch epoch, Contact coordinator) {
        return new Command.ExecuteTask(
                PIPELINE,
                epoch,
                0,
                0,
                new LayerRange(0, LAYERS - 1),
                Hash256.ZERO,
                null,
                coordinator,
                ActivationType.F16,
                64,
                false,
                new Command.Term(Hash256.ZERO, 1),
                Command.Senders.NONE,
                false,
                false);
    }

    private static BatchFrame.TokenBatch batch(Epoch epoch, int number, Slice slice, List<Integer> tokens) {
        return new BatchFrame.TokenBatch(new BatchHead(PIPELINE, epoch, number, 0, 0, List.of(slice)), tokens);
    }

    /** Numbers of micro-batches count on through all epochs. */
    private static BatchFrame.TokenBatch part(Epoch epoch, int number) {
        Slice slice = PARTS.get(number % PARTS.size());
        return batch(epoch, number, slice, PROMPT.subList(slice.firstPosition(), slice.end()));
    }

    private static BatchFrame.OpenSequence greedy(Epoch epoch) {
        return new BatchFrame.OpenSequence(
                PIPELINE, epoch, 0, SESSION, PROMPT.size(), SamplingState.START, Sampling.GREEDY);
    }

    private static int sampled(Frame frame) {
        return ((BatchFrame.TokensSampled) frame).tokens().getFirst().token();
    }

    /** What a stage says that has all layers from the beginning. */
    private List<Integer> undisturbed() throws IOException {
        var whole = new StageMessage.OpenStage(
                MODEL,
                Hash256.ZERO,
                Hash256.ZERO,
                new LayerRange(0, LAYERS - 1),
                0,
                null,
                null,
                Overlays.NONE,
                List.of(),
                false);
        try (var host = new StageRegistry(profile.compute(), null)) {
            host.open(whole);
            try (PipelineStage stage = pipeline(host.find(Hash256.ZERO, new LayerRange(0, LAYERS - 1)))) {
                stage.join(Epoch.FIRST);
                stage.open(greedy(Epoch.FIRST));
                Frame last = null;
                for (int number = 0; number < PARTS.size(); number++) {
                    last = stage.run(task(Epoch.FIRST, contact()), part(Epoch.FIRST, number));
                }
                return decode(stage, Epoch.FIRST, sampled(last));
            }
        }
    }

    private static Contact contact() {
        return new Contact(new shoal.codec.base.NodeId(Hash256.ZERO), List.of(new Endpoint("127.0.0.1", 9)));
    }

    private static PipelineStage pipeline(Stage stage) {
        return new PipelineStage(
                stage,
                () -> {
                    throw new AssertionError("greedy needs no vocabulary");
                },
                1 << 20,
                new KvBackupStore(0),
                _ -> {});
    }

    private static List<Integer> decode(PipelineStage stage, Epoch epoch, int first) {
        var said = new ArrayList<Integer>(List.of(first));
        while (said.size() < TOKENS) {
            int position = PROMPT.size() + said.size() - 1;
            said.add(sampled(stage.run(
                    task(epoch, contact()),
                    batch(
                            epoch,
                            2 * PARTS.size() + said.size(),
                            new Slice(SESSION, position, 1, true),
                            List.of(said.getLast())))));
        }
        return said;
    }

    /** Hears of layers, and says when none of them is used any more. */
    private static final class Layers implements StageRegistry.Arriving {
        private final BlockingQueue<Stage> came = new LinkedBlockingQueue<>();
        private final CompletableFuture<String> gone = new CompletableFuture<>();
        private volatile Runnable leave = () -> {};

        @Override
        public void layersCame(Stage stage) {
            came.add(stage);
        }

        @Override
        public void gone(Stage stage, String why) {
            leave.run();
            gone.complete(why + ", pages in use: " + stage.pagesInUse());
        }

        Stage awaitLayers(int count) throws InterruptedException {
            Stage stage;
            do {
                stage = came.poll(20, TimeUnit.SECONDS);
                assertNotNull(stage, "no more layers came");
            } while (stage.layersHere() < count);
            return stage;
        }
    }

    private static CompletableFuture<StageMessage.LoadedShard> open(StageRegistry host, Half file, Layers layers) {
        return CompletableFuture.supplyAsync(
                () -> {
                    try {
                        return host.open(file.wish(), layers);
                    } catch (IOException failure) {
                        throw new java.util.concurrent.CompletionException(failure);
                    }
                },
                task -> Thread.ofPlatform().daemon().start(task));
    }

    @Test
    void layersThatHaveComeServeASectionToo() throws Exception {
        var layers = new Layers();
        try (var host = new StageRegistry(profile.compute(), null)) {
            var opening = open(host, file, layers);
            layers.awaitLayers(2);
            file.comeWhole();
            opening.join();
            try (PipelineStage stage = pipeline(host.openSection(Hash256.ZERO, new LayerRange(0, LAYERS - 1)))) {
                stage.join(Epoch.FIRST);
                stage.open(greedy(Epoch.FIRST));
                Frame last = null;
                for (int number = 0; number < PARTS.size(); number++) {
                    last = stage.run(task(Epoch.FIRST, contact()), part(Epoch.FIRST, number));
                }
                assertEquals(undisturbed(), decode(stage, Epoch.FIRST, sampled(last)));
            }
        }
    }

    @Test
    void firstLayersComputeWhileLaterOnesCome() throws Exception {
        var layers = new Layers();
        try (var host = new StageRegistry(profile.compute(), null)) {
            var opening = open(host, file, layers);
            Stage coming = layers.awaitLayers(2);
            int here = coming.layersHere();
            assertTrue(here < LAYERS, "all layers are in half a file");
            assertTrue(host.loaded().isEmpty(), "it is not open yet");
            assertEquals(coming, host.find(Hash256.ZERO, new LayerRange(0, LAYERS - 1)), "and can be used");
            try (PipelineStage stage = pipeline(coming)) {
                stage.join(Epoch.FIRST);
                stage.open(greedy(Epoch.FIRST));
                for (int number = 0; number < PARTS.size(); number++) {
                    assertNull(stage.run(task(Epoch.FIRST, contact()), part(Epoch.FIRST, number)));
                }
                while (stage.goOn() != null) {} // layers that came since the first part began
                assertEquals(3, stage.waiting().size());
                assertTrue(
                        stage.waiting().stream().allMatch(done -> done >= 2 && done < LAYERS),
                        () -> "computed: " + stage.waiting());

                assertTrue(stage.join(Epoch.FIRST.next()), "what waited goes with its epoch");
                assertEquals(List.of(), stage.waiting());
                assertEquals(0, coming.pagesInUse());
                Epoch epoch = Epoch.FIRST.next();
                stage.open(greedy(epoch));
                for (int number = 3; number < 3 + PARTS.size(); number++) {
                    assertNull(stage.run(task(epoch, contact()), part(epoch, number)));
                }

                file.comeWhole();
                assertEquals(
                        new LayerRange(0, LAYERS - 1),
                        opening.get(20, TimeUnit.SECONDS).layers());
                var made = new ArrayList<Frame>();
                for (PipelineStage.Step step = stage.goOn(); step != null; step = stage.goOn()) {
                    assertNull(step.failure());
                    if (step.made() != null) {
                        made.add(step.made());
                    }
                }
                assertEquals(
                        List.of(3, 4, 5),
                        made.stream().map(EarlyStageTest::number).toList(),
                        "in order");
                assertEquals(undisturbed(), decode(stage, epoch, sampled(made.getLast())));
            }
            assertEquals(1, host.loaded().size());
            assertFalse(layers.gone.isDone());
        }
    }

    private static int number(Frame frame) {
        return ((BatchFrame.TokensSampled) frame).microBatch();
    }

    @Test
    void whoComputesLeavesBeforeTheWeightsGo() throws Exception {
        var layers = new Layers();
        try (var host = new StageRegistry(profile.compute(), null)) {
            var opening = open(host, file, layers);
            PipelineStage stage = pipeline(layers.awaitLayers(1));
            layers.leave = stage::close;
            stage.join(Epoch.FIRST);
            assertNull(stage.run(task(Epoch.FIRST, contact()), part(Epoch.FIRST, 0)));
            assertTrue(stage.stage().pagesInUse() > 0);
            file.neverCome("nobody has the rest of it");
            assertEquals("nobody has the rest of it, pages in use: 0", layers.gone.get(20, TimeUnit.SECONDS));
            var failure = assertThrows(ExecutionException.class, () -> opening.get(20, TimeUnit.SECONDS));
            assertEquals("nobody has the rest of it", failure.getCause().getMessage());
            assertNull(host.find(Hash256.ZERO, new LayerRange(0, LAYERS - 1)));
        }
    }

    // --------------------------------------------------------------------------------------- a whole node

    private final Vertx vertx = Vertx.vertx();
    private final List<QuicEndpoint> endpoints = new ArrayList<>();

    @AfterEach
    void close() {
        endpoints.forEach(endpoint -> await(endpoint.close().otherwiseEmpty()));
        await(vertx.close());
    }

    private static <T> T await(Future<T> future) {
        return future.toCompletionStage()
                .toCompletableFuture()
                .orTimeout(30, TimeUnit.SECONDS)
                .join();
    }

    private QuicEndpoint endpoint(Role role) {
        QuicEndpoint opened = await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                new QuicEndpoint.Settings(
                        new Endpoint("127.0.0.1", 0), List.of(), role, "test", null, "test", Protocol.CURRENT)));
        endpoints.add(opened);
        return opened;
    }

    /** As a coordinator sees it: work is taken at once, and answered when the layers are there; or it is told that they won't be. */
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aNodeTakesWorkForLayersThatStillCome(boolean comes) throws Exception {
        QuicEndpoint node = endpoint(Role.NODE);
        QuicEndpoint coordinator = endpoint(Role.COORDINATOR);
        var heard = new LinkedBlockingQueue<Frame>();
        coordinator.onStream(StreamKind.STAGE, stream -> stream.onFrame(heard::add));
        CommandBus bus = CommandBus.install(vertx);
        var host = new StageRegistry(profile.compute(), null);
        await(vertx.deployVerticle(new InferenceStageVerticle(node, bus, profile, host)));
        Future<StageMessage.StageOpened> opening = bus.ask(BusAddresses.OPEN_STAGE, file.wish());
        Result.TaskAccepted accepted =
                await(bus.ask(BusAddresses.EXECUTE_TASK, task(Epoch.FIRST, coordinator.contact())));
        assertTrue(accepted.fresh());
        assertFalse(opening.isComplete(), "it has taken work before all layers were there");

        FrameStream way = await(coordinator.connect(node.contact()).compose(peer -> peer.open(StreamKind.STAGE)));
        way.send(greedy(Epoch.FIRST));
        for (int number = 0; number < PARTS.size(); number++) {
            await(way.send(part(Epoch.FIRST, number)));
        }
        if (comes) {
            file.comeWhole();
            for (int number = 0; number < PARTS.size(); number++) {
                Frame frame = heard.poll(20, TimeUnit.SECONDS);
                assertTrue(frame instanceof BatchFrame.TokensSampled, () -> "heard " + frame);
                assertEquals(number, number(frame));
                if (number + 1 == PARTS.size()) {
                    assertEquals(undisturbed().getFirst(), sampled(frame));
                }
            }
            await(opening);
        } else {
            file.neverCome("nobody has the rest of it");
            Frame frame = heard.poll(20, TimeUnit.SECONDS);
            assertTrue(frame instanceof BatchFrame.StageFailed, () -> "heard " + frame);
            var failed = (BatchFrame.StageFailed) frame;
            assertEquals(ErrorCode.LOST, failed.code());
            assertEquals("layers 0-7 did not come: nobody has the rest of it", failed.message());
            assertTrue(assertThrows(java.util.concurrent.CompletionException.class, () -> await(opening))
                    .getCause()
                    .getMessage()
                    .contains("nobody has the rest of it"));
        }
    }
}
