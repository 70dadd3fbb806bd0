package shoal.engine.arch;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.gguf.Overlay;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/**
 * Adds operations to a program, with tensors whose names have one prefix and lack {@code .weight}. A result goes to the slot that is
 * named after its tensor or purpose, and all layers share that slot.
 */
class Scope {
    final ModelConfig config;
    final Weights weights;
    final MetadataKeys metadata;
    private final StageProgram.Builder program;
    private final Map<String, Slot> slots;
    private final String prefix;
    private final boolean head;

    Scope(ModelConfig config, Weights weights, StageProgram.Builder program) {
        this(config, weights, program, new HashMap<>(), "", false);
    }

    /** @param head whether its operations go to the program's head */
    Scope(Scope outer, String prefix, boolean head) {
        this(outer.config, outer.weights, outer.program, outer.slots, prefix, head);
    }

    private Scope(
            ModelConfig config,
            Weights weights,
            StageProgram.Builder program,
            Map<String, Slot> slots,
            String prefix,
            boolean head) {
        this.config = config;
        this.weights = weights;
        this.program = program;
        this.slots = slots;
        this.prefix = prefix;
        this.head = head;
        metadata = MetadataKeys.of(weights.header());
    }

    final String tensor(String name) {
        return prefix + name;
    }

    final boolean has(String name) {
        return weights.has(tensor(name + ".weight"));
    }

    final float[] vector(String name, int size) {
        return weights.vector(tensor(name + ".weight"), size);
    }

    final Slot slot(String name, int width) {
        return slots.computeIfAbsent(name + "/" + width, _ -> program.slot(name, width));
    }

    final void add(Op op) {
        if (head) {
            program.addHead(op);
        } else {
            program.add(op);
        }
    }

    /** Multiplies by a matrix, and adds its bias if the file has one. */
    final Slot linear(String name, Slot in, Slot out) {
        return product(name, out.width(), 0, weights.optionalVector(tensor(name + ".bias"), out.width()), in, out);
    }

    /** Multiplies by as many of a matrix's rows as out is wide, and applies the matrix's scale and adapter, if it has any. */
    final Slot product(String name, int allRows, int firstRow, float @Nullable [] bias, Slot in, Slot out) {
        PreparedWeights matrix =
                weights.matrixRows(tensor(name + ".weight"), allRows, in.width(), firstRow, out.width());
        float[] scale = scales(name, 1);
        add(new Op.MatMul(matrix, scale == null ? bias : null, in, out));
        if (scale != null) {
            add(new RowOp.Affine(out, scale, bias));
        }
        // The output matrix has its adapter under that name also where it is the embedding.
        adapt(head && prefix.isEmpty() && name.equals("token_embd") ? "output" : name, allRows, firstRow, in, out);
        return out;
    }

    /** One factor for a matrix, or for each of its experts, as files in NVFP4 have them; null if there are none. */
    final float @Nullable [] scales(String name, int count) {
        if (name.equals("token_embd")) {
            return null; // A tied head would take the factor, and the embedding not. So such a file is refused.
        }
        weights.ignore(tensor(name + ".input_scale")); // That is for hardware which rounds activations to 4 bits.
        String scale = tensor(name + ".scale");
        // Gemma 4's router has a longer vector of this name, which scales its input.
        boolean isOther = count == 1
                && weights.has(scale)
                && weights.header().requiredTensor(scale).elementCount() > 1;
        return weights.has(scale) && !isOther ? weights.vector(scale, count) : null;
    }

    /** The same, times a factor. */
    final float @Nullable [] scales(String name, int count, float factor) {
        float[] stored = scales(name, count);
        return factor == 1
                ? stored
                : stored == null ? filled(count, factor) : weights.vectorTimes(tensor(name + ".scale"), count, factor);
    }

    /** LoRA (Hu et al. 2021): out += B · A · in · alpha / rank. */
    private void adapt(String name, int allRows, int firstRow, Slot in, Slot out) {
        String down = tensor(name + ".weight" + Overlay.LORA_A);
        if (!weights.has(down)) {
            return;
        }
        int rank = (int) weights.header().requiredTensor(down).dimension(1);
        Slot narrow = slot(head ? "head's adapter" : "adapter", rank);

        add(new Op.MatMul(weights.matrix(down, rank, in.width()), null, in, narrow));
        addWidened(name, allRows, firstRow, narrow, out);
    }

    /** The same for the embedding, whose A is a table. */
    final void adaptEmbedding(Slot out) {
        String table = "token_embd.weight" + Overlay.LORA_A;
        if (weights.has(table)) {
            Slot narrow =
                    slot("adapter", (int) weights.header().requiredTensor(table).dimension(0));
            add(new Op.Embed(weights.embeddings(table, config.vocabulary(), narrow.width()), narrow));
            addWidened("token_embd", out.width(), 0, narrow, out);
        }
    }

