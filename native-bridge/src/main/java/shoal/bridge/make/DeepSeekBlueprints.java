package shoal.bridge.make;

import static shoal.bridge.make.Blueprint.STREAMS;

import java.util.Arrays;
import java.util.List;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.MetadataValue;

/** The tensors and keys of DeepSeek's families, which cache one row for all heads. */
final class DeepSeekBlueprints {
    private DeepSeekBlueprints() {}

    /** A head size of 128 gives V3's heads: 192 for queries, and a latent row of 512 + 64. */
    static void deepseek2(Blueprint b) {
        int heads = b.recipe.heads();
        int size = b.recipe.headSize();
        int latent = 4 * size;
        int turned = size / 2;
        b.number("attention.kv_lora_rank", latent);
        b.number("attention.key_length", latent + turned);
        b.number("attention.value_length", latent);
        b.number("attention.key_length_mla", size + turned);
        b.number("attention.value_length_mla", size);
        b.number("rope.dimension_count", turned);
        b.yarn(40);
        b.real("rope.scaling.yarn_log_multiplier", 0.1f);
        b.scaledRouting(Blueprint.SIGMOID, 2.5f);
        int groups = Math.min(8, b.recipe.experts() / 2);
        b.number("expert_group_count", groups);
        b.number("expert_group_used_count", groups / 2);
        common(b, size + turned, latent);
        b.eachLayer(layer -> {
            b.weight("attn_kv_a_mqa", b.hidden, latent + turned);
            b.weight("attn_k_b", size, latent, heads);
            b.weight("attn_v_b", latent, size, heads);
            b.weight("attn_output", heads * size, b.hidden);
            b.denseThenExperts(layer);
        });
    }

    static void deepseek4(Blueprint b) {
        Recipe recipe = b.recipe;
        int size = recipe.headSize();
        int groups = 2;
        int hashLayers = Math.min(3, recipe.layers() / 2);
        int indexSize = Math.max(64, size / 4);
        b.number("rope.dimension_count", size / 8);
        b.yarn(16);
        b.number("attention.sliding_window", 128);
        b.number("attention.output_group_count", groups);
        b.number("attention.output_lora_rank", rank(b));
        b.perLayer("attention.compress_ratios", DeepSeekBlueprints::ratio);
        b.real("attention.compress_rope_freq_base", 160_000);
        b.number("attention.indexer.head_count", recipe.heads());
        b.number("attention.indexer.key_length", indexSize);
        b.number("attention.indexer.top_k", 512);
        b.scaledRouting(Blueprint.ROOT_OF_SOFTPLUS, 1.5f);
        float[] clamps = new float[recipe.layers()];
        Arrays.fill(clamps, 10);
        b.keys.put("swiglu_clamp_exp", MetadataValue.Array.ofFloats(clamps));
        b.keys.put("swiglu_clamp_shexp", MetadataValue.Array.ofFloats(clamps));
        b.number("hash_layer_count", hashLayers);
        b.number("embedding_length_out", STREAMS * b.hidden);
        b.number("hyper_connection.count", STREAMS);
        b.number("hyper_connection.sinkhorn_iterations", 20);
        b.real("hyper_connection.epsilon", 1e-6f);
        common(b, size, size);
        mixer(b, "output_hc", STREAMS, 1);
        b.eachLayer(layer -> {
            List.of("hc_attn", "hc_ffn").forEach(name -> mixer(b, name, STREAMS * (2 + STREAMS), 3));
            b.weight("attn_sinks", recipe.heads());
            b.weight("attn_kv", b.hidden, size);
            b.weight("attn_output_a", b.queryWidth() / groups, groups * rank(b));
            b.weight("attn_output_b", groups * rank(b), b.hidden);
            if (ratio(layer) > 0) {
                compressor(b, "attn", size, ratio(layer));
            }
            if (ratio(layer) == 4) {
                compressor(b, "indexer", indexSize, 4);
                b.weight("indexer.proj", b.hidden, recipe.heads());
                b.weight("indexer.attn_q_b", rank(b), recipe.heads() * indexSize);
            }
            b.feedForward();
            if (layer < hashLayers) {
                b.tensor("ffn_gate_tid2eid.weight", GgmlType.I32, recipe.expertsUsed(), recipe.vocabulary());
            } else {
                b.routerBias();
            }
        });
    }

    /** How many tokens a layer compresses into one row; the first two see only their window. */
    private static int ratio(int layer) {
        return layer < 2 ? 0 : layer % 2 == 0 ? 4 : 128;
    }

    private static int rank(Blueprint b) {
        return b.hidden / 2;
    }

    private static void common(Blueprint b, int querySize, int latent) {
        b.number("attention.head_count_kv", 1);
        b.number("attention.q_lora_rank", rank(b));
        b.norms("output_norm");
        b.eachLayer(_ -> {
            b.norms("attn_norm", "ffn_norm");
            b.weight("attn_q_a", b.hidden, rank(b));
            b.weight("attn_q_a_norm", rank(b));
            b.weight("attn_q_b", rank(b), b.recipe.heads() * querySize);
            b.weight("attn_kv_a_norm", latent);
        });
    }

    private static void mixer(Blueprint b, String name, int weights, int scales) {
        b.weight(name + "_fn", STREAMS * b.hidden, weights);
        b.weight(name + "_base", weights);
        b.weight(name + "_scale", scales);
    }

    private static void compressor(Blueprint b, String owner, int size, int ratio) {
        int width = ratio == 4 ? 2 * size : size; // Blocks of four overlap.
        b.weight(owner + "_compressor_kv", b.hidden, width);
        b.weight(owner + "_compressor_gate", b.hidden, width);
        b.weight(owner + "_compressor_ape", width, ratio);
        b.weight(owner + "_compressor_norm", size);
    }
}
