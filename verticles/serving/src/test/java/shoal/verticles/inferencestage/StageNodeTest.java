package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertInstanceOf;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.lang.reflect.Proxy;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletionException;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.command.Command;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.command.Result;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameType;
import shoal.codec.wire.KvCacheFrame;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;
import shoal.codec.wire.StreamKind;
import shoal.codec.wire.TextBatchHead;
import shoal.core.audit.AuditCodec;
import shoal.core.audit.AuditMessage;
import shoal.engine.model.Stage;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.quic.QuicEndpoint;

/** Two real stages over QUIC, with a coordinator and a computing member that this test plays. */
class StageNodeTest {
    private static final Path MODEL =
            Path.of(System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");
    private static final List<LayerRange> LAYERS = List.of(new LayerRange(0, 3), new LayerRange(4, 7));
    private static final long PIPELINE = 7;
    private static final long SESSION = 3;
    private static final int CONTEXT = 64;

    private final Profile profile = new ProfileReader()
            .set("compute.contextLength=" + CONTEXT)
            .set("compute.threads=1")
            .set("compute.device=cpu")
            .read();
    private final List<QuicEndpoint> endpoints = new ArrayList<>();
    private final BlockingQueue<Frame> heard = new LinkedBlockingQueue<>();
    private final QuicEndpoint coordinator = endpoint(Role.COORDINATOR);
    private final QuicEndpoint stranger = endpoint(Role.NODE);
    private final Node first = new Node(0);
    private final Node last = new Node(1);
    private int microBatches;

    private final class Node {
        final QuicEndpoint endpoint = endpoint(Role.NODE);
        final CommandBus bus = CommandBus.install(endpoint.vertx());
        final StageRegistry host = new StageRegistry(profile.compute(), null);
        final int stage;

        Node(int stage) {
            this.stage = stage;
            await(endpoint.vertx().deployVerticle(new InferenceStageVerticle(endpoint, bus, profile, host)));
            await(bus.ask(
                    BusAddresses.OPEN_STAGE,
                    new StageMessage.OpenStage(
                            MODEL,
                            Hash256.ZERO,
                            Hash256.ZERO,
                            LAYERS.get(stage),
                            0,
                            null,
                            null,
                            Overlays.NONE,
                            List.of(),
                            false)));
        }

        Result.TaskAccepted join(Epoch epoch, Command.@Nullable Senders senders) {
            var task = new Command.ExecuteTask(
                    PIPELINE,
                    epoch,
                    stage,
                    stage,
                    LAYERS.get(stage),
                    Hash256.ZERO,
                    stage == 0 ? last.endpoint.contact() : null,
                    coordinator.contact(),
                    ActivationType.F32,
                    CONTEXT,
                    false,
                    new Command.Term(Hash256.ZERO, 1),
                    senders,
                    false,
                    false);
            String json = EnvelopeCodec.write(new Envelope.Request("1", "test", null, task));
            return await(bus.ask(BusAddresses.EXECUTE_TASK, (Command.ExecuteTask)
                    EnvelopeCodec.readRequest(json).command()));
        }

        FrameStream streamFrom(QuicEndpoint sender) {
            return await(sender.connect(endpoint.contact()).compose(peer -> peer.open(StreamKind.STAGE)));
        }

        /** The frame is followed by one that no stage takes, so there is always a refusal, and it comes after the frame was handled. */
        ErrorCode answerTo(QuicEndpoint sender, Frame frame) throws InterruptedException {
            var answers = new LinkedBlockingQueue<Frame>();
            streamFrom(sender)
                    .onFrame(answers::add)
                    .send(List.of(frame, new EmbeddingFrame.EmbedFailed(PIPELINE, Epoch.FIRST, 0, ErrorCode.BUSY, "")));
            return assertInstanceOf(ConnectionFrame.Refused.class, answers.poll(60, TimeUnit.SECONDS))
                    .code();
        }
    }

    private QuicEndpoint endpoint(Role role) {
        var settings = new QuicEndpoint.Settings(
                new Endpoint("127.0.0.1", 0), List.of(), role, "test", null, "test", Protocol.CURRENT);
        endpoints.add(await(QuicEndpoint.open(
                Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1)), Identity.create(), settings)));
        return endpoints.getLast();
    }

    private static <T> T await(Future<T> future) {
        return future.toCompletionStage()
                .toCompletableFuture()
                .orTimeout(60, TimeUnit.SECONDS)
                .join();
    }

    @BeforeEach
    void join() {
        coordinator.onStream(StreamKind.STAGE, stream -> stream.onFrame(heard::add));
        first.join(Epoch.FIRST, new Command.Senders(null, null));
        last.join(Epoch.FIRST, new Command.Senders(first.endpoint.nodeId(), null));
    }

    @AfterEach
    void close() {
        endpoints.forEach(endpoint -> await(endpoint.close().otherwiseEmpty()));
        endpoints.forEach(endpoint -> await(endpoint.vertx().close()));
    }

    private static BatchHead head(int number, int stage, int position, int count) {
        return new BatchHead(
                PIPELINE, Epoch.FIRST, number, stage, 1, List.of(new Slice(SESSION, position, count, true)));
    }

    private static BatchFrame.OpenSequence open(int stage) {
        return new BatchFrame.OpenSequence(
                PIPELINE, Epoch.FIRST, stage, SESSION, 1, SamplingState.START, Sampling.GREEDY);
    }

    /** What the coordinator hears of these tokens. */
    private Frame compute(int position, int count, int token) throws InterruptedException {
        first.streamFrom(coordinator)
                .send(List.of(
                        open(0),
                        new BatchFrame.TokenBatch(
                                head(microBatches++, 0, position, count), Collections.nCopies(count, token))));
        return heard.poll(60, TimeUnit.SECONDS);
    }

    private BatchFrame.Activation rows() {
        int width = last.host.find(Hash256.ZERO, LAYERS.get(1)).inputWidth();
        return new BatchFrame.Activation(
                head(9, 1, 0, 1), ActivationType.F32, width, List.of(), ByteBuffer.allocate(width * Float.BYTES));
    }

    private static EmbeddingFrame.Embed texts(int stage) {
        return new EmbeddingFrame.Embed(
                new TextBatchHead(PIPELINE, Epoch.FIRST, 0, stage, List.of(1), 0, false), ByteBuffer.allocate(4));
    }

    @Test
    void workIsTakenOnlyFromTheCoordinatorAndTheStageBefore() throws Exception {
        List<Frame> ofStageBefore = List.of(
                rows(),
                texts(1),
                open(1),
                new BatchFrame.SequenceTokens(PIPELINE, Epoch.FIRST, 1, SESSION, 0, List.of(1)));
        for (Frame frame : ofStageBefore) {
            assertEquals(
                    ErrorCode.NOT_ALLOWED,
                    last.answerTo(stranger, frame),
                    frame.type().name());
        }
        List<Frame> ofCoordinator = List.of(
                new BatchFrame.Barrier(PIPELINE, Epoch.FIRST, 1, 0),
                new KvCacheFrame.CopyTo(PIPELINE, Epoch.FIRST, 1, stranger.contact()),
                new ExpertFrame.ExpertWish(PIPELINE, Epoch.FIRST, 1, List.of(), 0));
        for (Frame frame : ofCoordinator) {
            assertEquals(
                    ErrorCode.NOT_ALLOWED,
                    last.answerTo(first.endpoint, frame),
                    frame.type().name());
        }
        for (Frame frame : List.of(
                texts(0),
                new BatchFrame.Replay(head(9, 0, 0, 1)),
                open(0),
                new BatchFrame.TokenBatch(head(9, 0, 0, 1), List.of(1)),
                new EmbeddingFrame.PictureRows(PIPELINE, Epoch.FIRST, 9, 0, 1, ByteBuffer.allocate(4)))) {
            assertEquals(
                    ErrorCode.NOT_ALLOWED,
                    first.answerTo(last.endpoint, frame),
                    frame.type().name());
        }
        assertInstanceOf(BatchFrame.TokensSampled.class, compute(0, 2, 5));
    }

    @Test
    void lateWorkOfAReplacedStageIsDroppedWithoutARefusal() throws Exception {
        last.join(Epoch.FIRST.next(), new Command.Senders(stranger.nodeId(), null));
        assertEquals(ErrorCode.UNSUPPORTED, last.answerTo(first.endpoint, rows()));
    }

    @Test
    void onlyTheCoordinatorMakesAStageDropSequences() throws Exception {
        var release = new BatchFrame.Release(PIPELINE, 99, List.of(SESSION));
        compute(0, 2, 5);
        last.answerTo(first.endpoint, release);
        assertInstanceOf(BatchFrame.TokensSampled.class, compute(2, 1, 5));
        last.answerTo(coordinator, release);
        assertEquals(
                ErrorCode.NOT_FOUND,
                assertInstanceOf(BatchFrame.StageFailed.class, compute(3, 1, 5)).code());
    }

    @Test
    void aSpareOffersOnlyTheCopiesOfTheStageThatItReplaces() throws Exception {
        var spare = new Node(0);
        Stage stage = first.host.find(Hash256.ZERO, LAYERS.getFirst());
        spare.answerTo(stranger, pages(stage, SESSION));
        spare.answerTo(stranger, pages(stage, SESSION + 1));
        spare.answerTo(first.endpoint, pages(stage, SESSION));
        spare.answerTo(first.endpoint, pages(stage, SESSION + 2));
        spare.answerTo(stranger, new BatchFrame.Release(PIPELINE, 99, List.of(SESSION)));
        spare.answerTo(first.endpoint, new BatchFrame.Release(PIPELINE, 99, List.of(SESSION + 2)));
        assertEquals(
                Map.of(SESSION, 16),
                spare.join(Epoch.FIRST, new Command.Senders(null, first.endpoint.nodeId()))
                        .copies()
                        .positions());
        assertEquals(
                Map.of(),
                spare.join(Epoch.FIRST.next(), new Command.Senders(null, null))
                        .copies()
                        .positions());
    }

    @Test
    void copiesAndTheirReleaseCrossANetworkInSlices() {
        var spare = new Node(0);
        Stage stage = first.host.find(Hash256.ZERO, LAYERS.getFirst());
        List<Frame> frames = List.of(
                pages(stage, SESSION),
                pages(stage, SESSION + 1),
                new BatchFrame.Release(PIPELINE, 99, List.of(SESSION + 1)));
        var sent = new HashSet<FrameType>();
        await(first.endpoint
                .connect(spare.endpoint.contact())
                .compose(peer -> peer.open(StreamKind.STAGE))
                .compose(real -> {
                    var stream = new KvBackupStream(
                            first.endpoint.vertx(), acrossNetwork(real, sent), _ -> {}, _ -> {}, () -> {});
                    return stream.send(List.copyOf(frames));
                }));
        assertEquals(Set.of(FrameType.COPY_SLICE), sent);
        assertEquals(
                Map.of(SESSION, 16),
                spare.join(Epoch.FIRST, new Command.Senders(null, first.endpoint.nodeId()))
                        .copies()
                        .positions());
    }

    /** Its peer says that it has every feature and is not on loopback. */
    private static FrameStream acrossNetwork(FrameStream real, Set<FrameType> sent) {
        ClassLoader loader = FrameStream.class.getClassLoader();
        Object peer = Proxy.newProxyInstance(loader, new Class<?>[] {PeerConnection.class}, (_, _, _) -> true);
        return (FrameStream) Proxy.newProxyInstance(
                loader, new Class<?>[] {FrameStream.class}, (_, method, arguments) -> {
                    if (method.getName().equals("send")) {
                        sent.add(((Frame) arguments[0]).type());
                    }
                    return method.getName().equals("peer") ? peer : method.invoke(real, arguments);
                });
    }

    @Test
    void aStageSignsNothingThatWasComputedAnewWhileItKeptNoTranscript() throws Exception {
        var claim = new AuditMessage.AskClaim(PIPELINE, 0, SESSION, 2);
        askTranscript(new AuditMessage.Transcribe(PIPELINE, false));
        compute(0, 2, 5);
        askTranscript(new AuditMessage.StopTranscribing(PIPELINE));
        assertInstanceOf(AuditMessage.Claimed.class, askTranscript(claim), "a cached prefix keeps its transcript");
        compute(0, 2, 6);
        askTranscript(new AuditMessage.Transcribe(PIPELINE, false));
        assertThrows(CompletionException.class, () -> askTranscript(claim));
    }

    private AuditMessage askTranscript(AuditMessage question) {
        return await(first.bus.ask(
                BusAddresses.TRANSCRIPT,
                new ProofMessage.AskTranscripts(coordinator.nodeId(), AuditCodec.read(AuditCodec.write(question)))));
    }

    private KvCacheFrame.KeyValues pages(Stage stage, long session) {
        try (SequenceMemory memory = stage.openSequence();
                Arena arena = Arena.ofConfined()) {
            var pages = KeyValuePages.in(
                    arena.allocate(KeyValuePages.sealedBytes(memory.shape(), 16), 64), memory.shape(), 0, 16);
            return new KvCacheFrame.KeyValues(
                    PIPELINE,
                    Hash256.ZERO,
                    stage.range(),
                    session,
                    0,
                    16,
                    stage.arithmetic().text(),
                    ByteBuffer.wrap(pages.sealed().toArray(ValueLayout.JAVA_BYTE)));
        }
    }

    @Test
    void onlyASequenceThatIsTooLongFailsForItsContext() throws Exception {
        assertEquals(
                ErrorCode.CONTEXT,
                assertInstanceOf(BatchFrame.StageFailed.class, compute(0, CONTEXT + 1, 5))
                        .code());
        assertEquals(
                ErrorCode.INTERNAL,
                assertInstanceOf(BatchFrame.StageFailed.class, compute(0, 1, 1_000_000))
                        .code());
    }

    @Test
    void anErrorWhileLayersAreOpenedIsAnswered() {
        var coming = new StageMessage.PendingBytes() {
            @Override
            public boolean holds(long offset, long size) {
                return true;
            }

            @Override
            public void await(long offset, long size) {
                throw new OutOfMemoryError("of this test");
            }

            @Override
            public void layersReady(int count) {
                throw new OutOfMemoryError("of this test");
            }
        };
        var wish = new StageMessage.OpenStage(
                MODEL, Hash256.ZERO, Hash256.ZERO, LAYERS.get(1), 0, null, coming, Overlays.NONE, List.of(), false);
        var failure =
                assertThrows(CompletionException.class, () -> await(first.bus.ask(BusAddresses.OPEN_STAGE, wish)));
        assertEquals("of this test", failure.getCause().getMessage());
        assertNull(first.host.find(Hash256.ZERO, LAYERS.get(1)));
    }
}
