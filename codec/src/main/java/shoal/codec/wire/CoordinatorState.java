package shoal.codec.wire;

/** What a coordinator does for its model at present. The ordinal is its number on the wire. */
public enum CoordinatorState {
    /** It leads, and a pipeline stands. */
    SERVING,
    /** It leads, and requests wait while other nodes replace one that was lost. */
    RECOVERING,
    /** The leader is gone, and this coordinator or another is about to replace it. */
    TAKING_OVER,
    /** It follows the leader. */
    STANDING_BY,
    /** It lacks its model, or the nodes for it. */
    NOT_READY;

    public boolean takesRequests() {
        return this == SERVING || this == RECOVERING;
    }
}
