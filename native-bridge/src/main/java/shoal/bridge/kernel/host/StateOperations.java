package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.PagedSequence;

/** Runs the operations whose memory is a {@link CachePart.Kind#STATE}. */
final class StateOperations {
    private static final ValueLayout.OfFloat FLOAT = ValueLayout.JAVA_FLOAT_UNALIGNED;

    private static final int CONVOLVED_TOGETHER = 256;

    private final BuffersByWidth earlier = new BuffersByWidth();
    private final HostCache cache;
    private final HostSlots slots;
    private final HostOperations operations;
    private final ComputePool pool;

    StateOperations(HostCache cache, HostSlots slots, HostOperations operations, ComputePool pool) {
        this.cache = cache;
        this.slots = slots;
        this.operations = operations;
        this.pool = pool;
    }

    /** A thread takes one head through all tokens of a slice, so the head's state stays in its cache. */
    void recur(CacheOp.Recurrence op, BatchRows rows) {
        float[] out = slots.overwrite(op.out(), rows.count());
        int slices = rows.slices().size();
        long bytes = (long) Float.BYTES * op.keySize() * op.valueSize();
        pool.ranges(slices * op.heads(), pool.pieces(4 * bytes * op.heads() * rows.count()), (from, to) -> {
            for (int i = from; i < to; i++) {
                BatchRows.Placed slice = rows.slices().get(i % slices);
                int head = i / slices;
                for (var run : slice.runs()) {
                    operations.recur(new RecurrenceBlock(
                            op,
                            head,
                            slice.row(run.first()),
                            run.end() - run.first(),
                            slots.read(op.queries()),
                            slots.read(op.keys()),
                            slots.read(op.values()),
                            slots.read(op.decays()),
                            slots.read(op.strengths()),
                            open(run, op.part(), head * bytes, bytes),
                            out));
                }
            }
        });
    }

    /** Returns some bytes of the block that a run writes, filled with the state before it. */
    private MemorySegment open(PagedSequence.StateRun<HostPages.Page> run, int part, long offset, long bytes) {
        MemorySegment state = cache.state(run.to(), part).asSlice(offset, bytes);
        HostPages.Page before = run.from();
        if (before == null) {
            state.fill((byte) 0);
        } else if (before != run.to()) {
            MemorySegment.copy(cache.state(before, part), offset, state, 0, bytes);
        }
        return state;
    }

    void execute(CacheOp.WithHistory any, BatchRows rows) {
        switch (any) {
            case CacheOp.Convolve op -> convolve(op, rows);
            case CacheOp.Compress op -> compress(op, rows);
            case CacheOp.EmbedNgrams op -> embed(op, rows);
        }
        int width = any.in().width();
        int kept = ringRows(any);
        long rowBytes = (long) Float.BYTES * width;
        for (BatchRows.Placed slice : rows.slices()) {
            for (var run : slice.runs()) {
                MemorySegment ring = open(run, any.part(), 0, kept * rowBytes);
                for (int position = Math.max(run.first(), run.end() - kept); position < run.end(); position++) {
                    MemorySegment.copy(
                            slots.read(any.in()),
                            slice.row(position) * width,
                            ring,
                            FLOAT,
                            position % kept * rowBytes,
                            width);
                }
            }
        }
    }

    private int ringRows(CacheOp.WithHistory op) {
        return cache.shape().part(op.part()).size() / op.in().width();
    }

    /** Copies the input of a position from the batch or from the ring. Positions before the text have zeros. */
    private void read(CacheOp.WithHistory op, BatchRows.Placed slice, int position, float[] row) {
        read(op, slice, position, row, 0, row.length);
    }

    /** Only some columns, which keep their places. */
    private void read(CacheOp.WithHistory op, BatchRows.Placed slice, int position, float[] row, int first, int count) {
        HostPages.Page before = slice.runs().getFirst().from();
        int width = op.in().width();
        if (position >= slice.slice().firstPosition()) {
            System.arraycopy(slots.read(op.in()), slice.row(position) * width + first, row, first, count);
        } else if (position < 0 || before == null) {
            Arrays.fill(row, first, first + count, 0f);
        } else {
            MemorySegment.copy(
                    cache.state(before, op.part()),
                    FLOAT,
                    (long) Float.BYTES * (width * (position % ringRows(op)) + first),
                    row,
                    first,
                    count);
        }
    }

