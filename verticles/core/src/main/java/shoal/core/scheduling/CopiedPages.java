package shoal.core.scheduling;

import java.util.Map;
import shoal.core.prefix.KvTransferPlanner;

/**
 * Keys and values that a stage which takes over was sent before, by the one that is lost.
 *
 * @param positions of each session, from its first position on
 * @param nanosPerPosition what taking one up was measured to take
 */
public record CopiedPages(Map<Long, Integer> positions, long nanosPerPosition) {
    public static final CopiedPages NONE = new CopiedPages(Map.of(), 0);

    public CopiedPages {
        positions = Map.copyOf(positions);
    }

    /**
     * Returns how many of a session's positions to restore from the KV backup, in whole pages: all of them, or none if
     * recomputing is faster.
     */
    int worthTaking(long session, PipelineCostModel cost) {
        int held = positions.getOrDefault(session, 0) / KvPagePool.PAGE_POSITIONS * KvPagePool.PAGE_POSITIONS;
        boolean slower =
                cost.isKnown() && !KvTransferPlanner.copyingPays(nanosPerPosition, 1000 * cost.perTokenMicros());
        return slower ? 0 : held;
    }
}
