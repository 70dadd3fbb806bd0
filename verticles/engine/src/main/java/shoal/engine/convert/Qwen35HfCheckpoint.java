package shoal.engine.convert;

import java.io.IOException;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.function.LongUnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.MetadataValue;
import shoal.engine.convert.HfTensorMapper.Transform;
import shoal.engine.model.ModelConfig;

/** A checkpoint of Qwen 3.5, dense or with experts, with its draft block. */
final class Qwen35HfCheckpoint implements HfCheckpoint {
    private static final String TITLE = "Qwen 3.5";
    private static final Map<String, Object> DEFAULTS = Map.of("head_dim", 256, "max_position_embeddings", 32_768);
    private static final List<Integer> SECTIONS = List.of(11, 11, 10, 0);

    private final HfCheckpointFolder folder;
    private final JsonValue root;
    private final JsonValue text;
    private final DecoderDimensions shape;
    private final @Nullable HfExpertTensors experts;
    private final BitSet recurrent;
    private final int interval;
    private final int keyHeads;
    private final int valueHeads;
    private final int keySize;
    private final int valueSize;
    private final int taps;
    private final int drafts;

    static boolean describes(JsonValue root) {
        return HfConfigConverter.isNamed(
                root, "Qwen3_5(Moe)?For(CausalLM|ConditionalGeneration)", "qwen3_5(_moe)?(_text)?");
    }

    Qwen35HfCheckpoint(HfCheckpointFolder folder, JsonValue root) {
        this.folder = folder;
        this.root = root;
        text = root.get("text_config").or(root).withDefaults(DEFAULTS);
        HfConfigConverter.requireUnquantised(root);
        HfConfigConverter.requireActivation(text, "silu", TITLE);
        experts = text.get("num_experts").isPresent() ? HfExpertTensors.read(text, "num_experts_per_tok") : null;
        shape = DecoderDimensions.read(
                text, text.get(experts == null ? "intermediate_size" : "shared_expert_intermediate_size"));
        interval = text.get("full_attention_interval").integer(1, LayerRange.MAX_LAYERS, 4);
        recurrent = shape.layersOfType(text, "linear_attention", interval);
        keyHeads = text.get("linear_num_key_heads").integer(1, ModelConfig.MAX_HEADS, 16);
        valueHeads = text.get("linear_num_value_heads").integer(keyHeads, ModelConfig.MAX_HEADS, 32);
        keySize = text.get("linear_key_head_dim").integer(1, 4_096, 128);
        valueSize = text.get("linear_value_head_dim").integer(1, 4_096, 128);
        taps = text.get("linear_conv_kernel_dim").integer(2, 64, 4);
        drafts = Math.min(1, text.get("mtp_num_hidden_layers").integer(0, LayerRange.MAX_LAYERS, 0));
    }

    @Override
    public SequencedMap<String, MetadataValue> metadata() throws IOException {
        var keys = GgufArchitectureMetadata.ofModel(experts == null ? "qwen35" : "qwen35moe");
        var rope = new RopeConfig(text);
        shape.writeTo(keys, rope.contextLength());
        rope.writeTo(keys);
        keys.putInt(
                "rope.dimension_count", (int) (shape.headSize() * rope.share().positive(0.25)));
        List<JsonValue> sections = rope.parameter("mrope_section").elements();
        keys.putInts(
                "rope.dimension_sections",
                SECTIONS.size(),
                i -> i < sections.size() ? sections.get(i).integer(0, ModelConfig.MAX_HIDDEN) : SECTIONS.get(i));
        keys.putInt("block_count", shape.layers() + drafts);
        keys.putInt("nextn_predict_layers", drafts);
        keys.putInt("full_attention_interval", interval);
        keys.putInts("attention.recurrent_layers", shape.layers() + drafts, layer -> recurrent.get(layer) ? 1 : 0);
        keys.putInt("ssm.conv_kernel", taps);
        keys.putInt("ssm.state_size", keySize);
        keys.putInt("ssm.group_count", keyHeads);
        keys.putInt("ssm.time_step_rank", valueHeads);
        keys.putInt("ssm.inner_size", valueHeads * valueSize);
        if (experts != null) {
            experts.writeTo(keys);
            keys.putInt("expert_shared_feed_forward_length", shape.feedForward());
        }
        keys.check();
        keys.metadata().putAll(TokenizerMetadata.read(folder, shape.vocabulary(), this::setting));
        return keys.metadata();
    }

    private JsonValue setting(String key) {
        return root.get(key).or(text.get(key));
    }

    @Override
    public HfTensorMapper tensors(Safetensors stored) {
        var tensors = new HfTensorMapper(stored, HfTensorMapper::isIgnored, shape.headSize(), List.of());
        int hidden = shape.hidden();
        tensors.claimEnds(setting("tie_word_embeddings").flag(false), shape.vocabulary(), shape.hidden());
        claimNorm(tensors, "output_norm", "norm", hidden);
        for (int layer = 0; layer < shape.layers(); layer++) {
            claimLayer(tensors, layer, "layers." + layer + ".");
        }
        // Fine-tunes often keep the draft block's setting but not its weights.
        if (drafts > 0 && tensors.has("mtp.fc.weight")) {
            String to = "blk." + shape.layers() + ".nextn.";
            claimLayer(tensors, shape.layers(), "mtp.layers.0.");
            tensors.claimWeight(to + "eh_proj", "mtp.fc", hidden, 2L * hidden);
            claimNorm(tensors, to + "enorm", "mtp.pre_fc_norm_embedding", hidden);
            claimNorm(tensors, to + "hnorm", "mtp.pre_fc_norm_hidden", hidden);
            claimNorm(tensors, to + "shared_head_norm", "mtp.norm", hidden);
        }
        tensors.drop("mtp.");
        tensors.requireAllClaimed(TITLE);
        return tensors;
    }

