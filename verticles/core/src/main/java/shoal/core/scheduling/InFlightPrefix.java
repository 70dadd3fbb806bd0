package shoal.core.scheduling;

import org.jspecify.annotations.Nullable;

/**
 * A shared prefix that a running sequence, the leader, is still prefilling for a follower. The follower shares its pages and waits. When the leader
 * has got there, or has stopped, the follower is admitted again: it forks what was computed, and computes the rest.
 */
record InFlightPrefix(Sequence sequence, int positions) {
    /** Fewer positions, such as a template's preamble, are computed in about the time of one more micro-batch. */
    private static final int LEAST_GAIN = 64;

    /** A restore or a refill gives its pages only at its end, so it may be this many times the gain at most. */
    private static final int MOST_RESTORED = 16;

    /**
     * The running sequence with the longest common prefix, or null.
     *
     * @param cached what the prefix cache has for the follower now
     */
    static @Nullable InFlightPrefix of(Sequence follower, int cached, AdmittedSequences admitted) {
        InFlightPrefix best = null;
        for (Sequence other : admitted.active()) {
            // A crowd's prompt takes turns with all others of the crowd, so nobody else should wait for it.
            if (other.decodes() && other.isRefilled()
                    || admitted.queue.crowds(other.user, follower.user)
                    || follower.transcribed && !other.transcribed
                    || !follower.scores.areComplete() && !other.request.scorePrompt()) {
                continue;
            }
            int common = Math.min(other.commonPrefix(follower), Math.min(other.size(), follower.size()) - 1)
                    / KvPagePool.PAGE_POSITIONS
                    * KvPagePool.PAGE_POSITIONS;
            if (admitted.pool.hasStates() && other.dispatched > common) {
                common = other.snapshots.resumePoint(common);
            }
            var leader = new InFlightPrefix(other, common);
            if (common >= (best == null ? cached : best.positions) + LEAST_GAIN
                    && leader.isAtWork()
                    && restoring(other) <= MOST_RESTORED * (common - cached)) {
                best = leader;
            }
        }
        return best;
    }

    private static int restoring(Sequence leader) {
        return leader.awaited != null ? leader.awaited.most() : leader.isRefilled() ? 0 : leader.lost();
    }

    /** The last chunks of a cancelled leader are still worth the wait. */
    boolean isAtWork() {
        return (sequence.active || sequence.whole && sequence.inFlight > 0)
                && !sequence.putBack
                && (sequence.computed < positions || sequence.parent != null || !sequence.isRefilled());
    }
}
