package shoal.engine.convert;

import java.util.List;
import java.util.function.IntPredicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.MetadataValue;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Pooling;

/** The {@link RenamedFamily renamed families} that have convolutions or recurrences beside attention, and the encoders. */
final class HybridFamilies {

    private static final String MAMBA =
            "mamba.in_proj=ssm_in mamba.conv1d=ssm_conv1d mamba.dt_bias=ssm_dt.bias mamba.A_log=ssm_a mamba.D=ssm_d mamba.norm=ssm_norm mamba.out_proj=ssm_out ";

    private static final String LFM = """
            operator_norm=attn_norm conv.conv=shortconv.conv conv.in_proj=shortconv.in_proj conv.out_proj=shortconv.out_proj
            self_attn.q_layernorm=attn_q_norm self_attn.k_layernorm=attn_k_norm self_attn.out_proj=attn_output
            mlp.expert_bias=exp_probs_b.bias embedding_norm=token_embd_norm
            """;

    static final List<RenamedFamily> ALL = List.of(
            RenamedFamily.of("Granite 4 H", "granitehybrid", "GraniteMoeHybridForCausalLM", "granitemoehybrid")
                    .when(text -> text.get("layer_types").elements().stream().anyMatch(type -> isMamba(type.text())))
                    .naming(
                            MAMBA
                                    + "mlp.input_linear=ffn_gate_up_exps mlp.output_linear=ffn_down_exps mlp.router.layer=ffn_gate_inp shared_mlp.input_linear=ffn_gate_up_shexp shared_mlp.output_linear=ffn_down_shexp")
                    .with(HybridFamilies::granite)
                    .interleaved()
                    .changing((model, all) -> shapeMamba(all, model.number("mamba_n_groups")))
                    .changing(HybridFamilies::splitGranite),
            nemotron("nemotron_h", false),
            nemotron("nemotron_h_moe", true),
            RenamedFamily.of("Qwen 3 Next", "qwen3next", "Qwen3NextForCausalLM", "qwen3_next")
                    .naming("""
                            post_attention_layernorm=post_attention_norm linear_attn.A_log=ssm_a linear_attn.conv1d=ssm_conv1d linear_attn.dt_bias=ssm_dt.bias
                            linear_attn.in_proj_ba=ssm_ba linear_attn.in_proj_qkvz=qkvz linear_attn.norm=ssm_norm linear_attn.out_proj=ssm_out
                            """)
                    .with(HybridFamilies::qwenNext)
                    .centred("(?!ssm_).*norm")
                    .changing(HybridFamilies::splitQwenNext),
            MixtureFamilies.latent(
                            "GLM 5.3",
                            "glm5-next",
                            "Glm5NextFor(ConditionalGeneration|CausalLM)",
                            "glm5_next(_text)?",
                            MixtureFamilies.SIGMOID)
                    .naming("""
                            self_attn.A_log=ssm_a self_attn.b_proj=ssm_beta self_attn.dt_bias=ssm_dt.bias self_attn.o_norm=ssm_norm
                            self_attn.f_a_proj=ssm_f_a self_attn.f_b_proj=ssm_f_b self_attn.g_a_proj=ssm_g_a self_attn.g_b_proj=ssm_g_b
                            self_attn.q_conv1d=ssm_conv1d_q self_attn.k_conv1d=ssm_conv1d_k self_attn.v_conv1d=ssm_conv1d_v
                            self_attn.indexer.index_kpool_compress_ape=indexer_compressor_ape self_attn.indexer.index_kpool_compress_gate=indexer_compressor_gate
                            """)
                    .with(MixtureFamilies::indexer)
                    .with(HybridFamilies::glmNext)
                    .changing((_, all) -> {
                        all.change("ssm_a", TensorView::negatedExp);
                        all.change(
                                "ssm_conv1d_..weight", taps -> taps.shaped(1, taps.dimension(2), 1, taps.dimension(0)));
                    }),
            lfm("LFM2", "lfm2", "Lfm2ForCausalLM", "lfm2").with(HybridFamilies::widenLfm2),
            lfm("LFM2", "lfm2moe", "Lfm2MoeForCausalLM", "lfm2_moe")
                    .with(model -> MixtureFamilies.routed(model, MixtureFamilies.SIGMOID)),
            lfm("LFM3", "lfm3", "Lfm3ForCausalLM", "lfm3")
                    .naming(
                            "embedding_norm=output_norm post_operator_norm=post_attention_norm post_ffn_norm=post_ffw_norm self_attn.gate_proj=attn_gate self_attn.g_proj=attn_gate")
                    .with(HybridFamilies::lfm3),
            InklingConversion.family("inkling2", "Inkling2For(CausalLM|ConditionalGeneration)", "inkling2(_text)?"),
            InklingConversion.family(
                            "inkling2_loop", "Inkling2LoopFor(CausalLM|ConditionalGeneration)", "inkling2_loop(_text)?")
                    .with(InklingConversion::loop),
            RenamedFamily.of("Nomic BERT", "nomic-bert", "NomicBertModel", "nomic_bert")
                    .naming("""
                            emb_ln=token_embd_norm embeddings.word_embeddings=token_embd embeddings.token_type_embeddings=token_types
                            attn.Wqkv=attn_qkv attn.out_proj=attn_output norm1=attn_output_norm norm2=layer_output_norm
                            mlp.fc11=ffn_up mlp.fc12=ffn_gate mlp.fc2=ffn_down
                            """)
                    .with(HybridFamilies::nomic),
            modernBert("ModernBert(Model|ForMaskedLM)").naming("head.dense= head.norm= decoder="),
            modernBert("ModernBertForSequenceClassification")
                    .naming("head.dense=cls head.norm=cls.norm classifier=cls.output")
                    .with(HybridFamilies::rank));

