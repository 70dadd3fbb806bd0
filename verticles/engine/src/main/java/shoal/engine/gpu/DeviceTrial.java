package shoal.engine.gpu;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.UUID;
import java.util.function.BiConsumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.DeviceVerdict;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.TopLogits;
import shoal.bridge.kernel.device.DeviceException;
import shoal.bridge.kernel.ggml.GgmlKernels;
import shoal.bridge.kernel.ggml.GgmlStage;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.RandomSource;
import shoal.engine.make.Recipe;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;

/** Runs whole layers of random weights on a device, and on kernels that are known to be right. */
record DeviceTrial(GgmlKernels device, Kernels reference, Runnable progress) {
    /** The length of a row's error over the row's. Both sides round activations to 8 bits in their own ways, which makes about 0.02. */
    private static final double TOLERANCE = 0.1;

    /** A prompt, a step with drafts, and single steps take different kernels. */
    private static final int[] STEPS = {40, 3, 1, 1};

    private static final int PROMPT = 128;
    private static final long TIMING_NANOS = 300_000_000;

    /** A device that decodes so slowly cannot win, and a whole prompt would take it minutes. */
    private static final double HOPELESS = 0.25;

    /** Some GPUs read the host's pages more slowly than their own. Saving the copy is worth this much time. */
    private static final double MOST_IMPORT_COST = 1.1;

    /** A GPU picks from a longer row in several rounds. */
    private static final int LARGE_VOCABULARY = 20_480;

    private static Recipe layer(int hidden) {
        return layer(hidden, 512);
    }

    private static Recipe layer(int hidden, int vocabulary) {
        return new Recipe(
                "a layer",
                Recipe.Family.LLAMA,
                1,
                hidden,
                hidden / 64,
                hidden / 256,
                64,
                3 * hidden,
                vocabulary,
                512,
                10_000,
                0,
                0,
                0,
                false);
    }

    /**
     * Says what the device computes wrongly, or returns the empty text.
     *
     * @param untested whether ggml is newer than any that was tested, so that rarer functions may have changed
     */
    String fault(boolean untested) {
        Map<Recipe, FileType> models = new LinkedHashMap<>(Map.of(layer(512), FileType.Q4_K_M));
        models.put(Recipe.of("qwen3moe-tiny"), FileType.F32);
        if (untested) {
            Stream.of("qwen35moe-tiny", "nemotron_h-tiny", "gpt-oss-tiny")
                    .forEach(name -> models.put(Recipe.of(name), FileType.F32));
        }
        for (var model : models.entrySet()) {
            double error = error(model.getKey(), model.getValue());
            if (!(error <= TOLERANCE)) {
                return String.format(
                        Locale.ROOT,
                        "it computes %s wrongly, %.0f %% away from the CPU",
                        model.getKey().name(),
                        100 * error);
            }
        }
        return crowdFault();
    }

    /** Three sequences take two steps together, and the device picks each one's highest logits. */
    private String crowdFault() {
        Recipe recipe = layer(512, LARGE_VOCABULARY);
        try (var model = new RandomSource(recipe, FileType.Q4_K_M, 1);
                Stage there = open(model, recipe, device);
                Stage here = open(model, recipe, reference)) {
            List<SequenceMemory> crowd =
                    Stream.generate(there::openSequence).limit(3).toList();
            List<SequenceMemory> twins =
                    Stream.generate(here::openSequence).limit(3).toList();
            for (int picks : new int[] {there.picks(41), there.picks(TopLogits.MOST)}) {
                MemorySegment wanted = step(here, twins, 0);
                MemorySegment given = step(there, crowd, picks);
                for (int row = 0; row < crowd.size(); row++) {
                    float[] found = picks == 0 ? row(given, row) : there.readLogits(row, new float[LARGE_VOCABULARY]);
                    if (!(distance(found, row(wanted, row), 0, LARGE_VOCABULARY) <= TOLERANCE)) {
                        return "it computes several sequences at once wrongly";
                    }
                    if (picks > 0
                            && !areHighest(TopLogits.read(given, row * TopLogits.rowBytes(picks, 0), picks), found)) {
                        return "it picks the likeliest tokens wrongly";
                    }
                }
            }
            return "";
        }
    }

    private MemorySegment step(Stage stage, List<SequenceMemory> sequences, int picks) {
        int at = sequences.getFirst().length();
        int[] ids = new SplittableRandom(at)
                .ints(sequences.size(), 0, LARGE_VOCABULARY)
                .toArray();
        var batch = new Batch(
                sequences.stream()
                        .map(sequence -> new Batch.Slice(sequence, at, 1, Batch.Wanted.LAST, picks))
                        .toList(),
                new Batch.Input.Tokens(ids));
        return MemorySegment.ofArray(run(stage, batch));
    }

    private static float[] row(MemorySegment logits, int row) {
        long bytes = TopLogits.rowBytes(0, LARGE_VOCABULARY);
        return logits.asSlice(row * bytes, bytes).toArray(ValueLayout.JAVA_FLOAT);
    }

    private static boolean areHighest(TopLogits top, float[] row) {
        float[] rising = row.clone();
        Arrays.sort(rising);
        return IntStream.range(0, top.ids().length)
                .allMatch(i -> top.logits()[i] == rising[row.length - 1 - i] && top.logits()[i] == row[top.ids()[i]]);
    }

    void checkAll(BiConsumer<String, String> results) {
        for (FileType type : FileType.values()) {
            results.accept(type.name(), check(layer(256), type));
        }
        Recipe.all().stream()
                .filter(recipe -> recipe.name().endsWith("-tiny"))
                .forEach(recipe -> results.accept(recipe.name(), check(recipe, FileType.F32)));
    }

