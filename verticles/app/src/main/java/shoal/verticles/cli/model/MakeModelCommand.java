package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import shoal.codec.base.ByteSize;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.config.ProfileException;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.json.JsonMapper;

/** A model of random weights, for benches and tests. */
@Command(
        name = "make-model",
        description = "Write a model of random weights with the shape of a real one, for benchmarks.",
        mixinStandardHelpOptions = true)
public final class MakeModelCommand implements Callable<Integer> {
    @Option(names = "--like", paramLabel = "NAME", description = "Whose measures, such as llama-1b; --list has all.")
    private @Nullable String like;

    @Option(names = "--list", description = "List what --like and --type take.")
    private boolean list;

    @Option(
            names = "--type",
            defaultValue = "Q8_0",
            paramLabel = "TYPE",
            description =
                    "Tensor types, as llama.cpp names them: F16, Q8_0, Q4_0, Q4_K_M … (default: ${DEFAULT-VALUE}).")
    @SuppressWarnings("NullAway.Init")
    private String type;

    @Option(names = "--pure", description = "Give every matrix that one type, not llama.cpp's mixture.")
    private boolean pure;

    @Option(
            names = "--seed",
            defaultValue = "1",
            paramLabel = "N",
            description = "The same seed gives the same file (default: ${DEFAULT-VALUE}).")
    private long seed;

    @Option(names = "--out", paramLabel = "FILE", description = "The file to write.")
    private @Nullable Path out;

    @Option(names = "--json", description = "Print {\"file\":…,\"bytes\":…}, or the list as JSON.")
    private boolean json;

    private final Environment environment;

    MakeModelCommand(Environment environment) {
        this.environment = environment;
    }

    @Override
    public Integer call() throws IOException {
        if (list) {
            showList();
            return CommandLine.ExitCode.OK;
        }
        String name = like;
        Path target = out;
        if (name == null || target == null) {
            throw new ProfileException("make-model needs --like NAME and --out FILE; --list shows the names.");
        }
        Recipe recipe = Recipe.of(name);
        FileType wanted = FileType.of(type);
        long bytes;
        try (var display = new ProgressDisplay(environment)) {
            bytes = RandomModel.write(
                    recipe,
                    wanted,
                    pure,
                    seed,
                    target,
                    done -> display.show("writing " + target.getFileName() + ": " + ByteSize.text(done)));
        }
        Map<String, Object> result = new LinkedHashMap<>();
        result.put("file", target.toString());
        result.put("like", name);
        result.put("type", wanted.name());
        result.put("seed", seed);
        result.put("bytes", bytes);
        environment.println(
                json
                        ? JsonMapper.shared().writeValueAsString(result)
                        : String.format(Locale.ROOT, "%s  %,d bytes", target, bytes));
        return CommandLine.ExitCode.OK;
    }

    private void showList() {
        List<String> types = Stream.of(FileType.values()).map(FileType::name).toList();
        if (json) {
            List<Map<String, Object>> models = Recipe.all().stream()
                    .map(recipe -> Map.<String, Object>of(
                            "name", recipe.name(),
                            "architecture", recipe.family().architecture(),
                            "layers", recipe.layers(),
                            "hidden", recipe.hidden(),
                            "vocabulary", recipe.vocabulary(),
                            "experts", recipe.experts()))
                    .toList();
            environment.println(JsonMapper.shared().writeValueAsString(Map.of("models", models, "types", types)));
            return;
        }
        for (Recipe recipe : Recipe.all()) {
            environment
                    .out()
                    .printf(
                            Locale.ROOT,
                            "%-19s %-14s %3d layers of %5d, vocabulary %,d%s%n",
                            recipe.name(),
                            recipe.family().architecture(),
                            recipe.layers(),
                            recipe.hidden(),
                            recipe.vocabulary(),
                            recipe.experts() == 0 ? "" : ", " + recipe.experts() + " experts");
        }
        environment.println("types: " + String.join(", ", types));
    }
}