    private HybridFamilies() {}

    private static boolean isMamba(String type) {
        return type.matches("mamba|linear_attention");
    }

    private static void granite(RenamedSettings model) {
        List<String> types = model.layerTypes("layer_types");
        DenseFamilies.granite(model);
        if (model.number("num_local_experts") > 0) {
            model.experts().count("expert_shared_feed_forward_length", "shared_intermediate_size");
        } else {
            model.count("feed_forward_length", "shared_intermediate_size");
        }
        model.ofLayers("attention.head_count_kv", layer -> isMamba(types.get(layer)) ? 0 : model.kvHeads)
                .flag(
                        "rope.scaling.finetuned",
                        model.first("position_embedding_type").text("").equals("rope"))
                .count("ssm.conv_kernel", "mamba_d_conv")
                .count("ssm.state_size", "mamba_d_state")
                .count("ssm.group_count", "mamba_n_groups")
                .count("ssm.time_step_rank", "mamba_n_heads")
                .put("ssm.inner_size", model.first("mamba_expand").integer(1, 64) * model.hidden);
    }

    /** Without routed experts, the shared one is the feed-forward block. */
    private static void splitGranite(RenamedSettings model, HfTensorMapper all) {
        String shared = model.number("num_local_experts") > 0 ? "_shexp" : "";
        all.replace("ffn_gate_up_.*", (layer, name, both) -> {
            String kind = name.contains("shexp") ? shared : "_exps";
            all.put(layer + "ffn_gate" + kind + ".weight", both.half(0));
            all.put(layer + "ffn_up" + kind + ".weight", both.half(1));
        });
        all.replace(
                "ffn_down_shexp.weight", (layer, _, down) -> all.put(layer + "ffn_down" + shared + ".weight", down));
    }

    private static void shapeMamba(HfTensorMapper all, int groups) {
        all.change("ssm_a", TensorView::negatedExp);
        all.change("ssm_[ad]", values -> values.shaped(values.size(), 1));
        all.change("ssm_conv1d.weight", TensorView::squeezed);
        all.change("ssm_norm.weight", values -> values.shaped(groups, values.size() / Math.max(1, groups)));
    }

