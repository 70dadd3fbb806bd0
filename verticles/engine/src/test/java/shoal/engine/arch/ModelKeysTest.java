package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.bridge.kernel.Kernels;
import shoal.codec.SharedData;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.text.ChatTemplate;
import shoal.codec.wire.Sampling;
import shoal.engine.Publishers;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.HeaderCheck;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.make.Recipe;
import shoal.engine.model.EmbeddingChain;
import shoal.engine.model.ModelKeys;
import shoal.engine.model.StageSettings;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Each key that llama.cpp reads for a family is read here too, or knowingly passed over. Random weights could never show a gap. */
class ModelKeysTest {
    private static final JsonNode OF_LLAMA_CPP =
            JsonMapper.shared().readTree(ModelKeysTest.class.getResourceAsStream("/families/keys.json"));

    static List<String> families() {
        return Architectures.names();
    }

    private static Stream<String> keys(String family) {
        assertTrue(OF_LLAMA_CPP.has(family), "list its keys with families/keys.py");
        return Stream.of("all", family)
                .flatMap(part -> OF_LLAMA_CPP.get(part).valueStream())
                .map(JsonNode::asString);
    }

    @Test
    void eachKeyIsListed() {
        assertEquals(
                List.of(),
                families().stream()
                        .flatMap(family -> keys(family)
                                .filter(key -> ModelKeys.fate(family, key).isEmpty()))
                        .toList());
    }

    /** Code that reads a key refuses a value of the wrong type. */
    @Tag("deep")
    @Tag("families")
    @ParameterizedTest
    @MethodSource("familiesWithModels")
    void whatIsListedAsReadIsRead(String family) throws IOException {
        assertRead(Recipe.all().stream()
                .filter(recipe -> recipe.name().endsWith("-tiny")
                        && recipe.family().architecture().equals(family))
                .findFirst()
                .map(recipe -> References.made(recipe.name()))
                .orElseGet(() -> SharedData.file("testdata/embeddings/" + family + ".gguf")));
    }

    static Stream<String> familiesWithModels() {
        return families().stream()
                .filter(family -> Publishers.hasRecipe(family) || family.matches("bert|nomic-bert|gemma-embedding"));
    }

    @Tag("deep")
    @Tag("publishers")
    @ParameterizedTest
    @MethodSource("shoal.engine.Publishers#withoutRecipes")
    void soItIsInTheOtherFamilies(String name) throws IOException {
        assertRead(Publishers.gguf(name));
    }

    private static void assertRead(Path file) throws IOException {
        Gguf header = new EditedModel(file).source().header();
        String family = header.architecture();
        assertEquals(List.of(), ModelKeys.unknown(header));
        assertEquals(
                List.of(),
                keys(family)
                        .filter(key -> ModelKeys.fate(family, key).orElseThrow() == ModelKeys.Fate.READ)
                        .map(key -> key.startsWith("tokenizer.") ? key : family + "." + key)
                        .filter(key -> runs(with(header, key, new MetadataValue.Text("?")))
                                && runs(with(header, key, new MetadataValue.Float64(Double.NaN))))
                        .toList());
    }

    private static Gguf with(Gguf header, String key, MetadataValue value) {
        var keys = new LinkedHashMap<>(header.metadata());
        keys.put(key, value);
        return GgufWriter.write(keys, header.tensors()).gguf();
    }

    private static boolean runs(Gguf header) {
        try {
            HeaderCheck.ofModel(header);
            return true;
        } catch (MalformedException refused) {
            return false;
        }
    }

    @Test
    void theHeaderTellsWhatWouldSpoilTheModel() throws IOException {
        var model = new EditedModel(References.made("gemma2-tiny"));
        model.set("attention.sliding_window_pattern", 2);
        assertEquals(List.of(), HeaderCheck.ofModel(model.source().header()));

        model.set("attention.sliding_window_pattern", 3);
        model.keys.put("tokenizer.ggml.novelty", new MetadataValue.Bool(true));
        model.keys.remove("tokenizer.chat_template");
        String told = HeaderCheck.ofModel(model.source().header()).toString();
        assertTrue(
                told.matches(
                        ".*keys gemma2.attention.sliding_window_pattern, tokenizer.ggml.novelty,.*no chat template.*"),
                told);

        model.remove("blk.1.ffn_up.weight");
        assertFalse(runs(model.source().header()));
    }

    @Test
    void deepSeek32ChatsWithoutATemplate() throws IOException {
        var model = new EditedModel(References.made("deepseek32-tiny"));
        model.keys.remove("tokenizer.chat_template");
        List<?> messages = Stream.of("system", "user", "assistant", "user")
                .map(role -> Map.of("role", role, "content", role))
                .toList();
        String prompt = ChatTemplate.of(model.source().header()).render(messages, null, true, Map.of());
        assertTrue(
                prompt.endsWith(
                        "system<｜User｜>user<｜Assistant｜></think>assistant<｜end▁of▁sentence｜><｜User｜>user<｜Assistant｜></think>"),
                prompt);
    }

    @Test
    void aBannedTokenIsNeverChosen() throws IOException {
        var model = new EditedModel(References.made("gemma4-tiny"));
        int favourite = answer(model, Sampling.GREEDY).getFirst();
        model.keys.put("tokenizer.ggml.suppress_tokens", MetadataValue.Array.ofInts(new int[] {favourite, 1 << 30}));
        assertFalse(answer(model, Sampling.GREEDY.withLogitBias(List.of(new Sampling.Bias(favourite, 100))))
                .contains(favourite));
    }

    private static List<Integer> answer(EditedModel model, Sampling sampling) {
        try (Kernels cpu = EmbeddingChain.kernels("cpu");
                var generator = LocalGenerator.open(model.source(), StageSettings.of(cpu))) {
            return generator
                    .generate(GenerationRequest.of(new int[] {5, 80, 33}, 4, sampling), _ -> {})
                    .tokens();
        }
    }
}
