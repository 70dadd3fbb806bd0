package shoal.core.swarm;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import shoal.codec.base.Backoff;

/**
 * Tracks banned peers. A ban lasts 1 minute the first time, and doubles each time, up to about an hour. When there are
 * too many entries, the one with the oldest offence is forgotten.
 */
public final class Bans<K> {
    private static final Backoff LENGTHS = Backoff.of(Duration.ofMinutes(1), Duration.ofMinutes(64));
    private static final int MAX_KEPT = 1024;

    private record Ban(long untilNanos, int times) {}

    private final Map<K, Ban> bans = new LinkedHashMap<>();

    public boolean has(K peer, long nowNanos) {
        Ban ban = bans.get(peer);
        return ban != null && nowNanos < ban.untilNanos;
    }

    /** Returns until when. */
    public long add(K peer, long nowNanos) {
        Ban before = bans.remove(peer);
        int times = before == null ? 0 : before.times;
        long until = nowNanos + LENGTHS.nanos(times);
        if (bans.size() >= MAX_KEPT) {
            bans.remove(bans.keySet().iterator().next());
        }
        bans.put(peer, new Ban(until, times + 1));
        return until;
    }
}
