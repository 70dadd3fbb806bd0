package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;

/**
 * Runs a program's operations one after another, on the buffers of one batch. Large operations are split over the pool by output, never
 * within a sum.
 */
final class HostInterpreter {
    private static final ValueLayout.OfFloat FLOAT =
            ValueLayout.JAVA_FLOAT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    final StageProgram program;
    final HostOperations operations;
    final ComputePool pool;
    final MatrixProducts products;
    final BatchAttention attentions;
    final HostSlots slots;
    final HostRopes ropes;
    final HostExperts experts;
    private final WholeTextOperations wholeTexts;
    private final ExpertLookahead lookahead;
    private final RowOperations rowOperations;
    private final StateOperations states;
    private final RowAttention rowAttention;

    HostInterpreter(
            StageProgram program, HostCache cache, HostOperations operations, ComputePool pool, Offload offload) {
        this.program = program;
        this.operations = operations;
        this.pool = pool;
        products = new MatrixProducts(operations, pool, offload);
        attentions = new BatchAttention(cache.shape(), operations, pool);
        HostBuffer[] buffers = program.slots().stream()
                .map(slot -> new HostBuffer(slot.width()))
                .toArray(HostBuffer[]::new);
        wholeTexts = new WholeTextOperations(buffers, operations, pool);
        slots = new HostSlots(buffers);
        ropes = new HostRopes(slots, pool);
        lookahead = new ExpertLookahead(program.body(), slots, operations, products);
        experts = new HostExperts(slots, operations, pool, lookahead, offload);
        rowOperations = new RowOperations(slots, operations, pool, ropes);
        states = new StateOperations(cache, slots, operations, pool);
        rowAttention = new RowAttention(cache.shape(), slots, operations, pool);
    }

    /** Makes room for the batch's positions and takes its input. */
    BatchRows start(StageBatch batch) {
        ropes.forget();
        if (!program.readsTokens()) {
            take(batch.input(), program.input(), batch.tokenCount());
        }
        Slot pictures = program.pictures();
        if (pictures != null) {
            take(batch.pictures(), pictures, batch.tokenCount());
        }
        return new BatchRows(batch);
    }

    private void take(@Nullable MemorySegment input, Slot slot, int rows) {
        if (input == null) {
            Arrays.fill(slots.overwrite(slot, rows), 0, rows * slot.width(), 0f);
        } else {
            MemorySegment.copy(input, FLOAT, 0, slots.overwrite(slot, rows), 0, rows * slot.width());
        }
    }

    /** Copies a slot's first rows out. */
    void give(Slot slot, int rows, MemorySegment to) {
        MemorySegment.copy(slots.read(slot), 0, to, FLOAT, 0, rows * slot.width());
    }

    /** Puts the slot's rows at these places among others. */
    void give(Slot slot, int[] places, MemorySegment to) {
        int width = slot.width();
        for (int i = 0; i < places.length; i++) {
            MemorySegment.copy(slots.read(slot), i * width, to, FLOAT, (long) Float.BYTES * width * places[i], width);
        }
    }

    /** Drops all but these rows of the batch and of some slots. Returns the batch in which all rows are wanted. */
    StageBatch narrow(List<Slot> live, StageBatch batch, BatchRows rows) {
        int[] wanted = batch.logitRows();
        live.forEach(slot -> select(buffer(slot), buffer(slot), wanted));
        rows.keep(wanted);
        ropes.forget();
        return new StageBatch(
                batch.slices(), null, null, IntStream.range(0, wanted.length).toArray(), batch.output());
    }

    void compute(List<Op> ops, int rows, StageBatch batch, BatchRows tokens) {
        for (int i = 0; i < ops.size(); ) {
            if (!lookahead.isEmpty()) {
                lookahead.before(ops.get(i), rows);
            }
            pool.begins(ops.get(i));
            i += execute(ops, i, rows, batch, tokens);
        }
    }

