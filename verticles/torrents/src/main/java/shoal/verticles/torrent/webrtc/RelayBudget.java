package shoal.verticles.torrent.webrtc;

import java.time.Duration;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import shoal.codec.base.Hash160;

/**
 * Counts the bytes that pass a TURN server in a day, since its operator pays for them. A peer that connects again keeps
 * its count.
 */
final class RelayBudget {
    private static final long DAY_NANOS = Duration.ofDays(1).toNanos();
    private static final int MAX_PEERS = 65_536;

    private final long limit;
    private final long limitPerPeer;
    private final Map<Hash160, Long> byPeer = new HashMap<>();
    private long total;
    private long day;

    RelayBudget(long limit, long limitPerPeer) {
        this.limit = limit;
        this.limitPerPeer = limitPerPeer;
    }

    /** Adds bytes, and returns why no more may be relayed for the peer, if that is so. */
    Optional<String> charge(Hash160 peer, long bytes, long nowNanos) {
        if (nowNanos / DAY_NANOS != day) {
            day = nowNanos / DAY_NANOS;
            total = 0;
            byPeer.clear();
        }
        if (byPeer.size() == MAX_PEERS) {
            byPeer.clear(); // Ids cost nothing, so only the total limit holds against a peer that makes this many.
        }
        total += bytes;
        long own = byPeer.merge(peer, bytes, Long::sum);
        if (total >= limit) {
            return Optional.of(spent(limit, "a day (webrtc.relayBytes)"));
        }
        return own >= limitPerPeer
                ? Optional.of(spent(limitPerPeer, "for one peer (webrtc.relayBytesPerPeer)"))
                : Optional.empty();
    }

    private static String spent(long bytes, String which) {
        return String.format(Locale.ROOT, "the relay budget of %.1f MiB %s is spent", bytes / 1048576.0, which);
    }
}
