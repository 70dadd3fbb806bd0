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

/** Qwen 2 and 2.5: biases on queries, keys and values. */
record Qwen2Architecture(String name) implements Convertible {
    private static final CheckpointFamily QWEN2 = new CheckpointFamily(
            "Qwen 2",
            "qwen2",
            Map.of("qwen2", "Qwen2ForCausalLM"),
            "silu",
            CheckpointFamily.PRE_NORMS,
            Set.of(Trait.QKV_BIAS),
            Map.of("max_position_embeddings", 32_768, "max_window_layers", 28),
            null);

    @Override
    public List<CheckpointFamily> checkpoints() {
        return List.of(QWEN2);
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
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
