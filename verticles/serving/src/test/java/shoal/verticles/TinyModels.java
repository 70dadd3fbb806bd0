package shoal.verticles;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.Base64;
import java.util.LinkedHashMap;
import org.junit.jupiter.api.Assumptions;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The tiny models of recent families that lie beside a checkout. Tests that need one are skipped without them. */
public final class TinyModels {
    private TinyModels() {}

    public static Path file(String name) {
        Path file = place(name);
        Assumptions.assumeTrue(Files.exists(file), () -> file + " is not there; set SHOAL_SHARED to the test data");
        return file;
    }

    /** A file of testdata/pictures; the test is skipped without it. */
    public static Path ofImages(String name) {
        return file("qwen3vl").resolveSibling("../pictures").resolve(name).normalize();
    }

    /** Writes a model of testdata/pictures with the chat template of its references, and its projector beside it. */
    public static JsonNode writeSeeing(int index, Path model) throws IOException {
        JsonNode reference = JsonMapper.shared()
                .readTree(ofImages("references.json"))
                .get("models")
                .get(index);
        String template = reference
                        .at("/prompts/0/prompt")
                        .asString()
                        .replace(
                                "<__media__>What is in the picture?",
                                "{% for m in messages %}{{ m.content }}{% endfor %}")
                + "{{ '' }}";
        byte[] file = Files.readAllBytes(ofImages(reference.get("text_model").asString()));
        Gguf gguf = GgufReader.read(MemorySegment.ofArray(file));
        var metadata = new LinkedHashMap<>(gguf.metadata());
        metadata.put("tokenizer.chat_template", new MetadataValue.Text(template));
        Files.createDirectories(model.getParent());
        Files.write(model, GgufWriter.write(metadata, gguf.tensors()).header());
        Files.write(model, Arrays.copyOfRange(file, (int) gguf.dataOffset(), file.length), StandardOpenOption.APPEND);
        Files.copy(ofImages(reference.get("projector").asString()), model.resolveSibling("mmproj-F32.gguf"));
        return reference;
    }

    public static String base64(String image) throws IOException {
        return Base64.getEncoder().encodeToString(Files.readAllBytes(ofImages(image)));
    }

    /** For tests that any model will do for. */
    public static Path fileOr(String name, Path other) {
        return Files.exists(place(name)) ? place(name) : other;
    }

    private static Path place(String name) {
        String named = System.getenv("SHOAL_SHARED");
        Path shared = named != null
                ? Path.of(named)
                : Path.of(System.getProperty("shoal.repository")).resolveSibling("shared");
        return shared.resolve("testdata/arch-2026/" + name + ".gguf").toAbsolutePath();
    }
}
