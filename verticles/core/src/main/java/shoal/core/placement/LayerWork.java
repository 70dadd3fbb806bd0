package shoal.core.placement;

import java.util.List;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.LayerWeights;

/** The work of a model's layers, in bytes of weights that a token passes. Only the tokens that are sampled pass the output head. */
public final class LayerWork {
    /** For a model whose weights are not known. All its layers count alike. */
    public static final LayerWork UNKNOWN = new LayerWork(new double[0], 0);

    private static final double ASSUMED_LAYER_BYTES = 100e6;

    /** The sum before each layer, and that of all. */
    private final double[] before;

    private final double headBytes;

    private LayerWork(double[] before, double headBytes) {
        this.before = before;
        this.headBytes = headBytes;
    }

    /** The last part has the output head, which is what it has beyond the usual layer. */
    public static LayerWork of(List<LayerWeights.Part> parts) {
        LayerWeights.Part last = parts.getLast();
        double usual = parts.stream()
                .mapToDouble(part -> (double) part.tokenBytes() / part.layers().count())
                .sorted()
                .toArray()[(parts.size() - 1) / 2];
        double head = Math.max(0, last.tokenBytes() - usual * last.layers().count());
        var before = new double[last.layers().last() + 2];
        for (LayerWeights.Part part : parts) {
            double each = Math.max(
                    1,
                    (part.tokenBytes() - (part == last ? head : 0))
                            / part.layers().count());
            for (int layer = part.layers().first(); layer <= part.layers().last(); layer++) {
                before[layer + 1] = before[layer] + each;
            }
        }
        return new LayerWork(before, head);
    }

    /** Without the output head. */
    public double bytes(LayerRange layers) {
        return layers.last() + 1 < before.length
                ? before[layers.last() + 1] - before[layers.first()]
                : ASSUMED_LAYER_BYTES * layers.count();
    }

    /** 0 unless these layers end the model. */
    public double headBytes(LayerRange layers) {
        return layers.last() + 2 == before.length ? headBytes : 0;
    }
}
