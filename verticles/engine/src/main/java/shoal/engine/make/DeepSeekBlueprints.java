package shoal.engine.make;

import static shoal.engine.make.Blueprint.STREAMS;

import java.util.Arrays;
import java.util.List;
import java.util.function.IntConsumer;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.MetadataValue;

/** The tensors and keys of DeepSeek's families and their relatives, which cache one row for all heads. */
final class DeepSeekBlueprints {
    private static final int INDEX_SIZE = 128;

    private DeepSeekBlueprints() {}

    static void deepseek2(Blueprint b) {
        likeV3(b);
        b.eachLayer(layer -> layerOfV3(b, layer));
    }

    static void mistral4(Blueprint b) {
        deepseek2(b);
        b.number("expert_gating_func", Blueprint.SOFTMAX);
        b.real("attention.temperature_scale", 0.1f);
        b.number("attention.temperature_length", b.span());
    }

    static void deepseek32(Blueprint b) {
        sparse(b, _ -> true);
    }

    /** Some layers take the choice of an earlier one, as in GLM 5.2. */
    static void glmDsa(Blueprint b) {
        sparse(b, layer -> layer == 0 || layer % 4 == 1);
        b.perLayer("attention.indexer.types", layer -> layer == 0 || layer % 4 == 1 ? 1 : 0);
        b.keys.keySet().removeIf(key -> key.startsWith("rope.scaling"));
    }

    private static void sparse(Blueprint b, IntPredicate chooses) {
        likeV3(b);
        IntConsumer each = layer -> {
            layerOfV3(b, layer);
            if (layer == b.recipe.layers() || chooses.test(layer)) {
                indexer(b);
            }
        };
        b.eachLayer(each);
        b.draftBlock(each);
    }

    static void glm5Next(Blueprint b) {
        int layers = b.recipe.layers();
        int period = Math.min(4, layers / 2);
        int pool = 4;
        IntPredicate attends = layer -> layer == layers || (layer + 1) % period == 0;
        IntPredicate chooses = layer -> layer == layers || layer / period % 2 == 0;
        latentHeads(b, 0);
        streams(b);
        b.scaledRouting(Blueprint.SIGMOID, 2.5f);
        b.keys.put(
                "attention.head_count_kv",
                MetadataValue.Array.ofInts(IntStream.rangeClosed(0, layers)
                        .map(layer -> attends.test(layer) ? 1 : 0)
                        .toArray()));
        b.perLayer("attention.indexer.types", layer -> chooses.test(layer) ? 1 : 0);
        b.number("attention.indexer.kpool", pool);
        b.real("swiglu_clamp_exp", 1.5f); // Random weights would not reach the model's 10.
        IntConsumer each = layer -> {
            b.norms("attn_norm", "ffn_norm");
            if (!attends.test(layer)) {
                deltaAttention(b);
            } else {
                latentAttention(b, 0);
                if (chooses.test(layer)) {
                    indexer(b);
                    b.weight("indexer_compressor_gate", b.hidden, INDEX_SIZE);
                    b.weight("indexer_compressor_ape", INDEX_SIZE, pool);
                }
            }
            b.denseThenExperts(layer);
        };
        b.eachLayer(each);
        b.draftBlock(each);
    }

    private static void deltaAttention(Blueprint b) {
        int size = b.recipe.headSize();
        int taps = 4;
        b.number("kda.head_dim", size);
        b.real("kda.gate_lower_bound", -0.5f); // With the model's -5, random weights would forget at once.
        b.number("ssm.conv_kernel", taps);
        for (String which : List.of("q", "k", "v")) {
            b.weight("attn_" + which, b.hidden, b.queryWidth());
            b.weight("ssm_conv1d_" + which, taps, 1, b.queryWidth());
        }
        for (String gate : List.of("ssm_f", "ssm_g")) {
            b.weight(gate + "_a", b.hidden, size);
            b.weight(gate + "_b", size, b.queryWidth());
        }
        b.weight("ssm_beta", b.hidden, b.recipe.heads());
        b.tensor("ssm_a", b.recipe.heads());
        b.tensor("ssm_dt.bias", b.queryWidth());
        b.weight("ssm_norm", size);
        b.weight("attn_output", b.queryWidth(), b.hidden);
    }

