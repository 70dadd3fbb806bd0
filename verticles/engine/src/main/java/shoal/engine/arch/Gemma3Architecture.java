package shoal.engine.arch;

import java.util.List;
import java.util.Map;
import java.util.Set;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.arch.CheckpointFamily.Trait;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/**
 * Gemma 3: as Gemma 2 with norms of query and key heads instead of soft caps; five windowed layers, rotated by a base
 * of their own, then one that sees all.
 */
final class Gemma3Architecture implements Convertible {
    private static final int LAYERS_PER_WHOLE_ONE = 6;
    private static final float NEAR_ROPE_BASE = 10_000f;

    /** The 27 B model scales scores by hidden / heads instead of the head size, and no key says so. */
    private static final int LAYERS_OF_27B = 62;

    private static final CheckpointFamily GEMMA3 = new CheckpointFamily(
            "Gemma 3",
            "gemma3",
            Map.of("gemma3_text", "Gemma3ForCausalLM", "gemma3", "Gemma3ForConditionalGeneration"),
            "gelu_pytorch_tanh",
            Map.of(
                    "attn_norm",
                    "input_layernorm",
                    "post_attention_norm",
                    "post_attention_layernorm",
                    "ffn_norm",
                    "pre_feedforward_layernorm",
                    "post_ffw_norm",
                    "post_feedforward_layernorm"),
            Set.of(Trait.QK_NORM, Trait.ZERO_CENTRED_NORMS),
            Map.of(
                    "vocab_size",
                    262_208,
                    "num_attention_heads",
                    8,
                    "num_key_value_heads",
                    4,
                    "head_dim",
                    256,
                    "query_pre_attn_scalar",
                    256,
                    "max_position_embeddings",
                    131_072,
                    "sliding_window",
                    4_096,
                    "rope_theta",
                    1_000_000,
                    "rope_local_base_freq",
                    10_000,
                    "tie_word_embeddings",
                    true),
            new CheckpointFamily.LocalAttention(LAYERS_PER_WHOLE_ONE, Gemma3Architecture::queryScalar));

    private static double queryScalar(ModelConfig config) {
        return config.layers() == LAYERS_OF_27B ? (double) config.hidden() / config.heads() : config.headSize();
    }

    @Override
    public List<CheckpointFamily> checkpoints() {
        return List.of(GEMMA3);
    }

    @Override
    public String name() {
        return "gemma3";
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        MetadataKeys keys = MetadataKeys.of(weights.header());
        RopeTable nearRope =
                Ropes.plain(config, keys.positive("rope.freq_base_swa", NEAR_ROPE_BASE), RopeTable.Pairing.HALVES);
        int window = keys.bounded("attention.sliding_window", 0, 0, ModelConfig.MAX_CONTEXT);
        float scale = (float) (1 / Math.sqrt(queryScalar(config)));
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        stage.embed((float) Math.sqrt(config.hidden()));
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
            layer.normHeads();
            boolean windowed = window > 0 && (layer.index() + 1) % LAYERS_PER_WHOLE_ONE != 0;
            layer.rope(windowed ? nearRope : rope);
            layer.attend(new Op.Scores(scale, windowed ? window : 0, 0, null));
            layer.normDelta("post_attention_norm");
            layer.addDelta();
            layer.norm("ffn_norm");
            layer.gated(Op.Gating.GELU);
            layer.normDelta("post_ffw_norm");
            layer.addDelta();
        }
        stage.head();
        stage.capLogits(keys.positiveUnlessZero("final_logit_softcapping", 0f));
        return stage.build();
    }
}
