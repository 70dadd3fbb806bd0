package shoal.core.scheduling;

import java.util.List;
import java.util.Map;
import java.util.function.LongPredicate;
import java.util.function.Predicate;

/**
 * The scheduler's one entrance for KV pages that its stages have not computed, after vLLM's connector. An admitted sequence that
 * lacks many positions waits with its pages reserved, until they have {@link #arrived} or {@link #failed}. The scheduler acts on
 * these calls at its next input.
 */
public interface KvConnector {
    /**
     * What one sequence waits for. Each wait has an instance of its own.
     *
     * @param held the positions that the stages have anyway, from the prefix cache or from KV backups
     * @param most the positions that are of use, in whole pages
     * @param refilled the stages that took over; empty if the sequence is new to all stages
     */
    record Wait(SchedulerRequest request, int held, int most, List<Integer> refilled) {
        public long session() {
            return request.session();
        }
    }

    /** Names the sessions whose pages may lie elsewhere. By default none waits. */
    void match(LongPredicate sessions);

    /** A wait ends by itself when its sequence ends, is preempted or loses a stage. */
    List<Wait> waiting();

    /** Restored pages are not shared with other sequences. Returns whether there is room for that. */
    boolean reserve(Wait wait);

    /** @param backups for each stage that has the positions now, how far its KV backup continues them */
    void arrived(Wait wait, int positions, Map<Integer, Integer> backups);

    /** The sequence goes on from what it held. */
    void failed(Wait wait);

    /** A restore has finished after its wait, so the stages may hold a session that is over. */
    void finished(long session);

    /** The stages have been given the pages of these positions of a paused prompt. */
    void appended(long session, int from, int to);

    /** The prefix cache must leave room for so many positions. */
    void makeRoom(int positions);

    /** Drops the prefix cache of these scopes. Their running sequences will not enter it. */
    void forget(Predicate<String> scopes);

    /** Whether sequences can resume only from snapshots. */
    boolean hasStates();
}
