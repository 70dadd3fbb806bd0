package shoal.verticles.prefix;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Deque;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.host.HostSequence;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.Frame;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefillMessage;
import shoal.core.prefix.PrefixHeader;
import shoal.core.prefix.StateKind;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.prefix.DamagedPrefixException;
import shoal.engine.prefix.PrefillReceiver;
import shoal.engine.prefix.PrefixStates;
import shoal.engine.prefix.RemotePrefiller;
import shoal.engine.prefix.SharedStage;
import shoal.verticles.config.Profile;

/** Real layers of random models are saved, cut, sent and loaded, and must go on to the last bit as if they had prefilled the prompt. */
class PrefixStoreTest {
    private static final StateKind KIND = new StateKind(Hash256.ZERO, "test", "f16");
    private static final int[] PROMPT = new Random(1).ints(75, 3, 200).toArray();

    @TempDir
    Path directory;

    private final List<String> warnings = new ArrayList<>();
    private final Deque<AutoCloseable> opened = new ArrayDeque<>();
    private final Kernels kernels =
            own(KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1)).kernels());
    private ModelFile file;
    private int layers;

    private <T extends AutoCloseable> T own(T resource) {
        opened.push(resource);
        return resource;
    }

    @AfterEach
    void close() throws Exception {
        for (AutoCloseable resource : opened) {
            resource.close();
        }
    }

    private Stage model(String recipe) throws IOException {
        RandomModel.write(Recipe.of(recipe), FileType.Q8_0, false, 1, directory.resolve("model.gguf"), _ -> {});
        file = own(ModelFile.open(directory.resolve("model.gguf")));
        layers = Architectures.config(file.header()).layers();
        return stage(0, layers - 1, CacheType.F16);
    }

    private Stage stage(int first, int last, CacheType type) {
        return own(Architectures.open(file, new LayerRange(first, last), new StageSettings(kernels, 1024, type)));
    }

    private PrefixStore shelf(String name, long quota) {
        return new PrefixStore(
                directory.resolve("made"),
                directory.resolve(name),
                new Profile.Prefix(quota, 60, 16, null),
                new KvRetentionPolicy() {},
                warnings::add);
    }

    /** A sequence of 64 tokens with a snapshot at 32. */
    private SequenceMemory read(Stage stage, int[] tokens) {
        SequenceMemory memory = own(stage.openSequence());
        PrefixStates.read(stage, memory, tokens, 32, _ -> {});
        memory.snapshot();
        PrefixStates.read(stage, memory, tokens, 64, _ -> {});
        return memory;
    }

    private Path keep(PrefixStore shelf, Stage stage, int[] tokens, SequenceMemory memory) throws IOException {
        PrefixHeader header =
                PrefixStates.describe(KIND, stage.range(), PageHashes.of(tokens, memory.length()), List.of(), memory);
        return shelf.keep(
                header,
                header.pages(),
                shelf.owner(""),
                false,
                writer -> PrefixStates.save(SharedStage.alone(stage), memory, writer));
    }

    static void mirror(PrefixStore from, PrefixStore to, StateKind kind, PageHashes pages, LayerRange layers, int first)
            throws IOException {
        Path cut = from.cut(kind, pages, layers, first, from.owner("")).path();
        to.take(
                cut,
                to.reserve(
                        new KvDiskCache.Wish(kind, pages, layers, to.owner(""), KvDiskCache.Purpose.MIRROR),
                        Files.size(cut),
                        0));
    }

    private static float[] logits(Stage stage, SequenceMemory memory, int[] tokens) {
        var logits = new float[stage.outputWidth()];
        int[] rest = Arrays.copyOfRange(tokens, memory.length(), tokens.length);
        stage.run(Batch.ofTokens(memory, memory.length(), rest, Batch.Wanted.LAST), MemorySegment.ofArray(logits));
        return logits;
    }

    private float[] logits(Stage stage, int[] tokens) {
        return logits(stage, own(stage.openSequence()), tokens);
    }

    private List<String> files(String name) throws IOException {
        try (Stream<Path> all = Files.list(directory.resolve(name))) {
            return all.map(path -> path.getFileName().toString()).sorted().toList();
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"llama-tiny", "qwen35-tiny"})
    void layersThatWereKeptApartGoOnTogetherWithAnotherPrompt(String recipe) throws IOException {
        Stage whole = model(recipe);
        PrefixStore first = shelf("first", 1 << 30);
        keep(first, whole, PROMPT, read(whole, PROMPT));

        PrefixStore second = shelf("second", 1 << 30);
        PageHashes pages = PageHashes.of(PROMPT, 64);
        Stage front = stage(0, 0, CacheType.F16);
        first.load(KIND, pages, SharedStage.alone(front)).close();
        for (LayerRange some : List.of(front.range(), new LayerRange(1, layers - 1))) {
            mirror(first, second, KIND, pages, some, 0);
        }
        assertArrayEquals(
                logits(whole, PROMPT), logits(whole, own(second.load(KIND, pages, SharedStage.alone(whole))), PROMPT));

        assertTrue(
                second.entries().stream().noneMatch(entry -> entry.label().isMirror()), "a restore makes first copies");
        int[] other = PROMPT.clone();
        other[50]++;
        SequenceMemory shared =
                own(new DiskPrefixSource(second, whole, () -> KIND, warnings::add).beginning(other, 0, () -> true));
        assertEquals(shared.shape().needsSnapshots() ? 32 : 48, shared.length());
        assertArrayEquals(logits(whole, other), logits(whole, shared, other));
        assertEquals(List.of(), second.sources(new StateKind(Hash256.ZERO, "another order", "f16"), pages));
        assertEquals(List.of(), warnings);
    }

    @ParameterizedTest
    @ValueSource(strings = {"llama-tiny", "qwen35-tiny"})
    void aPrefillComesLayerByLayerAndGoesOnTheSame(String recipe) throws IOException {
        Stage whole = model(recipe);
        int[] prompt = new Random(2).ints(PrefillMessage.CHUNK + 21, 3, 200).toArray();
        SequenceMemory memory = own(whole.openSequence());
        prefill(whole, Arrays.copyOf(prompt, prompt.length - 1), CacheType.F16, memory);
        assertArrayEquals(logits(whole, prompt), logits(whole, memory, prompt));

        var blocks = new ArrayDeque<Frame>();
        try (var cut = new RemotePrefiller(List.of(
                SharedStage.alone(stage(0, 0, CacheType.F16)),
                SharedStage.alone(stage(1, layers - 1, CacheType.F16))))) {
            cut.read(Arrays.copyOf(PROMPT, 70), CacheType.F16, block -> blocks.add(block.toFrame()));
        }
        SequenceMemory joined = own(whole.openSequence());
        PrefillReceiver.receive(
                joined, 70, CacheType.F16, _ -> (PrefillMessage.Block) PrefillMessage.of(blocks.remove()));
        assertArrayEquals(logits(whole, PROMPT), logits(whole, joined, PROMPT));
    }

    static Stream<String> otherFamilies() {
        return Recipe.all().stream()
                .map(Recipe::name)
                .filter(name -> name.endsWith("-tiny") && !name.matches(".*(bert|embed).*"));
    }

    @Tag("deep")
    @Tag("families")
    @ParameterizedTest
    @MethodSource("otherFamilies")
    void soDoTheOtherFamilies(String recipe) throws IOException {
        Stage whole = model(recipe);
        PrefixStore shelf = shelf("kept", 1 << 30);
        keep(shelf, whole, PROMPT, read(whole, PROMPT));
        float[] expected = logits(whole, PROMPT);
        assertArrayEquals(
                expected,
                logits(whole, own(shelf.load(KIND, PageHashes.of(PROMPT, 64), SharedStage.alone(whole))), PROMPT));
        SequenceMemory sent = own(whole.openSequence());
        prefill(whole, Arrays.copyOf(PROMPT, 70), CacheType.F32, sent);
        assertArrayEquals(expected, logits(whole, sent, PROMPT));
    }

    private void prefill(Stage stage, int[] tokens, CacheType sent, SequenceMemory to) throws IOException {
        var blocks = new ArrayDeque<Frame>();
        var turns = new AtomicInteger();
        var turnOfBlock = new ArrayList<Integer>();
        var counted = new SharedStage() {
            @Override
            public Stage stage() {
                return stage;
            }

            @Override
            public <T> T inTurn(Supplier<T> work) {
                turns.incrementAndGet();
                return work.get();
            }
        };
        try (var reader = new RemotePrefiller(List.of(counted))) {
            reader.read(tokens, sent, block -> {
                blocks.add(block.toFrame());
                turnOfBlock.add(turns.get());
            });
        }
        assertTrue(
                turnOfBlock.getFirst() < turnOfBlock.getLast(), "the first layer leaves before the last is computed");
        PrefillReceiver.receive(
                to, tokens.length, sent, _ -> (PrefillMessage.Block) PrefillMessage.of(blocks.remove()));
        assertEquals(0, blocks.size());
    }

    /** The first layer's keys and values depend on no cache, so the engine's own rounding is the oracle. */
    @Test
    void typesAreConvertedAsTheEngineRounds() throws IOException {
        model("llama-tiny");
        Stage exact = stage(0, layers - 1, CacheType.F32);
        for (CacheType type : List.of(CacheType.F16, CacheType.Q8_0, CacheType.INT8)) {
            var engine = (HostSequence) read(stage(0, layers - 1, type), PROMPT);
            var converted = (HostSequence) own(exact.openSequence());
            prefill(exact, Arrays.copyOf(PROMPT, 64), type, converted);
            for (int position = 0; position < 64; position++) {
                for (int column = 0; column < engine.headSize(0); column++) {
                    assertEquals(engine.key(0, 1, position, column), converted.key(0, 1, position, column), 0);
                    assertEquals(engine.value(0, 1, position, column), converted.value(0, 1, position, column), 0);
                }
            }
        }
    }

    @Test
    void aDamagedFileIsDroppedWithOneLine() throws IOException {
        Stage whole = model("llama-tiny");
        PrefixStore shelf = shelf("kept", 1 << 30);
        SequenceMemory memory = read(whole, PROMPT);
        var prompts = new DiskPrefixSource(shelf, whole, () -> KIND, warnings::add);
        List<UnaryOperator<byte[]>> damages = List.of(
                bytes -> flip(bytes, 40),
                bytes -> flip(bytes, bytes.length / 2),
                bytes -> flip(bytes, bytes.length - 1),
                bytes -> Arrays.copyOf(bytes, bytes.length - 1),
                _ -> new byte[0]);
        for (UnaryOperator<byte[]> damage : damages) {
            Path path = keep(shelf, whole, PROMPT, memory);
            Files.write(path, damage.apply(Files.readAllBytes(path)));
            assertNull(prompts.beginning(PROMPT, 0, () -> true));
            assertNull(prompts.beginning(PROMPT, 0, () -> true));
            assertEquals(List.of(), files("kept"));
            assertEquals(1, warnings.size(), warnings::toString);
            assertTrue(warnings.removeFirst().contains(path + " is damaged"));
        }
        assertEquals(4, whole.pagesInUse(), "only the test's own sequence is left");
    }

    private static byte[] flip(byte[] bytes, int at) {
        bytes[at] ^= 1;
        return bytes;
    }

    @Test
    void theLeastRecentlyUsedGoesAndAFailedWriteLeavesNothing() throws IOException {
        Stage whole = model("llama-tiny");
        SequenceMemory memory = read(whole, PROMPT);
        long size = Files.size(keep(shelf("measure", 1 << 30), whole, PROMPT, memory));
        PrefixStore shelf = shelf("kept", 2 * size + 100);
        List<int[]> prompts = IntStream.range(0, 3)
                .mapToObj(seed -> new Random(seed).ints(64, 3, 200).toArray())
                .toList();
        Path used = keep(shelf, whole, prompts.get(0), memory);
        Path unused = keep(shelf, whole, prompts.get(1), memory);
        shelf.load(KIND, PageHashes.of(prompts.get(0), 64), SharedStage.alone(whole))
                .close();
        Path last = keep(shelf, whole, prompts.get(2), memory);
        assertEquals(
                List.of(true, false, true),
                Stream.of(used, unused, last).map(Files::exists).toList());

        shelf.kept.purge(Hash256.sha256(new byte[1])::equals);
        shelf("measure", 0).kept.purge(KIND.model()::equals);
        assertEquals(List.of(), files("measure"));

        var tooLarge = assertThrows(IOException.class, () -> keep(shelf("kept", size - 1), whole, PROMPT, memory));
        assertTrue(tooLarge.getMessage().contains("prefix.quotaBytes"), tooLarge::getMessage);
        List<String> before = files("kept");
        assertEquals(2, before.size());
        PrefixHeader header =
                PrefixStates.describe(KIND, whole.range(), PageHashes.of(new int[64], 64), List.of(), memory);
        assertThrows(
                IOException.class,
                () -> shelf("kept", 1 << 30).keep(header, header.pages(), shelf.owner(""), false, writer -> {
                    PrefixStates.save(SharedStage.alone(whole), memory, writer);
                    throw new IOException("No space left on device");
                }));
        assertEquals(before, files("kept"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"llama-tiny", "qwen35-tiny"})
    void aForgeryWithRightChecksumsFailsTheCheck(String recipe) throws IOException {
        Stage whole = model(recipe);
        int[] other = PROMPT.clone();
        other[60]++;
        for (int[] computed : List.of(PROMPT, other)) {
            SequenceMemory memory = read(whole, computed);
            List<Integer> claimed = Arrays.stream(PROMPT, 0, 64).boxed().toList();
            PrefixHeader header =
                    PrefixStates.describe(KIND, whole.range(), PageHashes.of(PROMPT, 64), claimed, memory);
            Path path = shelf("kept", 0)
                    .make(header, writer -> PrefixStates.save(SharedStage.alone(whole), memory, writer));
            if (computed == PROMPT) {
                assertEquals(4, PrefixStates.check(path, header, whole, 8, new Random(1)));
            } else {
                var found = assertThrows(
                        DamagedPrefixException.class, () -> PrefixStates.check(path, header, whole, 8, new Random(1)));
                assertTrue(found.reason().startsWith("page 3 "), found::reason);
            }
        }
    }
}
