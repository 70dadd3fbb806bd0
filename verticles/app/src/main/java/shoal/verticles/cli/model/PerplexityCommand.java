package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.MalformedException;
import shoal.engine.generate.HeaderCheck;
import shoal.engine.generate.Perplexity;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.files.Models;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.TextFile;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.json.JsonMapper;

/** Measures a model's perplexity on a text. */
@Command(
        name = "perplexity",
        description = "Measure a model's perplexity on a text, as llama-perplexity does; lower is better.",
        mixinStandardHelpOptions = true)
public final class PerplexityCommand implements Callable<Integer> {
    private static final long MAX_TEXT_BYTES = 256L << 20;

    @Parameters(index = "0", paramLabel = "MODEL", description = Models.HELP)
    @SuppressWarnings("NullAway.Init")
    private String modelName;

    @Option(names = "--text", required = true, paramLabel = "FILE", description = "The text, in UTF-8 or UTF-16.")
    @SuppressWarnings("NullAway.Init")
    private Path text;

    @Option(
            names = "--context",
            defaultValue = "512",
            paramLabel = "N",
            description = "Tokens of a chunk, the second half of which counts (default: ${DEFAULT-VALUE}).")
    private int context;

    @Option(names = "--chunks", paramLabel = "N", description = "At most so many chunks; else all.")
    private @Nullable Integer chunks;

    @Option(names = "--kernels", paramLabel = "NAME", description = "auto, or one by name.")
    private @Nullable String kernels;

    @Mixin
    private final ThreadsOption threads = new ThreadsOption();

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private MemoryOptions memoryOptions;

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    private final Environment environment;

    PerplexityCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        if (Files.size(text) > MAX_TEXT_BYTES) {
            throw new ProfileException(String.format(
                    Locale.ROOT, "%s has %,d bytes, allowed are %,d.", text, Files.size(text), MAX_TEXT_BYTES));
        }
        if (chunks != null && chunks < 1) {
            throw new ProfileException("--chunks is " + chunks + ", allowed 1 and more.");
        }
        String words = TextFile.read(text).replace("\r\n", "\n");
        var settings = new KernelSettings(kernels == null || kernels.equals("auto") ? null : kernels, threads.count());
        Path model = Models.resolve(modelName, environment);
        try (ModelFile file = ModelFile.open(model);
                Kernels opened = settings.provider() == null
                        ? KernelChoice.of(settings).provider().open(settings)
                        : KernelChoice.open(settings).kernels()) {
            HeaderCheck.requireWhole(file.header());
            memoryOptions.requireWholeModel(file.header(), context, CacheType.F32);
            Perplexity.Estimate found = Perplexity.of(
                    file,
                    StageSettings.of(opened),
                    words,
                    context,
                    chunks == null ? Integer.MAX_VALUE : chunks,
                    this::show);
            environment.println(
                    jsonOption.isJson()
                            ? JsonMapper.shared().writeValueAsString(described(found))
                            : String.format(
                                    Locale.ROOT,
                                    "%nperplexity %.4f ± %.5f over %,d tokens of %d chunks",
                                    found.value(),
                                    found.error(),
                                    found.tokens(),
                                    found.chunks()));
            return CommandLine.ExitCode.OK;
        } catch (MalformedException malformed) {
            throw LocalModel.inFile(model, malformed);
        }
    }

    private void show(Perplexity.Estimate estimate) {
        if (!jsonOption.isJson()) {
            environment.out().printf(Locale.ROOT, "[%d]%.4f,", estimate.chunks(), estimate.value());
            environment.out().flush();
        }
    }

    private Map<String, Object> described(Perplexity.Estimate found) {
        var described = new LinkedHashMap<String, Object>();
        described.put("model", modelName);
        described.put("text", text.toString());
        described.put("context", context);
        described.put("chunks", found.chunks());
        described.put("tokens", found.tokens());
        described.put("perplexity", found.value());
        described.put("error", found.error());
        return described;
    }
}