    /** Channels are independent, so threads take columns, also of a single token. */
    private void convolve(CacheOp.Convolve op, BatchRows rows) {
        int width = op.in().width();
        float[] out = slots.overwrite(op.out(), rows.count());
        float[] row = earlier.of(width).overwrite(1);
        float[] kernel = op.kernel();
        float[] bias = op.bias();
        pool.ranges(
                Math.ceilDiv(width, CONVOLVED_TOGETHER), pool.pieces(4L * rows.count() * kernel.length), (from, to) -> {
                    int first = from * CONVOLVED_TOGETHER;
                    int count = Math.min(width, to * CONVOLVED_TOGETHER) - first;
                    for (int t = 0; t < rows.count(); t++) {
                        int at = t * width + first;
                        if (bias == null) {
                            Arrays.fill(out, at, at + count, 0f);
                        } else {
                            System.arraycopy(bias, first, out, at, count);
                        }
                        for (int tap = 0; tap < op.taps(); tap++) {
                            int back = (op.taps() - 1 - tap) * op.dilation();
                            boolean inBatch = t - back >= rows.owner(t).firstRow();
                            if (!inBatch) {
                                read(op, rows.owner(t), rows.position(t) - back, row, first, count);
                            }
                            operations.map(
                                    ElementMap.ADD_PRODUCTS,
                                    0,
                                    0,
                                    inBatch ? slots.read(op.in()) : row,
                                    inBatch ? at - back * width : first,
                                    kernel,
                                    tap * width + first,
                                    out,
                                    at,
                                    count,
                                    1);
                        }
                    }
                });
    }

    private void compress(CacheOp.Compress op, BatchRows rows) {
        int size = op.out().width();
        float[] out = slots.overwrite(op.out(), rows.count());
        pool.ranges(rows.count(), pool.pieces(50L * rows.count() * size), (from, to) -> {
            Arrays.fill(out, from * size, to * size, 0f);
            for (int t = from; t < to; t++) {
                if ((rows.position(t) + 1) % op.ratio() == 0) {
                    compressBlock(op, rows.owner(t), rows.position(t) + 1, out, t * size);
                }
            }
        });
    }

    private void compressBlock(CacheOp.Compress op, BatchRows.Placed slice, int end, float[] out, int at) {
        int size = op.out().width();
        int half = op.in().width() / 2;
        int count = Math.min(end, op.reach());
        float[] bias = op.bias();
        float[] row = new float[op.in().width()];
        float[] values = new float[size * count];
        float[] shares = new float[size * count];
        for (int i = 0; i < count; i++) {
            read(op, slice, end - count + i, row);
            int first = op.reach() > op.ratio() && i >= count - op.ratio() ? size : 0;
            for (int c = 0; c < size; c++) {
                values[c * count + i] = row[first + c];
                shares[c * count + i] =
                        bias == null ? 0 : row[half + first + c] + bias[i % op.ratio() * half + first + c];
            }
        }
        for (int c = 0; c < size; c++) {
            PlainLoops.softmax(shares, c * count, count, 1f, Float.NEGATIVE_INFINITY);
            for (int i = c * count; i < (c + 1) * count; i++) {
                out[at + c] = Math.fma(shares[i], values[i], out[at + c]);
            }
        }
    }

    private void embed(CacheOp.EmbedNgrams op, BatchRows rows) {
        float[] out = slots.overwrite(op.out(), rows.count());
        int heads = op.sizes().length;
        int each = heads / (op.multipliers().length - 1);
        float[] id = new float[1];
        int[] found = new int[rows.count() * heads];
        for (int t = 0; t < rows.count(); t++) {
            long hash = (long) slots.read(op.in())[t] * op.multipliers()[0];
            boolean hidden = false;
            for (int back = 1; back < op.multipliers().length; back++) {
                read(op, rows.owner(t), rows.position(t) - back, id);
                hidden |= back > rows.position(t) || (int) id[0] == op.endToken();
                hash ^= (hidden ? op.endToken() : (long) id[0]) * op.multipliers()[back];
                for (int head = (back - 1) * each; head < back * each; head++) {
                    found[t * heads + head] =
                            (int) (Long.remainderUnsigned(hash, op.sizes()[head]) + op.offsets()[head]);
                }
            }
        }
        ((HostWeights) op.table()).lookUp(found, operations, pool, out);
    }
}
