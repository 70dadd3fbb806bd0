package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.List;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.StageBatch;

/**
 * Computes bidirectional attention with the causal kernels. Positions are already part of queries and keys, so a query can be
 * presented as if it stood at the last position that it sees.
 */
final class EncoderAttention {
    /** Queries that share a page of keys and values while it is in the processor's cache. */
    private static final int QUERIES_TOGETHER = 36;

    private final Op.BidirectionalAttention op;
    private final HostOperations operations;
    private final float[] queries;
    private final float[] out;

    /** Consecutive tokens of a text, from a position and a row of the batch on, with the query heads of one KV head. */
    private record Run(HostSequence text, int kvHead, int position, int row, int tokens) {}

    EncoderAttention(Op.BidirectionalAttention op, HostOperations operations, float[] queries, float[] out) {
        this.op = op;
        this.operations = operations;
        this.queries = queries;
        this.out = out;
    }

    void attend(StageBatch batch, ComputePool pool) {
        List<Run> runs = new ArrayList<>();
        int row = 0;
        for (StageBatch.Slice slice : batch.slices()) {
            var text = (HostSequence) slice.sequence();
            int together = Math.max(1, QUERIES_TOGETHER / group(text));
            for (int kvHead = 0; kvHead < text.shape().kvHeads(); kvHead++) {
                for (int p = 0; p < text.length(); p += together) {
                    runs.add(new Run(text, kvHead, p, row + p, Math.min(together, text.length() - p)));
                }
            }
            row += slice.tokenCount();
        }
        pool.run(runs.size(), i -> attend(runs.get(i)));
    }

    private void attend(Run run) {
        int last = run.text.length() - 1;
        int reach = Math.min(op.reach(), last);
        int end = run.position + run.tokens;
        if (end - 1 <= reach && run.position + reach >= last) {
            attendToAll(run);
        } else if (end - 1 + reach <= last) {
            attendToWindow(run, run.position + reach, 2 * reach + 1);
        } else {
            // The end of the text cuts each of these windows to another length.
            for (int i = 0; i < run.tokens; i++) {
                int position = run.position + i;
                int lastSeen = Math.min(last, position + reach);
                attendToWindow(
                        new Run(run.text, run.kvHead, position, run.row + i, 1),
                        lastSeen,
                        lastSeen - position + reach + 1);
            }
        }
    }

    private void attendToWindow(Run run, int lastSeen, int window) {
        int group = group(run.text);
        var scores = new Op.Scores(op.scale(), window, 0, null);
        operations.attend(new AttentionBlock(
                run.text,
                op.layer(),
                run.kvHead,
                lastSeen,
                run.tokens,
                run.kvHead * group,
                group,
                queries,
                offset(run, 0),
                op.queries().width(),
                scores,
                out));
    }

    /** All queries see the same keys, so they are gathered and presented as the heads of the text's last token. */
    private void attendToAll(Run run) {
        int group = group(run.text);
        int width = group * run.text.shape().headSize();
        float[] gathered = new float[run.tokens * width];
        float[] results = new float[gathered.length];
        for (int i = 0; i < run.tokens; i++) {
            System.arraycopy(queries, offset(run, i), gathered, i * width, width);
        }
        operations.attend(new AttentionBlock(
                run.text,
                op.layer(),
                run.kvHead,
                run.text.length() - 1,
                1,
                0,
                run.tokens * group,
                gathered,
                0,
                gathered.length,
                Op.Scores.scaled(op.scale()),
                results));
        for (int i = 0; i < run.tokens; i++) {
            System.arraycopy(results, i * width, out, offset(run, i), width);
        }
    }

    private int group(HostSequence text) {
        return op.heads() / text.shape().kvHeads();
    }

    private int offset(Run run, int token) {
        return ((run.row + token) * op.heads() + run.kvHead * group(run.text))
                * run.text.shape().headSize();
    }
}
