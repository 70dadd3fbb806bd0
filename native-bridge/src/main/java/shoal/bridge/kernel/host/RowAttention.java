package shoal.bridge.kernel.host;

import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.RelativeAttention;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.Threads;

/** Latent and sparse attention, whose cache has {@link CachePart.Kind#ROWS}. */
final class RowAttention {
    /** So many heads read a row while it is in the cache. The number bounds the scores that a thread holds. */
    private static final int HEADS_TOGETHER = 32;

    private final ThreadLocal<Scratch> scratch;
    private final CacheShape shape;
    private final HostSlots slots;
    private final HostOperations operations;
    private final ComputePool pool;

    RowAttention(CacheShape shape, HostSlots slots, HostOperations operations, ComputePool pool) {
        this.shape = shape;
        this.slots = slots;
        this.operations = operations;
        this.pool = pool;
        scratch = ThreadLocal.withInitial(() -> new Scratch(shape.type()));
    }

    /** What one thread needs for a token. */
    private static final class Scratch {
        private final CachedRows seen;
        private float[] scores = new float[0];

        Scratch(CacheType type) {
            seen = new CachedRows(type != CacheType.F32);
        }

        /** Adds rows first..end-1 of a part. */
        void see(HostSequence sequence, int part, int first, int end) {
            int ratio = sequence.shape().part(part).ratio();
            for (int row = first; row < end; row++) {
                int position = (row + 1) * ratio - 1;
                seen.add(sequence.page(part, position), sequence.rowOffset(part, position));
            }
        }

        float[] scores(int heads) {
            int size = Math.multiplyExact(heads, seen.count());
            if (scores.length < size) {
                scores = new float[size + size / 4];
            }
            return scores;
        }
    }

    void store(CacheOp.StoreRows op, BatchRows rows) {
        int ratio = shape.part(op.part()).ratio();
        for (int t = 0; t < rows.count(); t++) {
            if ((rows.position(t) + 1) % ratio == 0) {
                rows.sequence(t)
                        .storeRow(
                                op.part(),
                                rows.position(t),
                                slots.read(op.rows()),
                                t * op.rows().width());
            }
        }
    }

    void select(CacheOp.SelectBlocks op, BatchRows rows) {
        float[] out = slots.overwrite(op.out(), rows.count());
        int wanted = op.out().width();
        boolean byBlocks = rows.count() < pool.threads();
        Threads eachRow = byBlocks ? Threads.CALLER : pool::run;
        eachRow.run(rows.count(), t -> {
            int blocks = (rows.position(t) + 1) / shape.part(op.part()).ratio();
            for (int i = 0; i < wanted; i++) {
                out[t * wanted + i] = i;
            }
            if (blocks > wanted) {
                float[] scores = new float[blocks];
                pool.ranges(
                        blocks,
                        byBlocks ? pool.pieces((long) blocks * op.queries().width()) : 1,
                        (from, to) -> scoreBlocks(op, rows.sequence(t), t, from, to - from, scores));
                BestScores.select(scores, wanted, out, t * wanted);
            }
        });
    }

    private void scoreBlocks(
            CacheOp.SelectBlocks op, HostSequence sequence, int row, int first, int blocks, float[] scores) {
        int size = shape.part(op.part()).size();
        int heads = op.queries().width() / size;
        Slot weights = op.headWeights();
        Scratch own = scratch.get();
        own.seen.clear();
        own.see(sequence, op.part(), first, first + blocks);
        float[] products = own.scores(heads);
        operations.scoreRows(own.seen, 0, size, slots.read(op.queries()), row * heads * size, heads, products);
        for (int head = 0; head < heads; head++) {
            float weight = weights == null ? 1f : slots.read(weights)[row * heads + head];
            for (int block = 0; block < blocks; block++) {
                scores[first + block] =
                        Math.fma(weight, Math.max(products[head * blocks + block], 0f), scores[first + block]);
            }
        }
    }

