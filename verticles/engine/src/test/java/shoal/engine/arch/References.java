package shoal.engine.arch;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import shoal.codec.SharedData;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Tiny models with llama.cpp's results. The property {@code shoal.family} leaves only the one of that name. */
final class References {
    /** Not a folder of the test data: the random models whose results {@code ./shoal test --family} has recorded. */
    static final String RECORDED = "recorded";

    static final String ASSISTANT = "gemma4-assistant";

    private static final Map<String, Path> MADE = new ConcurrentHashMap<>();

    interface Check {
        void run(ModelFile file, JsonNode model) throws Exception;
    }

    private References() {}

    /** @param names a pattern for the models' names */
    static Stream<DynamicTest> each(String folder, String names, String title, Check check) {
        boolean recorded = folder.equals(RECORDED);
        String only = System.getProperty("shoal.family");
        if (only != null && !recorded) {
            return Stream.empty();
        }
        Stream<JsonNode> models = recorded
                ? Architectures.names().stream()
                        .filter(name -> References.class.getResource("/families/" + name + ".json") != null)
                        .filter(name -> only == null || only.equals(name))
                        .map(References::recorded)
                : SharedData.json("testdata/" + folder + "/references.json")
                        .get("models")
                        .valueStream();
        return models.filter(model -> model.get("name").asString().matches(names))
                .map(model -> DynamicTest.dynamicTest(title + model.get("name").asString(), () -> {
                    Path path = recorded
                            ? made(model.get("name").asString() + "-tiny")
                            : shared(folder, model.get("file").asString());
                    try (ModelFile file = ModelFile.open(path)) {
                        check.run(file, model);
                    }
                }));
    }

    /** llama.cpp rounds the bounds of gpt-oss's YaRN. Its results are those of a file that asks for that. */
    static Path shared(String folder, String name) throws IOException {
        Path path = SharedData.file("testdata/" + folder + "/" + name);
        if (!name.equals("gpt-oss.gguf")) {
            return path;
        }
        byte[] model = Files.readAllBytes(path);
        Gguf old = GgufReader.read(MemorySegment.ofArray(model));
        var metadata = new LinkedHashMap<>(old.metadata());
        metadata.put("gpt-oss.rope.scaling.yarn_truncate", new MetadataValue.Bool(true));
        GgufWriter.Written written = GgufWriter.write(metadata, old.tensors());
        byte[] edited = Arrays.copyOf(written.header(), (int) written.fileSize());
        for (TensorInfo tensor : old.tensors()) {
            long to = written.gguf().fileOffset(written.gguf().requiredTensor(tensor.name()));
            System.arraycopy(model, (int) old.fileOffset(tensor), edited, (int) to, (int) tensor.sizeBytes());
        }
        Path copy = Files.write(Files.createTempFile("shoal-", name), edited);
        copy.toFile().deleteOnExit();
        return copy;
    }

    static JsonNode recorded(String family) {
        return JsonMapper.shared().readTree(References.class.getResourceAsStream("/families/" + family + ".json"));
    }

    /** The file that llama.cpp has read. */
    static Path made(String recipe) {
        return MADE.computeIfAbsent(recipe, _ -> {
            try {
                Path folder = Files.createTempDirectory("shoal-" + recipe);
                Path path = folder.resolve("model.gguf");
                folder.toFile().deleteOnExit();
                path.toFile().deleteOnExit();
                RandomModel.write(Recipe.of(recipe), FileType.F32, true, 1, path, _ -> {});
                return path;
            } catch (IOException failure) {
                throw new UncheckedIOException(failure);
            }
        });
    }

    /** The prompt of this number, or the longest where a model has fewer. */
    static JsonNode prompt(JsonNode model, int number) {
        return model.get("prompts").get(model.get("prompts").has(number) ? number : 1);
    }
}
