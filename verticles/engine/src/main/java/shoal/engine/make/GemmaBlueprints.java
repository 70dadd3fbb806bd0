package shoal.engine.make;

import static shoal.engine.make.Blueprint.STREAMS;

import java.util.function.IntUnaryOperator;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.MetadataValue;

/** The tensors and keys of Gemma 4 and Gemma 3n. */
final class GemmaBlueprints {
    private GemmaBlueprints() {}

    /** A recipe without experts is built like E2B, and one with experts like 26B-A4B. */
    static void gemma4(Blueprint b) {
        Recipe recipe = b.recipe;
        boolean mixture = recipe.experts() > 0;
        int period = Math.min(mixture ? 6 : 5, recipe.layers() / 2);
        int owners = mixture ? recipe.layers() : recipe.layers() / period / 2 * period;
        boolean[] windowed = new boolean[recipe.layers()];
        for (int layer = 0; layer < windowed.length; layer++) {
            windowed[layer] = (layer + 1) % period != 0;
        }
        IntUnaryOperator kvHeads = layer -> windowed[layer] ? recipe.kvHeads() : Math.max(1, recipe.kvHeads() / 4);
        IntUnaryOperator width = layer -> (mixture ? 3 : layer < owners ? 1 : 2) * recipe.feedForward();
        common(b, mixture ? 1024 : 512, mixture ? 0 : recipe.headSize());
        b.keys.put("attention.sliding_window_pattern", MetadataValue.Array.ofBooleans(windowed));
        b.number("attention.shared_kv_layers", recipe.layers() - owners);
        b.perLayer("attention.head_count_kv", kvHeads);
        b.perLayer("feed_forward_length", width);
        for (String key : new String[] {"attention.key_length", "attention.value_length", "rope.dimension_count"}) {
            b.number(key, 2 * recipe.headSize());
            b.number(key + "_swa", recipe.headSize());
        }
        b.weight("rope_freqs", recipe.headSize());
        b.eachLayer(layer -> {
            int size = (windowed[layer] ? 1 : 2) * recipe.headSize();
            b.weight("attn_q", b.hidden, recipe.heads() * size);
            b.weight("attn_q_norm", size);
            b.weight("attn_output", recipe.heads() * size, b.hidden);
            if (layer < owners) {
                b.weight("attn_k", b.hidden, kvHeads.applyAsInt(layer) * size);
                b.weight("attn_k_norm", size);
                if (windowed[layer] || !mixture) {
                    b.weight("attn_v", b.hidden, kvHeads.applyAsInt(layer) * size);
                }
            }
            b.dense(width.applyAsInt(layer));
            b.weight("layer_output_scale", 1);
            if (mixture) {
                experts(b);
            }
        });
    }

    private static void experts(Blueprint b) {
        int experts = b.recipe.experts();
        b.norms("pre_ffw_norm_2", "post_ffw_norm_1", "post_ffw_norm_2");
        b.weight("ffn_gate_inp", b.hidden, experts);
        b.tensor("ffn_gate_inp.scale", b.hidden);
        b.weight("ffn_gate_up_exps", b.hidden, 2 * b.recipe.feedForward(), experts);
        b.weight("ffn_down_exps", b.recipe.feedForward(), b.hidden, experts);
        b.tensor("ffn_down_exps.scale", experts);
    }

    /** llama.cpp fixes the sizes that are constants here, whatever a file says. */
    static void gemma3n(Blueprint b) {
        int laurelRank = 64;
        common(b, 512, 256);
        b.number("altup.active_idx", 0);
        b.number("altup.num_inputs", STREAMS);
        b.number("attention.shared_kv_layers", Math.max(0, b.recipe.layers() - 20));
        b.weight("altup_proj", b.hidden, b.hidden, STREAMS - 1);
        b.weight("altup_unembd_proj", b.hidden, b.hidden, STREAMS - 1);
        b.eachLayer(_ -> {
            b.attention();
            b.headNorms();
            b.feedForward();
            b.norms("altup_correct_scale", "altup_router_norm", "laurel_post_norm");
            b.weight("altup_correct_coef", STREAMS, STREAMS);
            b.weight("altup_predict_coef", STREAMS, STREAMS * STREAMS);
            b.weight("altup_router", b.hidden, STREAMS);
            b.weight("laurel_l", b.hidden, laurelRank);
            b.weight("laurel_r", laurelRank, b.hidden);
        });
    }

    /** @param perLayer the size of the embedding that each layer gets, 0 for none */
    private static void common(Blueprint b, int window, int perLayer) {
        b.real("attention.layer_norm_rms_epsilon", 1e-6f);
        b.real("rope.freq_base_swa", 10_000);
        b.real("final_logit_softcapping", 30);
        b.number("attention.sliding_window", window);
        b.number("embedding_length_per_layer_input", perLayer);
        b.norms("output_norm");
        b.eachLayer(_ -> b.norms("attn_norm", "post_attention_norm", "ffn_norm", "post_ffw_norm"));
        if (perLayer > 0) {
            int all = b.recipe.layers() * perLayer;
            b.weight("per_layer_token_embd", all, b.recipe.vocabulary());
            b.tensor("per_layer_model_proj.weight", GgmlType.BF16, b.hidden, all); // Quantising leaves it in 16 bits.
            b.weight("per_layer_proj_norm", perLayer);
            b.eachLayer(_ -> {
                b.weight("inp_gate", b.hidden, perLayer);
                b.weight("proj", perLayer, b.hidden);
                b.norms("post_norm");
            });
        }
    }
}
