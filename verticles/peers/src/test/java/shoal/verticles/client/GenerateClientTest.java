package shoal.verticles.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.StageEntry;
import shoal.codec.wire.StopReason;
import shoal.codec.wire.StreamKind;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.UdpPath;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.quic.QuicEndpoint;

/** Coordinators that answer as the test says: one is lost in the middle of an answer, and another one goes on, or does not. */
class GenerateClientTest {
    private static final GenerationFrame.Generate REQUEST = new GenerationFrame.Generate("Once", 20, Sampling.GREEDY);

    private static GenerateClient client;

    private final Vertx vertx = Vertx.vertx();
    private final List<QuicEndpoint> endpoints = new ArrayList<>();
    private final Map<FrameStream, Integer> resumed = new ConcurrentHashMap<>();
    private final List<String> heard = new CopyOnWriteArrayList<>();

    @BeforeAll
    static void openClient() {
        client = new GenerateClient(Environment.ofProcess(), null, "test");
    }

    @AfterAll
    static void closeClient() {
        client.close();
    }

    @AfterEach
    void close() {
        endpoints.forEach(endpoint -> BlockingWait.await(endpoint.close().otherwiseEmpty()));
        BlockingWait.await(vertx.close());
    }

    /** @param answer to each request */
    private Endpoint coordinator(Consumer<FrameStream> answer) {
        return listening(() -> CoordinatorState.SERVING, (stream, frame) -> {
            assertEquals(REQUEST, frame);
            answer.accept(stream);
        });
    }

    private Endpoint listening(Supplier<CoordinatorState> duty, BiConsumer<FrameStream, Frame> asked) {
        return listening(stream -> stream.onFrame(frame -> {
            switch (frame) {
                case GenerationFrame.AskWaiting _ -> stream.send(new GenerationFrame.Waiting(""));
                case GenerationFrame.AskState _ ->
                    stream.send(new GenerationFrame.StateReport(Hash256.ZERO, duty.get(), ""));
                case GenerationFrame.Resume(Progress progress) ->
                    resumed.put(stream, progress.tokens().size());
                default -> asked.accept(stream, frame);
            }
        }));
    }

