package shoal.bench.experts;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import shoal.bench.race.ModelCacheOption;
import shoal.bench.report.BenchCommand;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;

/** Runs some {@link Part}s one after another. */
abstract class PartsCommand extends BenchCommand {
    @Option(
            names = "--model",
            paramLabel = "FILE",
            description = "A trained mixture; default stories-moe-q8_0.gguf in ../shared/models.")
    private @Nullable Path model;

    @Option(
            names = "--mixture",
            paramLabel = "SHAPE",
            defaultValue = "olmoe-7b",
            description = "The shape of the large random mixture; default ${DEFAULT-VALUE}.")
    private String mixture = "";

    @Option(
            names = "--like",
            paramLabel = "SHAPE",
            defaultValue = "qwen3-0.6b",
            description = "The shape of the random model that reads prompts; default ${DEFAULT-VALUE}.")
    private String like = "";

    @Mixin
    private final ModelCacheOption cache = new ModelCacheOption();

    @Option(names = "--tiny", description = "Do just enough to show that each part works.")
    private boolean tiny;

    /** @param chosen names among {@code parts}, or null for all @param peer llama.cpp's llama-bench */
    final Report measure(String bench, Map<String, Part> parts, @Nullable List<String> chosen, @Nullable Path peer)
            throws Exception {
        List<String> names = chosen == null ? List.copyOf(parts.keySet()) : chosen;
        for (String name : names) {
            if (!parts.containsKey(name)) {
                throw new IllegalArgumentException(
                        "--parts names " + name + ", allowed are " + String.join(", ", parts.keySet()) + ".");
            }
        }
        var report = new Report(bench, Machine.measured());
        var setup = new Setup(tiny, trained(), mixture, like, peer, cache.folder, scratch(), BenchCommand::progress);
        for (String name : names) {
            progress(name + " …");
            Objects.requireNonNull(parts.get(name)).measure(setup, report);
        }
        return report;
    }

    private @Nullable Path trained() {
        if (model != null) {
            return model;
        }
        String named = System.getenv("SHOAL_SHARED");
        Path shared = named == null ? Path.of(System.getProperty("shoal.home", "."), "..", "shared") : Path.of(named);
        Path stories = shared.resolve("models").resolve("stories-moe-q8_0.gguf");
        return Files.exists(stories) ? stories.normalize() : null;
    }
}
