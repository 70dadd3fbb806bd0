package shoal.codec.gguf;

import java.util.List;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;

/**
 * Layers that each token passes several times before it goes on. A cut between them would be crossed in both directions, so one stage
 * has them all.
 */
public record LayerLoop(LayerRange layers, int passes) {
    private static final int MOST_PASSES = 16;

    /** Null for a model without one. A vocabulary file will do. */
    public static @Nullable LayerLoop of(Gguf model) {
        String prefix = model.architecture() + ".loop.";
        if (!model.metadata().containsKey(prefix + "count")) {
            return null;
        }
        int count = TensorPlaces.layerCount(model);
        int passes = bounded(model, prefix + "count", 1, MOST_PASSES);
        int start = bounded(model, prefix + "start", 1, count - 1);
        int end = bounded(model, prefix + "end", start + 1, count);
        return passes == 1 ? null : new LayerLoop(new LayerRange(start, end - 1), passes);
    }

    private static int bounded(Gguf model, String key, int least, int most) {
        int value = model.requiredInt(key);
        if (value < least || value > most) {
            throw new MalformedException(key + " is " + value + ", allowed " + least + ".." + most);
        }
        return value;
    }

    /** How often a token passes each layer. */
    public static IntUnaryOperator passesOf(Gguf model) {
        LayerLoop loop = of(model);
        return layer -> loop != null && loop.layers.contains(layer) ? loop.passes : 1;
    }

    /** The finest cut: single layers, and the loop as a whole. */
    public static List<LayerRange> units(Gguf model) {
        LayerLoop loop = of(model);
        return IntStream.range(0, TensorPlaces.layerCount(model))
                .mapToObj(layer ->
                        loop != null && loop.layers.contains(layer) ? loop.layers : new LayerRange(layer, layer))
                .distinct()
                .toList();
    }

    /** So many stages with equally many {@link #units}. */
    public static List<LayerRange> evenCut(Gguf model, int stages) {
        List<LayerRange> units = units(model);
        Bounds.requireRange("the number of stages", stages, 1, units.size());
        return IntStream.range(0, stages)
                .mapToObj(i -> new LayerRange(
                        units.get(units.size() * i / stages).first(),
                        units.get(units.size() * (i + 1) / stages - 1).last()))
                .toList();
    }

    /** @throws MalformedException if a stage of these layers would have a part of the model's loop */
    public static void requireWhole(Gguf model, LayerRange stage) {
        if (of(model) instanceof LayerLoop loop
                && !stage.contains(loop.layers)
                && (loop.layers.contains(stage.first()) || loop.layers.contains(stage.last()))) {
            throw new MalformedException(
                    "layers " + stage + " cannot be a stage, since " + loop + ". Cut before or behind those");
        }
    }

    @Override
    public String toString() {
        return "each token passes layers " + layers + " " + passes + " times, so one machine must have them all";
    }
}
