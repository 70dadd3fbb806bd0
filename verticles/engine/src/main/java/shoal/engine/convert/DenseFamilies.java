package shoal.engine.convert;

import java.util.Collections;
import java.util.List;
import java.util.function.IntPredicate;
import shoal.engine.model.ModelConfig;

/** The {@link RenamedFamily renamed families} that have attention and one feed-forward block in each layer. */
final class DenseFamilies {
    private static final String POST_NORMS = "post_attention_layernorm=post_attention_norm";
    private static final String FOUR_NORMS = POST_NORMS + " pre_feedforward_layernorm=ffn_norm";
    private static final String GELU = "gelu_pytorch_tanh";

    static final List<RenamedFamily> ALL = List.of(
            RenamedFamily.of("Granite 3", "granite", "GraniteForCausalLM", "granite")
                    .with(DenseFamilies::granite)
                    .interleaved(),
            RenamedFamily.of("Qwen 2 VL", "qwen2vl", "Qwen2(_5_)?VLForConditionalGeneration", "qwen2(_5)?_vl")
                    .with(DenseFamilies::seeing),
            RenamedFamily.of("Qwen 3 VL", "qwen3vl", "Qwen3VLForConditionalGeneration", "qwen3_vl")
                    .with(DenseFamilies::seeing),
            // Gemma 1 has always computed the approximate GELU, whatever its files say.
            RenamedFamily.of("Gemma", "gemma", "GemmaForCausalLM", "gemma")
                    .with(model -> model.activation(
                            model.first("hidden_activation", "hidden_act")
                                            .text(GELU)
                                            .equals("gelu")
                                    ? "gelu"
                                    : GELU))
                    .centred(".*norm"),
            RenamedFamily.of("Gemma 2", "gemma2", "Gemma2ForCausalLM", "gemma2")
                    .naming(FOUR_NORMS)
                    .with(DenseFamilies::gemma2)
                    .centred(".*norm"),
            RenamedFamily.of("Phi 2", "phi2", "PhiForCausalLM", "phi")
                    .naming("final_layernorm=output_norm self_attn.dense=attn_output mlp.fc1=ffn_up mlp.fc2=ffn_down")
                    .with(model -> model.layerNorm("layer_norm_eps")
                            .activation("gelu_new")
                            .only("qk_layernorm", false)),
            RenamedFamily.of("Phi 3", "phi3", "Phi3ForCausalLM", "phi3").with(DenseFamilies::phi3),
            RenamedFamily.of("OLMo 2", "olmo2", "Olmo[23]ForCausalLM", "olmo[23]")
                    .naming(POST_NORMS)
                    .with(model -> model.windows(4)),
            RenamedFamily.of("StarCoder2", "starcoder2", "Starcoder2ForCausalLM", "starcoder2")
                    .naming("mlp.c_fc=ffn_up mlp.c_proj=ffn_down")
                    .with(model ->
                            model.layerNorm("norm_epsilon").activation(GELU).only("sliding_window", 4096)),
            RenamedFamily.of("StableLM", "stablelm", "StableLmForCausalLM", "stablelm")
                    .with(model -> model.layerNorm("layer_norm_eps")
                            .only("qk_layernorm", false)
                            .only("use_parallel_residual", false)),
            RenamedFamily.of(
                            "Ministral 3",
                            "mistral3",
                            "Ministral3ForCausalLM|Mistral3ForConditionalGeneration",
                            "ministral3|mistral3")
                    .when(text -> !text.get("kv_lora_rank").isPresent())
                    .with(model -> temper(model.contextWithinWindow(), 1))
                    .interleaved(),
            RenamedFamily.of(
                            "Muse Glimmer",
                            "muse-glimmer",
                            "MuseGlimmerFor(ConditionalGeneration|CausalLM)",
                            "muse_glimmer(_text)?")
                    .naming(FOUR_NORMS + " self_attn.gate_proj=attn_gate")
                    .with(DenseFamilies::muse)
                    .interleaved()
                    .centred("attn_norm|ffn_norm|post_.*"),
            RenamedFamily.of("GLM 4", "glm4", "Glm4ForCausalLM", "glm4")
                    .naming("post_self_attn_layernorm=post_attention_norm post_mlp_layernorm=post_ffw_norm")
                    .with(model -> model.put("rope.dimension_count", (int)
                            (model.headSize * model.rope.share().positive(0.5)))),
            RenamedFamily.of("Cohere 2", "cohere2", "Cohere2ForCausalLM", "cohere2")
                    .with(model -> model.layerNorm("layer_norm_eps")
                            .factor("logit_scale", "logit_scale")
                            .windows(4)
                            .only("rotary_pct", 1)),
            RenamedFamily.of("EXAONE 4", "exaone4", "Exaone4ForCausalLM", "exaone4")
                    .naming(POST_NORMS)
                    .with(model -> model.windows(4)),
            RenamedFamily.of("ERNIE 4.5", "ernie4_5", "Ernie4_5_?ForCausalLM", "ernie4_5"),
            RenamedFamily.of("Hunyuan", "hunyuan-dense", "HunYuanDenseV1ForCausalLM", "hunyuan_v1_dense")
                    .naming("self_attn.query_layernorm=attn_q_norm self_attn.key_layernorm=attn_k_norm")
                    .with(DenseFamilies::hunyuan),
            RenamedFamily.of("Seed-OSS", "seed_oss", "SeedOssForCausalLM", "seed_oss")
                    .naming(POST_NORMS));

