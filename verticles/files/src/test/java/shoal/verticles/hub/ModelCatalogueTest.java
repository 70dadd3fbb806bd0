package shoal.verticles.hub;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.wire.ModelPreset;
import shoal.engine.make.RandomBlocks;

class ModelCatalogueTest {
    @Test
    void eachNameAndEachFamilyMeansOneRepository() {
        for (ModelCatalogue.Entry entry : ModelCatalogue.entries()) {
            assertEquals(entry, ModelCatalogue.find(entry.name().toUpperCase(Locale.ROOT)));
            assertEquals(
                    entry.isDefault(),
                    entry.equals(Objects.requireNonNull(ModelCatalogue.find(entry.family()), entry.family())));
            assertNotNull(HubAddress.parse(entry.address(), "https://hub.example"));
            assertTrue(
                    RandomBlocks.knows(entry.type()) && entry.activeShare() > 0 && entry.activeShare() <= 1,
                    entry::name);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "qwne3:8b, qwen3:8b",
        "gpt-oss:7b, 'gpt-oss:20b, gpt-oss:120b'",
        "qwen3-8b, qwen3:8b",
        "Llama-3.2, llama3.2:1b",
        "minilm, all-minilm",
        "qwne, qwen"
    })
    void anUnknownNameGetsTheNearest(String typed, String nearest, @TempDir Path home) {
        var resolver = ModelResolver.forClients(
                Map.of("HOME", home.toString(), "HF_HUB_OFFLINE", "1"), ResolveListener.SILENT);
        String said = String.valueOf(
                assertThrows(IOException.class, () -> resolver.resolve(typed)).getMessage());
        assertTrue(said.contains("Did you mean " + nearest), said);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", ":", "-", "qwen3.gguf", "./qwen3", "me/qwen3:8b-q8_0", "xyzzy"})
    void otherTextsAreLeftAlone(String typed) {
        assertEquals(typed, ModelCatalogue.expand(typed));
        assertEquals("", ModelCatalogue.suggestion(typed));
    }

    @Test
    void eachDraftIsSmallAndQuantised() {
        for (ModelCatalogue.Entry entry : ModelCatalogue.entries()) {
            ModelCatalogue.Entry draft =
                    ModelCatalogue.draftFor(entry.name(), (long) (entry.size() * entry.activeShare()));
            assertEquals(entry.draft(), draft == null ? null : draft.name(), entry.name());
            assertTrue(draft == null || draft.type().name().startsWith("Q"), entry::name);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "SmolLM2, 1000, smollm2:135m-q8_0",
        "smollm2:1.7b-q8_0, 1800, smollm2:135m-q8_0",
        "smollm2:1.7b-q2_k, 570,",
        "https://hf.co/bartowski/SmolLM2-1.7B-Instruct-GGUF:Q6_K, 1400, smollm2:135m-q8_0",
        "Qwen3-8B-Q4_K_M.gguf, 5000, qwen3:0.6b",
        "hf.co/Qwen/Qwen3-8B-Base, 5000,",
        "deepseek-r1:8b, 5000,",
        "'', 5000,"
    })
    void aDraftIsFoundByAnyNameOfItsModel(String source, long megabytes, @Nullable String expected) {
        ModelCatalogue.Entry draft = ModelCatalogue.draftFor(source, megabytes * 1_000_000);
        assertEquals(expected, draft == null ? null : draft.name());
    }

    @ParameterizedTest
    @CsvSource({
        "qwen3:8b, 0.6",
        "Qwen3:latest, 0.6",
        "qwen3:8b-q8_0, 0.6",
        "hf.co/Qwen/Qwen3-8B-GGUF:Q4_K_M, 0.6",
        "hf.co/bartowski/Qwen_Qwen3-8B-GGUF, 0.6",
        "https://hub.example/unsloth/Qwen3-8B-GGUF/resolve/main/x.gguf, 0.6",
        "Qwen3-8B-UD-Q4_K_XL.gguf, 0.6",
        "Qwen3-8B-Q4_K_M-vocabulary.gguf, 0.6",
        "C:\\models\\Qwen3-Coder-480B-A35B-Instruct-Q4_K_M-00001-of-00006.gguf, 0.7",
        "hf.co/unsloth/gemma-3-27b-it-GGUF, 1",
        "hf.co/meta-llama/Llama-3.1-8B-Instruct, 0.6",
        "hf.co/me/Qwen3-8B-Storyteller-GGUF,",
        "my-Qwen3-8B.gguf,",
        "smollm2:135m,",
        "'',"
    })
    void eachNameOfAModelHasItsPublishersSampling(String source, @Nullable Double temperature) {
        assertEquals(
                temperature,
                ModelCatalogue.withSampling(ModelPreset.NONE, source)
                        .parameters()
                        .get("temperature"));
    }

    @Test
    void aModelsOwnParametersComeBeforeThePublishers() {
        ModelPreset own = ModelPreset.named(List.of("mine")).over(Map.of("top_k", 3.0));
        assertEquals(own.over(Map.of("temperature", 0.6, "top_p", 0.95)), ModelCatalogue.withSampling(own, "qwen3:8b"));
    }

    @Test
    void eachFamilysSamplingCanBeAppliedAndReachesAllItsEntries() {
        ModelCatalogue.SAMPLING.forEach((family, values) -> {
            assertNotNull(ModelCatalogue.find(family), family);
            values.forEach((name, value) -> assertTrue(ModelPreset.takes(name, value), family + " " + name));
        });
        for (ModelCatalogue.Entry entry : ModelCatalogue.entries()) {
            assertEquals(
                    ModelCatalogue.SAMPLING.getOrDefault(entry.family(), Map.of()),
                    ModelCatalogue.withSampling(ModelPreset.NONE, entry.name()).parameters(),
                    entry.name());
        }
    }

    @Test
    void aNameThatIsOfferedNoMoreStillMeansItsModel() {
        assertEquals("hf.co/unsloth/DeepSeek-V3-GGUF:Q4_K_M", ModelCatalogue.expand("deepseek-v3:671b"));
        assertEquals(List.of(), ModelCatalogue.search("deepseek-coder-v2"));
    }
}
