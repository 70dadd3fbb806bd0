package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.List;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.Op;

/** Cuts a batch's attention into {@link AttentionBlock}s, and spreads them over a pool. */
final class BatchAttention {
    /** Queries that share a page of keys and values once it is in the cache, at most (but for one token's heads). */
    private static final int QUERIES_TOGETHER = 36;

    /** One of attention's multiplications takes as long as so many of a quantised matrix. */
    private static final int COST = 4;

    private final CacheShape cache;
    private final HostOperations operations;
    private final ComputePool pool;

    BatchAttention(CacheShape cache, HostOperations operations, ComputePool pool) {
        this.cache = cache;
        this.operations = operations;
        this.pool = pool;
    }

    /** Token t of the first rows lies at positions[t] of sequences[t]. queries, out: (rows, heads * head size). */
    void attend(Op.Attention op, HostSequence[] sequences, int[] positions, int rows, float[] queries, float[] out) {
        int heads = op.heads();
        int size = cache.headSize();
        int group = heads / cache.kvHeads();
        int together = Math.max(1, QUERIES_TOGETHER / group);
        long seen = 0;
        for (int t = 0; t < rows; t++) {
            seen += positions[t] + 1 - op.scores().first(positions[t]);
        }
        boolean shared = pool.pieces(COST * 2 * seen * heads * size) > 1;
        // One token has only a block per KV head. Those that do not go round all threads are cut by query heads.
        int odd = shared && rows == 1 ? cache.kvHeads() % pool.threads() : 0;
        List<AttentionBlock> blocks = new ArrayList<>();
        for (int t = 0; t < rows; ) {
            int count = 1;
            while (count < together && t + count < rows && sequences[t + count] == sequences[t]) {
                count++;
            }
            for (int head = 0; head < heads; ) {
                int kvHead = head / group;
                int most = kvHead < odd ? Math.ceilDiv(group, pool.threads() / odd) : group;
                int taken = Math.min(most, (kvHead + 1) * group - head);
                blocks.add(new AttentionBlock(
                        sequences[t],
                        op.layer(),
                        kvHead,
                        positions[t],
                        count,
                        head,
                        taken,
                        queries,
                        (t * heads + head) * size,
                        heads * size,
                        op.scores(),
                        out));
                head += taken;
            }
            t += count;
        }
        if (shared) {
            // The last blocks are the largest, so they go first.
            pool.run(blocks.size(), i -> operations.attend(blocks.get(blocks.size() - 1 - i)));
        } else {
            blocks.forEach(operations::attend);
        }
    }
}