    void attend(CacheOp.AttendRows op, BatchRows rows) {
        float[] out = slots.overwrite(op.out(), rows.count());
        int group = op.heads() / op.kvHeads();
        int tasks = rows.count() * op.kvHeads();
        int together = Math.min(HEADS_TOGETHER, Math.ceilDiv(group, Math.ceilDiv(pool.threads(), tasks)));
        int cuts = Math.ceilDiv(group, together);
        pool.run(tasks * cuts, i -> {
            int first = i % cuts * together;
            int kvHead = i / cuts % op.kvHeads();
            attend(op, rows, i / cuts / op.kvHeads(), kvHead * group + first, Math.min(together, group - first), out);
        });
    }

    private void attend(CacheOp.AttendRows op, BatchRows rows, int row, int firstHead, int heads, float[] out) {
        RelativeAttention relative = op.relative();
        int keySize = op.queries().width() / op.heads();
        int valueSize = op.out().width() / op.heads();
        int kvHead = firstHead / (op.heads() / op.kvHeads());
        int query = row * op.heads() + firstHead;
        Scratch own = scratch.get();
        findRows(op, rows, row, own);
        int count = own.seen.count();
        float[] scores = own.scores(heads);
        float[] sinks = op.scores().sinks();
        float[] queries = slots.read(op.queries());
        int start = row * op.queries().width();
        operations.scoreRows(own.seen, kvHead * keySize, keySize, queries, start + firstHead * keySize, heads, scores);
        for (int head = 0; head < heads; head++) {
            float sink = sinks == null ? Float.NEGATIVE_INFINITY : sinks[firstHead + head];
            if (relative != null) {
                addBiases(
                        relative,
                        slots.read(relative.states()),
                        (query + head) * relative.stateSize(),
                        1 / op.scores().scale(),
                        own,
                        head);
                sink = slots.read(relative.sinks())[query + head];
            }
            softmax(scores, head * count, count, op.scores().scale(), sink);
        }
        operations.sumRows(
                own.seen, op.valuesAt() + kvHead * valueSize, valueSize, scores, heads, out, query * valueSize);
    }

    /** @param factor undoes the scale that the scores are still to get */
    private void addBiases(RelativeAttention relative, float[] states, int at, float factor, Scratch own, int head) {
        int reach = Math.min(own.seen.count(), relative.extent());
        float[] biases = new float[reach];
        for (int i = 0; i < relative.stateSize(); i++) {
            operations.addScaled(factor * states[at + i], relative.table(), i * relative.extent(), biases, 0, reach);
        }
        int newest = (head + 1) * own.seen.count() - 1;
        for (int distance = 0; distance < reach; distance++) {
            own.scores[newest - distance] += biases[distance];
        }
    }

    /** As {@link PlainLoops#softmax}, by the kernels' vector loops. */
    private void softmax(float[] scores, int at, int count, float scale, float sink) {
        float max = sink;
        for (int i = at; i < at + count; i++) {
            max = Math.max(max, scores[i] * scale);
        }
        for (int i = at; i < at + count; i++) {
            scores[i] = scores[i] * scale - max;
        }
        operations.map(ElementMap.EXP, 0, 0, scores, at, at + count);
        float inverse = 1f / (operations.sum(scores, at, count) + Exponential.exp(sink - max));
        for (int i = at; i < at + count; i++) {
            scores[i] *= inverse;
        }
    }

    private void findRows(CacheOp.AttendRows op, BatchRows rows, int row, Scratch own) {
        HostSequence sequence = rows.sequence(row);
        int end = rows.position(row) + 1;
        int first = op.scores().first(end - 1);
        own.seen.clear();
        CacheOp.Blocks blocks = op.blocks();
        if (blocks != null) {
            Slot selected = blocks.selected();
            int finished = end / blocks.ratio();
            int each = blocks.part() == op.part() ? blocks.ratio() : 1;
            for (int i = 0; i < finished && (selected == null || i < selected.width()); i++) {
                // A choice may have come from another machine.
                int block = selected == null
                        ? i
                        : Math.clamp((int) slots.read(selected)[row * selected.width() + i], 0, finished - 1);
                own.see(sequence, blocks.part(), block * each, (block + 1) * each);
            }
            first = blocks.part() == op.part() ? finished * each : first;
        }
        own.see(sequence, op.part(), first, end);
    }
}
