package shoal.codec.residency;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedSet;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/** One machine's requests for one model. They are counted as they come and go, so that no question walks through a crowd. */
final class ModelHolds {
    /** One request. */
    static final class Hold {
        final ResidencyInput.Acquire wish;
        final long sinceNanos;
        private final long stuckBeforeNanos;
        private @Nullable NodeId at;

        private Hold(ResidencyInput.Acquire wish, long sinceNanos, long stuckBeforeNanos) {
            this.wish = wish;
            this.sinceNanos = sinceNanos;
            this.stuckBeforeNanos = stuckBeforeNanos;
        }

        boolean isAdmitted() {
            return at != null;
        }
    }

    private final SequencedSet<Hold> waiting = new LinkedHashSet<>();
    private final Set<Hold> admitted = new LinkedHashSet<>();
    private final Set<Hold> withOldWeights = new LinkedHashSet<>();
    private final SequencedSet<Hold> untold = new LinkedHashSet<>();
    private final Map<NodeId, Integer> running = new HashMap<>();
    private String told = "";

    /** The sum of the finished spells in which the model was stuck between the attempts to load it. */
    private long stuckNanos;

    /** @param spellNanos for how long the model has been stuck at this moment */
    Hold add(ResidencyInput.Acquire wish, long nowNanos, long spellNanos) {
        var hold = new Hold(wish, nowNanos, stuckNanos + spellNanos);
        waiting.add(hold);
        untold.add(hold);
        return hold;
    }

    void admit(Hold hold, NodeId at) {
        remove(hold);
        hold.at = at;
        admitted.add(hold);
        running.merge(at, 1, Integer::sum);
    }

    void remove(Hold hold) {
        waiting.remove(hold);
        untold.remove(hold);
        withOldWeights.remove(hold);
        if (admitted.remove(hold)) {
            running.computeIfPresent(hold.at, (_, count) -> count == 1 ? null : count - 1);
        }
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

    /** The admitted requests, counted by their coordinators. */
    Map<NodeId, Integer> running() {
        return running;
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
    void explain(String why, Consumer<ResidencyEffect> effects) {
        if (!why.equals(told)) {
            told = why;
            untold.addAll(waiting);
        }
        while (!untold.isEmpty()) {
            effects.accept(new ResidencyEffect.Wait(untold.removeFirst().wish.request(), why));
        }
    }
}
