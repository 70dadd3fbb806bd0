package shoal.engine.convert;

import java.io.IOException;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.MetadataValue;
import shoal.engine.convert.HfTensorMapper.Transform;
import shoal.engine.model.ModelConfig;

/** The text model in a checkpoint of Gemma 4, in any of its forms. */
final class Gemma4HfCheckpoint implements HfCheckpoint {
    private static final String TITLE = "Gemma 4";
    private static final Map<String, Object> DEFAULTS = Map.of(
            "head_dim", 256, "max_position_embeddings", 131_072, "vocab_size", 262_144, "rope_local_base_freq", 10_000);

    /** A pair whose frequency is divided by this does not turn. */
    private static final float STILL = 1e30f;

    private final HfCheckpointFolder folder;
    private final JsonValue root;
    private final JsonValue text;
    private final DecoderDimensions shape;
    private final @Nullable HfExpertTensors experts;
    private final RopeConfig rope;
    private final BitSet windowed;
    private final boolean keysAreValues;
    private final int fullHeadSize;
    private final int fullKvHeads;
    private final int kvOwners;
    private final int perLayer;

    static boolean describes(JsonValue root) {
        return HfConfigConverter.isNamed(
                root, "Gemma4(Unified)?For(CausalLM|ConditionalGeneration)", "gemma4(_unified)?(_text)?");
    }

    Gemma4HfCheckpoint(HfCheckpointFolder folder, JsonValue root) {
        this.folder = folder;
        this.root = root;
        text = root.get("text_config").or(root).withDefaults(DEFAULTS);
        HfConfigConverter.requireUnquantised(root);
        HfConfigConverter.requireActivation(text, "gelu_pytorch_tanh", TITLE);
        experts = text.get("enable_moe_block").flag(false) ? HfExpertTensors.read(text, "top_k_experts") : null;
        shape = DecoderDimensions.read(text, text.get("intermediate_size"));
        rope = new RopeConfig(text);
        windowed = shape.layersOfType(text, "sliding_attention", 6);
        windowed.clear(shape.layers() - 1);
        keysAreValues = text.get("attention_k_eq_v").flag(false);
        // Newer files list the layers with full attention one by one. The tensors' shapes show whether they agree.
        JsonValue listed = text.get("per_layer_config");
        JsonValue full = listed.get(listed.keys().stream().findFirst().orElse(""));
        fullHeadSize = full.get("head_dim")
                .or(text.get("global_head_dim"))
                .integer(2, 65_536, listed.isPresent() ? shape.headSize() : 512);
        JsonValue kvHeads = full.get("num_key_value_heads");
        fullKvHeads = (keysAreValues ? kvHeads.or(text.get("num_global_key_value_heads")) : kvHeads)
                .integer(1, shape.heads(), shape.kvHeads());
        kvOwners = shape.layers() - text.get("num_kv_shared_layers").integer(0, shape.layers(), 0);
        perLayer = text.get("hidden_size_per_layer_input").integer(0, 65_536, 0);
    }

    @Override
    public SequencedMap<String, MetadataValue> metadata() throws IOException {
        JsonValue bidirectional = text.get("use_bidirectional_attention");
        if (!bidirectional.text("vision").equals("vision")) {
            throw bidirectional.unsupported("only causal attention for text");
        }
        if (!rope.parameter("rope_type").text("proportional").equals("proportional")) {
            throw rope.parameter("rope_type").unsupported("only proportional");
        }
        var keys = GgufArchitectureMetadata.ofModel("gemma4");
        shape.writeTo(keys, rope.contextLength());
        for (String key : List.of("attention.key_length", "attention.value_length", "rope.dimension_count")) {
            keys.putInt(key, fullHeadSize);
            keys.putInt(key + "_swa", shape.headSize());
        }
        keys.putInts("feed_forward_length", shape.layers(), this::feedForward);
        keys.putInts("attention.head_count_kv", shape.layers(), this::kvHeads);
        keys.putInts("attention.sliding_window_pattern", shape.layers(), layer -> windowed.get(layer) ? 1 : 0);
        keys.putInt("attention.sliding_window", text.get("sliding_window").integer(1, ModelConfig.MAX_CONTEXT));
        keys.putInt("attention.shared_kv_layers", shape.layers() - kvOwners);
        keys.putInt("embedding_length_per_layer_input", perLayer);
        keys.putFloat("rope.freq_base", rope.parameter("rope_theta").positive(1_000_000));
        keys.putFloat("rope.freq_base_swa", rope.localBase());
        keys.putFloat(
                "final_logit_softcapping", text.get("final_logit_softcapping").positive(0));
        if (experts != null) {
            experts.writeTo(keys);
        }
        keys.check();
        keys.metadata().putAll(TokenizerMetadata.read(folder, shape.vocabulary(), this::setting));
        return keys.metadata();
    }

