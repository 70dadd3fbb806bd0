package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.Op;

/** Cuts a batch's attention into {@link AttentionBlock}s, and spreads them over a pool. */
final class BatchAttention {
    /** Queries that share a page of keys and values once it is in the cache, at most (except for one token's heads). */
    private static final int QUERIES_TOGETHER = 72;

    /** One of attention's multiplications takes as long as so many of a quantised matrix. */
    private static final int COST = 4;

    /** From so many positions on, it pays that threads share a block and meet three times for it. */
    private static final int LEAST_DIVIDED = 1024;

    private final CacheShape cache;
    private final HostOperations operations;
    private final ComputePool pool;

    BatchAttention(CacheShape cache, HostOperations operations, ComputePool pool) {
        this.cache = cache;
        this.operations = operations;
        this.pool = pool;
    }

    /** KV heads first..end-1 of all, in a cache that begins with head cachedFrom. */
    record Heads(int all, int first, int end, int cachedFrom) {}

    /** queries, out: (rows, heads * head size). {@link CacheOp.AttendSpans} explains ahead and chunked. */
    void attend(
            Op.Attention op, BatchRows batch, float @Nullable [] ahead, boolean chunked, float[] queries, float[] out) {
        int all = cache.part(op.layer()).heads();
        attend(op, new Heads(all, 0, all, 0), batch, ahead, chunked, queries, out);
    }

    /** The same for the queries of some KV heads. */
    void attend(
            Op.Attention op,
            Heads own,
            BatchRows batch,
            float @Nullable [] ahead,
            boolean chunked,
            float[] queries,
            float[] out) {
        int rows = batch.count();
        int kvHeads = own.end() - own.first();
        int heads = op.heads();
        int size = cache.part(op.layer()).size();
        int group = heads / own.all();

        long seen = 0;
        for (int t = 0; t < rows; t++) {
            seen += batch.position(t) + 1 - op.scores().first(batch.position(t));
        }
        boolean shared = pool.pieces(COST * 2 * seen * kvHeads * group * size) > 1;
        boolean divided = rows * group <= QUERIES_TOGETHER
                && kvHeads % pool.threads() != 0
                && seen >= (long) rows * LEAST_DIVIDED
                && operations.dividesAttention(size);
        // A step's draft tokens share one pass over the cache, unless threads would have no block then.
        int parts = divided ? 1 : Math.ceilDiv(pool.threads(), Math.max(1, kvHeads));
        int together = Math.max(1, Math.min(QUERIES_TOGETHER / group, Math.ceilDiv(rows, parts)));
        // Of one token's short blocks, those that do not divide evenly among the threads are split by query heads.
        int odd = shared && !divided && rows == 1 ? kvHeads % pool.threads() : 0;
        List<AttentionBlock> blocks = new ArrayList<>();
        for (int t = 0; t < rows; ) {
            int count = 1;
            Op.Scores rule = op.scores();
            int position = batch.position(t);
            int last = ahead == null
                    ? position
                    : position + Math.clamp((int) ahead[t], 0, batch.owner(t).end() - 1 - position);
            int first = chunked ? position - position % rule.window() : rule.first(position);
            boolean usual = last == position && first == rule.first(position);
            if (!usual) {
                // The token stands in for the last one that it sees, with a window of its own.
                rule = new Op.Scores(rule.scale(), last - first + 1, rule.softCap(), rule.sinks());
            }
            while (usual
                    && count < together
                    && t + count < rows
                    && batch.sequence(t + count) == batch.sequence(t)
                    && batch.position(t + count) == position + count
                    && (ahead == null || ahead[t + count] == 0)
                    && (!chunked || position + count < rule.window())) {
                count++;
            }
            for (int head = own.first() * group; head < own.end() * group; ) {
                int kvHead = head / group;
                int most = kvHead - own.first() < odd ? Math.ceilDiv(group, pool.threads() / odd) : group;
                int taken = Math.min(most, (kvHead + 1) * group - head);
                blocks.add(new AttentionBlock(
                        batch.sequence(t),
                        op.layer(),
                        kvHead - own.cachedFrom(),
                        last,
                        count,
                        head,
                        taken,
                        queries,
                        (t * heads + head) * size,
                        heads * size,
                        rule,
                        out));
                head += taken;
            }
            t += count;
        }
        if (divided) {
            operations.attendTogether(blocks, pool);
        } else if (shared) {
            // The last blocks are the largest, so they go first.
            pool.run(blocks.size(), i -> operations.attend(blocks.get(blocks.size() - 1 - i)));
        } else {
            blocks.forEach(operations::attend);
        }
    }
}
