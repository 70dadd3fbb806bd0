package shoal.engine.make;

import java.util.function.IntConsumer;

/** The tensors and keys of families that have ordinary attention in every layer. */
final class TransformerBlueprints {
    private TransformerBlueprints() {}

    static void plain(Blueprint b) {
        b.norms("output_norm");
        b.eachLayer(_ -> {
            b.norms("attn_norm", "ffn_norm");
            b.attention();
            b.feedForward();
        });
    }

    static void mistral3(Blueprint b) {
        plain(b);
        b.yarn(16);
        b.real("rope.scaling.yarn_log_multiplier", 1);
        b.real("attention.temperature_scale", 0.1f);
    }

    static void minimax(Blueprint b) {
        plain(b);
        b.number("rope.dimension_count", b.recipe.headSize() / 2);
        b.number("expert_gating_func", Blueprint.SIGMOID);
        b.eachLayer(_ -> {
            b.wideNorms();
            b.routerBias();
        });
    }

    static void glm4moe(Blueprint b) {
        b.number("rope.dimension_count", b.recipe.headSize() / 2);
        b.scaledRouting(Blueprint.SIGMOID, 2.5f);
        b.norms("output_norm");
        IntConsumer each = layer -> {
            b.norms("attn_norm", "post_attention_norm");
            b.attention();
            b.attentionBiases();
            b.headNorms();
            b.denseThenExperts(layer);
        };
        b.eachLayer(each);
        b.draftBlock(each);
    }

    static void olmo2(Blueprint b) {
        b.norms("output_norm");
        b.eachLayer(_ -> {
            b.norms("post_attention_norm", "post_ffw_norm");
            b.attention();
            b.wideNorms();
            b.feedForward();
        });
    }

    static void llama4(Blueprint b) {
        plain(b);
        b.number("interleave_moe_layer_step", 1);
    }

    static void museGlimmer(Blueprint b) {
        plain(b);
        b.number("attention.sliding_window", b.span());
        b.real("logit_scale", 0.2f);
        b.real("final_logit_softcapping", 20);
        b.eachLayer(_ -> {
            b.norms("post_attention_norm", "post_ffw_norm");
            b.headNorms();
            b.weight("attn_gate", b.hidden, b.queryWidth());
        });
    }
}
