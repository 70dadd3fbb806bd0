package shoal.engine.make;

import java.util.function.IntUnaryOperator;
import shoal.codec.gguf.MetadataValue;

/** The tensors and keys of LFM2, Nemotron-H and Granite 4 H, which mix attention with convolutions and with Mamba-2. */
final class HybridBlueprints {
    /** The layers of LFM2-1.2B: convolution or attention. */
    private static final String LFM2_LAYERS = "CCACCACCACACACAC";

    /** The period of Nemotron 3 Nano's layers: Mamba-2, feed-forward or attention. */
    private static final String NEMOTRON_LAYERS = "MFMFMAF";

    /** The period of Granite 4.0 H's layers. */
    private static final String GRANITE_LAYERS = "MMMMMAMMMM";

    private HybridBlueprints() {}

    static void lfm2(Blueprint b) {
        int taps = 3;
        IntUnaryOperator kind = kinds(b, LFM2_LAYERS);
        b.number("shortconv.l_cache", taps);
        b.norms("token_embd_norm");
        b.eachLayer(layer -> {
            b.norms("attn_norm", "ffn_norm");
            if (kind.applyAsInt(layer) == 'A') {
                b.attention();
                b.headNorms();
            } else {
                b.weight("shortconv.in_proj", b.hidden, 3 * b.hidden);
                b.weight("shortconv.conv", taps, b.hidden);
                b.weight("shortconv.out_proj", b.hidden, b.hidden);
            }
        });
        if (b.recipe.experts() > 0) {
            b.number("expert_gating_func", Blueprint.SIGMOID);
            b.eachLayer(b::denseThenExperts);
        } else {
            b.eachLayer(_ -> b.feedForward());
        }
    }

    static void nemotron(Blueprint b) {
        IntUnaryOperator kind = kinds(b, NEMOTRON_LAYERS);
        b.perLayer("feed_forward_length", layer -> kind.applyAsInt(layer) == 'F' ? b.recipe.feedForward() : 0);
        b.real("attention.layer_norm_epsilon", 1e-5f);
        if (b.recipe.experts() > 0) {
            b.scaledRouting(Blueprint.SIGMOID, 2.5f);
        }
        b.norms("output_norm");
        b.eachLayer(layer -> {
            b.norms("attn_norm");
            switch (kind.applyAsInt(layer)) {
                case 'M' -> mamba(b);
                case 'A' -> b.attention();
                default -> ungated(b);
            }
        });
    }

    static void granite(Blueprint b) {
        IntUnaryOperator kind = kinds(b, b.recipe.layers() < GRANITE_LAYERS.length() ? "MMA" : GRANITE_LAYERS);
        b.keys.put("rope.scaling.finetuned", new MetadataValue.Bool(false));
        b.norms("output_norm");
        b.eachLayer(layer -> {
            b.norms("attn_norm", "ffn_norm");
            if (kind.applyAsInt(layer) == 'A') {
                b.attention();
            } else {
                mamba(b);
            }
            b.feedForward();
        });
    }

    /** Repeats a pattern over the layers, and marks those without attention by having no KV heads. */
    private static IntUnaryOperator kinds(Blueprint b, String pattern) {
        IntUnaryOperator kind = layer -> pattern.charAt(layer % pattern.length());
        b.perLayer("attention.head_count_kv", layer -> kind.applyAsInt(layer) == 'A' ? b.recipe.kvHeads() : 0);
        return kind;
    }

    private static void mamba(Blueprint b) {
        int taps = 4;
        int state = b.recipe.headSize();
        int inner = 2 * b.hidden;
        int heads = inner / (state / 2);
        int groups = Math.max(1, heads / 8);
        int channels = inner + 2 * groups * state;
        b.number("ssm.conv_kernel", taps);
        b.number("ssm.inner_size", inner);
        b.number("ssm.state_size", state);
        b.number("ssm.time_step_rank", heads);
        b.number("ssm.group_count", groups);
        b.weight("ssm_in", b.hidden, inner + channels + heads);
        b.weight("ssm_conv1d", taps, channels);
        b.tensor("ssm_conv1d.bias", channels);
        b.tensor("ssm_dt.bias", heads);
        b.tensor("ssm_a", 1, heads);
        b.tensor("ssm_d", 1, heads);
        b.weight("ssm_norm", inner / groups, groups);
        b.weight("ssm_out", inner, b.hidden);
    }

    private static void ungated(Blueprint b) {
        Recipe recipe = b.recipe;
        if (recipe.experts() == 0) {
            b.weight("ffn_up", b.hidden, recipe.feedForward());
            b.weight("ffn_down", recipe.feedForward(), b.hidden);
            return;
        }
        b.weight("ffn_gate_inp", b.hidden, recipe.experts());
        b.routerBias();
        b.weight("ffn_up_exps", b.hidden, recipe.feedForward(), recipe.experts());
        b.weight("ffn_down_exps", recipe.feedForward(), b.hidden, recipe.experts());
        b.weight("ffn_up_shexp", b.hidden, recipe.sharedFeedForward());
        b.weight("ffn_down_shexp", recipe.sharedFeedForward(), b.hidden);
    }
}