    private void claimLayer(HfTensorMapper tensors, int layer, String from) {
        String to = "blk." + layer + ".";
        int hidden = shape.hidden();
        claimNorm(tensors, to + "attn_norm", from + "input_layernorm", hidden);
        claimNorm(tensors, to + "post_attention_norm", from + "post_attention_layernorm", hidden);
        if (recurrent.get(layer)) {
            claimDeltaNet(tensors, to, from + "linear_attn.");
        } else {
            claimAttention(tensors, to, from + "self_attn.");
        }
        if (experts == null) {
            shape.claimFeedForward(tensors, to, "", from + "mlp.", shape.feedForward());
        } else {
            experts.claim(tensors, to, from + "mlp.experts.", hidden);
            tensors.claimWeight(to + "ffn_gate_inp", from + "mlp.gate", experts.count(), hidden);
            tensors.claimInOrder(
                    to + "ffn_gate_inp_shexp.weight",
                    from + "mlp.shared_expert_gate.weight",
                    Transform.NONE,
                    new HfTensorMapper.Order(hidden, run -> run),
                    1,
                    hidden);
            shape.claimFeedForward(tensors, to, "_shexp", from + "mlp.shared_expert.", shape.feedForward());
        }
    }

    private void claimAttention(HfTensorMapper tensors, String to, String from) {
        long size = shape.headSize();
        tensors.claimWeight(to + "attn_q", from + "q_proj", 2 * size * shape.heads(), shape.hidden());
        tensors.claimWeight(to + "attn_k", from + "k_proj", size * shape.kvHeads(), shape.hidden());
        tensors.claimWeight(to + "attn_v", from + "v_proj", size * shape.kvHeads(), shape.hidden());
        tensors.claimWeight(to + "attn_output", from + "o_proj", shape.hidden(), size * shape.heads());
        claimNorm(tensors, to + "attn_q_norm", from + "q_norm", size);
        claimNorm(tensors, to + "attn_k_norm", from + "k_norm", size);
    }

    private void claimDeltaNet(HfTensorMapper tensors, String to, String from) {
        int hidden = shape.hidden();
        int front = 2 * keyHeads * keySize;
        int inner = valueHeads * valueSize;
        Transform same = Transform.NONE;
        tensors.claimInOrder(
                to + "attn_qkv.weight",
                from + "in_proj_qkv.weight",
                same,
                tiled(hidden, front, valueSize),
                front + inner,
                hidden);
        tensors.claimInOrder(
                to + "ssm_conv1d.weight",
                from + "conv1d.weight",
                same,
                tiled(taps, front, valueSize),
                front + inner,
                1,
                taps);
        tensors.claimInOrder(
                to + "attn_gate.weight", from + "in_proj_z.weight", same, tiled(hidden, 0, valueSize), inner, hidden);
        tensors.claimInOrder(
                to + "ssm_beta.weight", from + "in_proj_b.weight", same, tiled(hidden, 0, 1), valueHeads, hidden);
        tensors.claimInOrder(
                to + "ssm_alpha.weight", from + "in_proj_a.weight", same, tiled(hidden, 0, 1), valueHeads, hidden);
        tensors.claimInOrder(to + "ssm_a", from + "A_log", Transform.NEGATED_EXP, tiled(1, 0, 1), valueHeads);
        tensors.claimInOrder(to + "ssm_dt.bias", from + "dt_bias", same, tiled(1, 0, 1), valueHeads);
        tensors.claimInOrder(
                to + "ssm_out.weight", from + "out_proj.weight", same, tiled(valueSize, 0, 1), hidden, inner);
        tensors.claimWeight(to + "ssm_norm", from + "norm", valueSize);
    }

    /**
     * The checkpoint has the value heads of one key head together. In GGUF, value head h belongs to key head h mod their number.
     *
     * @param front runs before the first value head
     */
    static LongUnaryOperator tiled(int keyHeads, int valueHeads, int front, int runsPerHead) {
        return index -> {
            long head = Math.max(0, index - front) / runsPerHead % valueHeads;
            long stored = head % keyHeads * (valueHeads / keyHeads) + head / keyHeads;
            return index + (stored - head) * runsPerHead;
        };
    }

    private HfTensorMapper.Order tiled(int run, int front, int runsPerHead) {
        return new HfTensorMapper.Order(run, tiled(keyHeads, valueHeads, front, runsPerHead));
    }

    private static void claimNorm(HfTensorMapper tensors, String to, String from, long size) {
        tensors.claim(to + ".weight", from + ".weight", Transform.ADD_ONE, size);
    }
}