    /** With fewer heads, many scores would tie at 0. */
    private static void indexer(Blueprint b) {
        int heads = 16;
        b.number("attention.indexer.head_count", heads);
        b.number("attention.indexer.key_length", INDEX_SIZE);
        b.number("attention.indexer.top_k", b.span());
        b.real("attention.layer_norm_epsilon", 1e-6f);
        b.weight("indexer.attn_q_b", rank(b), heads * INDEX_SIZE);
        b.weight("indexer.attn_k", b.hidden, INDEX_SIZE);
        b.weight("indexer.k_norm", INDEX_SIZE);
        b.tensor("indexer.k_norm.bias", INDEX_SIZE);
        b.weight("indexer.proj", b.hidden, heads);
    }

    /** A head size of 128 gives V3's heads: 192 for queries, and a latent row of 512 + 64. */
    private static void likeV3(Blueprint b) {
        latentHeads(b, b.recipe.headSize() / 2);
        b.yarn(40);
        b.real("rope.scaling.yarn_log_multiplier", 0.1f);
        b.scaledRouting(Blueprint.SIGMOID, 2.5f);
        int groups = Math.min(8, b.recipe.experts() / 2);
        b.number("expert_group_count", groups);
        b.number("expert_group_used_count", groups / 2);
        common(b);
    }

    private static void layerOfV3(Blueprint b, int layer) {
        b.norms("attn_norm", "ffn_norm");
        latentAttention(b, b.recipe.headSize() / 2);
        b.denseThenExperts(layer);
    }

    /** @param turned how many values of a head have rope */
    private static void latentHeads(Blueprint b, int turned) {
        int size = b.recipe.headSize();
        b.number("attention.kv_lora_rank", 4 * size);
        b.number("attention.key_length", 4 * size + turned);
        b.number("attention.value_length", 4 * size);
        b.number("attention.key_length_mla", size + turned);
        b.number("attention.value_length_mla", size);
        b.number("rope.dimension_count", turned);
    }

    private static void latentAttention(Blueprint b, int turned) {
        int heads = b.recipe.heads();
        int size = b.recipe.headSize();
        int latent = 4 * size;
        queriesAndLatent(b, size + turned, latent);
        b.weight("attn_kv_a_mqa", b.hidden, latent + turned);
        b.weight("attn_k_b", size, latent, heads);
        b.weight("attn_v_b", latent, size, heads);
        b.weight("attn_output", heads * size, b.hidden);
    }

    private static void streams(Blueprint b) {
        b.number("hyper_connection.count", STREAMS);
        b.number("hyper_connection.sinkhorn_iterations", 20);
        b.real("hyper_connection.epsilon", 1e-6f);
        common(b);
        b.eachLayer(_ -> List.of("hc_attn", "hc_ffn").forEach(name -> mixer(b, name, STREAMS * (2 + STREAMS), 3)));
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
        streams(b);
        mixer(b, "output_hc", STREAMS, 1);
        b.eachLayer(layer -> {
            b.norms("attn_norm", "ffn_norm");
            queriesAndLatent(b, size, size);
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

    private static void common(Blueprint b) {
        b.number("attention.head_count_kv", 1);
        b.number("attention.q_lora_rank", rank(b));
        b.norms("output_norm");
    }

    private static void queriesAndLatent(Blueprint b, int querySize, int latent) {
        b.weight("attn_q_a", b.hidden, rank(b));
        b.weight("attn_q_a_norm", rank(b));
        b.weight("attn_q_b", rank(b), b.recipe.heads() * querySize);
        b.weight("attn_kv_a_norm", latent);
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
