package shoal.engine.arch;

import static shoal.engine.model.ModelLayout.Builder.ATTENTION;

import java.util.List;
import java.util.function.Function;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.base.MalformedException;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Pooling;

/**
 * The usual blocks of one layer; a family's file calls them in its order. They share three buffers: x, the residual
 * stream; input, what a norm makes of it; delta, what attention or feed-forward give back.
 */
final class Layer extends Scope {
    final StageBlocks stage;
    final Slot x;
    final Slot delta;
    private final int index;
    private Slot input;
    private int kvHeads;
    private int headSize;

    Layer(StageBlocks stage, int index) {
        super(stage, "blk." + index + ".", false);
        this.stage = stage;
        this.index = index;
        x = stage.x;
        input = x;
        delta = slot("delta", config.hidden());
        kvHeads = config.kvHeads();
        headSize = config.headSize();
    }

    /** Counts from 0 over the whole model. */
    int index() {
        return index;
    }

    /** The index of the part of the cache that this layer owns or reads under a name. */
    int part(String name) {
        for (int i = 0; i < stage.kept.size(); i++) {
            ModelLayout.Kept kept = stage.kept.get(i);
            if (kept.name().equals(name)
                    && (kept.part().layer() == index || kept.readers().contains(index))) {
                return i;
            }
        }
        throw new IllegalStateException("the layout gives layer " + index + " no " + name);
    }

    /** Adopts the number and the size of KV heads that the layout gives this layer. */
    CachePart useOwnHeads() {
        CachePart part = stage.kept.get(part(ATTENTION)).part();
        kvHeads = part.heads();
        headSize = part.size();
        return part;
    }

    Slot input() {
        return input;
    }

    /** The next blocks read this slot. */
    void read(Slot slot) {
        input = slot;
    }

    Slot queries() {
        return slot("queries", config.heads() * headSize);
    }

    Slot keys() {
        return slot("keys", kvHeads * headSize);
    }

    Slot values() {
        return slot("values", kvHeads * headSize);
    }

    Slot attended() {
        return slot("attended", config.heads() * headSize);
    }

    /** input = norm(x). A layer that never calls this reads x itself. */
    void norm(String name) {
        input = slot("normed", config.hidden());
        stage.norm.add(this, name, x, input);
    }

    /** x = norm(x + delta). */
    void addDeltaAndNorm(String name) {
        stage.norm.add(this, name, addTo(delta, x), x);
    }

    /** delta = norm(delta), RMS. */
    void normDelta(String name) {
        normRuns(name, delta, config.hidden());
    }

    /** From input, by three matrices or by one with the rows of all three; with biases where the file has them. */
    void project() {
        project(queries());
    }

    /** @param queries may be wider than {@link #queries} */
    void project(Slot queries) {
        if (!has("attn_q") && weights.isExpected(tensor("attn_qkv.weight"))) {
            int all = queries.width() + 2 * keys().width();
            fusedPart("attn_q", all, 0, queries);
            fusedPart("attn_k", all, queries.width(), keys());
            fusedPart("attn_v", all, all - values().width(), values());
        } else {
            linear("attn_q", input, queries);
            linear("attn_k", input, keys());
            linear("attn_v", input, values());
        }
    }

    /** Some files fuse the matrices and keep three biases. */
    private void fusedPart(String name, int all, int firstRow, Slot out) {
        String fusedBias = tensor("attn_qkv.bias");
        product(
                "attn_qkv",
                all,
                firstRow,
                weights.isExpected(fusedBias)
                        ? weights.vectorPart(fusedBias, all, firstRow, out.width())
                        : weights.optionalVector(tensor(name + ".bias"), out.width()),
                input,
                out);
    }

    /** RMS norm over each head of queries and of keys. */
    void normHeads() {
        normRuns("attn_q_norm", queries(), headSize);
        normRuns("attn_k_norm", keys(), headSize);
    }

    /** RMS norm over all queries, and over all keys, of a token. */
    void normProjections() {
        normRuns("attn_q_norm", queries(), queries().width());
        normRuns("attn_k_norm", keys(), keys().width());
    }

    void rope(RopeTable table) {
        add(new Op.Rope(queries(), config.heads(), headSize, table));
        add(new Op.Rope(keys(), kvHeads, headSize, table));
    }