    private JsonValue setting(String key) {
        return root.get(key).or(text.get(key));
    }

    private int feedForward(int layer) {
        return shape.feedForward()
                * (layer >= kvOwners && text.get("use_double_wide_mlp").flag(false) ? 2 : 1);
    }

    private int kvHeads(int layer) {
        return windowed.get(layer) ? shape.kvHeads() : fullKvHeads;
    }

    @Override
    public HfTensorMapper tensors(Safetensors stored) {
        int turned = (int) (fullHeadSize
                * rope.share().positive(rope.parameter("rope_type").isPresent() ? 1 : 0.25)
                / 2);
        float factor = (float) rope.parameter("factor").positive(1);
        var tensors = new HfTensorMapper(
                stored,
                HfTensorMapper::isIgnored,
                fullHeadSize,
                IntStream.range(0, fullHeadSize / 2)
                        .mapToObj(pair -> pair < turned ? factor : STILL)
                        .toList());
        tensors.claimEnds(setting("tie_word_embeddings").flag(true), shape.vocabulary(), shape.hidden());
        tensors.claimWeight("output_norm", "norm", shape.hidden());
        if (perLayer > 0) {
            long all = (long) perLayer * shape.layers();
            tensors.claimWeight("per_layer_token_embd", "embed_tokens_per_layer", shape.vocabulary(), all);
            tensors.claimWeight("per_layer_model_proj", "per_layer_model_projection", all, shape.hidden());
            tensors.claimWeight("per_layer_proj_norm", "per_layer_projection_norm", perLayer);
        }
        for (int layer = 0; layer < shape.layers(); layer++) {
            claimLayer(tensors, layer, "blk." + layer + ".", "layers." + layer + ".");
        }
        tensors.requireAllClaimed(TITLE);
        return tensors;
    }

    private void claimLayer(HfTensorMapper tensors, int layer, String to, String from) {
        int hidden = shape.hidden();
        claimAttention(tensors, layer, to, from + "self_attn.");
        shape.claimFeedForward(tensors, to, "", from + "mlp.", feedForward(layer));
        tensors.claimWeight(to + "attn_norm", from + "input_layernorm", hidden);
        tensors.claimWeight(to + "post_attention_norm", from + "post_attention_layernorm", hidden);
        tensors.claimWeight(to + "ffn_norm", from + "pre_feedforward_layernorm", hidden);
        tensors.claimWeight(to + "post_ffw_norm", from + "post_feedforward_layernorm", hidden);
        tensors.claim(to + "layer_output_scale.weight", from + "layer_scalar", Transform.NONE, 1);
        if (perLayer > 0) {
            tensors.claimWeight(to + "inp_gate", from + "per_layer_input_gate", perLayer, hidden);
            tensors.claimWeight(to + "proj", from + "per_layer_projection", hidden, perLayer);
            tensors.claimWeight(to + "post_norm", from + "post_per_layer_input_norm", hidden);
        }
        if (experts != null) {
            experts.claim(tensors, to, from + "experts.", hidden);
            tensors.claimWeight(to + "ffn_gate_inp", from + "router.proj", experts.count(), hidden);
            tensors.claim(to + "ffn_gate_inp.scale", from + "router.scale", Transform.NONE, hidden);
            tensors.claim(
                    to + "ffn_down_exps.scale", from + "router.per_expert_scale", Transform.NONE, experts.count());
            tensors.claimWeight(to + "pre_ffw_norm_2", from + "pre_feedforward_layernorm_2", hidden);
            tensors.claimWeight(to + "post_ffw_norm_1", from + "post_feedforward_layernorm_1", hidden);
            tensors.claimWeight(to + "post_ffw_norm_2", from + "post_feedforward_layernorm_2", hidden);
        }
    }

    private void claimAttention(HfTensorMapper tensors, int layer, String to, String from) {
        long size = windowed.get(layer) ? shape.headSize() : fullHeadSize;
        tensors.claimWeight(to + "attn_q", from + "q_proj", size * shape.heads(), shape.hidden());
        tensors.claimWeight(to + "attn_q_norm", from + "q_norm", size);
        tensors.claimWeight(to + "attn_output", from + "o_proj", shape.hidden(), size * shape.heads());
        if (layer >= kvOwners) {
            tensors.drop(from + "k_");
            tensors.drop(from + "v_");
            return;
        }
        tensors.claimWeight(to + "attn_k", from + "k_proj", size * kvHeads(layer), shape.hidden());
        tensors.claimWeight(to + "attn_k_norm", from + "k_norm", size);
        if (windowed.get(layer) || !keysAreValues) {
            tensors.claimWeight(to + "attn_v", from + "v_proj", size * kvHeads(layer), shape.hidden());
        }
    }
}