    private void addWidened(String name, int allRows, int firstRow, Slot narrow, Slot out) {
        int rank = narrow.width();
        Slot change = slot(head ? "head's adapted" : "adapted", out.width());
        scale(narrow, Overlay.loraScale(weights.header(), rank));
        String up = tensor(name + ".weight" + Overlay.LORA_B);
        add(new Op.MatMul(weights.matrixRows(up, allRows, rank, firstRow, out.width()), null, narrow, change));
        addTo(out, change);
    }

    final Slot linear(String name, Slot in, int width) {
        return linear(name, in, slot(name, width));
    }

    /** Multiplies by a matrix whose rows are those of several, and returns the result of each. */
    final List<Slot> fused(String name, Slot in, int... widths) {
        List<Slot> outs = new ArrayList<>();
        int all = IntStream.of(widths).sum();
        int first = 0;
        for (int width : widths) {
            outs.add(product(name, all, first, null, in, slot(name + " " + outs.size(), width)));
            first += width;
        }
        return outs;
    }

    /** Multiplies by two matrices, which a file may have fused. */
    final List<Slot> pair(String both, Slot in, String first, int firstWidth, String second, int secondWidth) {
        return has(both)
                ? fused(both, in, firstWidth, secondWidth)
                : List.of(linear(first, in, firstWidth), linear(second, in, secondWidth));
    }

    /** Multiplies each head by its own matrix of so many rows. */
    final Slot perHead(String name, Slot in, int heads, int rows) {
        Slot out = slot(name, heads * rows);
        add(new ProductOp.PerHead(
                weights.matrixOfHeads(tensor(name + ".weight"), heads, rows, in.width() / heads), in, out));
        return out;
    }

    /** RMS norm into another slot. */
    final Slot normed(String name, Slot in) {
        Slot out = slot(name, in.width());
        add(new Op.RmsNorm(in, vector(name, in.width()), config.normEpsilon(), out));
        return out;
    }

    /** RMS norm of each run in place, all with the same weights. */
    final Slot normRuns(String name, Slot values, int size) {
        add(new Op.RmsNormRuns(values, vector(name, size), config.normEpsilon()));
        return values;
    }

    /** As above, without weights. */
    final Slot normRuns(Slot values, int size) {
        add(new Op.RmsNormRuns(values, filled(size, 1), config.normEpsilon()));
        return values;
    }

    /** As above, each run with weights of its own. */
    final Slot normGroups(String name, Slot values, int size) {
        normRuns(values, size);
        add(new RowOp.Affine(
                values, weights.table(tensor(name + ".weight"), values.width() / size, size, false), null));
        return values;
    }

    final Slot gather(String purpose, int runs, RowOp.Columns... sources) {
        Slot out = slot(
                purpose,
                runs * Arrays.stream(sources).mapToInt(RowOp.Columns::width).sum());
        add(new RowOp.Gather(List.of(sources), runs, out));
        return out;
    }

    /** Copies slots side by side. */
    final Slot join(String purpose, Slot... parts) {
        return gather(purpose, 1, Arrays.stream(parts).map(RowOp.Columns::all).toArray(RowOp.Columns[]::new));
    }

    final Slot columns(String purpose, Slot in, int first, int width) {
        return gather(purpose, 1, ofHeads(in, 1, first, width));
    }

    /** The same columns of each head. */
    static RowOp.Columns ofHeads(Slot in, int heads, int first, int width) {
        return new RowOp.Columns(in, first, in.width() / heads, width);
    }

    final Slot apply(Slot values, RowOp.Function function, float a, float b) {
        add(new RowOp.Apply(values, function, a, b));
        return values;
    }

    final Slot apply(Slot values, RowOp.Function function) {
        return apply(values, function, 1, 0);
    }

    final Slot scale(Slot values, double factor) {
        add(new Op.Scale(values, (float) factor));
        return values;
    }

    final Slot multiply(Slot values, Slot factors) {
        add(new RowOp.Multiply(factors, values));
        return values;
    }

    final Slot addTo(Slot sum, Slot term) {
        add(new Op.Add(term, sum));
        return sum;
    }

    final Slot gate(Slot gate, Slot up, Op.Gating gating) {
        add(new Op.Gate(gate, up, gating));
        return gate;
    }

    /** The dot products of so many runs. It overwrites the first factor. */
    final Slot dots(Slot values, Slot others, int runs) {
        Slot out = slot("dots", runs);
        add(new RowOp.SumRuns(multiply(values, others), out));
        return out;
    }

    /** Mixes residual streams, as {@link RowOp.MixStreams}. */
    final Slot mix(String purpose, Slot in, Slot shares) {
        Slot out = slot(purpose, shares.width() / (in.width() / config.hidden()) * config.hidden());
        add(new RowOp.MixStreams(in, shares, config.hidden(), out));
        return out;
    }

    final Slot meanOfStreams(Slot in) {
        int count = in.width() / config.hidden();
        return mix("mean", in, apply(columns("equal shares", in, 0, count), RowOp.Function.LINEAR, 0, 1f / count));
    }

    static float[] filled(int size, double value) {
        float[] values = new float[size];
        Arrays.fill(values, (float) value);
        return values;
    }
}
