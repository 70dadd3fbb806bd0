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

/** Qwen 3: queries and keys are normed head by head before they are turned. */
final class Qwen3Architecture implements Convertible {
    private static final CheckpointFamily QWEN3 = new CheckpointFamily(
            "Qwen 3",
            "qwen3",
            Map.of("qwen3", "Qwen3ForCausalLM"),
            "silu",
            CheckpointFamily.PRE_NORMS,
            Set.of(Trait.QK_NORM),
            Map.of("max_position_embeddings", 32_768, "max_window_layers", 28, "head_dim", 128),
            null);

    @Override
    public List<CheckpointFamily> checkpoints() {
        return List.of(QWEN3);
    }

    @Override
    public String name() {
        return "qwen3";
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
            layer.normHeads();
            layer.rope(rope);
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
