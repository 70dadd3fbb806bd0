package shoal.bench.precision;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.ActivationCodec;
import shoal.codec.wire.ActivationType;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.Perplexity;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.verticles.cli.files.Models;
import shoal.verticles.config.TextFile;
import shoal.verticles.environment.Environment;

/** Measures perplexity with each encoding between stages and each KV cache type. The stages run in one process, with a swarm's codec. */
@Command(name = "precision", description = "What narrower activations and KV caches cost in perplexity.")
public final class PrecisionCommand extends BenchCommand {
    private record Types(ActivationType activations, CacheType cache) {}

    /** The shipped defaults come first; the others are compared with them. */
    private static final List<Types> MEASURED = List.of(
            new Types(ActivationType.F32, CacheType.F16),
            new Types(ActivationType.F16_SCALED, CacheType.F16),
            new Types(ActivationType.Q8_0_OUTLIERS, CacheType.F16),
            new Types(ActivationType.F16, CacheType.F16),
            new Types(ActivationType.Q8_0, CacheType.F16),
            new Types(ActivationType.F32, CacheType.F32),
            new Types(ActivationType.F32, CacheType.Q8_0));

    @Option(names = "--model", required = true, paramLabel = "MODEL", description = Models.HELP)
    @SuppressWarnings("NullAway.Init")
    private String modelName;

    @Option(names = "--text", required = true, paramLabel = "FILE", description = "The text, in UTF-8.")
    @SuppressWarnings("NullAway.Init")
    private Path text;

    @Option(names = "--stages", defaultValue = "4", paramLabel = "N", description = "Default ${DEFAULT-VALUE}.")
    private int stages;

    @Option(
            names = "--context",
            defaultValue = "512",
            paramLabel = "N",
            description = "Tokens of a chunk (default: ${DEFAULT-VALUE}).")
    private int context;

    @Option(
            names = "--chunks",
            defaultValue = "8",
            paramLabel = "N",
            description = "At most so many chunks (default: ${DEFAULT-VALUE}).")
    private int chunks;

    @Override
    protected Report measure() throws IOException {
        if (chunks < 1) {
            throw new IllegalArgumentException("--chunks is " + chunks + ", allowed 1 and more.");
        }
        Path model = Models.resolve(modelName, Environment.ofProcess());
        for (Path named : List.of(model, text)) {
            if (!Files.isRegularFile(named)) {
                throw new IllegalArgumentException(named + " is not a file. Check --model and --text.");
            }
        }
        String words = TextFile.read(text);
        var settings =
                new KernelSettings(KernelSettings.CPU, KernelSettings.defaults().threads());
        var report = new Report("precision", Machine.described())
                .setting("stages", stages)
                .setting("context", context);
        try (ModelFile file = ModelFile.open(model);
                Kernels kernels = KernelChoice.open(settings).kernels()) {
            int width = Architectures.config(file.header()).hidden();
            Perplexity.Estimate shipped = perplexity(file, kernels, words, MEASURED.getFirst());
            report.setting("scored tokens", shipped.tokens());
            for (Types types : MEASURED) {
                try {
                    double value = types.equals(MEASURED.getFirst())
                            ? shipped.value()
                            : perplexity(file, kernels, words, types).value();
                    report.row(
                            "between stages", types.activations().name(),
                            "bytes a token", types.activations().sizeBytes(width),
                            "KV cache", types.cache().name(),
                            "perplexity", value,
                            "change %", 100 * (value / shipped.value() - 1));
                } catch (MalformedException | IllegalArgumentException unusable) {
                    report.note(types.activations() + " with KV cache " + types.cache() + ": " + unusable.getMessage());
                }
            }
        }
        return report;
    }

    private Perplexity.Estimate perplexity(ModelFile file, Kernels kernels, String words, Types types) {
        ActivationType type = types.activations();
        int width = Architectures.config(file.header()).hidden();
        if (!type.fits(width)) {
            throw new IllegalArgumentException("rows of " + width + " values are not whole blocks");
        }
        progress(type + " between stages, KV cache " + types.cache());

        var pipeline = new Perplexity.Pipeline(stages, (values, rows) -> {
            int rowWidth = (int) (values.byteSize() / Float.BYTES / rows); // It can differ from cut to cut.
            ActivationType sent = type.fits(rowWidth) ? type : ActivationType.F16_SCALED;
            var codec = new ActivationCodec(rowWidth);
            var wire = MemorySegment.ofArray(new byte[rows * sent.sizeBytes(rowWidth)]);
            codec.encode(sent, values, rows, wire);
            codec.decode(sent, wire, rows, values);
        });
        var settings = new StageSettings(kernels, ModelConfig.MAX_CONTEXT, types.cache());
        return Perplexity.of(file, settings, pipeline, words, context, chunks, _ -> {});
    }
}