    /** Attention temperature, if the file asks for it: queries grow with each period of positions that a key names. */
    void temper(Slot queries, String periodKey) {
        float assumed = weights.corrections().queryGrowth();
        float growth = metadata.positiveUnlessZero("attention.temperature_scale", assumed);
        String period = assumed > 0 ? "rope.scaling.original_context_length" : periodKey;
        if (growth > 0) {
            add(new RowOp.ScaleByPosition(
                    queries, growth, metadata.bounded(period, config.contextLength(), 1, ModelConfig.MAX_CONTEXT), 0));
        }
    }

    void store() {
        add(new Op.Store(part(ATTENTION), keys(), values()));
    }

    /** A file may list the layers that have rope. Each published model of a family has the same. */
    void requireRope(boolean isTurned) {
        int usual = isTurned ? 1 : 0;
        metadata.ofLayer("attention.rope_pattern", index(), usual, usual, usual);
    }

    /** The operation that fills {@link #attended}; it is not added. */
    Op.Attention attention(Op.Scores scores) {
        return new Op.Attention(part(ATTENTION), queries(), config.heads(), scores, attended());
    }

    /** delta = output matrix times attention. In a model that is not causal, a window is centred on its token. */
    void attend(Op.Scores scores) {
        store();
        Pooling pooling = stage.pooling;
        if (pooling == null || pooling.causal()) {
            add(attention(scores));
        } else if (scores.softCap() == 0 && scores.sinks() == null) {
            int reach = scores.window() == 0 ? Integer.MAX_VALUE : scores.window() / 2;
            add(new Op.BidirectionalAttention(
                    part(ATTENTION), queries(), config.heads(), scores.scale(), reach, attended()));
        } else {
            throw new MalformedException(config.architecture()
                    + ".attention.causal is false, which is not supported with soft caps or sinks; use another model");
        }
        linear("attn_output", attended(), delta);
    }

    /** One number per query head, for {@link Op.Scores}. */
    float[] sinks() {
        return vector("attn_sinks", config.heads());
    }

    /**
     * A causal convolution of each channel. The layout keeps its last inputs under the tensor's name, which determines
     * the taps.
     */
    Slot convolve(String name, Slot in, int dilation) {
        return convolve(name, part(name), in, dilation);
    }

    /** The same with the last inputs in any part. */
    Slot convolve(String name, int part, Slot in, int dilation) {
        int taps = stage.kept.get(part).part().size() / in.width() / dilation + 1;
        Slot out = slot(name, in.width());
        add(new CacheOp.Convolve(
                part,
                in,
                weights.table(tensor(name + ".weight"), in.width(), taps, true),
                weights.optionalVector(tensor(name + ".bias"), in.width()),
                dilation,
                out));
        return out;
    }

    void scaleDelta(float factor) {
        scale(delta, factor);
    }

    /** x += delta. */
    void addDelta() {
        addTo(x, delta);
    }

    /** The width of this layer's dense feed-forward block. */
    int denseWidth() {
        return metadata.ofLayer("feed_forward_length", index, null, 1, ModelConfig.MAX_FEED_FORWARD);
    }

    /** delta = down(gating(gate(input), up(input))). */
    void gated(Op.Gating gating) {
        gated("", gating, denseWidth(), delta);
    }

    /** As above, by the matrices whose names end so. */
    Slot gated(String suffix, Op.Gating gating, int width, Slot out) {
        return linear(
                "ffn_down" + suffix,
                gate(linear("ffn_gate" + suffix, input, width), linear("ffn_up" + suffix, input, width), gating),
                out);
    }

    /** As above, gate and up being the first and second half of one matrix's rows, ffn_up. */
    void gatedFused(Op.Gating gating) {
        List<Slot> halves = fused("ffn_up", input, denseWidth(), denseWidth());
        linear("ffn_down", gate(halves.getFirst(), halves.getLast(), gating), delta);
    }

    /** delta = down(gelu(up(input))). */
    void gelu(Function<Slot, Op> gelu) {
        Slot up = linear("ffn_up", input, denseWidth());
        add(gelu.apply(up));
        linear("ffn_down", up, delta);
    }
}
