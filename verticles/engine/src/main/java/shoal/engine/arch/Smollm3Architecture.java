package shoal.engine.arch;

import java.util.List;
import java.util.Map;
import java.util.Set;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.arch.CheckpointFamily.Trait;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/** SmolLM3: every fourth layer does not turn its queries and keys. */
final class Smollm3Architecture implements Convertible {
    private static final int LAYERS_PER_PLAIN_ONE = 4;

    private static final CheckpointFamily FAMILY = new CheckpointFamily(
            "SmolLM3",
            "smollm3",
            Map.of("smollm3", "SmolLM3ForCausalLM"),
            "silu",
            CheckpointFamily.PRE_NORMS,
            Set.of(Trait.INTERLEAVED_ROPE, Trait.UNROTATED_LAYERS),
            Map.of(
                    "max_position_embeddings",
                    32_768,
                    "num_key_value_heads",
                    4,
                    "rope_theta",
                    2e6,
                    "tie_word_embeddings",
                    true),
            null);

    @Override
    public List<CheckpointFamily> checkpoints() {
        return List.of(FAMILY);
    }

    @Override
    public String name() {
        return "smollm3";
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.NEIGHBOURS);
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
            boolean isTurned = (layer.index() + 1) % LAYERS_PER_PLAIN_ONE != 0;
            layer.requireRope(isTurned);
            if (isTurned) {
                layer.rope(rope);
            }
            layer.attend(Op.Scores.scaled(StageBlocks.usualScale(config)));
            layer.addDelta();
            layer.norm("ffn_norm");
            layer.gated(Op.Gating.SILU);
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
