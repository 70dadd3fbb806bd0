package shoal.core.lifecycle;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.SequencedSet;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Counts one machine's waiting and running requests for one model. They are counted as they come and go, so that no question walks
 * through a crowd.
 */
final class ModelRequestCounts {
    /** One request. */
    static final class Hold {
        final LifecycleInput.Acquire wish;
        final long sinceNanos;
        private final long stuckBeforeNanos;
        private boolean isAdmitted;

        private Hold(LifecycleInput.Acquire wish, long sinceNanos, long stuckBeforeNanos) {
            this.wish = wish;
            this.sinceNanos = sinceNanos;
            this.stuckBeforeNanos = stuckBeforeNanos;
        }

        boolean isAdmitted() {
            return isAdmitted;
        }
    }

    private final SequencedSet<Hold> waiting = new LinkedHashSet<>();
    private final Set<Hold> admitted = new LinkedHashSet<>();
    private final Set<Hold> withOldWeights = new LinkedHashSet<>();
    private final SequencedSet<Hold> untold = new LinkedHashSet<>();
    private String told = "";

    /** The sum of the finished spells in which the model was stuck between the attempts to load it. */
    private long stuckNanos;

    /** @param spellNanos for how long the model has been stuck at this moment */
    Hold add(LifecycleInput.Acquire wish, long nowNanos, long spellNanos) {
        var hold = new Hold(wish, nowNanos, stuckNanos + spellNanos);
        waiting.add(hold);
        untold.add(hold);
        return hold;
    }

    void admit(Hold hold) {
        remove(hold);
        hold.isAdmitted = true;
        admitted.add(hold);
    }

    void remove(Hold hold) {
        waiting.remove(hold);
        untold.remove(hold);
        withOldWeights.remove(hold);
        admitted.remove(hold);
    }

    boolean isEmpty() {
        return waiting.isEmpty() && admitted.isEmpty();
    }

    @Nullable Hold longestWaiting() {
        return waiting.isEmpty() ? null : waiting.getFirst();
    }

    List<Hold> all(boolean areAdmitted) {
        return List.copyOf(areAdmitted ? admitted : waiting);
    }

    int running() {
        return admitted.size();
    }

    void weightsChanged() {
        withOldWeights.addAll(admitted);
    }

    List<Hold> withOldWeights() {
        return List.copyOf(withOldWeights);
    }

    void wasStuck(long spellNanos) {
        stuckNanos += spellNanos;
    }

    /** How much of the finished spells this request has seen. */
    long stuckNanos(Hold hold) {
        return Math.max(0, stuckNanos - hold.stuckBeforeNanos);
    }

    /** Tells the reason to the waiting requests for which it is news. */
    void explain(String why, Consumer<LifecycleEffect> effects) {
        if (!why.equals(told)) {
            told = why;
            untold.addAll(waiting);
        }
        while (!untold.isEmpty()) {
            effects.accept(new LifecycleEffect.Wait(untold.removeFirst().wish.request(), why));
        }
    }
}
