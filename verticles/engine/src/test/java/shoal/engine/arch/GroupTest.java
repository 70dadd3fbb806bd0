package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.MatrixDevice;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.device.Devices;
import shoal.bridge.kernel.host.GroupLeader;
import shoal.bridge.kernel.host.HeldRows;
import shoal.bridge.kernel.host.HelperStage;
import shoal.bridge.kernel.host.HostKernels;
import shoal.bridge.kernel.host.Offload;
import shoal.codec.SharedData;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerLoop;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.group.RowShares;
import shoal.codec.group.Serves;
import shoal.engine.Publishers;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.PictureRow;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;

/** A group gives the bits of one process, whatever its size and whenever a helper dies. Each helper has only its own rows. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(300)
@Tag("tensor-parallel")
class GroupTest {
    private static final int CONTEXT = 256;
    private static final boolean IS_DEEP = Boolean.getBoolean("shoal.deep");

    private final HostKernels cpu = cpu(1);

    @TempDir
    static Path folder;

    private static HostKernels cpu(int threads) {
        var settings = new KernelSettings(KernelSettings.CPU, threads);
        return (HostKernels) KernelChoice.of(settings).provider().open(settings);
    }

    @AfterAll
    void close() {
        cpu.close();
    }

    private static ModelFile random(Recipe recipe, FileType type) throws IOException {
        Path path = folder.resolve(recipe.name() + "-" + type + ".gguf");
        if (!Files.exists(path)) {
            RandomModel.write(recipe, type, true, 1, path, _ -> {});
        }
        return ModelFile.open(path);
    }

    private static List<Recipe> tiny() {
        return Recipe.all().stream()
                .filter(recipe -> recipe.name().endsWith("-tiny"))
                .toList();
    }

    /** Shares that differ, so that heads and rows fall unevenly. */
    private static RowShares uneven(int members) {
        return new RowShares(IntStream.range(1, members)
                .map(rank -> RowShares.WHOLE * (rank % 2 == 0 ? 3 : 4) / (4 * members))
                .mapToObj(share -> new RowShares.Share(share, share + 16))
                .toList());
    }

    /** Helpers on threads of their own, for one stage. */
    private static final class Group implements AutoCloseable {
        final GroupLeader leader;
        final List<QueueMesh> meshes;
        final List<Thread> threads = new ArrayList<>();
        final List<HeldRows> held = new ArrayList<>();
        int losses;

        Group(ModelFile file, Stage stage, StageSettings settings, RowShares deal) {
            this(file, stage, settings, deal, null, Serves.ALL);
        }

        /** @param device takes the first helper's rows */
        Group(
                ModelFile file,
                Stage stage,
                StageSettings settings,
                RowShares deal,
                @Nullable MatrixDevice device,
                Serves serves) {
            leader = GroupLeader.of(stage.compiled(), deal, true, serves);
            meshes = QueueMesh.of(deal.members());
            for (int rank = 1; rank < deal.members(); rank++) {
                var source = new OwnRows(file);
                StageProgram program = Architectures.program(source, stage.range(), settings);
                var kernels = (HostKernels) settings.kernels();
                List<HeldRows> rows =
                        kernels.helper(program, deal, rank, Offload.NONE).rows();
                rows.forEach(source::fill);
                held.addAll(rows);
                Offload offload = device == null || rank > 1 ? Offload.NONE : Offload.to(device, rows);
                if (offload != Offload.NONE) {
                    // What the CPU computed of these would show.
                    rows.stream()
                            .filter(each -> each.each() > 0)
                            .forEach(each -> each.bytes().fill((byte) 0));
                }
                HelperStage helper = kernels.helper(program, deal, rank, offload);
                QueueMesh mesh = meshes.get(rank);
                threads.add(
                        Thread.ofPlatform().daemon().start(() -> helper.serve(mesh, stage.contextLength(), _ -> {})));
            }
            leader.use(meshes.getFirst(), _ -> {}, _ -> losses++);
        }

        @Override
        public void close() {
            leader.close();
            try {
                for (Thread thread : threads) {
                    thread.join();
                }
            } catch (InterruptedException interrupted) {
                throw new IllegalStateException(interrupted);
            }
        }
    }

    /** A model whose matrices are zeros, but for the rows that are filled in. */
    private static final class OwnRows implements TensorSource {
        private final ModelFile file;
        private final Map<TensorInfo, MemorySegment> copies = new IdentityHashMap<>();

        OwnRows(ModelFile file) {
            this.file = file;
        }

        @Override
        public Gguf header() {
            return file.header();
        }

        @Override
        public MemorySegment tensor(TensorInfo tensor) {
            return file.tensor(tensor);
        }

        @Override
        public MemorySegment place(TensorInfo tensor) {
            return copies.computeIfAbsent(tensor, _ -> Arena.ofAuto().allocate(tensor.sizeBytes(), 64));
        }

        void fill(HeldRows rows) {
            copies.forEach((tensor, copy) -> {
                long offset = rows.bytes().address() - copy.address();
                if (offset >= 0 && offset < copy.byteSize()) {
                    rows.bytes()
                            .copyFrom(file.tensor(tensor)
                                    .asSlice(offset, rows.bytes().byteSize()));
                }
            });
        }
    }

    private static int[] tokens(int count, long seed) {
        return new Random(seed).ints(count, 3, 200).toArray();
    }

    /**
     * What a swarm asks of a stage: a prompt in two chunks, single tokens, guesses that are taken back, a shared beginning, two users in a
     * batch, and a chunk without logits.
     */
    private static List<float[]> session(Chain chain) {
        var all = new ArrayList<float[]>();
        List<SequenceMemory> one = chain.open();
        all.add(chain.run(Batch.Wanted.LAST, new Chain.Part(one, 0, tokens(97, 1), 20, 60)));
        all.add(chain.run(Batch.Wanted.LAST, new Chain.Part(one, 97, tokens(1, 2))));
        all.add(chain.run(Batch.Wanted.ALL, new Chain.Part(one, 98, tokens(3, 3), 99)));
        all.add(chain.run(Batch.Wanted.LAST, new Chain.Part(one, 99, tokens(1, 4))));
        List<SequenceMemory> other = chain.fork(one, 60);
        all.add(chain.run(Batch.Wanted.NONE, new Chain.Part(other, 60, tokens(2, 5))));
        all.add(chain.run(
                Batch.Wanted.LAST, new Chain.Part(one, 100, tokens(1, 6)), new Chain.Part(other, 62, tokens(2, 7))));
        one.forEach(SequenceMemory::close);
        all.add(chain.run(Batch.Wanted.LAST, new Chain.Part(other, 64, tokens(1, 8))));
        return all;
    }

    private static void assertSame(List<float[]> expected, List<float[]> found, String what) {
        for (int i = 0; i < expected.size(); i++) {
            assertArrayEquals(expected.get(i), found.get(i), what + ", batch " + i);
        }
    }

    private static void compare(
            ModelFile file, StageSettings settings, Function<Chain, List<float[]>> work, int... sizes) {
        List<float[]> alone;
        try (var chain = new Chain(file, settings)) {
            alone = work.apply(chain);
        }
        for (int members : sizes) {
            // Odd groups work within a pipeline.
            List<LayerRange> units = LayerLoop.units(file.header());
            int[] cuts = members % 2 == 1 && units.size() > 1
                    ? new int[] {units.get(units.size() / 2).first()}
                    : new int[0];
            try (var chain = new Chain(file, settings, cuts)) {
                List<Group> groups = chain.stages().stream()
                        .map(stage -> new Group(file, stage, settings, uneven(members)))
                        .toList();
                assertSame(alone, work.apply(chain), members + " members");
                for (Group group : groups) {
                    assertEquals(0, group.losses);
                    assertTrue(
                            group.leader.figures().tokens().stream().allMatch(tokens -> tokens > 0),
                            "a member sat out");
                    group.close();
                }
            }
        }
    }

    private StageSettings settings() {
        return new StageSettings(cpu, CONTEXT, CacheType.F16);
    }

    @TestFactory
    @Tag("deep")
    Stream<DynamicTest> everyRecipeGivesTheBitsOfOneProcess() {
        return tiny().stream()
                .map(recipe -> DynamicTest.dynamicTest(recipe.name(), () -> {
                    try (ModelFile file = random(recipe, FileType.Q8_0)) {
                        compare(file, settings(), GroupTest::session, 1, 2, 3, 4, 5);
                    }
                }));
    }

    @TestFactory
    @Tag("deep")
    Stream<DynamicTest> theOtherFamiliesDoSoToo() throws Exception {
        return Publishers.withoutRecipes().stream()
                .map(name -> DynamicTest.dynamicTest(name, () -> {
                    try (ModelFile file = ModelFile.open(Publishers.gguf(name))) {
                        compare(
                                file,
                                settings(),
                                Publishers.results(name).has("embedding")
                                        ? chain -> List.of(chain.logits(tokens(20, 1)))
                                        : GroupTest::session,
                                2,
                                3);
                    }
                }));
    }

    @Test
    void eachRecipeHasATinyModel() {
        assertEquals(
                Set.of(Recipe.Family.values()),
                tiny().stream().map(Recipe::family).collect(Collectors.toSet()));
    }

    @TestFactory
    Stream<DynamicTest> encodersGiveTheBitsOfOneProcess() {
        return Stream.of("bert", "gemma-embedding", "nomic-bert")
                .map(name -> DynamicTest.dynamicTest(name, () -> {
                    try (ModelFile file = ModelFile.open(SharedData.file("testdata/embeddings/" + name + ".gguf"))) {
                        compare(file, settings(), chain -> List.of(chain.logits(tokens(20, 1))), 1, 2, 3, 4, 5);
                    }
                }));
    }

    /** These have the variants that no recipe makes, such as draft blocks and shared caches. */
    @TestFactory
    Stream<DynamicTest> theReferenceModelsGiveTheBitsOfOneProcess() {
        return Stream.of("testdata/arch/", "testdata/arch-2026/")
                .flatMap(from -> SharedData.json(from + "references.json")
                        .get("models")
                        .valueStream()
                        .map(model -> from + model.get("file").asString()))
                .distinct()
                .filter(name -> IS_DEEP || name.matches(".*(e2b|nextn|longrope|kimi).*"))
                .map(name -> DynamicTest.dynamicTest(name, () -> {
                    try (ModelFile file = ModelFile.open(SharedData.file(name))) {
                        compare(file, settings(), GroupTest::session, 2, 3);
                    }
                }));
    }

    /** The tokens from 3 on are those of a picture, which see each other. */
    private static List<float[]> withPicture(Chain chain) {
        Stage stage = chain.last();
        int width = stage.pictureWidth();
        float[] rows = new float[9 * width];
        var random = new Random(1);
        for (int t = 3; t < 9; t++) {
            rows[t * width + PictureRow.IS_PICTURE] = 1;
            rows[t * width + PictureRow.OFFSETS + 1] = -t % 3;
            rows[t * width + PictureRow.AHEAD] = 8 - t;
            for (int c = PictureRow.VECTOR; c < width; c++) {
                rows[t * width + c] = random.nextFloat(-1, 1);
            }
        }
        Batch batch = Batch.ofTokens(chain.open().getFirst(), 0, Arrays.copyOf(tokens(3, 1), 9), Batch.Wanted.ALL);
        return List.of(Chain.run(stage, batch.withPictures(MemorySegment.ofArray(rows))));
    }

    /** A draft block is fed the last states of all tokens. */
    private static List<float[]> withFinalStates(Chain chain) {
        Stage stage = chain.last();
        float[] states =
                new float[97 * Objects.requireNonNull(stage.draftBlock()).inputWidth()];
        Batch batch = Batch.ofTokens(chain.open().getFirst(), 0, tokens(97, 1), Batch.Wanted.LAST);
        return List.of(Chain.run(stage, batch.withFinalStates(MemorySegment.ofArray(states))), states);
    }

    @Test
    void picturesAndDraftBlocksChangeNoBit() throws IOException {
        for (String name : List.of("qwen3vl-tiny", "gemma4-tiny")) {
            try (ModelFile file = random(Recipe.of(name), FileType.Q8_0)) {
                compare(file, settings(), GroupTest::withPicture, 2);
            }
        }
        try (ModelFile file = ModelFile.open(SharedData.file("testdata/arch-2026/qwen35-nextn.gguf"))) {
            compare(file, settings(), GroupTest::withFinalStates, 2);
        }
    }

    /** Only matrices of 512 rows and more send their activations in 8 bits. */
    @TestFactory
    Stream<DynamicTest> packedActivationsAndSeveralThreadsChangeNoBit() {
        var wide = new Recipe("wide", Recipe.Family.LLAMA, 2, 512, 8, 4, 64, 768, 512, CONTEXT, 10_000, 0, 0, 0, true);
        return Stream.of(FileType.Q4_K_M, FileType.Q8_0)
                .map(type -> DynamicTest.dynamicTest(type.toString(), () -> {
                    try (ModelFile file = random(wide, type);
                            HostKernels two = cpu(2)) {
                        compare(file, new StageSettings(two, CONTEXT, CacheType.Q8_0), GroupTest::session, 3);
                        if (type == FileType.Q8_0) {
                            compare(file, new StageSettings(two, CONTEXT, CacheType.INT8), GroupTest::session, 3);
                        }
                    }
                }));
    }

    /** Its weights are F32, because a last bit that differs could tip the rounding of quantised activations. */
    @TestFactory
    @Tag("deep")
    Stream<DynamicTest> aGpuHelpsBesideCpus() {
        return Stream.of("gpt-oss-tiny", "gemma4-moe-tiny")
                .map(name -> DynamicTest.dynamicTest(name, () -> {
                    var settings = new StageSettings(cpu, CONTEXT);
                    try (ModelFile file = random(Recipe.of(name), FileType.F32);
                            Kernels gpu = Devices.open();
                            MatrixDevice device = gpu.openMatrixDevice();
                            var chain = new Chain(file, settings)) {
                        List<float[]> alone = session(chain);
                        try (var group =
                                new Group(file, chain.last(), settings, RowShares.even(3), device, Serves.ALL)) {
                            List<float[]> together = session(chain);
                            for (int i = 0; i < alone.size(); i++) {
                                assertArrayEquals(alone.get(i), together.get(i), 1e-4f, "batch " + i);
                            }
                            assertEquals(0, group.losses);
                            assertTrue(group.leader.figures().tokens().get(1) > 0);
                        }
                    }
                }));
    }

    /** A short prompt has each kind of message that a family sends. */
    @TestFactory
    @Tag("deep")
    Stream<DynamicTest> aHelperMayDieAtEveryMessage() {
        return (IS_DEEP ? tiny().stream().map(Recipe::name) : Stream.of("llama-tiny", "qwen35moe-tiny"))
                .map(name -> DynamicTest.dynamicTest(name, () -> killAtEveryMessage(name, 3)));
    }

    /** A prompt of 96 tokens is cut in two halves, whose messages overlap. Recurrent layers carry a state from one to the other. */
    @TestFactory
    @Tag("deep")
    Stream<DynamicTest> aHelperMayDieBetweenTheHalvesOfAPrompt() {
        return Stream.of("llama-tiny", "qwen35moe-tiny", "nemotron_h-tiny")
                .limit(IS_DEEP ? 3 : 1)
                .map(name -> DynamicTest.dynamicTest(name, () -> killAtEveryMessage(name, 96)));
    }

    private void killAtEveryMessage(String recipe, int promptTokens) throws IOException {
        try (ModelFile file = random(Recipe.of(recipe), FileType.Q8_0);
                var chain = new Chain(file, settings())) {
            Function<Chain, List<float[]>> work = each -> {
                List<SequenceMemory> one = each.open();
                List<float[]> logits = List.of(
                        each.run(Batch.Wanted.LAST, new Chain.Part(one, 0, tokens(promptTokens, 1))),
                        each.run(Batch.Wanted.LAST, new Chain.Part(one, promptTokens, tokens(1, 2))));
                one.forEach(SequenceMemory::close);
                return logits;
            };
            List<float[]> alone = work.apply(chain);
            boolean died = true;
            // An odd step lets both helpers die.
            int step = IS_DEEP || recipe.equals("llama-tiny") ? 1 : 5;
            for (int message = recipe.length() % step; died; message += step) {
                try (var group = new Group(file, chain.last(), settings(), RowShares.even(3))) {
                    QueueMesh victim = group.meshes.get(1 + message % 2);
                    victim.dieAt(message);
                    assertSame(alone, work.apply(chain), "death at message " + message);
                    died = group.losses > 0;
                    assertEquals(died, !group.leader.isLinked(1));
                    assertTrue(died || message >= victim.sent() && message > 20, "it ended at " + message);
                }
            }
        }
    }

    @Test
    void aHelperWhoseResultsAreNoNumbersIsDropped() throws IOException {
        try (ModelFile file = random(Recipe.of("llama-tiny"), FileType.Q8_0);
                var chain = new Chain(file, settings())) {
            float[] alone = chain.logits(tokens(3, 1));
            try (var group = new Group(file, chain.last(), settings(), RowShares.even(2))) {
                group.held.get(group.held.size() / 2).bytes().fill((byte) -1);
                assertArrayEquals(alone, chain.logits(tokens(3, 1)));
                assertEquals(1, group.losses);
            }
        }
    }

    @Test
    void helpersThatComeInTheMiddleOfAnAnswerGetTheirHeadsFromTheLeader() throws IOException {
        try (ModelFile file = random(Recipe.of("llama-tiny"), FileType.Q8_0);
                var chain = new Chain(file, settings())) {
            List<SequenceMemory> one = chain.open();
            List<SequenceMemory> same = chain.open();
            chain.run(Batch.Wanted.NONE, new Chain.Part(one, 0, tokens(41, 1)), new Chain.Part(same, 0, tokens(41, 1)));
            float[] alone = chain.run(Batch.Wanted.LAST, new Chain.Part(same, 41, tokens(1, 2)));
            try (var group = new Group(file, chain.last(), settings(), RowShares.even(2))) {
                assertArrayEquals(alone, chain.run(Batch.Wanted.LAST, new Chain.Part(one, 41, tokens(1, 2))));
                assertEquals(List.of(1L, 1L), group.leader.figures().tokens());
                assertEquals(
                        4 * chain.last().range().count() + 3,
                        group.leader.figures().exchanges());
            }
        }
    }

    @ParameterizedTest
    @CsvSource({"ANSWERS, 11", "PROMPTS, 97"})
    void aGroupComputesOnlyTheStepsThatItServes(Serves serves, long helped) throws IOException {
        try (ModelFile file = random(Recipe.of("llama-tiny"), FileType.Q8_0);
                var chain = new Chain(file, settings())) {
            List<float[]> alone = session(chain);
            try (var group = new Group(file, chain.last(), settings(), RowShares.even(2), null, serves)) {
                assertSame(alone, session(chain), serves.toString());
                assertEquals(List.of(108L, helped), group.leader.figures().tokens());
            }
        }
    }
}
