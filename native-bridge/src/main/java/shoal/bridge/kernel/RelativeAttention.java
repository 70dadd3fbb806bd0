package shoal.bridge.kernel;

/**
 * What makes an attention relative: its scores get a bias by distance, and its sinks differ from token to token.
 *
 * @param states of each head, {@code stateSize} values
 * @param sinks one for each head
 * @param table (stateSize, extent): a state's product with column d is the bias at distance d. Further positions get none
 */
public record RelativeAttention(Slot states, int stateSize, Slot sinks, float[] table) {
    /** As kernels name it if they lack it. */
    public static final String NAME = "attention with relative positions";

    public int extent() {
        return table.length / stateSize;
    }
}
