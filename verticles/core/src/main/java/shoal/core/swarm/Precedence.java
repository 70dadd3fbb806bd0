package shoal.core.swarm;

import java.util.Set;
import shoal.codec.wire.Urgency;

/**
 * How much of the network a download may take beside the swarm's other work.
 *
 * @param underWay what this machine and its peers are doing
 */
public record Precedence(Urgency own, Set<Urgency> underWay) {
    public static final Precedence FIRST = new Precedence(Urgency.NOW, Set.of());

    /** So little is over before it could be in the way. */
    public static final long SMALL_BYTES = 8L << 20;

    /** A swarm that answers all day needs its spares too. */
    private static final long TURN_NANOS = 200_000_000L;

    private static final long ROUND_BESIDE_ANSWERS_NANOS = 10 * TURN_NANOS;

    /** Another transfer ends by itself. These turns only bound what a peer costs that never says so. */
    private static final long ROUND_BESIDE_TRANSFERS_NANOS = 50 * TURN_NANOS;

    enum Pace {
        /** As fast as the network allows. */
        FULL,
        /** As fast as the network allows without a queue; see {@link RequestPacer}. */
        GENTLE,
        /** No further piece is begun. */
        HELD
    }

    public Precedence {
        underWay = Set.copyOf(underWay);
    }

    Pace pace(long lackingBytes, long nowNanos) {
        if (!own.isBackground()) {
            return own.isBehindAny(underWay) ? Pace.GENTLE : Pace.FULL;
        }
        return lackingBytes > SMALL_BYTES && takesTurns() && Math.floorMod(nowNanos, roundNanos()) >= TURN_NANOS
                ? Pace.HELD
                : Pace.GENTLE;
    }

    /** When the next turn begins or the present one ends; {@link Long#MAX_VALUE} if it takes none. */
    long changesAtNanos(long nowNanos) {
        if (!takesTurns()) {
            return Long.MAX_VALUE;
        }
        long inRound = Math.floorMod(nowNanos, roundNanos());
        return nowNanos - inRound + (inRound < TURN_NANOS ? TURN_NANOS : roundNanos());
    }

    private boolean takesTurns() {
        return own.isBackground() && own.isBehindAny(underWay);
    }

    private long roundNanos() {
        return underWay.stream().anyMatch(other -> other != Urgency.NOW && other.isBefore(own))
                ? ROUND_BESIDE_TRANSFERS_NANOS
                : ROUND_BESIDE_ANSWERS_NANOS;
    }
}
