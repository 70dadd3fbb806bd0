package shoal.engine.convert;

import java.util.HashSet;
import java.util.List;
import java.util.function.IntPredicate;
import shoal.engine.model.ModelConfig;

/** The {@link RenamedFamily renamed families} that have attention and experts. */
final class MixtureFamilies {
    static final String LATENT = """
            self_attn.q_a_proj=attn_q_a self_attn.q_a_layernorm=attn_q_a_norm self_attn.q_b_proj=attn_q_b
            self_attn.kv_a_proj_with_mqa=attn_kv_a_mqa self_attn.kv_a_layernorm=attn_kv_a_norm self_attn.kv_b_proj=attn_kv_b
            self_attn.indexer.k_norm=indexer.k_norm self_attn.indexer.wk=indexer.attn_k self_attn.indexer.wq_b=indexer.attn_q_b
            self_attn.indexers_proj=indexer.proj self_attn.indexer.weights_proj=indexer.proj
            """;

    private static final int SOFTMAX = 1;
    static final int SIGMOID = 2;

    static final List<RenamedFamily> ALL = List.of(
            RenamedFamily.of("Mixtral", "llama", "MixtralForCausalLM", "mixtral")
                    .with(model -> model.experts().contextWithinWindow())
                    .interleaved(),
            RenamedFamily.of("Qwen 2 MoE", "qwen2moe", "Qwen2MoeForCausalLM", "qwen2_moe")
                    .with(model -> qwen(model).only("norm_topk_prob", false)),
            RenamedFamily.of("Qwen 3 MoE", "qwen3moe", "Qwen3MoeForCausalLM", "qwen3_moe")
                    .with(model -> qwen(model).onlyStated("norm_topk_prob", true)),
            RenamedFamily.of("Qwen 3 VL", "qwen3vlmoe", "Qwen3VLMoeForConditionalGeneration", "qwen3_vl_moe")
                    .with(model -> DenseFamilies.seeing(qwen(model).only("norm_topk_prob", true)))
                    .changing(MixtureFamilies::transposeExperts),
            RenamedFamily.of("OLMoE", "olmoe", "OlmoeForCausalLM", "olmoe")
                    .with(model -> model.experts().only("norm_topk_prob", false).only("clip_qkv", "null")),
            RenamedFamily.of("Llama 4", "llama4", "Llama4For(CausalLM|ConditionalGeneration)", "llama4(_text)?")
                    .with(MixtureFamilies::llama4)
                    .changing(MixtureFamilies::transposeExperts),
            RenamedFamily.of("MiniMax M2", "minimax-m2", "MiniMaxM2ForCausalLM", "minimax_m2")
                    .naming("mlp.e_score_correction_bias=exp_probs_b.bias")
                    .with(model -> model.experts()
                            .only("scoring_func", "sigmoid")
                            .put("expert_gating_func", SIGMOID)
                            .countIfSet("rope.dimension_count", "rotary_dim")),
            RenamedFamily.of("GLM 4.5", "glm4moe", "Glm4MoeForCausalLM", "glm4_moe")
                    .naming("post_attention_layernorm=post_attention_norm")
                    .with(model -> routed(model, SIGMOID)),
            latent("DeepSeek V2", "deepseek2", "DeepseekV2ForCausalLM", "deepseek_v2", SOFTMAX),
            latent(
                    "DeepSeek V3",
                    "deepseek2",
                    "(DeepseekV3|Glm4MoeLite)ForCausalLM",
                    "deepseek_v3|glm4_moe_lite",
                    SIGMOID),
            latent("DeepSeek V3.2", "deepseek32", "DeepseekV32ForCausalLM", "deepseek_v32", SIGMOID)
                    .with(MixtureFamilies::indexer),
            latent("GLM 5", "glm-dsa", "GlmMoeDsaForCausalLM", "glm_moe_dsa", SIGMOID)
                    .with(MixtureFamilies::indexer),
            latent(
                            "Mistral Small 4",
                            "mistral4",
                            "Mistral4ForCausalLM|Mistral3ForConditionalGeneration",
                            "mistral[34]",
                            SOFTMAX)
                    .with(model -> model.put(
                            "attention.temperature_length",
                            model.rope
                                    .parameter("original_max_position_embeddings")
                                    .integer(1, ModelConfig.MAX_CONTEXT))),
            RenamedFamily.of("ERNIE 4.5", "ernie4_5-moe", "Ernie4_5_MoeForCausalLM", "ernie4_5_moe")
                    .naming("mlp.moe_statics.e_score_correction_bias=exp_probs_b.bias")
                    .with(model -> model.experts()
                            .count("interleave_moe_layer_step", "moe_layer_interval")
                            .count("leading_dense_block_count", "moe_layer_start_index")
                            .countIfSet("expert_shared_count", "moe_num_shared_experts"))
                    .changing((_, all) -> all.change("exp_probs_b.bias", TensorView::squeezed)),
            RenamedFamily.of("Flint", "flint", "FlintForCausalLM", "flint")
                    .naming("self_attn.softmax_offset=attn_sinks self_attn.sinks=attn_sinks mlp.gate.expert_bias=")
                    .with(MixtureFamilies::flint));

    private MixtureFamilies() {}

