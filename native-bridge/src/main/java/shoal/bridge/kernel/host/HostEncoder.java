package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Queue;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Consumer;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.StageBatch;

/**
 * Products and full attention for an encoder over thousands of rows. Each thread takes a chunk of rows through a whole
 * step, so that norms and activations run in parallel too and need memory only for a chunk. Only one thread may call it
 * at a time.
 */
public final class HostEncoder {
    /** Queries that share a pass over the keys. */
    private static final int QUERIES_TOGETHER = 36;

    /** With so many rows, reading the weights again for each chunk costs little. */
    private static final int CHUNK_ROWS = 252;

    private final HostOperations operations;
    private final ComputePool pool;
    private final Queue<Scratch> idle = new ConcurrentLinkedQueue<>();

    HostEncoder(HostOperations operations, ComputePool pool) {
        this.operations = operations;
        this.pool = pool;
    }

    /** Consecutive rows, and the memory of the thread that works on them. */
    public record Chunk(int first, int count, Scratch scratch) {}

    /** @param unit rows that stay in one chunk; it divides their number */
    public void forEachChunk(int rows, int unit, Consumer<Chunk> step) {
        int units = rows / unit;
        int chunks = Math.min(units, Math.ceilDiv(rows, CHUNK_ROWS * pool.threads()) * pool.threads());
        pool.run(chunks, index -> {
            int first = units * index / chunks;
            Scratch scratch = Objects.requireNonNullElseGet(idle.poll(), Scratch::new);
            step.accept(new Chunk(first * unit, (units * (index + 1) / chunks - first) * unit, scratch));
            scratch.free.addAll(scratch.taken);
            scratch.taken.clear();
            idle.add(scratch);
        });
    }

    public float[] row(HostWeights matrix, int row) {
        var values = new float[matrix.columns()];
        operations.dequantiseRow(matrix, row, values, 0);
        return values;
    }

    /** Buffers that are used again for the next chunk. */
    public final class Scratch {
        private final ComputePool ownThread = new ComputePool(1);
        private final List<HostBuffer> free = new ArrayList<>();
        private final List<HostBuffer> taken = new ArrayList<>();

        /** Rows of any content. */
        public Rows take(int count, int width) {
            HostBuffer buffer = free.stream()
                    .filter(each -> each.width() == width)
                    .findFirst()
                    .orElseGet(() -> new HostBuffer(width));
            free.remove(buffer);
            taken.add(buffer);
            buffer.overwrite(count);
            return new Rows(this, buffer, count);
        }
    }

    /** Activations that are valid until their chunk's step ends. */
    public final class Rows {
        private final Scratch scratch;
        private final HostBuffer buffer;
        private final int count;

        private Rows(Scratch scratch, HostBuffer buffer, int count) {
            this.scratch = scratch;
            this.buffer = buffer;
            this.count = count;
        }

        public int count() {
            return count;
        }

        public int width() {
            return buffer.width();
        }

        public int size() {
            return count * width();
        }

        /** Row-major; the array may be longer than {@link #size}. */
        public float[] values() {
            return buffer.change();
        }

        /** The same values in new rows of this width. */
        public Rows copy(int width) {
            Rows copy = scratch.take(size() / width, width);
            System.arraycopy(buffer.values(), 0, copy.values(), 0, size());
            return copy;
        }

        /** So many rows of this width, and of any content. */
        public Rows fresh(int rows) {
            return scratch.take(rows, width());
        }

        public Rows times(HostWeights matrix) {
            Rows out = scratch.take(count, matrix.rows());
            operations.prepare(matrix, buffer, count, scratch.ownThread, 1);
            operations.multiply(matrix, 0, matrix.rows(), buffer, count, out.values(), matrix.rows(), 0);
            return out;
        }

        /** In place. */
        public Rows add(Rows other) {
            float[] values = values();
            float[] more = other.buffer.values();
            for (int i = 0, size = size(); i < size; i++) {
                values[i] += more[i];
            }
            return this;
        }

        /** GELU (by tanh) of each value times the other's value, in place. */
        public Rows gate(Rows up) {
            operations.gate(values(), up.buffer.values(), Op.Gating.GELU, 0, size());
            return this;
        }

        /** In place. */
        public Rows gelu() {
            Rows ones = scratch.take(count, width());
            Arrays.fill(ones.values(), 1);
            return gate(ones);
        }

        public float sum(int offset, int size) {
            return operations.sum(buffer.values(), offset, size);
        }

        public float sumOfSquares(int offset, int size) {
            return operations.sumOfSquares(buffer.values(), offset, size);
        }
    }

    /** The caller closes it. */
    public Attention attention(int rows, int heads, int headSize) {
        return new Attention(rows, heads, headSize);
    }

    /** One layer's keys and values of all rows. Heads are padded with zeros to the size that the fast kernels take, 72 to 80. */
    public final class Attention implements AutoCloseable {
        private final int heads;
        private final int size;
        private final int padded;
        private final HostCache pages;
        private final HostSequence memory;

        private Attention(int rows, int heads, int size) {
            this.heads = heads;
            this.size = size;
            padded = Math.ceilDiv(size, ReductionOrder.LANES) * ReductionOrder.LANES;
            var shape = new CacheShape(1, heads, padded);
            pages = new HostCache(shape);
            memory = new HostSequence(pages, rows);
            memory.beginWrite(new StageBatch.Slice(memory, 0, rows));
        }

        public void store(int firstRow, Rows keys, Rows values) {
            var key = new float[heads * padded];
            var value = new float[heads * padded];
            for (int row = 0; row < keys.count; row++) {
                for (int head = 0; head < heads; head++) {
                    System.arraycopy(keys.values(), (row * heads + head) * size, key, head * padded, size);
                    System.arraycopy(values.values(), (row * heads + head) * size, value, head * padded, size);
                }
                memory.store(operations, 0, firstRow + row, key, value, 0);
            }
        }

        /** Replaces each query by its result. The causal kernels are given the queries as heads of the last row, which sees all. */
        public Rows attend(Rows queries, float scale) {
            var in = new float[QUERIES_TOGETHER * padded];
            var out = new float[in.length];
            float[] values = queries.values();
            for (int head = 0; head < heads; head++) {
                for (int first = 0; first < queries.count; first += QUERIES_TOGETHER) {
                    int count = Math.min(QUERIES_TOGETHER, queries.count - first);
                    for (int i = 0; i < count; i++) {
                        System.arraycopy(values, ((first + i) * heads + head) * size, in, i * padded, size);
                    }
                    operations.attend(new AttentionBlock(
                            memory,
                            0,
                            head,
                            memory.length() - 1,
                            1,
                            0,
                            count,
                            in,
                            0,
                            count * padded,
                            Op.Scores.scaled(scale),
                            out));
                    for (int i = 0; i < count; i++) {
                        System.arraycopy(out, i * padded, values, ((first + i) * heads + head) * size, size);
                    }
                }
            }
            return queries;
        }

        @Override
        public void close() {
            memory.close();
            pages.close();
        }
    }
}
