package shoal.engine.arch;

import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.TensorPlaces;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/**
 * Attention in place of a residual sum. The layers form blocks, and x is the sum within the present one. A layer reads a mean of the
 * embedding, of each earlier block's sum and of x, all normalised, weighted by the softmax of their products with a learned query.
 */
final class AttentionResiduals {
    /** The publisher's code does not take this one from the model's settings. */
    private static final float EPSILON = 1e-6f;

    private static final int MOST_BLOCKS = 32;

    private final StageBlocks stage;
    private final int hidden;
    private final int size;

    AttentionResiduals(StageBlocks stage) {
        this.stage = stage;
        hidden = stage.config.hidden();
        size = blockSize(stage.metadata);
    }

    static int blockSize(MetadataKeys keys) {
        int least = Math.ceilDiv(TensorPlaces.layerCount(keys.header()), MOST_BLOCKS);
        return keys.bounded("attn_res.block_size", null, least, LayerRange.MAX_LAYERS);
    }

    /** The first source is the token's embedding, so each stage learns the tokens. */
    static void carry(ModelLayout.Builder layout, ModelConfig config, MetadataKeys keys) {
        int size = blockSize(keys);
        for (int block = 0; block * size < config.layers(); block++) {
            layout.carry(new ModelLayout.Carried(
                    nameOf(block), config.hidden(), block == 0 ? 0 : block * size + 1, config.layers(), false));
        }
    }

    private static String nameOf(int block) {
        return "before block " + block;
    }

    /** What x was when the block of this layer began. */
    Slot before(int layer) {
        return stage.slot(nameOf(layer / size), hidden);
    }

    /** The sums that the blocks beginning in first..end-1 have found, and then x. */
    List<Slot> sources(int first, int end) {
        return Stream.concat(
                        IntStream.range(first, end)
                                .filter(layer -> layer % size == 0)
                                .mapToObj(this::before),
                        Stream.of(stage.x))
                .toList();
    }

    /** Adds a layer's first result to x. A layer that begins a block puts x aside first. */
    void add(Layer layer, Slot result) {
        if (layer.index() % size == 0) {
            layer.join(before(layer.index()).name(), layer.x);
            layer.join(layer.x.name(), result);
        } else {
            layer.addTo(layer.x, result);
        }
    }

    /** @param end the first layer that has not added to x yet */
    Slot read(Scope scope, String query, int rows, int row, int end) {
        return mix(
                scope, "mixed", scope.weights.row(scope.tensor(query + ".weight"), rows, hidden, row), sources(0, end));
    }

    Slot mix(Scope scope, String purpose, float[] query, List<Slot> sources) {
        int count = sources.size();
        Slot normed = scope.slot("source", hidden);
        var scores = new RowOp.Columns[count];
        for (int i = 0; i < count; i++) {
            scores[i] = RowOp.Columns.all(scope.slot("score " + i, 1));
            scope.add(new Op.RmsNorm(sources.get(i), query, EPSILON, normed));
            scope.add(new RowOp.SumRuns(normed, scores[i].slot()));
        }
        // Without iterations, Sinkhorn is the softmax of each row of a square.
        Slot shares = scope.scale(scope.gather("shares", count, scores), 1 / Math.sqrt(hidden));
        scope.add(new RowOp.Sinkhorn(shares, count, 0, 0));
        Slot sum = scope.slot(purpose, hidden);
        float[] ones = Scope.filled(hidden, 1);
        for (int i = 0; i < count; i++) {
            Slot term = i == 0 ? sum : normed;
            scope.add(new Op.RmsNorm(sources.get(i), ones, EPSILON, term));
            scope.multiply(term, scope.columns("share", shares, i, 1));
            if (i > 0) {
                scope.addTo(sum, term);
            }
        }
        return sum;
    }
}
