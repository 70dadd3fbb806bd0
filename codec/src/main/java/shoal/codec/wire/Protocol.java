package shoal.codec.wire;

/** The names that a connection offers in TLS's application-layer protocol negotiation. */
public final class Protocol {
    /** All machines of a swarm speak this one. Its number rises with any change on the wire between two releases. */
    public static final String CURRENT = "shoal/3";

    /**
     * What two different versions agree on, so that one can upgrade from the other. It never changes, and has only the frames of {@link
     * StreamKind#CONTROL}, the DHT's ping, and a few {@link MembershipFrame.Order}s on {@link StreamKind#MEMBERS}.
     */
    public static final String UPGRADE = "shoal/2";

    private Protocol() {}
}
