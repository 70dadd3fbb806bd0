package shoal.codec.swarm;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Tracks banned peers. A ban lasts 1 minute the first time, and doubles each time, up to about an hour. When there are
 * too many entries, the one with the oldest offence is forgotten.
 */
public final class Bans<K> {
    private static final long FIRST_NANOS = 60_000_000_000L;
    private static final int MAX_DOUBLINGS = 6;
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
        long until = nowNanos + (FIRST_NANOS << Math.min(times, MAX_DOUBLINGS));
        if (bans.size() >= MAX_KEPT) {
            bans.remove(bans.keySet().iterator().next());
        }
        bans.put(peer, new Ban(until, times + 1));
        return until;
    }
}
