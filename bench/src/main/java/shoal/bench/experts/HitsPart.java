package shoal.bench.experts;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import shoal.bench.report.Report;
import shoal.bridge.expert.DiskExperts;
import shoal.bridge.expert.ExpertCache;
import shoal.bridge.expert.PagedModel;
import shoal.bridge.generate.LocalGenerator;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.model.ModelFile;
import shoal.bridge.model.StageSettings;
import shoal.bridge.model.TensorSource;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.wire.Sampling;

/** How often the prefetch has foreseen an expert, on a trained mixture whose topic changes with each prompt. */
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
                String what = model.getFileName() + ", " + percent + " % of the experts";
                try (var cache = new ExpertCache(
                        registry, registry.totalBytes() * percent / 100, new DiskExperts(file, false))) {
                    if (!answers(new PagedModel(file, cache), kernels, tokens).equals(expected)) {
                        report.fail(what + ": the answers differ from those with all experts in memory");
                    }
                    ExpertCounts counts = cache.counts();
                    report.row(
                                    "what",
                                    what + ": hit rate (in memory or on its way)",
                                    "value",
                                    100 * counts.hitRate(),
                                    "unit",
                                    "%")
                            .row(
                                    "what",
                                    what + ": in memory",
                                    "value",
                                    100.0 * counts.hits() / counts.uses(),
                                    "unit",
                                    "%")
                            .row(
                                    "what",
                                    what + ": bytes read in vain",
                                    "value",
                                    100.0 * counts.wastedBytes() / counts.loadedBytes(),
                                    "unit",
                                    "%")
                            .ratio(what + ": hit rate over 90 %", counts.hitRate() / 0.9, 1);
                }
            }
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
