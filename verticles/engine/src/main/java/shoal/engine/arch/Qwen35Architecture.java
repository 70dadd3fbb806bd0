package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** Qwen 3.5 to 3.8 and Qwen3-Next: Gated DeltaNet, and gated attention in every fourth layer. */
record Qwen35Architecture(String name) implements Architecture {
    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        var layout = QwenPositions.layout(config, keys).draftBlock(keys);
        var recurrent = RecurrentBlock.read(keys);
        for (int layer = 0; layer < layout.blocks(); layer++) {
            if (isRecurrent(config, keys, layer)) {
                recurrent.keep(layout, layer);
            } else {
                layout.attention(layer);
            }
        }
        return layout.build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        var recurrent = RecurrentBlock.read(stage.metadata);
        stage.embed();
        var positions = QwenPositions.of(stage, contextLength);
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            if (isRecurrent(config, stage.metadata, layer.index())) {
                recurrent.deltaNet(layer, name.equals("qwen3next"), RowOp.Function.SILU);
            } else {
                gatedAttention(layer, positions, () -> {
                    layer.store();
                    layer.add(layer.attention(Op.Scores.scaled(StageBlocks.usualScale(config))));
                });
            }
            layer.addDelta();
            layer.norm("post_attention_norm");
            if (config.experts() == 0) {
                layer.gated(Op.Gating.SILU);
            } else {
                Experts.bySoftmax(layer, Op.Gating.SILU, true);
                Experts.addGatedShared(layer);
            }
            layer.addDelta();
            positions.addDeepstack(layer);
        }
        stage.head();
        return stage.build();
    }

    static boolean isRecurrent(ModelConfig config, MetadataKeys keys, int layer) {
        int interval = keys.bounded("full_attention_interval", 4, 1, LayerRange.MAX_LAYERS);
        return layer < config.layers()
                && keys.ofLayer("attention.recurrent_layers", layer, (layer + 1) % interval, 0, 1) != 0;
    }

    /** Each head's query comes with a gate for its result. @param attend adds what fills {@link Layer#attended} */
    static void gatedAttention(Layer layer, QwenPositions positions, Runnable attend) {
        int heads = layer.config.heads();
        int size = layer.config.headSize();
        Slot both = layer.slot("queries and gates", 2 * heads * size);
        layer.project(both);
        layer.gather(layer.queries().name(), heads, Scope.ofHeads(both, heads, 0, size));
        layer.normHeads();
        positions.rotate(layer);
        attend.run();
        Slot gates = layer.gather("attn_gate", heads, Scope.ofHeads(both, heads, size, size));
        layer.linear(
                "attn_output",
                layer.multiply(layer.attended(), layer.apply(gates, RowOp.Function.SIGMOID)),
                layer.delta);
    }
}
