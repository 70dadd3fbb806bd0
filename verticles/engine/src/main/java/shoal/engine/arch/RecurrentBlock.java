package shoal.engine.arch;

import java.util.List;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelLayout;

/**
 * Gated DeltaNet and Mamba-2, which share their keys, a convolution and a recurrence.
 *
 * @param groups key heads
 * @param heads value heads
 * @param inner values of all value heads
 */
record RecurrentBlock(int keySize, int groups, int heads, int inner, int taps) {
    static final int MAX_TAPS = 64;

    private static final String CONVOLUTION = "ssm_conv1d";
    private static final String STATE = "state";

    static RecurrentBlock read(MetadataKeys keys) {
        int inner = keys.size("ssm.inner_size");
        int heads = keys.divisor("ssm.time_step_rank", inner);
        return new RecurrentBlock(
                keys.count("ssm.state_size"),
                keys.divisor("ssm.group_count", heads),
                heads,
                inner,
                keys.bounded("ssm.conv_kernel", null, 2, MAX_TAPS));
    }

    void keep(ModelLayout.Builder layout, int layer) {
        layout.keep(CONVOLUTION, CachePart.state(layer, (taps - 1L) * channels()))
                .keep(STATE, CachePart.state(layer, (long) keySize * inner));
    }

    private int channels() {
        return 2 * groups * keySize + inner;
    }

    /**
     * @param grouped as Qwen3-Next has it: neighbouring value heads share a key head, and fused matrices go key head by key head
     * @param gating of the result
     */
    void deltaNet(Layer layer, boolean grouped, RowOp.Function gating) {
        List<Slot> projected = grouped && layer.has("ssm_in")
                ? ungroupInputs(layer)
                : layer.pair("attn_qkv_gate", layer.input(), "attn_qkv", channels(), "attn_gate", inner);
        List<Slot> rates = grouped
                ? ungroupRates(layer)
                : layer.pair("ssm_beta_alpha", layer.input(), "ssm_beta", heads, "ssm_alpha", heads);
        Slot mixed = layer.apply(layer.convolve(CONVOLUTION, projected.getFirst(), 1), RowOp.Function.SILU);
        int width = groups * keySize;
        Slot queries = withLength(layer, layer.columns("queries", mixed, 0, width), 1 / Math.sqrt(keySize));
        Slot keys = withLength(layer, layer.columns("keys", mixed, width, width), 1);
        Slot values = layer.columns("values", mixed, 2 * width, inner);
        Slot decays = decays(layer, timeSteps(layer, rates.getLast()));
        Slot strengths = layer.apply(rates.getFirst(), RowOp.Function.SIGMOID);
        Slot out = layer.slot("attended", inner);
        layer.add(new CacheOp.Recurrence(
                layer.part(STATE), queries, keys, values, decays, strengths, keySize, grouped, true, out));
        layer.normRuns("ssm_norm", out, inner / heads);
        Slot gate = projected.getLast();
        layer.linear(
                "ssm_out",
                gating == RowOp.Function.SILU
                        ? layer.gate(gate, out, Op.Gating.SILU)
                        : layer.multiply(out, layer.apply(gate, gating)),
                layer.delta);
    }

    /** The first files of Qwen3-Next have query, key, values and gates of each key head together. */
    private List<Slot> ungroupInputs(Layer layer) {
        Slot all = layer.linear("ssm_in", layer.input(), channels() + inner);
        int each = inner / groups;
        return List.of(
                layer.join(
                        "attn_qkv",
                        ungroup(layer, "queries", all, 0, keySize),
                        ungroup(layer, "keys", all, keySize, keySize),
                        ungroup(layer, "values", all, 2 * keySize, each)),
                ungroup(layer, "attn_gate", all, 2 * keySize + each, each));
    }

    private List<Slot> ungroupRates(Layer layer) {
        Slot both = layer.linear("ssm_ba", layer.input(), 2 * heads);
        int each = heads / groups;
        return List.of(ungroup(layer, "ssm_beta", both, 0, each), ungroup(layer, "ssm_alpha", both, each, each));
    }

    private Slot ungroup(Layer layer, String purpose, Slot in, int first, int width) {
        return layer.gather(purpose, groups, Scope.ofHeads(in, groups, first, width));
    }

    private Slot withLength(Layer layer, Slot values, double length) {
        return withLength(layer, values, keySize, length, layer.config.normEpsilon());
    }

    /** The L2 norm of each head, written as an RMS norm. */
    static Slot withLength(Layer layer, Slot values, int size, double length, float epsilon) {
        layer.add(new Op.RmsNormRuns(values, Scope.filled(size, length / Math.sqrt(size)), epsilon / size));
        return values;
    }

    /** Mamba's B is the key, its C the query, and its time step the strength. */
    void mamba(Layer layer) {
        List<Slot> projected = layer.fused("ssm_in", layer.input(), inner, channels(), heads);
        Slot mixed = layer.apply(layer.convolve(CONVOLUTION, projected.get(1), 1), RowOp.Function.SILU);
        int width = groups * keySize;
        Slot values = layer.columns("values", mixed, 0, inner);
        Slot keys = layer.columns("keys", mixed, inner, width);
        Slot queries = layer.columns("queries", mixed, inner + width, width);
        Slot steps = timeSteps(layer, projected.getLast());
        Slot decays = decays(layer, layer.join("decays", steps));
        Slot out = layer.slot("attended", inner);
        layer.add(new CacheOp.Recurrence(
                layer.part(STATE), queries, keys, values, decays, steps, keySize, true, false, out));
        layer.add(new RowOp.Affine(values, ofHeads(layer, "ssm_d"), null));
        Slot gated = layer.gate(projected.getFirst(), layer.addTo(out, values), Op.Gating.SILU);
        layer.linear("ssm_out", layer.normGroups("ssm_norm", gated, inner / groups), layer.delta);
    }

    private Slot timeSteps(Layer layer, Slot values) {
        layer.add(new RowOp.Affine(values, null, ofHeads(layer, "ssm_dt.bias")));
        return layer.apply(values, RowOp.Function.SOFTPLUS);
    }

    private Slot decays(Layer layer, Slot steps) {
        layer.add(new RowOp.Affine(steps, ofHeads(layer, "ssm_a"), null));
        return layer.apply(steps, RowOp.Function.EXP);
    }

    private float[] ofHeads(Layer layer, String name) {
        return layer.weights.table(layer.tensor(name), 1, heads, false);
    }
}
