package shoal.verticles.peer;

/** The bytes of the QUIC packets that one connection has sent and received on each kind of way. */
public record Traffic(long directBytes, long relayedBytes) {
    public static final Traffic NONE = new Traffic(0, 0);
}
