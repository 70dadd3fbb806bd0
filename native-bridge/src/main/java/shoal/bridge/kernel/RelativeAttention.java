package shoal.bridge.kernel;

import org.jspecify.annotations.Nullable;

/**
 * Attention whose scores get a bias by distance, and whose sinks differ from token to token. It is an {@link CacheOp.AttendRows}
 * whose queries are wider than its keys. A token's row has the queries of all heads, then their relative states, and then their sinks.
 * The table of biases takes the place of the fixed sinks.
 *
 * @param states values of a head's relative state
 * @param table (states, extent): a state's product with column d is the bias at distance d. Further positions get none
 */
public record RelativeAttention(int keySize, int states, float[] table) {
    /** As kernels name it if they lack it. */
    public static final String NAME = "attention with relative positions";

    /** @param queries in the order that this class describes */
    public CacheOp.AttendRows attend(int part, Slot queries, int heads, int kvHeads, int window, Slot out) {
        var scores = new Op.Scores((float) (1 / Math.sqrt(keySize)), window, 0, table);
        return new CacheOp.AttendRows(part, queries, heads, kvHeads, kvHeads * keySize, scores, null, out);
    }

    /** Null for any other operation. */
    public static @Nullable RelativeAttention of(Op any) {
        if (any instanceof CacheOp.AttendRows op
                && op.valuesAt() > 0
                && op.scores().sinks() instanceof float[] table) {
            int keySize = op.valuesAt() / op.kvHeads();
            int further = op.queries().width() / op.heads() - keySize;
            return further > 1 ? new RelativeAttention(keySize, further - 1, table) : null;
        }
        return null;
    }

    public int extent() {
        return table.length / states;
    }
}
