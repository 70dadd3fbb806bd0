package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** Flint: sinks, rope only in the layers with a window, and DeepSeek's experts. */
final class FlintArchitecture implements Architecture {
    @Override
    public String name() {
        return "flint";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        return LayerKinds.withWindows(config, keys, LayerKinds.window(keys, null), 4);
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        stage.embed();
        for (Layer layer : stage.layers()) {
            int window = layer.useOwnHeads().window();
            layer.norm("attn_norm");
            layer.project();
            layer.normHeads();
            if (stage.metadata.ofLayer("attention.rope_pattern", layer.index(), Math.min(1, window), 0, 1) == 1) {
                layer.rope(rope);
            }
            layer.attend(new Op.Scores(StageBlocks.usualScale(config), window, 0, layer.sinks()));
            layer.addDelta();
            layer.norm("ffn_norm");
            Experts.afterDenseLayers(layer, Routing.Score.SIGMOID, true);
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