    private DenseFamilies() {}

    static void granite(RenamedSettings model) {
        GraniteConversion.writeFactors(model.keys, model.text);
    }

    /** Only the text is converted, whose positions are the same in all sections of M-RoPE. */
    static void seeing(RenamedSettings model) {
        List<JsonValue> sections = model.rope.parameter("mrope_section").elements();
        model.keys.putInts(
                "rope.dimension_sections",
                4,
                i -> i < sections.size() ? sections.get(i).integer(0, ModelConfig.MAX_HIDDEN) : 0);
        model.put(
                "n_deepstack_layers",
                model.root
                        .get("vision_config")
                        .get("deepstack_visual_indexes")
                        .elements()
                        .size());
        if (model.rope.type().equals("mrope")) {
            model.ownRope(model.rope.base());
        }
    }

    /** The architecture takes the 27B's scale by its 46 layers, as llama.cpp does. */
    private static void gemma2(RenamedSettings model) {
        IntPredicate slides = model.slides(2);
        model.activation(GELU)
                .count("attention.sliding_window", "sliding_window")
                .factor("attn_logit_softcapping", "attn_logit_softcapping")
                .factor("final_logit_softcapping", "final_logit_softcapping")
                .only("query_pre_attn_scalar", model.layers == 46 ? model.hidden / model.heads : model.headSize)
                .requireLayers("layer_types", layer -> slides.test(layer) == (layer % 2 == 0));
    }

    private static void phi3(RenamedSettings model) {
        int context = model.rope.contextLength();
        int original = model.first("original_max_position_embeddings")
                .or(model.rope.parameter("original_max_position_embeddings"))
                .integer(1, ModelConfig.MAX_CONTEXT, context);
        model.put("attention.sliding_window", model.first("sliding_window").integer(0, ModelConfig.MAX_CONTEXT, 0));
        if (!model.rope.type().matches("longrope|su")) {
            return;
        }
        double stretch = model.rope.parameter("factor").positive((double) context / original);
        double usual = stretch > 1 ? Math.sqrt(1 + StrictMath.log(stretch) / StrictMath.log(original)) : 1;
        model.ownRope(model.rope.base()).put("rope.scaling.original_context_length", original);
        model.keys.putFloat(
                "rope.scaling.attn_factor",
                model.rope.parameter("attention_factor").positive(usual));
        for (String length : List.of("long", "short")) {
            model.vectors.put(
                    "rope_factors_" + length + ".weight",
                    model.rope.parameter(length + "_factor").elements().stream()
                            .map(each -> (float) each.positive())
                            .toList());
        }
    }

    /**
     * YaRN with DeepSeek's two magnitudes, and Mistral's attention temperature.
     *
     * @param unit of the key for the magnitudes, which differs between the architectures
     */
    static void temper(RenamedSettings model, double unit) {
        JsonValue magnitude = model.rope.parameter("mscale_all_dim");
        if (model.rope.type().equals("yarn") && magnitude.isPresent()) {
            if (model.rope.parameter("mscale").positive(1) != magnitude.positive()) {
                throw magnitude.unsupported("only the value of mscale");
            }
            model.ownRope(model.rope.base()).rope.writeYarn(model.keys);
            model.keys.putFloat("rope.scaling.yarn_log_multiplier", unit * magnitude.positive());
        }
        if (model.rope.parameter("llama_4_scaling_beta").isPresent()) {
            model.keys.putFloat(
                    "attention.temperature_scale",
                    model.rope.parameter("llama_4_scaling_beta").numberOrNaN());
        }
    }

    /** Its norms of queries and keys have no weights, and the file's carry the scores' factor. */
    private static void muse(RenamedSettings model) {
        model.windows(4)
                .factor("logit_scale", "output_multiplier")
                .factorIfSet("final_logit_softcapping", "final_logit_softcapping")
                .only("post_norm_eps", 1e-8);
        for (int layer = 0; layer < model.layers; layer++) {
            model.vectors.put("blk." + layer + ".attn_q_norm.weight", Collections.nCopies(model.headSize, (float)
                    model.first("qk_scale_factor").positive()));
            model.vectors.put("blk." + layer + ".attn_k_norm.weight", Collections.nCopies(model.headSize, 1f));
        }
    }

    /** Its "dynamic" rope is a larger base for all positions. */
    private static void hunyuan(RenamedSettings model) {
        if (model.rope.parameter("alpha").isPresent()) {
            model.ownRope(model.rope.base()
                    * StrictMath.pow(
                            model.rope.parameter("alpha").positive(), model.headSize / (model.headSize - 2.0)));
        }
    }
}
