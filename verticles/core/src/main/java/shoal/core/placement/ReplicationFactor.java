package shoal.core.placement;

import static shoal.core.placement.ReconcileContext.NEVER;

import java.time.Duration;

/** Decides how many nodes of a large swarm hold each stage's layers: a few for safety, and more while requests could use them as replicas. */
final class ReplicationFactor {
    /** The stage, its spare, and one that is the spare at once after a failover. */
    static final int LEAST = 3;

    /** A stage's first spare waits for no pause, since machines may keep coming and going. */
    static final int AT_ONCE = 2;

    /** Spares prefill a long prompt together with the stage. Layers divide too unevenly among more of them. */
    private static final int FOR_LONG_PROMPTS = 12;

    /** A shorter rush would be over before any layers had come. */
    private static final Duration GROWS_AFTER = Duration.ofSeconds(10);

    /** This outlasts an idle replica, and a class's break. */
    private static final Duration SHRINKS_AFTER = Duration.ofMinutes(30);

    /** A room is switched on and off as a whole, so further spares are chosen a little after a machine has come or gone. */
    private static final Duration PAUSE = Duration.ofSeconds(3);

    private int copies = LEAST;
    private long resumeNanos = NEVER;
    private long growNanos = NEVER;
    private long shrinkNanos = NEVER;

    int copies() {
        return copies;
    }

    long deadlineNanos() {
        return Math.min(resumeNanos, Math.min(growNanos, shrinkNanos));
    }

    void pause(ReconcileContext turn) {
        resumeNanos = Math.min(resumeNanos, turn.after(PAUSE));
    }

    boolean pauses() {
        return resumeNanos != NEVER;
    }

    /** It doubles at most, so that each new holder finds a source of its own. */
    void observe(ReconcileContext turn, int nodes, boolean areSparesLoading) {
        int wanted = Math.min(
                nodes,
                Math.max(
                        turn.answers(),
                        copies <= FOR_LONG_PROMPTS && turn.prefillsLongPrompt() ? FOR_LONG_PROMPTS : 0));
        resumeNanos = turn.nowNanos() >= resumeNanos ? NEVER : resumeNanos;
        if (turn.nowNanos() >= growNanos) {
            growNanos = NEVER;
            copies = areSparesLoading ? copies : Math.clamp(wanted, copies, 2 * copies);
        }
        if (wanted > copies) {
            growNanos = Math.min(growNanos, turn.after(GROWS_AFTER));
        }
        if (2 * wanted > copies || turn.nowNanos() >= shrinkNanos) {
            copies = 2 * wanted > copies ? copies : Math.max(LEAST, copies / 2);
            shrinkNanos = copies > LEAST ? turn.after(SHRINKS_AFTER) : NEVER;
        }
    }
}
