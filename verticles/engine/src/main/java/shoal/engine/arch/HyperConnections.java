package shoal.engine.arch;

import java.util.List;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.engine.model.MetadataKeys;

/** Manifold-constrained hyper-connections (Xie et al. 2025): a layer's blocks read and write several residual streams. */
final class HyperConnections {
    private HyperConnections() {}

    static int streams(MetadataKeys keys) {
        return keys.bounded("hyper_connection.count", null, 2, 16);
    }

    /** Mixes the streams into one, by the tensors whose names begin so. */
    static Slot join(Scope scope, String name, Slot x) {
        return read(
                scope,
                x,
                mixes(scope, name, x, x.width() / scope.config.hidden()).getFirst());
    }

    /** Runs a block on a mix of the streams, mixes the streams among themselves, and adds a share of the block's result to each. */
    static void connect(Layer layer, String kind, Consumer<Layer> block) {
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
}