    /** Runs the operation at an index, with products of the same rows that follow it; returns how many that were. */
    private int execute(List<Op> ops, int at, int rows, StageBatch batch, BatchRows tokens) {
        switch (ops.get(at)) {
            case Op.Embed(PreparedWeights table, Slot out) ->
                embed((HostWeights) table, present(batch.tokenIds()), out, rows);
            case Op.RmsNorm(Slot in, float[] weight, float epsilon, Slot out) ->
                rmsNorm(buffer(in).values(), rows, weight, epsilon, buffer(out).overwrite(rows));
            case Op.RmsNormRuns(Slot values, float[] weight, float epsilon) -> {
                float[] changed = buffer(values).change();
                rmsNorm(changed, rows * (values.width() / weight.length), weight, epsilon, changed);
            }
            case Op.LayerNorm norm -> layerNorm(norm, rows);
            case Op.MatMul first -> {
                return multiply(first.in(), ops, at, rows);
            }
            case Op.Rope rope ->
                ropes.rotate(
                        new RowOp.Rotate(rope.values(), rope.headSize(), 0, rope.table(), 0, null),
                        rope.heads(),
                        tokens);
            case Op.Store(int layer, Slot keys, Slot values) -> store(layer, keys, values, tokens);
            case Op.Attention op -> attend(new CacheOp.AttendSpans(op, null, false), tokens);
            case Op.Gate(Slot gate, Slot up, Op.Gating gating) -> gate(buffer(gate), buffer(up), gating, rows);
            case Op.Gelu(Slot values) -> gelu(buffer(values).change(), rows * values.width());
            case Op.Scale(Slot values, float factor) -> scale(buffer(values).change(), rows * values.width(), factor);
            case Op.SoftCap(Slot values, float cap) -> softCap(buffer(values).change(), rows * values.width(), cap);
            case Op.Add(Slot term, Slot sum) ->
                add(buffer(term).values(), buffer(sum).change(), rows * sum.width());
            case Op.AddGated(Slot term, Slot gate, Slot sum) ->
                addGated(
                        buffer(term).values(),
                        buffer(gate).values(),
                        buffer(sum).change(),
                        rows,
                        sum.width());
            case Op.SelectRows(Slot in, Slot out) -> select(buffer(in), buffer(out), batch.logitRows());
            case Op.Experts op -> experts.run(op, tokens);
            case ProductOp.Mixture op -> experts.run(op, tokens);
            case ProductOp.PerHead op ->
                products.multiplyPerHead((HostWeights) op.stacked(), buffer(op.in()), buffer(op.out()), rows);
            case ProductOp.Lookup(PreparedWeights table, Slot ids, Slot out) ->
                embed(
                        (HostWeights) table,
                        IntStream.range(0, rows)
                                .map(t -> Math.clamp((int) slots.read(ids)[t], 0, table.rows() - 1))
                                .toArray(),
                        out,
                        rows);
            case RowOp op -> rowOperations.execute(op, rows, batch, tokens);
            case CacheOp.WithHistory op -> states.execute(op, tokens);
            case CacheOp.Recurrence op -> states.recur(op, tokens);
            case CacheOp.StoreRows op -> rowAttention.store(op, tokens);
            case CacheOp.SelectBlocks op -> rowAttention.select(op, tokens);
            case CacheOp.AttendRows op -> rowAttention.attend(op, tokens);
            case CacheOp.AttendSpans op -> attend(op, tokens);
            case Op.WholeText op -> wholeTexts.execute(op, rows, batch);
        }
        return 1;
    }

    private void embed(HostWeights table, int[] ids, Slot out, int rows) {
        table.lookUp(ids, operations, pool, buffer(out).overwrite(rows));
    }

    private void rmsNorm(float[] in, int rows, float[] weight, float epsilon, float[] out) {
        int width = weight.length;
        pool.ranges(
                rows,
                pool.pieces((long) rows * width),
                (from, to) -> operations.map(
                        ElementMap.RMS_NORM,
                        epsilon,
                        0,
                        in,
                        from * width,
                        weight,
                        0,
                        out,
                        from * width,
                        width,
                        to - from));
    }