    private Endpoint listening(Consumer<FrameStream> opened) {
        QuicEndpoint endpoint = BlockingWait.await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                new QuicEndpoint.Settings(
                        new Endpoint("127.0.0.1", 0),
                        List.of(),
                        Role.COORDINATOR,
                        "",
                        null,
                        "test",
                        Protocol.CURRENT)));
        endpoints.add(endpoint);
        endpoint.onStream(StreamKind.GENERATE, opened);
        return endpoint.bound();
    }

    private void tell(FrameStream stream, int... tokens) {
        stream.send(new GenerationFrame.GenerationStarted(
                List.of(1), List.of(new StageEntry(stream.peer().id(), new LayerRange(0, 7)))));
        for (int token : Arrays.copyOfRange(tokens, resumed.get(stream), tokens.length)) {
            stream.send(new GenerationFrame.GeneratedToken(token, " " + token, 0, List.of(), List.of()));
        }
    }

    private void tellAll(FrameStream stream, int... tokens) {
        tell(stream, tokens);
        stream.send(new GenerationFrame.GenerationDone(StopReason.LENGTH, "", 1, 2, true));
        stream.end();
    }

    private Endpoint steppingDown() {
        var duty = new AtomicReference<>(CoordinatorState.SERVING);
        return listening(duty::get, (stream, _) -> {
            duty.set(CoordinatorState.STANDING_BY);
            tell(stream, upTo(7));
            stream.send(
                    new ConnectionFrame.Refused(ErrorCode.NOT_READY, "another coordinator works for the model now"));
        });
    }

    private static int[] upTo(int count) {
        return IntStream.range(10, 10 + count).toArray();
    }

    private GenerateClient.Answer ask(Endpoint... coordinators) {
        return client.generate(List.of(coordinators), REQUEST, heard::add);
    }

    private void assertWhole(GenerateClient.Answer answer) {
        assertEquals(IntStream.range(10, 30).boxed().toList(), answer.tokens());
        assertEquals(answer.text(), String.join("", heard), "each piece is heard once");
    }

    @Test
    void anotherOneGoesOnWhenItHasTakenOver() {
        var asked = new AtomicInteger();
        Endpoint first = steppingDown();
        Endpoint second = coordinator(stream -> {
            if (asked.incrementAndGet() == 1) {
                stream.refuse(ErrorCode.NOT_READY, "it stands by");
            } else {
                tellAll(stream, upTo(20));
            }
        });
        assertWhole(ask(first, second));
        assertEquals(2, asked.get());
    }

    @Test
    void whoCannotHearMoreIsToldNothingMore() {
        var deaf = new IllegalStateException("nobody reads on");
        Endpoint only = coordinator(stream -> tell(stream, upTo(7)));
        assertSame(
                deaf,
                assertThrows(
                        IllegalStateException.class,
                        () -> client.generate(List.of(only), REQUEST, text -> {
                            heard.add(text);
                            throw deaf;
                        })));
        assertEquals(1, heard.size());
    }

    @Test
    void theModelsRecommendationsAreAskedFor() {
        var recommended =
                new SamplingValues(Map.of(SamplingValues.Setting.TEMP, 0.5f, SamplingValues.Setting.TOP_K, 20f));
        assertEquals(
                new Sampling(0.5f, 0, 1, 0, 0),
                samplingSent(stream -> stream.send(new GenerationFrame.SamplingDefaults(recommended))));
    }

    private Sampling samplingSent(Consumer<FrameStream> askedForDefaults) {
        var sent = new CompletableFuture<Sampling>();
        Endpoint standby = listening(
                () -> CoordinatorState.STANDING_BY, (stream, _) -> stream.refuse(ErrorCode.NOT_READY, "it stands by"));
        Endpoint working = listening(() -> CoordinatorState.SERVING, (stream, frame) -> {
            if (frame instanceof GenerationFrame.Generate request) {
                sent.complete(request.sampling());
                tellAll(stream, 1);
            } else {
                askedForDefaults.accept(stream);
            }
        });
        client.generate(
                List.of(standby, working),
                REQUEST,
                new SamplingValues(Map.of(SamplingValues.Setting.TOP_K, 0f)),
                heard::add);
        return sent.join();
    }

    @Test
    void oneThatStandsByIsPassedOver() {
        Endpoint first = coordinator(stream -> stream.refuse(ErrorCode.NOT_READY, "it stands by"));
        Endpoint second = coordinator(stream -> tellAll(stream, upTo(20)));
        assertWhole(ask(first, second));
    }

    @Test
    void oneOfAnotherModelIsNotAskedToGoOn() {
        Endpoint first = steppingDown();
        Endpoint other = listening(stream -> stream.onFrame(frame -> {
            if (frame instanceof GenerationFrame.AskState) {
                Hash256 model = Hash256.of("x".repeat(Hash256.SIZE_BYTES).getBytes(StandardCharsets.US_ASCII));
                stream.send(new GenerationFrame.StateReport(model, CoordinatorState.SERVING, ""));
            } else {
                heard.add(frame.toString());
            }
        }));
        Endpoint right = coordinator(stream -> tellAll(stream, upTo(20)));

        assertWhole(ask(first, other, right));
    }

    /** The way to one may be made only when another one has told all. */
    @Test
    void nobodyIsAskedForAnAnswerThatIsWhole() {
        var asked = new AtomicInteger();
        Endpoint first = steppingDown();
        Endpoint second = coordinator(stream -> tellAll(stream, upTo(20)));
        Endpoint late = coordinator(stream -> {
            asked.incrementAndGet();
            tellAll(stream, upTo(20));
        });
        try (var path = new UdpPath(late, Conditions.of(0, 0), 1)) {
            path.cut(true);
            assertWhole(ask(first, path.entrance(), second));
            path.cut(false);
            ask(path.entrance());
            assertEquals(1, asked.get(), "only the second question reaches it");
        }
    }

    @Test
    void withNobodyElseTheReasonIsTold() {
        Endpoint first = steppingDown();
        var failure = assertThrows(PeerRefusedException.class, () -> ask(first));
        assertEquals(ErrorCode.LOST, failure.code());
        assertTrue(failure.getMessage().contains("another coordinator works"), failure.getMessage());
        Endpoint busy = coordinator(stream -> stream.refuse(ErrorCode.BUSY, "the queue is full"));
        assertEquals(
                ErrorCode.BUSY,
                assertThrows(PeerRefusedException.class, () -> ask(busy)).code());
    }

    @Test
    void closingDoesNotRunIntoItsTimeout() {
        Vertx own = Vertx.vertx();
        QuicEndpoint endpoint = BlockingWait.await(QuicEndpoint.open(
                own,
                Identity.create(),
                new QuicEndpoint.Settings(null, List.of(), Role.CLIENT, "", null, "test", Protocol.CURRENT)));
        BlockingWait.await(endpoint.connect(listening(FrameStream::reset)));
        assertTrue(BlockingWait.close(endpoint, own, Duration.ofSeconds(30)));
    }
}
