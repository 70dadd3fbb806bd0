package shoal.core.scheduling;

import java.util.ArrayList;
import java.util.List;
import shoal.codec.wire.SessionToken;

/**
 * The log probabilities of a prompt's tokens, from the second on, as far as the last stage has reported them. They
 * outlive the stages.
 */
final class PromptLogprobs {
    /** Tokens of a scored part. The last stage holds a row of logits for each: 1 MiB with a vocabulary of 262,144. */
    static final int MOST_PART = 32;

    /** Log probabilities that a finished sequence keeps for later prompts with the same prefix. */
    private static final int MOST_KEPT = 1 << 16;

    private final int wanted;
    private final int alternatives;
    private final List<SessionToken> scores = new ArrayList<>();

    PromptLogprobs(SchedulerRequest request) {
        wanted = request.scorePrompt() ? request.promptSize() - 1 : 0;
        alternatives = request.sampling().logprobs();
    }

    int size() {
        return scores.size();
    }

    /** Also true if none are wanted. */
    boolean areComplete() {
        return scores.size() == wanted;
    }

    /** Ignores a score that it has already, as after a failover. */
    void add(SessionToken score) {
        if (score.position() == scores.size() + 1) {
            scores.add(score);
        }
    }

    /** How many scores are known here or can be copied from a sequence that has so many first tokens in common. */
    int knownWith(PromptLogprobs other, int commonTokens) {
        return Math.max(size(), other.alternatives == alternatives ? Math.min(other.size(), commonTokens - 1) : 0);
    }

    /** @param count at most {@link #knownWith} */
    void copyFrom(PromptLogprobs other, int count) {
        if (!areComplete() && count > size()) {
            scores.addAll(other.scores.subList(size(), count));
        }
    }

    List<SessionToken> all() {
        return List.copyOf(scores);
    }

    /** Bounds the memory of a sequence that is over. */
    void trim() {
        scores.subList(Math.min(size(), MOST_KEPT / (1 + alternatives)), size()).clear();
    }
}
