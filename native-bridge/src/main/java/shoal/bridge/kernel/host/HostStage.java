package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.NoNumberException;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PausedBatch;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.ProgramCut;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.Bounds;

/** Interprets a program, one operation after another. Large operations are split over the pool by output, never within a sum. */
final class HostStage implements CompiledStage {
    private static final ValueLayout.OfFloat FLOAT =
            ValueLayout.JAVA_FLOAT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    private final StageProgram program;
    private final HostOperations operations;
    private final ComputePool pool;
    private final MatrixProducts products;
    private final BatchAttention attentions;
    private final WholeTextOperations wholeTexts;
    private final boolean needsWholeTexts;
    private final HostPages pages;
    private final HostBuffer[] buffers;
    private final Map<RopeTable, float[]> angles = new IdentityHashMap<>();
    private final Map<Op.Experts, ExpertBuffers> expertBuffers = new IdentityHashMap<>();

    private @Nullable ProgramCut cut;

    // Of the batch that runs now: per token its position and its slice's sequence.
    private int[] positions = new int[0];
    private HostSequence[] sequences = new HostSequence[0];

    HostStage(StageProgram program, HostOperations operations, ComputePool pool) {
        this.program = program;
        this.operations = operations;
        this.pool = pool;
        products = new MatrixProducts(operations, pool);
        attentions = new BatchAttention(program.cache(), operations, pool);
        pages = new HostPages(program.cache());
        buffers = program.slots().stream()
                .map(slot -> new HostBuffer(slot.width()))
                .toArray(HostBuffer[]::new);
        wholeTexts = new WholeTextOperations(buffers, operations, pool);
        needsWholeTexts = program.needsWholeTexts();
    }

    @Override
    public SequenceMemory openSequence(int capacity) {
        return new HostSequence(program.cache(), capacity, pages);
    }

    @Override
    public int pagesInUse() {
        return pages.used();
    }

    @Override
    public void close() {
        pages.close();
    }

    @Override
    public synchronized void run(StageBatch batch) {
        check(batch);
        if (batch.tokenCount() > 0) {
            start(batch);
            compute(program.body(), batch.tokenCount(), batch);
            finish(batch);
        }
    }

    @Override
    public synchronized PausedBatch begin(StageBatch batch, int layers) {
        check(batch);
        Bounds.requireRange("tokens", batch.tokenCount(), 1, Integer.MAX_VALUE);
        Bounds.requireRange("layers", layers, 1, program.cache().layers());
        start(batch);
        var begun = new Paused(batch);
        begun.compute(layers);
        return begun;
    }

    /** Keeps what the next layer needs, while other batches use the stage's buffers. */
    private final class Paused implements PausedBatch {
        private final StageBatch batch;
        private float[] carried = new float[0];
        private int layers;

        Paused(StageBatch batch) {
            this.batch = batch;
        }

        @Override
        public int layers() {
            return layers;
        }

        @Override
        public void goOn(int upTo) {
            synchronized (HostStage.this) {
                Bounds.requireRange("layers", upTo, layers + 1, program.cache().layers());
                for (StageBatch.Slice slice : batch.slices()) {
                    if (slice.sequence().length() < slice.firstPosition() + slice.tokenCount()) {
                        throw new IllegalStateException(
                                "a sequence was closed while its tokens waited for layer " + layers);
                    }
                }
                placeTokens(batch);
                System.arraycopy(
                        carried, 0, buffer(place(layers).carried()).overwrite(batch.tokenCount()), 0, carried.length);
                compute(upTo);
            }
        }

        private void compute(int upTo) {
            boolean last = upTo == program.cache().layers();
            int from = layers == 0 ? 0 : place(layers).operation();
            int to = last ? program.body().size() : place(upTo).operation();
            HostStage.this.compute(program.body().subList(from, to), batch.tokenCount(), batch);
            layers = upTo;
            if (last) {
                finish(batch);
                carried = new float[0];
            } else {
                Slot slot = place(upTo).carried();
                carried = Arrays.copyOf(buffer(slot).values(), batch.tokenCount() * slot.width());
            }
        }
    }

    private ProgramCut.Place place(int layers) {
        ProgramCut known = cut;
        if (known == null) {
            known = new ProgramCut(program);
            cut = known;
        }
        return known.placeBehind(layers);
    }

