package shoal.engine.arch;

import static shoal.engine.model.ModelLayout.Builder.ATTENTION;

import java.util.List;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** Qwen 3.8 Flash-Next: Qwen 3.5 with four gated residual streams, attention to chosen blocks, and an {@link NgramEmbedding}. */
final class Qwen4Architecture implements Architecture {
    private static final String RANK = "hyper_connection.low_rank";
    private static final String INDEX = "index";
    private static final String OPEN_BLOCK = "open block";

    @Override
    public String name() {
        return "qwen4exp";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        int streams = keys.bounded("hyper_connection.count", null, 2, 16);
        var layout = new ModelLayout.Builder(config).streams(streams);
        for (int layer = 0; layer < config.layers(); layer++) {
            if (layer == NgramEmbedding.layer(config, keys)) {
                NgramEmbedding.keep(layout, keys, layer, streams * config.hidden());
            }
            if (Qwen35Architecture.isRecurrent(config, keys, layer)) {
                RecurrentBlock.read(keys).keep(layout, layer);
            } else {
                int ratio = LayerKinds.compressRatio(keys, layer);
                int size = keys.size("attention.indexer.key_length");
                layout.keep(ATTENTION, CachePart.rows(layer, 2 * config.kvHeads() * config.headSize(), 1, 0))
                        .keep(INDEX, CachePart.rows(layer, size, ratio, 0))
                        .keep(OPEN_BLOCK, CachePart.state(layer, (long) ratio * size));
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
            if (layer.index() == NgramEmbedding.layer(config, stage.metadata)) {
                NgramEmbedding.add(layer);
            }
            connect(layer, "hc_attn", () -> {
                if (Qwen35Architecture.isRecurrent(config, stage.metadata, layer.index())) {
                    recurrent.deltaNet(layer, false, RowOp.Function.SIGMOID);
                } else {
                    Qwen35Architecture.gatedAttention(layer, positions, () -> attendToBlocks(layer, positions.table()));
                }
            });
            connect(layer, "hc_ffn", () -> {
                Experts.bySoftmax(layer, Op.Gating.SILU, true);
                Experts.addGatedShared(layer);
            });
        }
        stage.head((head, x) -> {
            Slot normed = head.normGroups("output_hc_norm", head.join("streams", x), config.hidden());
            return read(head, "output_hc", normed, head.linear("output_hc_down", normed, head.metadata.size(RANK)));
        });
        return stage.build();
    }

    /** Runs a block on a gated mean of the streams, and adds a share of its result to each. */
    private static void connect(Layer layer, String name, Runnable block) {
        int streams = layer.x.width() / layer.config.hidden();
        Slot normed = layer.normGroups(name + "_norm", layer.join("streams", layer.x), layer.config.hidden());
        List<Slot> thin = layer.pair(
                name + "_down_inject", normed, name + "_down", layer.metadata.size(RANK), name + "_inject", streams);
        layer.read(read(layer, name, normed, thin.getFirst()));
        block.run();
        Slot shares = layer.apply(layer.scale(thin.getLast(), 1.0 / streams), RowOp.Function.SIGMOID, 2, 0);
        layer.addTo(layer.x, layer.mix("streams", layer.delta, shares));
    }

    private static Slot read(Scope scope, String name, Slot normed, Slot thin) {
        scope.apply(scope.scale(thin, (double) scope.config.hidden() / normed.width()), RowOp.Function.SILU);
        Slot gates = scope.linear(name + "_up", thin, scope.slot("stream gates", normed.width()));
        return scope.meanOfStreams(scope.multiply(normed, scope.apply(gates, RowOp.Function.SIGMOID)));
    }

    private static void attendToBlocks(Layer layer, RopeTable rope) {
        ModelConfig config = layer.config;
        MetadataKeys keys = layer.metadata;
        int ratio = LayerKinds.compressRatio(keys, layer.index());
        int size = keys.size("attention.indexer.key_length");
        Slot queries = layer.linear("indexer.q_proj", layer.input(), keys.count("attention.indexer.head_count") * size);
        Slot mean = layer.slot("block key", size);
        layer.add(new CacheOp.Compress(
                layer.part(OPEN_BLOCK), layer.linear("indexer.k_proj", layer.input(), size), null, ratio, mean));
        layer.add(new RowOp.Rotate(layer.normRuns("indexer.k_norm", mean, size), size, 0, rope, 1 - ratio, null));
        layer.add(new CacheOp.StoreRows(layer.part(INDEX), mean));
        layer.add(new RowOp.Rotate(layer.normRuns("indexer.q_norm", queries, size), size, 0, rope, 0, null));
        Slot selected = layer.slot(
                "selected", keys.bounded("attention.indexer.top_k", null, ratio, ModelConfig.MAX_HIDDEN) / ratio);
        layer.add(new CacheOp.SelectBlocks(layer.part(INDEX), queries, null, selected));
        int part = layer.part(ATTENTION);
        layer.add(new CacheOp.StoreRows(part, layer.join("cached", layer.keys(), layer.values())));
        layer.add(new CacheOp.AttendRows(
                part,
                layer.queries(),
                config.heads(),
                config.kvHeads(),
                layer.keys().width(),
                Op.Scores.scaled(StageBlocks.usualScale(config)),
                new CacheOp.Blocks(part, ratio, selected),
                layer.attended()));
    }
}
