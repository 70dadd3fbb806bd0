package shoal.engine;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The tiny checkpoints of {@code families.py}, with their GGUF files from llama.cpp's converter and transformers' results. */
public final class Publishers {
    private static final Path PROGRAMS = Path.of(
            System.getenv().getOrDefault("XDG_CACHE_HOME", System.getProperty("user.home") + "/.cache"),
            "shoal-ci/transformers-5.27.1-converter-0.3.38");
    private static final Path REPOSITORY = Path.of(System.getProperty("shoal.repository"));
    private static final Path MODELS = REPOSITORY.resolve("target/publishers");
    private static boolean isMade;

    private Publishers() {}

    /** One of the chat templates that llama.cpp has collected. */
    public static String template(String name) throws IOException {
        return Files.readString(installed("converter/models/templates/" + name + ".jinja"));
    }

    private static Path installed(String path) {
        assumeTrue(Files.isDirectory(PROGRAMS), "transformers is missing; install it with .ci/install.sh transformers");
        return PROGRAMS.resolve(path);
    }

    public static synchronized List<String> names() throws IOException, InterruptedException {
        if (!isMade) {
            Process python = new ProcessBuilder(
                            installed("bin/python").toString(),
                            "-B",
                            REPOSITORY
                                    .resolve("verticles/app/src/test/publishers/make.py")
                                    .toString(),
                            installed("converter").toString(),
                            MODELS.toString())
                    .redirectErrorStream(true)
                    .start();
            String log = new String(python.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            assertEquals(0, python.waitFor(), log);
            isMade = true;
        }
        try (Stream<Path> files = Files.list(MODELS)) {
            return files.filter(Files::isDirectory)
                    .map(folder -> folder.getFileName().toString())
                    .sorted()
                    .toList();
        }
    }

    /** Those whose architectures {@code make-model} does not know, so that no other test has a model of them. */
    public static List<String> withoutRecipes() throws IOException, InterruptedException {
        var names = new ArrayList<String>();
        for (String name : names()) {
            try (ModelFile file = ModelFile.open(gguf(name))) {
                if (!hasRecipe(file.header().architecture())) {
                    names.add(name);
                }
            }
        }
        return names;
    }

    public static boolean hasRecipe(String architecture) {
        return Arrays.stream(Recipe.Family.values())
                .anyMatch(family -> family.architecture().equals(architecture));
    }

    public static Path checkpoint(String name) {
        return MODELS.resolve(name);
    }

    public static Path gguf(String name) {
        return MODELS.resolve(name + ".gguf");
    }

    public static JsonNode results(String name) {
        return JsonMapper.shared().readTree(MODELS.resolve(name + ".json"));
    }
}