    private void check(StageBatch batch) {
        if (needsWholeTexts && batch.slices().stream().anyMatch(slice -> slice.firstPosition() != 0)) {
            throw new IllegalArgumentException(
                    "this model reads a text in one piece, so it cannot continue a sequence");
        }
        batch.check(
                program,
                mostPicks(),
                sequence ->
                        sequence instanceof HostSequence host && host.shape().equals(program.cache()));
    }

    /** Makes room for the batch's positions and takes its input. */
    private void start(StageBatch batch) {
        for (StageBatch.Slice slice : batch.slices()) {
            ((HostSequence) slice.sequence()).write(slice.firstPosition(), slice.firstPosition() + slice.tokenCount());
        }
        placeTokens(batch);
        if (!program.readsTokens()) {
            int tokens = batch.tokenCount();
            MemorySegment input = present(batch.input());
            float[] values = buffer(program.input()).overwrite(tokens);
            MemorySegment.copy(
                    input, FLOAT, 0, values, 0, tokens * program.input().width());
        }
    }

    private void compute(List<Op> ops, int rows, StageBatch batch) {
        for (int i = 0; i < ops.size(); ) {
            i += execute(ops.subList(i, ops.size()), rows, batch);
        }
    }

    private void finish(StageBatch batch) {
        int rows = batch.tokenCount();
        if (program.givesLogits()) {
            rows = batch.logitRows().length;
            if (rows == 0) {
                return;
            }
            compute(program.head(), rows, batch);
        }
        Slot output = program.output();
        MemorySegment.copy(buffer(output).values(), 0, batch.output(), FLOAT, 0, rows * output.width());
    }

    private void placeTokens(StageBatch batch) {
        int tokens = batch.tokenCount();
        angles.clear();
        if (positions.length < tokens) {
            positions = new int[tokens];
            sequences = new HostSequence[tokens];
        }
        int token = 0;
        for (StageBatch.Slice slice : batch.slices()) {
            HostSequence sequence = (HostSequence) slice.sequence();
            for (int i = 0; i < slice.tokenCount(); i++) {
                positions[token] = slice.firstPosition() + i;
                sequences[token++] = sequence;
            }
        }
    }