    /** One letter for each layer: M for Mamba, * for attention, - for a feed-forward block and E for experts. */
    private static String nemotronLayers(JsonValue text) {
        return text.get("hybrid_override_pattern")
                .text(text.get("layers_block_type").elements().stream()
                        .map(type -> isMamba(type.text())
                                ? "M"
                                : type.text().endsWith("attention")
                                        ? "*"
                                        : type.text().equals("moe") ? "E" : "-")
                        .collect(Collectors.joining()));
    }

    private static RenamedFamily nemotron(String architecture, boolean hasExperts) {
        return RenamedFamily.of("Nemotron H", architecture, "NemotronHForCausalLM", "nemotron_h")
                .when(text -> nemotronLayers(text).contains("E") == hasExperts)
                .naming(MAMBA.replace("mamba", "mixer") + """
                        embeddings=token_embd embedding=token_embd norm_f=output_norm blk.norm=attn_norm
                        mixer.q_proj=attn_q mixer.k_proj=attn_k mixer.v_proj=attn_v mixer.o_proj=attn_output mixer.up_proj=ffn_up mixer.down_proj=ffn_down
                        mixer.gate=ffn_gate_inp mixer.gate.e_score_correction_bias=exp_probs_b.bias
                        mixer.experts.up_proj=ffn_up_exps mixer.experts.down_proj=ffn_down_exps
                        mixer.shared_expert.up_proj=ffn_up_shexp mixer.shared_expert.down_proj=ffn_down_shexp
                        mixer.fc1_latent_proj=ffn_latent_down mixer.fc2_latent_proj=ffn_latent_up
                        """)
                .with(model -> {
                    String kinds = nemotronLayers(model.text);
                    if (kinds.length() != model.layers || hasExperts && kinds.contains("-")) {
                        throw model.first("hybrid_override_pattern", "layers_block_type")
                                .unsupported("one entry for each layer, and either experts or dense blocks");
                    }
                    if (hasExperts) {
                        MixtureFamilies.routed(model, MixtureFamilies.SIGMOID)
                                .count("expert_shared_feed_forward_length", "moe_shared_expert_intermediate_size")
                                .countIfSet("moe_latent_size", "moe_latent_size");
                    }
                    int width = model.number(hasExperts ? "moe_intermediate_size" : "intermediate_size");
                    model.only("mlp_hidden_act", "relu2")
                            .only("mamba_hidden_act", "silu")
                            .ofLayers("feed_forward_length", layer -> "-E".indexOf(kinds.charAt(layer)) < 0 ? 0 : width)
                            .ofLayers(
                                    "attention.head_count_kv", layer -> kinds.charAt(layer) == '*' ? model.kvHeads : 0)
                            .flag("rope.scaling.finetuned", false)
                            .count("ssm.conv_kernel", "conv_kernel")
                            .count("ssm.state_size", "ssm_state_size")
                            .count("ssm.group_count", "n_groups")
                            .count("ssm.time_step_rank", "mamba_num_heads")
                            .put(
                                    "ssm.inner_size",
                                    model.first("mamba_num_heads").integer(1, 4096)
                                            * model.first("mamba_head_dim").integer(1, 4096));
                })
                .interleaved()
                .changing((model, all) -> shapeMamba(all, model.number("n_groups")));
    }

    private static void qwenNext(RenamedSettings model) {
        int interval = model.first("full_attention_interval").integer(1, LayerRange.MAX_LAYERS, 4);
        List<String> types = model.first("layer_types").isPresent() ? model.layerTypes("layer_types") : List.of();
        MixtureFamilies.qwen(model)
                .only("norm_topk_prob", true)
                .put("rope.dimension_count", (int)
                        (model.headSize * model.rope.share().positive(0.25)))
                .put("full_attention_interval", interval)
                .ofLayers(
                        "attention.recurrent_layers",
                        layer -> (types.isEmpty() ? (layer + 1) % interval != 0 : isMamba(types.get(layer))) ? 1 : 0)
                .count("ssm.conv_kernel", "linear_conv_kernel_dim")
                .count("ssm.state_size", "linear_key_head_dim")
                .count("ssm.group_count", "linear_num_key_heads")
                .count("ssm.time_step_rank", "linear_num_value_heads")
                .put(
                        "ssm.inner_size",
                        model.first("linear_num_value_heads").integer(1, 4096)
                                * model.first("linear_value_head_dim").integer(1, 4096));
    }