    static RenamedSettings qwen(RenamedSettings model) {
        return model.experts()
                .countIfSet("expert_shared_feed_forward_length", "shared_expert_intermediate_size")
                .only("decoder_sparse_step", 1)
                .only("mlp_only_layers", "[]");
    }

    /** These publishers multiply from the other side. transformers may have saved the matrices the usual way round. */
    private static void transposeExperts(RenamedSettings model, HfTensorMapper all) {
        var transposed = new HashSet<String>();
        all.replace("ffn_gate_up_exps.weight", (layer, _, both) -> {
            if (both.dimension(1) == model.hidden) {
                transposed.add(layer);
            }
            TensorView rows = transposed.contains(layer) ? both.transposed() : both;
            all.put(layer + "ffn_gate_exps.weight", rows.half(0));
            all.put(layer + "ffn_up_exps.weight", rows.half(1));
        });
        all.replace(
                "ffn_down_exps.weight",
                (layer, name, down) -> all.put(layer + name, transposed.contains(layer) ? down.transposed() : down));
    }

    /** The architecture tells Maverick by its 128 experts, as llama.cpp does. */
    private static void llama4(RenamedSettings model) {
        List<JsonValue> rotates = model.first("no_rope_layers").elements();
        model.experts()
                .count("feed_forward_length", "intermediate_size_mlp")
                .count("interleave_moe_layer_step", "interleave_moe_layer_step")
                .only("use_qk_norm", model.number("num_local_experts") != 128)
                .only("attention_chunk_size", 8192)
                .only("floor_scale", 8192)
                .only("attn_scale", 0.1)
                .requireLayers(
                        "no_rope_layers",
                        layer ->
                                layer >= rotates.size() || (rotates.get(layer).integer(0, 1) == 0) == (layer % 4 == 3));
    }

    /** DeepSeek V3's experts. */
    static RenamedSettings routed(RenamedSettings model, int score) {
        if (!model.first("topk_method").text("").equals("greedy")) {
            model.countIfSet("expert_group_count", "n_group").countIfSet("expert_group_used_count", "topk_group");
        }
        return model.experts()
                .only("scoring_func", score == SIGMOID ? "sigmoid" : "softmax")
                .put("expert_gating_func", score)
                .countIfSet("leading_dense_block_count", "first_k_dense_replace", "num_dense_layers")
                .countIfSet("expert_shared_count", "n_shared_experts")
                .factorIfSet("expert_weights_scale", "routed_scaling_factor")
                .flag("expert_weights_norm", model.first("norm_topk_prob").flag(score == SIGMOID));
    }

    static RenamedFamily latent(String title, String architecture, String classes, String types, int score) {
        return RenamedFamily.of(title, architecture, classes, types)
                .naming(LATENT)
                .with(model -> {
                    int rank = model.number("kv_lora_rank");
                    int rotated = model.number("qk_rope_head_dim");
                    routed(model, score)
                            .only("rope_interleave", true)
                            .put("attention.head_count_kv", 1)
                            .headSizes(rank + rotated, rank)
                            .put("rope.dimension_count", rotated)
                            .put("attention.kv_lora_rank", rank)
                            .countIfSet("attention.q_lora_rank", "q_lora_rank")
                            .put("attention.key_length_mla", model.number("qk_nope_head_dim") + rotated)
                            .count("attention.value_length_mla", "v_head_dim");
                    DenseFamilies.temper(model, 0.1);
                })
                .changing((model, all) -> all.replace("attn_kv_b.weight", (layer, _, both) -> {
                    int keys = model.number("qk_nope_head_dim");
                    int values = model.number("v_head_dim");
                    all.put(
                            layer + "attn_k_b.weight",
                            both.rowsOfGroups(keys + values, 0, keys).transposed());
                    all.put(layer + "attn_v_b.weight", both.rowsOfGroups(keys + values, keys, values));
                }));
    }

    static void indexer(RenamedSettings model) {
        model.count("attention.indexer.head_count", "index_n_heads")
                .count("attention.indexer.key_length", "index_head_dim")
                .count("attention.indexer.top_k", "index_topk");
        if (model.first("indexer_types").isPresent()) {
            List<String> types = model.layerTypes("indexer_types");
            model.ofLayers("attention.indexer.types", layer -> types.get(layer).equals("full") ? 1 : 0);
        }
    }

    private static void flint(RenamedSettings model) {
        List<Integer> dense = model.first("mlp_only_layers").elements().stream()
                .map(each -> each.integer(0, model.layers))
                .toList();
        List<Integer> unrotated = model.first("no_rope_layer_indices").elements().stream()
                .map(each -> each.integer(0, model.layers))
                .toList();
        IntPredicate slides = model.slides(4);
        routed(model, SIGMOID)
                .windows(4)
                .count("expert_shared_feed_forward_length", "shared_expert_intermediate_size")
                .put("leading_dense_block_count", dense.size())
                .only("decoder_sparse_step", 1)
                .only("router_expert_bias", false)
                .requireLayers("mlp_only_layers", layer -> dense.contains(layer) == layer < dense.size())
                .requireLayers("no_rope_layer_indices", layer -> unrotated.contains(layer) != slides.test(layer));
    }
}