    /** Runs the first of some operations, with products of the same rows that follow it; returns how many that were. */
    private int execute(List<Op> ops, int rows, StageBatch batch) {
        switch (ops.getFirst()) {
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
                return multiply(first.in(), ops, rows);
            }
            case Op.Rope rope -> rope(rope, rows);
            case Op.Store(int layer, Slot keys, Slot values) -> store(layer, keys, values, rows);
            case Op.Attention attention ->
                attentions.attend(
                        attention,
                        sequences,
                        positions,
                        rows,
                        buffer(attention.queries()).values(),
                        buffer(attention.out()).overwrite(rows));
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
            case Op.Experts experts -> experts(experts, rows);
            case Op.WholeText op -> wholeTexts.execute(op, batch);
        }
        return 1;
    }

    private void embed(HostWeights table, int[] ids, Slot out, int rows) {
        float[] values = buffer(out).overwrite(rows);
        for (int t = 0; t < rows; t++) {
            operations.dequantiseRow(table, ids[t], values, t * out.width());
        }
    }

    private void rmsNorm(float[] in, int rows, float[] weight, float epsilon, float[] out) {
        int width = weight.length;
        pool.ranges(rows, pool.pieces((long) rows * width), (from, to) -> {
            for (int t = from; t < to; t++) {
                int base = t * width;
                float mean = operations.sumOfSquares(in, base, width) / width;
                float scale = 1f / (float) Math.sqrt(mean + epsilon);
                for (int c = 0; c < width; c++) {
                    out[base + c] = in[base + c] * scale * weight[c];
                }
            }
        });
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

    /** All products of that slot that the operations begin with, together; returns how many. */
    private int multiply(Slot in, List<Op> ops, int rows) {
        List<MatrixProducts.Product> together = new ArrayList<>();
        for (Op op : ops) {
            if (!(op instanceof Op.MatMul(PreparedWeights weights, float @Nullable [] bias, Slot from, Slot out))
                    || !from.equals(in)) {
                break;
            }
            together.add(new MatrixProducts.Product((HostWeights) weights, bias, 0, buffer(out)));
        }
        products.multiply(together, buffer(in), rows);
        return together.size();
    }

    /** Of a matrix's rows, from firstRow on, as many as out is wide. */
    private static MatrixProducts.Product product(Op.Linear linear, int firstRow, HostBuffer out) {
        return new MatrixProducts.Product((HostWeights) linear.weights(), linear.bias(), firstRow, out);
    }

    private void rope(Op.Rope rope, int rows) {
        RopeTable table = rope.table();
        float[] turns = angles.computeIfAbsent(table, key -> turns(key, rows));
        float[] values = buffer(rope.values()).change();
        int pairs = table.pairs();
        boolean neighbours = switch (table.pairing()) {
            case NEIGHBOURS -> true;
            case HALVES -> false;
        };
        int step = neighbours ? 2 : 1;
        int distance = neighbours ? 1 : pairs;
        pool.ranges(rows, pool.pieces(4L * rows * rope.heads() * pairs), (from, to) -> {
            for (int t = from; t < to; t++) {
                for (int head = 0; head < rope.heads(); head++) {
                    int base = t * rope.values().width() + head * rope.headSize();
                    for (int i = 0; i < pairs; i++) {
                        float cos = turns[2 * (t * pairs + i)];
                        float sin = turns[2 * (t * pairs + i) + 1];
                        int first = base + i * step;
                        float a = values[first];
                        float b = values[first + distance];
                        values[first] = a * cos - b * sin;
                        values[first + distance] = a * sin + b * cos;
                    }
                }
            }
        });
    }

    /** Per token and pair cosine and sine. StrictMath, since Math may differ in the last bit from machine to machine. */
    private float[] turns(RopeTable table, int rows) {
        int pairs = table.pairs();
        float[] turns = new float[2 * rows * pairs];
        pool.ranges(rows, pool.pieces(100L * rows * pairs), (from, to) -> {
            for (int t = from; t < to; t++) {
                for (int i = 0; i < pairs; i++) {
                    double angle = positions[t] * table.frequencies()[i];
                    turns[2 * (t * pairs + i)] = (float) StrictMath.cos(angle) * table.magnitude();
                    turns[2 * (t * pairs + i) + 1] = (float) StrictMath.sin(angle) * table.magnitude();
                }
            }
        });
        return turns;
    }

    private void store(int layer, Slot keys, Slot values, int rows) {
        float[] k = buffer(keys).values();
        float[] v = buffer(values).values();
        pool.ranges(rows, pool.pieces(4L * rows * keys.width()), (from, to) -> {
            for (int t = from; t < to; t++) {
                sequences[t].store(layer, positions[t], k, v, t * keys.width());
            }
        });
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
        pool.ranges(size, pool.pieces(8L * size), (from, to) -> {
            for (int i = from; i < to; i++) {
                values[i] = cap * Exponential.tanh(values[i] / cap);
            }
        });
    }

    private void add(float[] term, float[] sum, int size) {
        pool.ranges(size, pool.pieces(size), (from, to) -> {
            for (int i = from; i < to; i++) {
                sum[i] += term[i];
            }
        });
    }

    private static void addGated(float[] term, float[] gate, float[] sum, int rows, int width) {
        for (int t = 0; t < rows; t++) {
            float share = 1f / (1f + Exponential.exp(-gate[t]));
            for (int c = 0; c < width; c++) {
                sum[t * width + c] = Math.fma(share, term[t * width + c], sum[t * width + c]);
            }
        }
    }

    private static void select(HostBuffer in, HostBuffer out, int[] rows) {
        float[] values = out.overwrite(rows.length);
        for (int i = 0; i < rows.length; i++) {
            System.arraycopy(in.values(), rows[i] * in.width(), values, i * in.width(), in.width());
        }
    }

    private void experts(Op.Experts op, int rows) {
        ExpertBuffers room = expertBuffers.computeIfAbsent(op, ExpertBuffers::new);
        HostBuffer in = buffer(op.in());
        int hidden = op.in().width();
        int used = op.used();
        products.multiply(List.of(product(op.router(), 0, room.probabilities)), in, rows);
        int[] chosen = new int[rows * used];
        float[] shares = new float[rows * used];
        for (int t = 0; t < rows; t++) {
            route(
                    room.probabilities.change(),
                    t * op.experts(),
                    op.experts(),
                    used,
                    op.normalise(),
                    chosen,
                    shares,
                    t * used);
        }
        float[] parts = room.parts.overwrite(rows * used);
        List<Integer> members = new ArrayList<>();
        for (int expert = 0; expert < op.experts(); expert++) {
            members.clear();
            for (int i = 0; i < chosen.length; i++) {
                if (chosen[i] == expert) {
                    members.add(i);
                }
            }
            if (members.isEmpty()) {
                continue;
            }
            int count = members.size();
            float[] gathered = room.gathered.overwrite(count);
            for (int i = 0; i < count; i++) {
                System.arraycopy(in.values(), members.get(i) / used * hidden, gathered, i * hidden, hidden);
            }
            int width = room.gate.width();
            products.multiply(
                    List.of(product(op.gate(), expert * width, room.gate), product(op.up(), expert * width, room.up)),
                    room.gathered,
                    count);
            gate(room.gate, room.up, op.gating(), count);
            products.multiply(List.of(product(op.down(), expert * hidden, room.down)), room.gate, count);
            float[] down = room.down.values();
            for (int i = 0; i < count; i++) {
                System.arraycopy(down, i * hidden, parts, members.get(i) * hidden, hidden);
            }
        }
        float[] out = buffer(op.out()).overwrite(rows);
        for (int t = 0; t < rows; t++) {
            for (int c = 0; c < hidden; c++) {
                float sum = 0;
                for (int rank = 0; rank < used; rank++) {
                    int i = t * used + rank;
                    sum = Math.fma(shares[i], parts[i * hidden + c], sum);
                }
                out[t * hidden + c] = sum;
            }
        }
    }

    /** Softmax over experts in place, then the used highest and their shares. */
    private static void route(
            float[] logits,
            int offset,
            int experts,
            int used,
            boolean normalise,
            int[] chosen,
            float[] shares,
            int at) {
        float max = Float.NEGATIVE_INFINITY;
        for (int e = 0; e < experts; e++) {
            max = Math.max(max, logits[offset + e]);
        }
        float sum = 0;
        for (int e = 0; e < experts; e++) {
            float p = Exponential.exp(logits[offset + e] - max);
            logits[offset + e] = p;
            sum += p;
        }
        float chosenSum = 0;
        for (int rank = 0; rank < used; rank++) {
            int best = -1;
            for (int e = 0; e < experts; e++) {
                if (logits[offset + e] >= 0 && (best < 0 || logits[offset + e] > logits[offset + best])) {
                    best = e;
                }
            }
            if (best < 0) {
                throw new NoNumberException("the router's output is not a number");
            }
            chosen[at + rank] = best;
            shares[at + rank] = logits[offset + best] / sum;
            chosenSum += shares[at + rank];
            logits[offset + best] = -1;
        }
        if (normalise) {
            float divisor = Math.max(chosenSum, 6.103515625e-5f); // the least normal F16, as llama.cpp bounds it
            for (int rank = 0; rank < used; rank++) {
                shares[at + rank] /= divisor;
            }
        }
    }

    private HostBuffer buffer(Slot slot) {
        return buffers[slot.index()];
    }

    private static <T> T present(@Nullable T value) {
        if (value == null) {
            throw new IllegalStateException("checked before, yet missing");
        }
        return value;
    }

    /** What an experts operation needs beside the program's slots. */
    private static final class ExpertBuffers {
        private final HostBuffer probabilities;
        private final HostBuffer gathered;
        private final HostBuffer gate;
        private final HostBuffer up;
        private final HostBuffer down;
        private final HostBuffer parts;

        ExpertBuffers(Op.Experts op) {
            int hidden = op.in().width();
            int width = op.gate().weights().rows() / op.experts();
            probabilities = new HostBuffer(op.experts());
            gathered = new HostBuffer(hidden);
            gate = new HostBuffer(width);
            up = new HostBuffer(width);
            down = new HostBuffer(hidden);
            parts = new HostBuffer(hidden);
        }
    }
}