    private void layerNorm(Op.LayerNorm norm, int rows) {
        int width = norm.in().width();
        float[] in = buffer(norm.in()).values();
        float[] out = buffer(norm.out()).overwrite(rows);
        float[] weight = norm.weight();
        float[] bias = norm.bias();
        pool.ranges(rows, pool.pieces((long) rows * width), (from, to) -> {
            for (int t = from; t < to; t++) {
                int base = t * width;
                float mean = operations.sum(in, base, width) / width;
                for (int c = 0; c < width; c++) {
                    out[base + c] = in[base + c] - mean;
                }
                float variance = operations.sumOfSquares(out, base, width) / width;
                float scale = 1f / (float) Math.sqrt(variance + norm.epsilon());
                for (int c = 0; c < width; c++) {
                    float value = out[base + c] * scale * weight[c];
                    out[base + c] = bias == null ? value : value + bias[c];
                }
            }
        });
    }

    /** All products of that slot that follow each other from an index on, together; returns how many. */
    private int multiply(Slot in, List<Op> ops, int at, int rows) {
        List<MatrixProducts.Product> together = new ArrayList<>();
        for (int i = at; i < ops.size(); i++) {
            if (!(ops.get(i)
                            instanceof Op.MatMul(PreparedWeights weights, float @Nullable [] bias, Slot from, Slot out))
                    || !from.equals(in)) {
                break;
            }
            together.add(new MatrixProducts.Product((HostWeights) weights, bias, 0, buffer(out)));
        }
        products.multiply(together, buffer(in), rows);
        return together.size();
    }

    private void attend(CacheOp.AttendSpans spans, BatchRows tokens) {
        Op.Attention op = spans.attention();
        Slot ahead = spans.ahead();
        attentions.attend(
                op,
                tokens,
                ahead == null ? null : slots.read(ahead),
                spans.chunked(),
                slots.read(op.queries()),
                slots.overwrite(op.out(), tokens.count()));
    }

    private void store(int layer, Slot keys, Slot values, BatchRows tokens) {
        float[] k = buffer(keys).values();
        float[] v = buffer(values).values();
        tokens.forEachByPages(
                pool,
                4L * keys.width(),
                t -> tokens.sequence(t).store(operations, layer, tokens.position(t), k, v, t * keys.width()));
    }

    private void gate(HostBuffer gate, HostBuffer up, Op.Gating gating, int rows) {
        float[] g = gate.change();
        float[] u = up.values();
        int size = rows * gate.width();
        pool.ranges(size, pool.pieces(8L * size), (from, to) -> operations.gate(g, u, gating, from, to));
    }

    private void gelu(float[] values, int size) {
        pool.ranges(size, pool.pieces(8L * size), (from, to) -> {
            for (int i = from; i < to; i++) {
                values[i] = Exponential.gelu(values[i]);
            }
        });
    }

    private static void scale(float[] values, int size, float factor) {
        for (int i = 0; i < size; i++) {
            values[i] *= factor;
        }
    }

    private void softCap(float[] values, int size, float cap) {
        pool.ranges(
                size,
                pool.pieces(8L * size),
                (from, to) -> operations.map(ElementMap.SOFT_CAP, cap, 0, values, from, to));
    }

    private void add(float[] term, float[] sum, int size) {
        pool.ranges(size, pool.pieces(size), (from, to) -> {
            for (int i = from; i < to; i++) {
                sum[i] += term[i];
            }
        });
    }

    private void addGated(float[] term, float[] gate, float[] sum, int rows, int width) {
        for (int t = 0; t < rows; t++) {
            float share = 1f / (1f + Exponential.exp(-gate[t]));
            operations.addScaled(share, term, t * width, sum, t * width, width);
        }
    }

    private static void select(HostBuffer in, HostBuffer out, int[] rows) {
        float[] values = out.overwrite(rows.length);
        for (int i = 0; i < rows.length; i++) {
            System.arraycopy(in.values(), rows[i] * in.width(), values, i * in.width(), in.width());
        }
    }

    HostBuffer buffer(Slot slot) {
        return slots.buffer(slot);
    }

    private static <T> T present(@Nullable T value) {
        if (value == null) {
            throw new IllegalStateException("checked before, yet missing");
        }
        return value;
    }
}