    /** The checkpoint has the queries, keys, values and gates of each key head together. */
    private static void splitQwenNext(RenamedSettings model, HfTensorMapper all) {
        long heads = model.first("linear_num_key_heads").integer(1, 4096);
        long key = model.number("linear_key_head_dim");
        long value = model.number("linear_num_value_heads") / heads * model.number("linear_value_head_dim");
        long group = 2 * (key + value);
        all.change("ssm_a", TensorView::negatedExp);
        all.change("ssm_conv1d.weight", TensorView::squeezed);
        all.replace("qkvz.weight", (layer, _, stored) -> {
            stored.require(stored.shape().equals(List.of(heads * group, (long) model.hidden)));
            TensorView sorted = stored.rows(row -> {
                long ofValues = row - 2 * heads * key;
                return ofValues < 0
                        ? row / key % heads * group + row / (heads * key) * key + row % key
                        : ofValues / value % heads * group
                                + 2 * key
                                + ofValues / (heads * value) * value
                                + ofValues % value;
            });
            long front = heads * (2 * key + value);
            all.put(
                    layer + "attn_qkv.weight",
                    sorted.rowsOfGroups(heads * group, 0, front).squeezed());
            all.put(
                    layer + "attn_gate.weight",
                    sorted.rowsOfGroups(heads * group, front, heads * value).squeezed());
        });
    }

    private static void glmNext(RenamedSettings model) {
        List<String> types = model.layerTypes("layer_types");
        JsonValue linear = model.first("linear_attn_config");
        model.ofLayers("attention.head_count_kv", layer -> isMamba(types.get(layer)) ? 0 : 1)
                .put(
                        "ssm.conv_kernel",
                        linear.get("short_conv_kernel_size")
                                .or(model.first("linear_conv_kernel_dim"))
                                .integer(2, 64))
                .put(
                        "kda.head_dim",
                        linear.get("head_dim")
                                .or(model.first("linear_head_dim"))
                                .integer(1, 4096))
                .count("attention.indexer.kpool", "index_kpool")
                .flag(
                        "attention.indexer.kpool_select_tail",
                        model.first("index_kpool_always_select_tail").flag(true))
                .count("hyper_connection.count", "hc_mult")
                .count("hyper_connection.sinkhorn_iterations", "hc_sinkhorn_iters")
                .factor("hyper_connection.epsilon", "hc_eps")
                .factor("swiglu_clamp_exp", "swiglu_limit")
                .factor("swiglu_clamp_shexp", "swiglu_limit");
        model.keys.putFloat(
                "kda.gate_lower_bound",
                linear.get("gate_lower_bound")
                        .or(model.first("linear_lower_bound"))
                        .numberOrNaN());
    }

    private static RenamedFamily lfm(String title, String architecture, String classes, String types) {
        return RenamedFamily.of(title, architecture, classes, types)
                .naming(LFM)
                .with(model -> {
                    List<Integer> listed = model.first("full_attn_idxs").elements().stream()
                            .map(each -> each.integer(0, model.layers))
                            .toList();
                    List<String> kinds = listed.isEmpty() ? model.layerTypes("layer_types") : List.of();
                    model.count("shortconv.l_cache", "conv_L_cache")
                            .only("conv_bias", false)
                            .ofLayers(
                                    "attention.head_count_kv",
                                    layer -> (kinds.isEmpty()
                                                    ? listed.contains(layer)
                                                    : kinds.get(layer).endsWith("attention"))
                                            ? model.kvHeads
                                            : 0);
                })
                .changing((_, all) -> all.change("shortconv.conv.weight", TensorView::squeezed));
    }

