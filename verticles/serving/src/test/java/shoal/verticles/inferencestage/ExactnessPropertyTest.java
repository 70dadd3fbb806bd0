package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.SplittableRandom;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.LayerRange;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.Sampling;
import shoal.engine.model.ModelFile;
import shoal.engine.model.TensorSource;
import shoal.verticles.inferencestage.MixedSwarm.Machine;

/** An answer that says that it is exact has the tokens of one process, whatever its machines differ in, and whoever takes over. */
@Tag("failover")
class ExactnessPropertyTest {
    private static final int LAYERS = MixedSwarm.LAYERS;
    private static final int LONG_CONTEXT = 512;
    private static final int MACHINES = 3;

    private static ModelFile file;
    private static TensorSource model;
    private static Tokenizer tokenizer;
    private static Kernels cpu;

    @BeforeAll
    static void open() throws IOException {
        file = ModelFile.open(Path.of(
                System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf"));
        model = new LongRopeModel(file);
        tokenizer = Tokenizers.of(file.header());
        cpu = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1, 0)).kernels();
    }

    @AfterAll
    static void close() {
        cpu.close();
        file.close();
    }

    /** A failure names its seed, and {@code -Dshoal.seed} begins there. */
    static LongStream seeds() {
        return LongStream.iterate(Long.getLong("shoal.seed", 1), seed -> seed + 1)
                .limit(Boolean.getBoolean("shoal.deep") ? 1000 : 150);
    }

    @ParameterizedTest
    @MethodSource("seeds")
    void exactImpliesTheTokensOfOneProcess(long seed) {
        var random = new SplittableRandom(seed);
        Machine usual = vary(vary(new Machine(CacheType.F16, LONG_CONTEXT, 0), random), random);
        List<Machine> machines = Stream.generate(() -> random.nextBoolean() ? usual : vary(usual, random))
                .limit(MACHINES)
                .toList();
        ActivationType activations = random.nextInt(6) == 0 ? ActivationType.Q8_0_OUTLIERS : ActivationType.F32;
        // So hot a sampling takes another token at a small change of the logits, and the log probabilities show the
        // least one.
        Sampling sampling = new Sampling(2f, 0, 1, 0, seed).withLogprobs(1);
        var story = new StringBuilder("seed " + seed + ": " + machines + ", " + activations);
        try (var swarm = new MixedSwarm(model, tokenizer, cpu, machines, activations, sampling)) {
            Machine last = machines.get(disturb(swarm, random, story));
            assertEquals(MixedSwarm.TOKENS, swarm.tokens.size(), story::toString);
            if (swarm.provenance.isOfOneProcess()) {
                // A device that has room for its stages may lack it for the whole model.
                Stream<Machine> alone = Stream.of(last, last.withDeviceLayers(last.deviceLayers() == 0 ? 0 : LAYERS));
                assertTrue(
                        alone.distinct().anyMatch(each -> alone(each, sampling).equals(swarm.tokens)),
                        () -> "an exact answer has other tokens than one process; " + story);
            } else {
                boolean areAlike = machines.stream().allMatch(usual::equals)
                        && activations == ActivationType.F32
                        && usual.deviceLayers() % LAYERS == 0;
                assertTrue(!areAlike, () -> "machines that compute alike give an inexact answer; " + story);
            }
        }
    }

    /** Draws one of its settings anew. Only a CPU has int8. */
    private static Machine vary(Machine machine, RandomGenerator random) {
        int part = random.nextInt(5);
        CacheType cache = part < 3 ? CacheType.values()[random.nextInt(4)] : machine.cache();
        int deviceLayers = part == 3 ? List.of(0, 2, 5, LAYERS).get(random.nextInt(4)) : machine.deviceLayers();
        return new Machine(
                cache,
                part == 4 ? LONG_CONTEXT + LongRopeModel.ORIGINAL_CONTEXT - machine.context() : machine.context(),
                cache == CacheType.INT8 ? 0 : deviceLayers);
    }

    /** Runs the answer through failovers and moves. Returns the machine that has computed its last token. */
    private static int disturb(MixedSwarm swarm, RandomGenerator random, StringBuilder story) {
        List<LayerRange> cut = drawCut(random);
        List<Integer> computing = drawMachines(cut, random);
        for (int count : random.ints(random.nextInt(4), 1, MixedSwarm.TOKENS - 16)
                .sorted()
                .toArray()) {
            story.append("; ")
                    .append(cut)
                    .append(" on ")
                    .append(computing)
                    .append(" until token ")
                    .append(count);
            swarm.place(cut, computing);
            swarm.runUntil(Math.max(count, swarm.tokens.size() + 1));
            int event = random.nextInt(3);
            if (event == 0) {
                int lost = computing.get(random.nextInt(computing.size()));
                int spare = (lost + random.nextInt(1, MACHINES)) % MACHINES;
                swarm.kill(lost);
                computing = new ArrayList<>(computing);
                computing.replaceAll(machine -> machine == lost ? spare : machine);
            } else if (event == 1) {
                cut = drawCut(random);
                computing = drawMachines(cut, random);
            } else {
                swarm.loseCoordinator();
                computing = drawMachines(cut, random);
            }
            story.append(
                    List.of(", a failover", ", a move", ", another coordinator").get(event));
        }
        story.append("; ").append(cut).append(" on ").append(computing);
        swarm.place(cut, computing);
        swarm.runUntil(Integer.MAX_VALUE);
        return computing.getLast();
    }

    private static List<LayerRange> drawCut(RandomGenerator random) {
        int second = random.nextInt(1, LAYERS);
        return random.nextBoolean()
                ? List.of(new LayerRange(0, LAYERS - 1))
                : List.of(new LayerRange(0, second - 1), new LayerRange(second, LAYERS - 1));
    }

    private static List<Integer> drawMachines(List<LayerRange> cut, RandomGenerator random) {
        return IntStream.range(0, cut.size())
                .mapToObj(_ -> random.nextInt(MACHINES))
                .toList();
    }

    private static List<ChosenToken> alone(Machine machine, Sampling sampling) {
        try (var process = new MixedSwarm(model, tokenizer, cpu, List.of(machine), ActivationType.F32, sampling)) {
            process.place(List.of(new LayerRange(0, LAYERS - 1)), List.of(0));
            process.runUntil(Integer.MAX_VALUE);
            return process.tokens;
        }
    }
}
