package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertLinesMatch;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.FloatBuffer;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.SharedData;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorPlaces;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;

/** Other forms of the files in testdata/arch-2026 give the same logits, and damaged ones are refused in words. */
class HybridFormsTest {
    private static final int[] TOKENS = {72, 101, 108, 108, 111};

    private final KernelSettings settings = new KernelSettings("scalar", 1);
    private final Kernels kernels = KernelChoice.of(settings).provider().open(settings);

    @AfterEach
    void close() {
        kernels.close();
    }

    private static EditedModel load(String name) throws IOException {
        return new EditedModel(SharedData.file("testdata/arch-2026/" + name + ".gguf"));
    }

    private Chain open(EditedModel model, int... cuts) {
        return new Chain(model.source(), StageSettings.of(kernels), cuts);
    }

    private float[] logits(EditedModel model) {
        try (Chain chain = open(model)) {
            return chain.logits(TOKENS);
        }
    }

    /** Takes the first share of each part, then the second, and so on. */
    private static float[] interleave(int shares, float[]... parts) {
        var all = FloatBuffer.allocate(
                Arrays.stream(parts).mapToInt(part -> part.length).sum());
        for (int share = 0; share < shares; share++) {
            for (float[] part : parts) {
                all.put(part, share * part.length / shares, part.length / shares);
            }
        }
        return all.array();
    }

    @Test
    void deepSeekMayHaveOneMatrixForKeysAndValues() throws IOException {
        EditedModel model = load("deepseek2");
        float[] usual = logits(model);
        model.keys.keySet().removeIf(key -> key.endsWith("_mla"));
        model.set("attention.key_length", 24);
        model.set("attention.value_length", 16);
        for (String layer : List.of("blk.0.", "blk.1.", "blk.2.")) {
            float[] absorbed = model.remove(layer + "attn_k_b.weight");
            float[] transposed = new float[absorbed.length];
            for (int i = 0; i < absorbed.length; i++) {
                transposed[i / 512 * 512 + i % 16 * 32 + i % 512 / 16] = absorbed[i];
            }
            model.put(
                    layer + "attn_kv_b.weight",
                    interleave(4, transposed, model.remove(layer + "attn_v_b.weight")),
                    32,
                    128);
        }
        assertArrayEquals(usual, logits(model), 1e-4f);
    }

    @Test
    void qwen3NextMayFuseItsInputsAndItsExperts() throws IOException {
        EditedModel model = load("qwen3next");
        float[] usual = logits(model);
        float[] qkv = model.remove("blk.0.attn_qkv.weight");
        model.put(
                "blk.0.ssm_in.weight",
                interleave(
                        2,
                        Arrays.copyOf(qkv, 1024),
                        Arrays.copyOfRange(qkv, 1024, 2048),
                        Arrays.copyOfRange(qkv, 2048, 4096),
                        model.remove("blk.0.attn_gate.weight")),
                32,
                192);
        model.put(
                "blk.1.ffn_gate_up_exps.weight",
                interleave(5, model.remove("blk.1.ffn_gate_exps.weight"), model.remove("blk.1.ffn_up_exps.weight")),
                32,
                32,
                5);
        assertArrayEquals(usual, logits(model));
    }

    @Test
    void whatNoResultDependsOnIsPassedOverAndSaid() throws IOException {
        EditedModel model = load("qwen35-nextn");
        float[] usual = logits(model);
        model.put("v.patch_embd.weight", new float[4], 4);
        model.remove("blk.3.nextn.hnorm.weight");
        try (Chain chain = open(model, 1)) {
            assertArrayEquals(usual, chain.logits(TOKENS));
            assertNull(chain.last().draftBlock());
            assertLinesMatch(
                    List.of("passed over.*v.patch_embd.weight", "the draft block is passed over.*hnorm.*"),
                    chain.last().passedOver());
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"blk.0.ssm_new.weight", "token_embd.scale", "blk.4.attn_norm.weight"})
    void aTensorThatWouldChangeResultsIsRefused(String name) throws IOException {
        EditedModel model = load("qwen35-nextn");
        model.put(name, new float[1], 1);
        String message =
                assertThrows(MalformedException.class, () -> logits(model)).getMessage();
        assertTrue(message.contains(name), message);
    }

    @ParameterizedTest
    @CsvSource({"gemma5, gemma-4", "kimi-linear, Kimi-K2", "rwkv7, Nemotron", "bloom, Qwen3.5"})
    void aMissingFamilyIsToldWithTheNearestThatRuns(String family, String nearest) throws IOException {
        EditedModel model = load("lfm2");
        model.keys.put("general.architecture", new MetadataValue.Text(family));
        String message =
                assertThrows(MalformedException.class, () -> logits(model)).getMessage();
        assertTrue(message.matches("architecture " + family + " .*qwen35, .*hf.co/.*" + nearest + ".*"), message);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"qwen35-nextn", "gemma4-e2b", "deepseek2", "lfm2moe", "nemotron_h_moe", "deepseek4", "qwen4exp"})
    void anyNumberInAKeyRunsOrIsRefusedInWords(String name) throws IOException {
        EditedModel model = load(name);
        int refused = 0;
        for (String key : model.keys.keySet().stream()
                .filter(key -> !key.matches("(general|tokenizer).*"))
                .toList()) {
            MetadataValue right = model.keys.get(key);
            for (int wrong : new int[] {0, 5, 200_000}) {
                model.keys.put(
                        key,
                        right instanceof MetadataValue.Array
                                ? MetadataValue.Array.ofInts(wrong, wrong, wrong, wrong)
                                : new MetadataValue.UInt32(wrong));
                try {
                    logits(model);
                } catch (MalformedException expected) {
                    refused++;
                } catch (RuntimeException other) {
                    throw new AssertionError(key + " = " + wrong + ": " + other, other);
                }
            }
            model.keys.put(key, right);
        }
        assertTrue(refused > 20, "refused: " + refused);
    }

    @ParameterizedTest
    @CsvSource({
        "gemma4-e2b, per_layer_token_embd, [0]",
        "qwen4exp, per_layer_token_embd, [2]",
        "lfm2moe, token_embd_norm, [3]",
        "glm4moe, token_embd, '[0, 1]'",
        "deepseek4, token_embd, [0]"
    })
    void eachStageGetsTheTensorsThatItNeeds(String name, String tensor, String holders) throws IOException {
        EditedModel model = load(name);
        if (name.equals("glm4moe")) {
            // With a head of its own, the last stage needs the embedding only for the draft block.
            model.put("output.weight", new float[32 * 295], 32, 295);
        }
        var places = new TensorPlaces(model.source().header());
        List<Integer> found = new ArrayList<>();
        for (int layer = 0; layer < places.layers(); layer++) {
            var range = new LayerRange(layer, layer);
            TensorSource shard = model.source(each -> places.isNeeded(each.name(), range));
            try (Stage stage = Architectures.open(shard, range, StageSettings.of(kernels))) {
                assertEquals(List.of(), stage.passedOver());
            }
            if (shard.header().tensor(tensor + ".weight") != null) {
                found.add(layer);
            }
        }
        assertEquals(holders, found.toString());
    }
}
