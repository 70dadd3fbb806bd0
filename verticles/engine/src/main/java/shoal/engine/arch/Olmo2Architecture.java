package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** OLMo 2 and 3: norms come after each block. OLMo 3 has a window, without rope scaling, in three of four layers. */
final class Olmo2Architecture implements Architecture {
    @Override
    public String name() {
        return "olmo2";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        return LayerKinds.withWindows(config, keys, LayerKinds.window(keys, 0), 4);
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        RopeTable nearRope = Ropes.plain(config, config.ropeBase(), RopeTable.Pairing.HALVES);
        stage.embed();
        for (Layer layer : stage.layers()) {
            int window = layer.useOwnHeads().window();
            layer.project();
            layer.normProjections();
            layer.rope(window > 0 ? nearRope : rope);
            layer.attend(new Op.Scores(StageBlocks.usualScale(config), window, 0, null));
            layer.normDelta("post_attention_norm");
            layer.addDelta();
            layer.gated(Op.Gating.SILU);
            layer.normDelta("post_ffw_norm");
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
