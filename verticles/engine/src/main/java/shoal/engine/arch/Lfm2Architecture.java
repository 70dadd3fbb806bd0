package shoal.engine.arch;

import static shoal.engine.model.ModelLayout.Builder.ATTENTION;

import java.util.List;
import java.util.function.IntPredicate;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** LFM2, dense or with experts: most layers have a short gated convolution in place of attention. */
record Lfm2Architecture(String name) implements Architecture {
    private static final String CONVOLUTION = "shortconv.conv";

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        return layout(config, keys, _ -> true);
    }

    static ModelLayout layout(ModelConfig config, MetadataKeys keys, IntPredicate hasWindow) {
        var layout = new ModelLayout.Builder(config);
        long taps = keys.bounded("shortconv.l_cache", null, 2, RecurrentBlock.MAX_TAPS);
        for (int layer = 0; layer < config.layers(); layer++) {
            int heads = LayerKinds.kvHeads(config, keys, layer);
            if (heads == 0) {
                layout.keep(CONVOLUTION, CachePart.state(layer, (taps - 1) * config.hidden()));
            } else {
                layout.keep(
                        ATTENTION,
                        CachePart.keysAndValues(
                                layer,
                                heads,
                                config.headSize(),
                                hasWindow.test(layer) ? LayerKinds.window(keys, 0) : 0));
            }
        }
        return layout.build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        stage.embed();

        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            if (LayerKinds.kvHeads(config, stage.metadata, layer.index()) == 0) {
                convolve(layer);
            } else {
                int window = layer.useOwnHeads().window();
                layer.project();
                layer.normHeads();
                layer.rope(rope);
                layer.attend(new Op.Scores(StageBlocks.usualScale(config), window, 0, null));
            }
            layer.addDelta();
            layer.norm("ffn_norm");
            if (config.experts() == 0) {
                layer.gated(Op.Gating.SILU);
            } else {
                Experts.afterDenseLayers(layer, Routing.Score.SIGMOID, true);
            }
            layer.addDelta();
        }
        stage.head((head, x) -> head.normed(head.has("output_norm") ? "output_norm" : "token_embd_norm", x));
        return stage.build();
    }

    static void convolve(Layer layer) {
        int hidden = layer.config.hidden();
        List<Slot> thirds = layer.fused("shortconv.in_proj", layer.input(), hidden, hidden, hidden);
        Slot mixed = layer.convolve(CONVOLUTION, layer.multiply(thirds.getLast(), thirds.getFirst()), 1);
        layer.linear("shortconv.out_proj", layer.multiply(mixed, thirds.get(1)), layer.delta);
    }
}
