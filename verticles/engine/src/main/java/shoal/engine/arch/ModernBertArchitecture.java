package shoal.engine.arch;

import java.util.List;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/** ModernBERT: a norm before each block, rope, a gated feed-forward block, and a window in two of three layers. */
final class ModernBertArchitecture implements Architecture {
    @Override
    public String name() {
        return "modern-bert";
    }

    @Override
    public boolean isEncoder() {
        return true;
    }

    /** The function that a key names as transformers does, or else the exact GELU. */
    static Op activation(MetadataKeys keys, String key, Slot values) {
        return switch (keys.text(key)) {
            case null -> new Op.ErfGelu(values);
            case "gelu" -> new Op.ErfGelu(values);
            case "gelu_new", "gelu_pytorch_tanh" -> new Op.Gelu(values);
            case "silu", "swish" -> new RowOp.Apply(values, RowOp.Function.SILU, 1, 0);
            case String other ->
                throw new MalformedException(
                        keys.name(key) + " is " + other + ", supported are gelu, gelu_new and silu");
        };
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.LAYER);
        MetadataKeys keys = stage.metadata;
        int window = LayerKinds.window(keys, 0);
        int period = keys.bounded("attention.sliding_window_pattern", 3, 1, LayerRange.MAX_LAYERS);
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        RopeTable nearRope =
                Ropes.plain(config, keys.positive("rope.freq_base_swa", 10_000f), RopeTable.Pairing.HALVES);
        stage.embedWithTypes(false);
        for (Layer layer : stage.layers()) {
            boolean isNear = window > 0 && layer.index() % period != 0;
            if (layer.index() > 0) {
                layer.norm("attn_norm");
            }
            layer.project();
            layer.rope(isNear ? nearRope : rope);
            layer.attend(new Op.Scores(StageBlocks.usualScale(config), isNear ? window : 0, 0, null));
            layer.addDelta();
            layer.norm("ffn_norm");
            List<Slot> halves = layer.fused("ffn_up", layer.input(), layer.denseWidth(), layer.denseWidth());
            layer.add(activation(keys, "hidden_activation", halves.getFirst()));
            layer.linear("ffn_down", layer.multiply(halves.getFirst(), halves.getLast()), layer.delta);
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
