package shoal.verticles.peer;

/** The bytes of the QUIC packets that one connection has sent and received on each kind of way. */
public record TrafficCounters(long directBytes, long relayedBytes) {
    public static final TrafficCounters NONE = new TrafficCounters(0, 0);
}
