package shoal.bench.experts;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import shoal.bench.report.Report;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.wire.Sampling;
import shoal.engine.expert.DiskExperts;
import shoal.engine.expert.ExpertCache;
import shoal.engine.expert.PagedModel;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;

/** How often an expert is in memory when its router asks, on a trained mixture whose topic changes with each prompt. */
final class HitsPart implements Part {
    private static final List<String> PROMPTS = List.of(
            "Once upon a time",
            "User: What colour is the sky?\nAssistant:",
            "Deep in the blue sea, there lived a little fish named",
            "def reverse(text):",
            "Zara and Leo were friends. One afternoon,",
            "The derivative of x squared is",
            "User: Tell me a story about a rabbit and a fox.\nAssistant:",
            "Die Hauptstadt von Frankreich ist");

    /**
     * A layer of a trained mixture of a billion weights takes about so long on two cores. One of the small default mixture takes 0.1 ms,
     * which is less than a loader's thread needs to wake up and read.
     */
    private static final Duration LAYER_TIME = Duration.ofNanos(500_000);

    private static final double AIM_PERCENT = 90;

    @Override
    public void measure(Setup setup, Report report) throws IOException {
        Path model = setup.trained();
        if (model == null) {
            report.note("No trained mixture was found, so no hit rate was measured. Name one with --model.");
            return;
        }
        int tokens = setup.tiny() ? 4 : 64;
        try (ModelFile file = ModelFile.open(model);
                Kernels kernels = KernelChoice.open(new KernelSettings(
                                KernelSettings.CPU, KernelSettings.defaults().threads()))
                        .kernels()) {
            List<List<Integer>> expected = answers(file, kernels, tokens);
            ExpertRegistry registry = ExpertRegistry.of(file.header());
            for (int percent : List.of(50, 25)) {
                for (Duration pace : List.of(Duration.ZERO, LAYER_TIME)) {
                    String what = model.getFileName() + ", room for " + percent + " %, "
                            + (pace.isZero() ? "unpaced" : pace.toNanos() / 1e6 + " ms a layer");
                    try (var cache = new ExpertCache(
                            registry, registry.totalBytes() * percent / 100, new DiskExperts(file, false))) {
                        var paced = new WatchedModel(new PagedModel(file, cache), new Pace(pace));
                        if (!answers(paced, kernels, tokens).equals(expected)) {
                            report.fail(what + ": the answers differ from those with all experts in memory");
                        }
                        ExpertCounts counts = cache.counts();
                        tell(
                                report,
                                what,
                                100.0 * counts.hits() / counts.uses(),
                                100.0 * counts.wastedBytes() / counts.loadedBytes(),
                                percent == 50 && !pace.isZero());
                    }
                }
            }
        }
    }

    /** @param arrived and wasted are percentages, of the chosen experts and of the fetched bytes */
    static void tell(Report report, String what, double arrived, double wasted, boolean hasAim) {
        report.row("what", what + ": experts that had arrived", "value", arrived, "unit", "%")
                .row("what", what + ": bytes fetched in vain", "value", wasted, "unit", "%");
        if (hasAim) {
            report.ratio(what + ": arrived, over 90 %", arrived / AIM_PERCENT, 1);
        }
    }

    /** Keeps the engine's thread busy until a layer has taken its time, as a larger model would. */
    private static final class Pace implements WatchedModel.Listener {
        private final long layerNanos;
        private long lastNanos = System.nanoTime();

        Pace(Duration layer) {
            layerNanos = layer.toNanos();
        }

        @Override
        public void chosen(int layer, int[] experts) {
            while (System.nanoTime() - lastNanos < layerNanos) {
                Thread.onSpinWait();
            }
            lastNanos = System.nanoTime();
        }
    }

    static List<List<Integer>> answers(TensorSource source, Kernels kernels, int tokens) {
        try (var generator = LocalGenerator.open(source, StageSettings.of(kernels))) {
            return PROMPTS.stream()
                    .map(prompt -> generator
                            .generate(prompt, tokens, Sampling.GREEDY, _ -> {})
                            .tokens())
                    .toList();
        }
    }
}
