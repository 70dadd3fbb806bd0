package shoal.engine.arch;

import java.util.List;
import java.util.Map;
import java.util.Set;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/**
 * Granite 3 and 4, dense or with experts: embedding, residual branches, scores and logits have factors of their own. The hybrids have
 * Mamba-2 in most layers, and no rope.
 */
record GraniteArchitecture(String name) implements Convertible {
    private static final CheckpointFamily MIXTURE = new CheckpointFamily(
            "Granite 3 MoE",
            "granitemoe",
            Map.of("granitemoe", "GraniteMoeForCausalLM"),
            "silu",
            CheckpointFamily.PRE_NORMS,
            Set.of(CheckpointFamily.Trait.INTERLEAVED_ROPE, CheckpointFamily.Trait.GRANITE_MIXTURE),
            Map.of(
                    "max_position_embeddings",
                    2_048,
                    "num_local_experts",
                    8,
                    "num_experts_per_tok",
                    2,
                    "attention_multiplier",
                    1,
                    "embedding_multiplier",
                    1,
                    "residual_multiplier",
                    1,
                    "logits_scaling",
                    1),
            null);

    private static final CheckpointFamily DENSE_4 = new CheckpointFamily(
            "Granite 4 without Mamba",
            "granite",
            Map.of("granitemoehybrid", "GraniteMoeHybridForCausalLM"),
            "silu",
            CheckpointFamily.PRE_NORMS,
            Set.of(CheckpointFamily.Trait.INTERLEAVED_ROPE, CheckpointFamily.Trait.GRANITE_4),
            MIXTURE.defaults(),
            null);

    @Override
    public List<CheckpointFamily> checkpoints() {
        return List.of(MIXTURE, DENSE_4);
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        var layout = new ModelLayout.Builder(config);
        for (int layer = 0; layer < config.layers(); layer++) {
            if (isMamba(config, keys, layer)) {
                RecurrentBlock.read(keys).keep(layout, layer);
            } else {
                int heads = LayerKinds.kvHeads(config, keys, layer);
                layout.keep(ModelLayout.Builder.ATTENTION, CachePart.keysAndValues(layer, heads, config.headSize(), 0));
            }
        }
        return layout.build();
    }

    private static boolean isMamba(ModelConfig config, MetadataKeys keys, int layer) {
        return LayerKinds.kvHeads(config, keys, layer) == 0;
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.NEIGHBOURS);
        MetadataKeys keys = MetadataKeys.of(weights.header());
        boolean turnsPositions = keys.flag("rope.scaling.finetuned", true);
        float residual = keys.positiveUnlessZero("residual_scale", 1f);
        Op.Scores scores = Op.Scores.scaled(keys.positiveUnlessZero("attention.scale", StageBlocks.usualScale(config)));
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        stage.embed(keys.positiveUnlessZero("embedding_scale", 1f));
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            if (isMamba(config, keys, layer.index())) {
                RecurrentBlock.read(keys).mamba(layer);
            } else {
                layer.useOwnHeads();
                layer.project();
                if (turnsPositions) {
                    layer.rope(rope);
                }
                layer.attend(scores);
            }
            layer.scaleDelta(residual);
            layer.addDelta();
            layer.norm("ffn_norm");
            if (config.experts() == 0) {
                layer.gated(Op.Gating.SILU);
            } else {
                Experts.bySoftmax(layer, Op.Gating.SILU, true);
                Experts.addShared(
                        layer, keys.bounded("expert_shared_feed_forward_length", 0, 0, ModelConfig.MAX_FEED_FORWARD));
            }
            layer.scaleDelta(residual);
            layer.addDelta();
        }
        stage.head();
        stage.scaleLogits(1f / keys.positive("logit_scale", 1f));
        return stage.build();
    }
}
