package shoal.engine.arch;

import java.util.Arrays;
import java.util.List;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RelativeAttention;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.base.MalformedException;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/**
 * The attention of one layer of Inkling 2. It has no rope, but a {@link RelativeAttention bias by distance}. Keys and values pass a short
 * convolution, whose taps also depend on the token where the layer has no window.
 *
 * @param window 0 for none
 */
record InklingAttention(int heads, int kvHeads, int size, int window, int taps) {
    private static final List<String> CONVOLUTIONS = List.of("attn_k_conv", "attn_v_conv");

    static InklingAttention read(ModelConfig config, MetadataKeys keys, int layer) {
        boolean isNear = LayerKinds.hasWindow(keys, layer, 6);
        int heads = keys.ofLayer("attention.head_count", layer, null, 1, ModelConfig.MAX_HEADS);
        int kvHeads = keys.ofLayer("attention.head_count_kv", layer, heads, 1, heads);
        if (heads % kvHeads != 0) {
            throw new MalformedException(
                    "layer " + layer + " has " + heads + " heads, no multiple of its " + kvHeads + " KV heads");
        }
        return new InklingAttention(
                heads,
                kvHeads,
                isNear
                        ? keys.bounded("attention.key_length_swa", config.headSize(), 1, ModelConfig.MAX_HIDDEN / heads)
                        : config.headSize(),
                isNear ? keys.bounded("attention.sliding_window", null, 1, ModelConfig.MAX_CONTEXT) : 0,
                Inkling2Architecture.taps(keys));
    }

    void keep(ModelLayout.Builder layout, Inkling2Architecture.Visit visit) {
        layout.keep(
                visit.nameOf(ModelLayout.Builder.ATTENTION),
                CachePart.rows(visit.owner(), 2 * kvHeads * size, 1, window));
        for (String name : CONVOLUTIONS) {
            long history = (taps - 1L) * kvHeads * size;
            layout.keep(visit.nameOf(name), CachePart.state(visit.owner(), history));
            if (window == 0) {
                layout.keep(visit.nameOf(name + "_proj"), CachePart.state(visit.owner(), taps * history));
            }
        }
    }

    /** Writes the layer's delta. @param inputs of the queries, the keys and the values */
    void attend(Layer layer, Inkling2Architecture.Visit visit, List<Slot> inputs) {
        MetadataKeys keys = layer.metadata;
        Slot in = inputs.getFirst();
        float longest = keys.positive("attention.qk_clip", null);
        int states = keys.bounded("attention.relative_length", null, 1, ModelConfig.MAX_HIDDEN / heads);
        int extent = keys.bounded("attention.relative_extent", null, 1, ModelConfig.MAX_CONTEXT);
        Slot queries = query(layer, "attn_q", in, size, longest);
        Slot relativeStates = query(layer, "attn_rel", in, states, keys.positive("attention.relative_clip", null));
        Slot sinks = layer.linear("attn_sink_proj", in, heads);
        int part = visit.part(layer.stage, ModelLayout.Builder.ATTENTION);
        layer.add(new CacheOp.StoreRows(
                part,
                layer.join(
                        "cached",
                        clip(layer, convolved(layer, visit, "attn_k", inputs.get(1)), kvHeads, longest),
                        layer.normRuns(convolved(layer, visit, "attn_v", inputs.get(2)), size))));
        float[] biases =
                layer.weights.table(layer.tensor("attn_rel_bias.weight"), window > 0 ? window : extent, states, true);
        Slot attended = layer.slot("attended", heads * size);
        var scores = new Op.Scores((float) (1 / Math.sqrt(size)), window, 0, null);
        var relative = new RelativeAttention(relativeStates, states, sinks, biases);
        layer.add(new CacheOp.AttendRows(
                part, queries, heads, kvHeads, kvHeads * size, scores, null, relative, attended));
        layer.multiply(attended, layer.apply(layer.linear("attn_gate", in, heads * size), RowOp.Function.SIGMOID));
        layer.linear("attn_output", attended, layer.delta);
    }

