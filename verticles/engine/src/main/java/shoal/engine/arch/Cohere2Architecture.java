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

/** Command R7B and Command A: attention and feed-forward read the same norm. Only the layers with a window have rope. */
final class Cohere2Architecture implements Architecture {
    @Override
    public String name() {
        return "cohere2";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        return LayerKinds.withWindows(config, keys, LayerKinds.window(keys, null), 4);
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.LAYER);
        RopeTable rope = Ropes.ofWindows(config, weights, contextLength, RopeTable.Pairing.NEIGHBOURS);
        stage.embed();
        for (Layer layer : stage.layers()) {
            int window = layer.useOwnHeads().window();
            layer.norm("attn_norm");
            layer.project();
            if (window > 0) {
                layer.rope(rope);
            }
            layer.attend(new Op.Scores(StageBlocks.usualScale(config), window, 0, null));
            layer.addDelta();
            layer.gated(Op.Gating.SILU);
            layer.addDelta();
        }
        stage.head();
        stage.scaleLogits(stage.metadata.positiveUnlessZero("logit_scale", 1f));
        return stage.build();
    }
}
