package shoal.verticles.prefix;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.StreamKind;
import shoal.core.prefix.PrefillMessage;
import shoal.core.prefix.StateKind;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.engine.prefix.RemotePrefiller;
import shoal.engine.prefix.SharedStage;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.quic.QuicEndpoint;

/** A prefill node that computes for real and then misbehaves. The answer must always be the one of prefilling alone. */
@Timeout(120)
class RemotePrefillClientTest {
    private static final StateKind KIND = new StateKind(Hash256.ZERO, "test", "f16");
    private static final int[] PROMPT =
            new Random(1).ints(PrefillMessage.CHUNK + 40, 3, 200).toArray();

    @TempDir
    static Path directory;

    private static Vertx vertx;
    private static QuicEndpoint reader;
    private static QuicEndpoint asker;
    private static ModelFile file;
    private static Kernels kernels;
    private static LocalGenerator generator;
    private static final List<PrefillMessage.Block> BLOCKS = new ArrayList<>();
    private static final List<LocalGenerator.Token> ALONE = new ArrayList<>();

    private static volatile long offeredNanos;
    private static volatile Consumer<FrameStream> onRead;

    @BeforeAll
    static void open() throws IOException {
        RandomModel.write(Recipe.of("llama-tiny"), FileType.Q8_0, false, 1, directory.resolve("model.gguf"), _ -> {});
        file = ModelFile.open(directory.resolve("model.gguf"));
        kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1)).kernels();
        generator = LocalGenerator.open(file, new StageSettings(kernels, 1024, CacheType.F16));
        generator.generate(GenerationRequest.of(PROMPT, 3, Sampling.GREEDY), ALONE::add);
        try (var reading = new RemotePrefiller(List.of(SharedStage.alone(generator.onlyStage())))) {
            reading.read(
                    Arrays.copyOf(PROMPT, PROMPT.length - 1),
                    CacheType.F16,
                    block -> BLOCKS.add((PrefillMessage.Block) PrefillMessage.of(block.toFrame())));
        }
        vertx = Vertx.vertx();
        reader = endpoint();
        asker = endpoint();
        reader.onStream(
                StreamKind.PREFILL,
                stream -> stream.onFrame(frame -> {
                    switch (PrefillMessage.of(frame)) {
                        case PrefillMessage.Ask _ ->
                            stream.send(new PrefillMessage.Offer(reader.nodeId(), KIND, offeredNanos, 1024).toFrame());
                        case PrefillMessage.AskProbe probe ->
                            stream.send(new PrefillMessage.Probe(probe.bytes()).toFrame());
                        default -> onRead.accept(stream);
                    }
                }));
    }

    private static QuicEndpoint endpoint() {
        return BlockingWait.await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                new QuicEndpoint.Settings(
                        new Endpoint("127.0.0.1", 0), List.of(), Role.NODE, "test", null, "test", Protocol.CURRENT)));
    }

    @AfterAll
    static void close() {
        BlockingWait.close(asker, vertx);
        generator.close();
        kernels.close();
        file.close();
    }

    private RemotePrefillClient.Outcome ask(Duration localPerToken, long remoteNanos, Consumer<FrameStream> behaviour) {
        offeredNanos = remoteNanos;
        onRead = behaviour;
        var outcomes = new ArrayList<RemotePrefillClient.Outcome>();
        generator.takePromptsFrom(new RemotePrefillClient(
                        () -> asker.connect(reader.contact()),
                        generator.onlyStage(),
                        () -> KIND,
                        CacheType.F16,
                        outcomes::add)
                .assuming(localPerToken));
        var heard = new ArrayList<LocalGenerator.Token>();
        generator.generate(GenerationRequest.of(PROMPT, 3, Sampling.GREEDY), heard::add);
        assertEquals(ALONE, heard);
        assertEquals(0, generator.onlyStage().pagesInUse());
        assertEquals(1, outcomes.size());
        return outcomes.getFirst();
    }

    @Test
    void aSlowerMachineNeverSeesThePrompt() {
        var saw = new AtomicBoolean();
        RemotePrefillClient.Outcome outcome = ask(Duration.ofSeconds(1), 2_000_000_000L, stream -> {
            saw.set(true);
            stream.reset();
        });
        assertFalse(saw.get());
        assertTrue(outcome.words().contains("would take"), outcome::words);
    }

    @Test
    void wholeChunksOutliveTheirReader() {
        RemotePrefillClient.Outcome outcome = ask(Duration.ofSeconds(1), 1, stream -> {
            BLOCKS.subList(0, BLOCKS.size() - 1).forEach(block -> stream.send(block.toFrame()));
            stream.end();
        });
        assertEquals(PrefillMessage.CHUNK, outcome.tokens(), outcome::words);
    }

    @Test
    void afterARefusalAResetOrAWrongBlockThePromptIsPrefilledHere() {
        for (Consumer<FrameStream> fault : List.<Consumer<FrameStream>>of(
                stream -> stream.refuse(ErrorCode.BUSY, "it reads another prompt"),
                FrameStream::reset,
                stream -> stream.send(BLOCKS.getLast().toFrame()))) {
            RemotePrefillClient.Outcome outcome = ask(Duration.ofSeconds(1), 1, fault);
            assertEquals(0, outcome.tokens());
            assertTrue(
                    outcome.words().startsWith("The prompt is read here, not on the other machine: "), outcome::words);
        }
    }

    @Tag("deep")
    @Tag("serving")
    @Test
    void aSilentReaderIsGivenUpAtTheDeadline() {
        RemotePrefillClient.Outcome outcome = ask(Duration.ofMillis(20), 1, _ -> {});
        assertTrue(outcome.words().endsWith("it does not answer in time"), outcome::words);
    }
}