    private Slot query(Layer layer, String name, Slot in, int width, float longest) {
        Slot out = layer.linear(name, in, heads * width);
        layer.add(new RowOp.Affine(
                out, layer.weights.table(layer.tensor(name + "_clip.weight"), heads, width, false), null));
        clip(layer, out, heads, longest);
        return window > 0 ? out : layer.multiply(out, growth(layer));
    }

    /** 1 + alpha * ln(max(1, (position + 1) / floor)). */
    private static Slot growth(Layer layer) {
        float alpha = layer.metadata.positiveUnlessZero("attention.log_scale_alpha", 0f);
        int floor = layer.metadata.bounded("attention.log_scale_floor", null, 1, ModelConfig.MAX_CONTEXT);
        Slot factor = layer.apply(layer.columns("growth", layer.x, 0, 1), RowOp.Function.CLAMP, 1, 1);
        layer.add(new RowOp.ScaleByPosition(factor, alpha, 1, 0));
        layer.apply(factor, RowOp.Function.LINEAR, 1, (float) (-alpha * StrictMath.log(floor)));
        return layer.apply(factor, RowOp.Function.CLAMP, 1, Float.MAX_VALUE);
    }

    /**
     * Shortens each run that is too long. No operation divides, but with e² = max(0, (length / longest)² - 1), the factor is the second
     * value of the unit vector along (e, 1).
     */
    private static Slot clip(Layer layer, Slot values, int runs, float longest) {
        Slot excess = layer.dots(layer.join("squares", values), values, runs);
        layer.apply(excess, RowOp.Function.LINEAR, 1 / (longest * longest), -1);
        layer.apply(layer.apply(excess, RowOp.Function.CLAMP, 0, Float.MAX_VALUE), RowOp.Function.SIGNED_ROOT, 0, 0);
        Slot ones = layer.apply(layer.join("ones", excess), RowOp.Function.CLAMP, 1, 1);
        Slot pairs = layer.gather("pairs", runs, Scope.ofHeads(excess, runs, 0, 1), Scope.ofHeads(ones, runs, 0, 1));
        layer.add(new Op.RmsNormRuns(pairs, Scope.filled(2, Math.sqrt(0.5)), 0));
        return layer.multiply(values, layer.gather("clip", runs, Scope.ofHeads(pairs, runs, 1, 1)));
    }

    private Slot convolved(Layer layer, Inkling2Architecture.Visit visit, String matrix, Slot in) {
        String name = matrix + "_conv";
        Slot plain = layer.linear(matrix, in, kvHeads * size);
        if (window > 0) {
            return Inkling2Architecture.convolve(layer, visit, name, plain);
        }
        Slot sum = layer.addTo(layer.convolve(name, visit.part(layer.stage, name), plain, 1), plain);
        var copies = new RowOp.Columns[taps];
        Arrays.fill(copies, Scope.ofHeads(plain, kvHeads, 0, size));
        Slot repeated = layer.gather("copies", kvHeads, copies);
        Slot delayed = layer.slot("delayed", repeated.width());
        layer.add(new CacheOp.Convolve(visit.part(layer.stage, name + "_proj"), repeated, delays(), null, 1, delayed));
        layer.multiply(delayed, layer.linear(name + "_proj", in, kvHeads * taps));
        for (int tap = 0; tap < taps; tap++) {
            layer.addTo(sum, layer.gather("tap", kvHeads, Scope.ofHeads(delayed, kvHeads, tap * size, size)));
        }
        return layer.scale(sum, 1 / Math.sqrt(2 * taps + 1));
    }

    /** The kernel that delays copy i of each head by i tokens. */
    private float[] delays() {
        int channels = kvHeads * taps * size;
        float[] kernel = new float[taps * channels];
        for (int channel = 0; channel < channels; channel++) {
            kernel[(taps - 1 - channel / size % taps) * channels + channel] = 1;
        }
        return kernel;
    }
}
