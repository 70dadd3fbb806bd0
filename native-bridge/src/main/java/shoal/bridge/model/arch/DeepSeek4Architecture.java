package shoal.bridge.model.arch;

import java.util.List;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.model.Architecture;
import shoal.bridge.model.MetadataKeys;
import shoal.bridge.model.ModelConfig;
import shoal.bridge.model.ModelLayout;
import shoal.bridge.model.Weights;
import shoal.codec.base.LayerRange;

/** DeepSeek V4: four residual streams with manifold-constrained hyper-connections, around {@link CompressedAttention} and experts. */
final class DeepSeek4Architecture implements Architecture {
    @Override
    public String name() {
        return "deepseek4";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        var layout = new ModelLayout.Builder(config)
                .streams(keys.bounded("hyper_connection.count", null, 2, 16))
                .idsUpTo(Experts.hashLayers(keys) - 1);
        for (int layer = 0; layer < config.layers(); layer++) {
            CompressedAttention.keep(layout, config, keys, layer);
        }
        return layout.build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        var attention = new CompressedAttention(stage, contextLength);
        stage.embed();
        for (Layer layer : stage.layers()) {
            connect(layer, "attn", attention::attend);
            connect(layer, "ffn", DeepSeek4Architecture::experts);
        }
        stage.head((head, x) -> head.normed(
                "output_norm",
                read(
                        head,
                        x,
                        mixes(head, "output_hc", x, x.width() / config.hidden()).getFirst())));
        return stage.build();
    }

    /** Runs a block on a mix of the streams, mixes the streams among themselves, and adds a share of the block's result to each. */
    private static void connect(Layer layer, String kind, Consumer<Layer> block) {
        int streams = layer.x.width() / layer.config.hidden();
        List<Slot> mixes = mixes(layer, "hc_" + kind, layer.x, streams, streams, streams * streams);
        layer.read(layer.normed(kind + "_norm", read(layer, layer.x, mixes.getFirst())));
        block.accept(layer);
        layer.add(new RowOp.Sinkhorn(
                mixes.getLast(),
                streams,
                layer.metadata.count("hyper_connection.sinkhorn_iterations"),
                epsilon(layer)));
        Slot mixed = layer.mix("streams", layer.x, mixes.getLast());
        layer.addTo(
                layer.mix(layer.x.name(), layer.delta, layer.apply(mixes.get(1), RowOp.Function.SIGMOID, 2, 0)), mixed);
    }

    private static List<Slot> mixes(Scope scope, String name, Slot x, int... widths) {
        List<Slot> mixes = scope.fused(name + "_fn", scope.normRuns(scope.join("streams", x), x.width()), widths);
        int all = IntStream.of(widths).sum();
        int first = 0;
        for (int i = 0; i < widths.length; i++) {
            scope.add(new RowOp.Affine(
                    mixes.get(i),
                    scope.weights.vectorPart(scope.tensor(name + "_scale.weight"), widths.length, i, 1),
                    scope.weights.vectorPart(scope.tensor(name + "_base.weight"), all, first, widths[i])));
            first += widths[i];
        }
        return mixes;
    }

    private static Slot read(Scope scope, Slot x, Slot logits) {
        return scope.mix("read", x, scope.apply(logits, RowOp.Function.SIGMOID, 1, epsilon(scope)));
    }

    private static float epsilon(Scope scope) {
        return scope.metadata.positive("hyper_connection.epsilon", null);
    }

    private static void experts(Layer layer) {
        // This bias routes the tokens of pictures only.
        layer.weights.ignore(layer.tensor("exp_probs_b_vl.bias"));
        float limit = layer.metadata.positiveOfLayer("swiglu_clamp_exp", layer.index(), Experts.NO_LIMIT);
        Slot choices = Experts.route(layer, layer.input(), Experts.rule(layer, Routing.Score.ROOT_OF_SOFTPLUS, true));
        Experts.run(layer, layer.input(), choices, Op.Gating.SILU, limit, layer.delta);
        if (Experts.sharedWidth(layer) == 0) {
            return;
        }
        if (layer.metadata.has("swiglu_clamp_shexp")) {
            limit = layer.metadata.positiveOfLayer("swiglu_clamp_shexp", layer.index(), Experts.NO_LIMIT);
        }
        Slot gate = layer.linear("ffn_gate_shexp", layer.input(), Experts.sharedWidth(layer));
        Slot up = layer.linear("ffn_up_shexp", layer.input(), gate.width());
        layer.gate(
                layer.apply(gate, RowOp.Function.CLAMP, Float.NEGATIVE_INFINITY, limit),
                layer.apply(up, RowOp.Function.CLAMP, -limit, limit),
                Op.Gating.SILU);
        layer.addTo(layer.delta, layer.linear("ffn_down_shexp", gate, layer.config.hidden()));
    }
}