    private static void widenLfm2(RenamedSettings model) {
        int width = model.number("block_ff_dim", "intermediate_size");
        if (model.first("block_auto_adjust_ff_dim").flag(true)) {
            int multiple = model.first("block_multiple_of").integer(1, 1 << 16, 256);
            width = multiple
                    * Math.ceilDiv(
                            (int) (model.first("block_ffn_dim_multiplier").positive(1) * (2 * width / 3)), multiple);
        }
        model.put("feed_forward_length", width);
    }

    /** The layers without a window turn only their first pairs, so the others get a factor that stops them. */
    private static void lfm3(RenamedSettings model) {
        if (!model.rope.type().matches("default|proportional")) {
            throw model.rope.parameter("rope_type").unsupported("default and proportional");
        }
        int turned = (int) (model.headSize * model.rope.share().positive(1)) / 2;
        model.windows(1).ownRope(model.rope.base()).put("rope.dimension_count", model.headSize);
        model.keys.putFloat("rope.freq_base_swa", model.rope.localBase());
        model.vectors.put(
                HfTensorMapper.ROPE_FACTORS,
                IntStream.range(0, model.headSize / 2)
                        .mapToObj(pair -> pair < turned ? 1f : 1e30f)
                        .toList());
    }

    /** Its positions are stretched beyond 2,048, which the architecture does not do. */
    private static void nomic(RenamedSettings model) {
        model.layerNorm("layer_norm_epsilon", "layer_norm_eps")
                .count("feed_forward_length", "n_inner", "intermediate_size")
                .put(
                        "context_length",
                        Math.min(
                                model.rope.contextLength(),
                                model.first("max_trained_positions").integer(1, ModelConfig.MAX_CONTEXT, 2048)))
                .ownRope(model.first("rotary_emb_base").positive(model.rope.base()))
                .only("activation_function", "swiglu")
                .only("moe_every_n_layers", 0)
                .only("prenorm", false)
                .only("causal", false)
                .only("rotary_emb_fraction", 1)
                .only("rotary_emb_interleaved", false);
        model.keys
                .metadata()
                .put(
                        "tokenizer.ggml.token_type_count",
                        new MetadataValue.UInt32(model.first("type_vocab_size").integer(1, 256, 2)));
    }

    private static RenamedFamily modernBert(String classes) {
        return RenamedFamily.of("ModernBERT", "modern-bert", classes, "modernbert")
                .naming(
                        "embeddings.tok_embeddings=token_embd embeddings.norm=token_embd_norm final_norm=output_norm attn.Wqkv=attn_qkv attn.Wo=attn_output mlp_norm=ffn_norm mlp.Wi=ffn_up mlp.Wo=ffn_down")
                .with(model -> {
                    int period = model.first("global_attn_every_n_layers").integer(1, LayerRange.MAX_LAYERS, 3);
                    IntPredicate slides = model.slides(period);
                    String activation = model.first("hidden_activation").text("gelu");
                    model.layerNorm("norm_eps", "layer_norm_eps")
                            .activation(activation.replace("swish", "silu"))
                            .count("attention.sliding_window", "local_attention")
                            .put("attention.sliding_window_pattern", period)
                            .requireLayers("layer_types", layer -> slides.test(layer) == (layer % period != 0))
                            .ownRope(model.first("global_rope_theta").positive(model.rope.base()));
                    JsonValue near = model.first("local_rope_theta");
                    model.keys.putFloat(
                            "rope.freq_base_swa", near.isPresent() ? near.positive() : model.rope.localBase());
                    model.keys.putText("hidden_activation", activation);
                });
    }

    private static void rank(RenamedSettings model) {
        BertHfCheckpoint.requireOneLabel(model.text);
        Pooling.Kind kind =
                model.first("classifier_pooling").text("cls").equals("mean") ? Pooling.Kind.MEAN : Pooling.Kind.CLS;
        model.put("pooling_type", Pooling.Kind.RANK.number()).put("classifier.pooling_type", kind.number());
        model.keys.putText(
                "classifier.activation", model.first("classifier_activation").text("gelu"));
    }
}
