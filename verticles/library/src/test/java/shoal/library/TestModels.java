package shoal.library;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.function.Executable;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;

/** The bundled model, and copies of it with other metadata. */
public final class TestModels {
    public static final Path STORIES =
            Path.of(System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");

    /** It keeps prompts short by naming tools only, and opens a thought when it is asked to. */
    private static final String AGENT = """
            {% for tool in tools or [] %}{{ tool.function.name }} {% endfor %}
            {% for m in messages %}
            <s>{{ m.role }}
            {% if m.reasoning_content %}<think>{{ m.reasoning_content }}</think>{% endif %}{{ m.content }}
            {%- for c in m.tool_calls %}<tool_call>{"name": "{{ c.function.name }}", "arguments": {{ c.function.arguments | tojson }}}</tool_call>{% endfor %}</s>
            {% endfor %}
            {% if add_generation_prompt %}<s>assistant
            <think>{% if not enable_thinking %}</think>{% endif %}
            {% endif %}""";

    private TestModels() {}

    /** The model knows nothing of tools and JSON, so it calls a tool only under a grammar. It has room for schemas. */
    public static Path agent(Path folder) throws IOException {
        return edited(folder.resolve("agent.gguf"), keys -> {
            keys.put("tokenizer.chat_template", new MetadataValue.Text(AGENT));
            keys.put("llama.context_length", new MetadataValue.UInt32(2048));
        });
    }

    /** An embedding model of 256 dimensions, which takes the mean of the model's last states. */
    public static Path embedder(Path folder) throws IOException {
        return edited(
                folder.resolve("embedder.gguf"), keys -> keys.put("llama.pooling_type", new MetadataValue.UInt32(1)));
    }

    /** A model whose file recommends a temperature and a top-k. */
    public static Path recommending(Path folder) throws IOException {
        return edited(folder.resolve("recommending.gguf"), keys -> {
            keys.put("general.sampling.temp", new MetadataValue.Float32(1.5f));
            keys.put("general.sampling.top_k", new MetadataValue.UInt32(7));
        });
    }

    static Path edited(Path target, Consumer<Map<String, MetadataValue>> edit) throws IOException {
        byte[] file = Files.readAllBytes(STORIES);
        Gguf gguf = GgufReader.read(MemorySegment.ofArray(file));
        var keys = new LinkedHashMap<>(gguf.metadata());
        edit.accept(keys);
        Files.write(target, GgufWriter.write(keys, gguf.tensors()).header());
        return Files.write(
                target, Arrays.copyOfRange(file, (int) gguf.dataOffset(), file.length), StandardOpenOption.APPEND);
    }

    /** One thread, because idle ones spin and other tests run beside these. */
    public static Shoal open(Path file) {
        return Shoal.local(file).device("cpu").threads(1).open();
    }

    public static double dot(float[] first, float[] second) {
        return IntStream.range(0, first.length)
                .mapToDouble(i -> first[i] * second[i])
                .sum();
    }

    /** Asserts the reason of a failure, and a part of its message. */
    public static void assertFails(ShoalException.Reason reason, String words, Executable call) {
        ShoalException failure = assertThrows(ShoalException.class, call);
        assertEquals(reason, failure.reason(), failure::getMessage);
        assertTrue(failure.getMessage().contains(words), failure::getMessage);
    }
}
