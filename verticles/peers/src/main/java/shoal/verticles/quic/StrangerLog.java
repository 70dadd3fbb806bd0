package shoal.verticles.quic;

import java.time.Duration;
import java.util.EnumMap;
import java.util.Map;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.ErrorCode;

/**
 * Bounds what unauthenticated peers can bring into the log: each event at the level debug, and one summary a minute, in which no
 * word is theirs. For any thread.
 */
final class StrangerLog {
    static final Duration INTERVAL = Duration.ofMinutes(1);
    private static final Logger LOG = LoggerFactory.getLogger(StrangerLog.class);

    private final Map<Cause, Tally> tallies = new EnumMap<>(Cause.class);
    private long dueNanos;

    /** The texts name the remedy, since the stranger may be the operator's own machine. */
    enum Cause {
        SECRET("without the secret in cluster.secretFile"),
        NO_MEMBER("without a valid membership or this user's local secret"),
        CLUSTER("with another cluster.name"),
        VERSION("of another protocol version"),
        MALFORMED("for malformed data"),
        FULL("for lack of room"),
        SLOW("for staying too long"),
        GREEDY("for sending too much");

        private final String text;

        Cause(String text) {
            this.text = text;
        }

        static Cause of(ErrorCode refusal) {
            return Map.of(
                            ErrorCode.SECRET, SECRET,
                            ErrorCode.NOT_ALLOWED, NO_MEMBER,
                            ErrorCode.CLUSTER, CLUSTER,
                            ErrorCode.VERSION, VERSION,
                            ErrorCode.BUSY, FULL)
                    .getOrDefault(refusal, MALFORMED);
        }
    }

    private record Tally(long count, Endpoint last) {}

    StrangerLog(long nowNanos) {
        dueNanos = nowNanos;
    }

    synchronized void refused(Endpoint from, Cause cause, String detail) {
        LOG.debug("refused {} {}: {}", from, cause.text, detail);
        tallies.merge(cause, new Tally(1, from), (before, _) -> new Tally(before.count() + 1, from));
    }

    /** Writes the summary if one is due. After a quiet minute that is at once. */
    synchronized void summarise(long nowNanos) {
        if (tallies.isEmpty() || nowNanos - dueNanos < 0) {
            return;
        }
        dueNanos = nowNanos + INTERVAL.toNanos();
        LOG.warn(
                "refused {}. --log-level debug shows each.",
                tallies.entrySet().stream()
                        .map(each -> each.getValue().count() + " " + each.getKey().text + " (last from "
                                + each.getValue().last() + ")")
                        .collect(Collectors.joining(", ")));
        tallies.clear();
    }
}
