package shoal.engine.expert;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.SharedData;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.wire.Sampling;
import shoal.core.expert.ExpertSlots;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;

/** Paging changes no bit. */
final class PagedModelTest {
    private static final int[] TOKENS =
            IntStream.range(0, 20).map(i -> i * 37 % 251 + 5).toArray();

    @TempDir
    static Path folder;

    private static Kernels kernels;

    @BeforeAll
    static void openKernels() {
        kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 2)).kernels();
    }

    @AfterAll
    static void closeKernels() {
        kernels.close();
    }

    static Stream<String> mixtures() {
        return Recipe.all().stream()
                .filter(recipe -> recipe.name().endsWith("-tiny") && recipe.experts() > 0)
                .map(Recipe::name);
    }

    private static ModelFile model(String recipe) throws IOException {
        Path path = folder.resolve(recipe + ".gguf");
        if (Files.notExists(path)) {
            RandomModel.write(Recipe.of(recipe), FileType.Q4_K_M, false, 1, path, _ -> {});
        }
        return ModelFile.open(path);
    }

    /** The tokens in one batch, and one by one in two stages. */
    private static void assertLogits(float[] expected, TensorSource source) {
        for (int chunk : new int[] {TOKENS.length, 1}) {
            try (var generator = LocalGenerator.open(source, StageSettings.of(kernels), chunk == 1 ? 2 : 1, chunk)) {
                assertArrayEquals(expected, generator.logits(TOKENS));
            }
        }
    }

    private static float[] logits(TensorSource source) {
        try (var generator = LocalGenerator.open(source, StageSettings.of(kernels))) {
            return generator.logits(TOKENS);
        }
    }

    @ParameterizedTest
    @MethodSource("mixtures")
    @Tag("deep")
    @Tag("families")
    void everyFamilyGivesTheSameLogitsWithinEveryLimit(String recipe) throws IOException {
        try (ModelFile file = model(recipe)) {
            float[] expected = logits(file);
            ExpertRegistry registry = ExpertRegistry.of(file.header());
            long least = ExpertSlots.leastBytes(registry);
            for (long limit : new long[] {least, Math.max(least, registry.totalBytes() / 2)}) {
                try (var cache = new ExpertCache(registry, limit, new DiskExperts(file, limit > least))) {
                    assertLogits(expected, new PagedModel(file, cache));
                    ExpertCounts counts = cache.counts();
                    assertTrue(counts.loadedBytes() > limit && counts.residentBytes() <= limit, counts::toString);
                }
            }
        }
    }

    @Test
    void theGatesForeseeMostExpertsOfATrainedMixture() throws IOException {
        try (ModelFile file = ModelFile.open(SharedData.file("models/stories-moe-q8_0.gguf"))) {
            ExpertRegistry registry = ExpertRegistry.of(file.header());
            try (var cache = new ExpertCache(registry, registry.totalBytes() / 4, new DiskExperts(file, false));
                    var generator = LocalGenerator.open(new PagedModel(file, cache), StageSettings.of(kernels))) {
                generator.generate("Once upon a time", 60, Sampling.GREEDY, _ -> {});
                assertTrue(cache.counts().hitRate() > 0.6, cache.counts()::toString);
            }
        }
    }

    @Test
    void anExpertThatNobodyHasFailsTheBatchAndTheNextOneIsRight() throws IOException {
        try (ModelFile file = model("mixtral-tiny")) {
            ExpertRegistry registry = ExpertRegistry.of(file.header());
            var away = new AtomicBoolean(true);
            try (var disk = new DiskExperts(file, false);
                    var cache = new ExpertCache(registry, ExpertSlots.leastBytes(registry), (id, into) -> {
                        if (away.get() && id.layer() == 1) {
                            throw new IOException("nobody has " + id);
                        }
                        disk.read(id, into);
                    })) {
                var paged = new PagedModel(file, cache);
                String message = assertThrows(UncheckedIOException.class, () -> logits(paged))
                        .getMessage();
                assertTrue(message.matches("nobody has expert . of layer 1"), message);
                cache.awaitIdle();
                away.set(false);
                assertLogits(logits(file), paged);
            }
        }
    }

    @Test
    void expertsThatTheirHolderComputesGiveTheSameBitsAndAFailedOneIsFetched() throws IOException {
        try (ModelFile file = model("gpt-oss-tiny");
                var disk = new DiskExperts(file, false);
                Stage holder = Architectures.open(
                        file, Architectures.config(file.header()).allLayers(), StageSettings.of(kernels))) {
            ExpertRegistry registry = ExpertRegistry.of(file.header());
            var source = new ExpertSource() {
                @Override
                public void read(ExpertId id, ExpertBuffer into) throws IOException {
                    disk.read(id, into);
                }

                @Override
                public CompletableFuture<float[]> compute(ExpertId id, int tokens, Supplier<float[]> inputs) {
                    return id.expert() == 0
                            ? CompletableFuture.failedFuture(new IOException("the holder died"))
                            : CompletableFuture.completedFuture(
                                    holder.runExpert(id.layer(), id.expert(), inputs.get()));
                }
            };
            try (var cache = new ExpertCache(registry, ExpertSlots.leastBytes(registry), source)) {
                assertLogits(logits(file), new PagedModel(file, cache));
                assertTrue(cache.counts().computedElsewhere() > 0);
            }
        }
    }

    @Test
    void pinnedExpertsStayWhileOthersComeAndGo() throws IOException {
        try (ModelFile file = model("mixtral-tiny")) {
            ExpertRegistry registry = ExpertRegistry.of(file.header());
            try (var cache = new ExpertCache(registry, registry.totalBytes() / 2, new DiskExperts(file, false))) {
                var pinned = new ExpertId(0, 3);
                cache.pin(List.of(pinned));
                cache.awaitIdle();
                var evicted = ConcurrentHashMap.<ExpertId>newKeySet();
                cache.listen((event, id) -> {
                    if (event == ExpertEvent.EVICTED) {
                        evicted.add(id);
                    }
                });
                assertLogits(logits(file), new PagedModel(file, cache));
                assertFalse(evicted.isEmpty() || evicted.contains(pinned), evicted::toString);
                TensorInfo stack = registry.stacks(0).getFirst();
                long size = stack.sizeBytes() / registry.expertsPerLayer();
                assertTrue(cache.readResident(
                        pinned,
                        buffer -> assertEquals(
                                -1, buffer.part(0).mismatch(file.tensor(stack).asSlice(3 * size, size)))));
            }
        }
    }
}
