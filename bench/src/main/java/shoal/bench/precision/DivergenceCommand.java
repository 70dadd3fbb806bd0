package shoal.bench.precision;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.Bounds;
import shoal.codec.text.Tokenizers;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.verticles.cli.files.Models;
import shoal.verticles.config.TextFile;
import shoal.verticles.environment.Environment;

/** Measures what a KV cache's rounding adds to the error of quantised weights, at the end of a long text. */
@Command(name = "divergence", description = "What each KV cache costs in a long context, beside the unquantised model.")
public final class DivergenceCommand extends BenchCommand {
    private static final int CHUNK = 512;

    /** Tokens whose logits are held at once. */
    private static final int BATCH = 64;

    @Option(names = "--model", required = true, paramLabel = "MODEL", description = Models.HELP)
    @SuppressWarnings("NullAway.Init")
    private String modelName;

    @Option(
            names = "--reference",
            required = true,
            paramLabel = "MODEL",
            description = "The same model, not quantised. Its cache is f32.")
    @SuppressWarnings("NullAway.Init")
    private String referenceName;

    @Option(names = "--text", required = true, paramLabel = "FILE", description = "The text, in UTF-8.")
    @SuppressWarnings("NullAway.Init")
    private Path text;

    @Option(
            names = "--cache-types",
            split = ",",
            defaultValue = "f16,q8_0,int8",
            paramLabel = "TYPE",
            description = "The others are compared with the first (default: ${DEFAULT-VALUE}).")
    @SuppressWarnings("NullAway.Init")
    private List<String> cacheTypes;

    @Option(
            names = "--context",
            defaultValue = "8000",
            paramLabel = "N",
            description = "Tokens to read (default: ${DEFAULT-VALUE}).")
    private int context;

    @Option(
            names = "--scored",
            defaultValue = "1024",
            paramLabel = "N",
            description = "The last so many of them are compared (default: ${DEFAULT-VALUE}).")
    private int scored;

    @Override
    protected Report measure() throws IOException {
        Bounds.requireRange("--context", context, 2, ModelConfig.MAX_CONTEXT);
        Bounds.requireRange("--scored", scored, 2, context);
        List<CacheType> caches = cacheTypes.stream().map(CacheType::of).toList();
        if (!Files.isRegularFile(text)) {
            throw new IllegalArgumentException(text + " is not a file. Check --text.");
        }
        var report = new Report("divergence", Machine.described())
                .setting("context", context)
                .setting("scored tokens", scored);
        try (ModelFile model = ModelFile.open(Models.resolve(modelName, Environment.ofProcess()));
                ModelFile reference = ModelFile.open(Models.resolve(referenceName, Environment.ofProcess()));
                Kernels kernels = KernelChoice.open(new KernelSettings(
                                KernelSettings.CPU, KernelSettings.defaults().threads()))
                        .kernels()) {
            ModelConfig config = Architectures.config(model.header());
            if (config.vocabulary() != Architectures.config(reference.header()).vocabulary()) {
                throw new IllegalArgumentException(
                        "--reference has another vocabulary than --model. Name two files of one model.");
            }
            var facts = HiddenFacts.in(TextFile.read(text), Tokenizers.of(model.header()), context, scored);
            Bounds.requireRange("--context", context, 2, (long) config.contextLength() - (facts.positions() - context));
            var readings = new ArrayList<TextReading>();
            try {
                readings.add(new TextReading(reference, new StageSettings(kernels, facts.positions(), CacheType.F32)));
                caches.forEach(cache ->
                        readings.add(new TextReading(model, new StageSettings(kernels, facts.positions(), cache))));
                double[][] divergences = divergences(readings, facts.tokens());
                report.setting("facts hidden", facts.questions().size())
                        .setting("facts found by the reference", found(recalls(readings.getFirst(), facts)));
                for (int i = 0; i < caches.size(); i++) {
                    addRow(
                            report,
                            cacheTypes.get(i),
                            divergences[i],
                            divergences[0],
                            recalls(readings.get(i + 1), facts));
                }
            } finally {
                readings.forEach(TextReading::close);
            }
        }
        return report;
    }

    /** For each reading but the first, and each scored token. */
    private double[][] divergences(List<TextReading> readings, List<Integer> tokens) {
        int first = context - scored;
        for (int at = 0; at < first; at += CHUNK) {
            progress(at + " of " + context + " tokens …");
            List<Integer> chunk = tokens.subList(at, Math.min(first, at + CHUNK));
            readings.forEach(reading -> reading.read(chunk));
        }
        var divergences = new double[readings.size() - 1][scored];
        for (int at = first; at < context; at += BATCH) {
            List<Integer> batch = tokens.subList(at, Math.min(context, at + BATCH));
            List<float[]> expected = readings.getFirst().predict(batch);
            for (int i = 0; i < divergences.length; i++) {
                List<float[]> found = readings.get(i + 1).predict(batch);
                for (int t = 0; t < batch.size(); t++) {
                    divergences[i][at - first + t] = TextReading.divergence(expected.get(t), found.get(t));
                }
            }
        }
        return divergences;
    }

    private static List<TextReading.Recall> recalls(TextReading reading, HiddenFacts facts) {
        return facts.questions().stream().map(reading::recall).toList();
    }

    private static long found(List<TextReading.Recall> recalls) {
        return recalls.stream().filter(TextReading.Recall::isFound).count();
    }

    private void addRow(Report report, String cache, double[] own, double[] first, List<TextReading.Recall> recalls) {
        double base = Arrays.stream(first).sum() / scored;
        double mean = Arrays.stream(own).sum() / scored;
        double squares = IntStream.range(0, scored)
                .mapToDouble(t -> Math.pow(own[t] - first[t] - (mean - base), 2))
                .sum();
        report.row(
                "KV cache",
                cache,
                "KL divergence, millinats",
                1000 * mean,
                "growth %",
                100 * (mean / base - 1),
                "± error",
                100 * Math.sqrt(squares / scored / (scored - 1)) / base,
                "facts found",
                found(recalls),
                "if sampled",
                recalls.stream().mapToDouble(TextReading.Recall::probability).sum());
    }
}