    private String check(Recipe recipe, FileType type) {
        try {
            double error = error(recipe, type);
            return String.format(Locale.ROOT, "%s, error %.1e", error <= TOLERANCE ? "ok" : "WRONG", error);
        } catch (IllegalArgumentException | MalformedException refused) {
            return String.valueOf(refused.getMessage());
        }
    }

    private double error(Recipe recipe, FileType type) {
        List<Double> errors = new ArrayList<>();
        try (var model = new RandomSource(recipe, type, 1);
                Stage there = open(model, recipe, device);
                Stage here = open(model, recipe, reference);
                SequenceMemory first = there.openSequence();
                SequenceMemory second = here.openSequence()) {
            for (int tokens : STEPS) {
                float[] found = run(there, first, tokens);
                float[] expected = run(here, second, tokens);
                for (int at = 0; at < found.length; at += here.outputWidth()) {
                    errors.add(distance(found, expected, at, at + here.outputWidth()));
                }
            }
        }
        errors.sort(null);
        // Where two experts nearly tie, a correct device may choose the other one.
        return recipe.experts() == 0 ? errors.getLast() : errors.get(errors.size() * 3 / 4);
    }

    private static double distance(float[] found, float[] expected, int from, int to) {
        double error = 0;
        double length = 0;
        for (int i = from; i < to; i++) {
            error += Math.pow(found[i] - expected[i], 2);
            length += Math.pow(expected[i], 2);
        }
        return Math.sqrt(error / length);
    }

    /** Times a layer of a model of 7 billion weights, which exceeds the caches of processors. */
    DeviceVerdict time() {
        Recipe recipe = layer(4_096);
        try (var model = new RandomSource(recipe, FileType.Q4_K_M, 1);
                Stage there = open(model, recipe, device);
                Stage here = open(model, recipe, reference)) {
            double step = nanos(there, 1);
            double decode = nanos(here, 1) / step;
            int prompt = decode < HOPELESS ? STEPS[1] : PROMPT;
            return new DeviceVerdict(
                    "",
                    decode,
                    nanos(here, prompt) / nanos(there, prompt),
                    Math.round(here.memory().weightsBytes() * 1e9 / step));
        }
    }

    /** How fast it decodes, over the reference. */
    double decodeSpeed() {
        Recipe recipe = layer(4_096);
        try (var model = new RandomSource(recipe, FileType.Q4_K_M, 1);
                Stage there = open(model, recipe, device);
                Stage here = open(model, recipe, reference)) {
            return 1 / timeRatio(there, here, 2);
        }
    }

    /** Whether the device maps a model's file, and then decodes as the reference does with a copy, and about as fast. */
    boolean importsWell() throws IOException {
        Recipe recipe = layer(4_096);
        Path file = Path.of(System.getProperty("java.io.tmpdir"), "shoal-trial-" + UUID.randomUUID() + ".gguf");
        RandomModel.write(recipe, FileType.Q4_K_M, true, 1, file, _ -> {});
        try (ModelFile model = ModelFile.open(file)) {
            file.toFile().delete(); // A crash then leaves nothing behind, except on Windows.
            try (Stage there = open(model, recipe, device);
                    Stage here = open(model, recipe, reference);
                    SequenceMemory first = there.openSequence();
                    SequenceMemory second = here.openSequence()) {
                return ((GgmlStage) there.compiled()).counts().mappedBytes() > 0
                        && distance(run(there, first, 1), run(here, second, 1), 0, here.outputWidth()) <= TOLERANCE
                        && timeRatio(there, here, 4) <= MOST_IMPORT_COST;
            }
        } catch (DeviceException unable) {
            return false;
        } finally {
            file.toFile().delete();
        }
    }

    /** They take turns, since a tenth is within the noise of one measurement. */
    private double timeRatio(Stage one, Stage other, int turns) {
        double first = Double.MAX_VALUE;
        double second = Double.MAX_VALUE;
        for (int turn = 0; turn < turns; turn++) {
            first = Math.min(first, nanos(one, 1));
            second = Math.min(second, nanos(other, 1));
        }
        return first / second;
    }

    /** The best of several runs. The first compiles kernels, so it does not use up the time. */
    private double nanos(Stage stage, int tokens) {
        long best = Long.MAX_VALUE;
        for (long runs = 0, spent = 0; spent < TIMING_NANOS; runs++) {
            try (SequenceMemory sequence = stage.openSequence()) {
                long begun = System.nanoTime();
                run(stage, sequence, tokens);
                long taken = System.nanoTime() - begun;
                best = Math.min(best, taken);
                spent += runs == 0 ? 0 : taken;
            }
        }
        return best;
    }

    private static Stage open(TensorSource model, Recipe recipe, Kernels kernels) {
        return Architectures.open(
                model, new LayerRange(0, recipe.layers() - 1), new StageSettings(kernels, PROMPT, CacheType.F16));
    }

    private float[] run(Stage stage, SequenceMemory sequence, int tokens) {
        int[] ids = new SplittableRandom(sequence.length())
                .ints(tokens, 0, stage.config().vocabulary())
                .toArray();
        return run(stage, Batch.ofTokens(sequence, sequence.length(), ids, Batch.Wanted.ALL));
    }

    private float[] run(Stage stage, Batch batch) {
        float[] logits = new float[(int) (stage.outputBytes(batch) / Float.BYTES)];
        try {
            stage.run(batch, MemorySegment.ofArray(logits));
        } finally {
            device.requireNoFailure(); // The CPU that stands in for it must not pass its trial.
        }
        progress.run();
        return logits;
    }
}
