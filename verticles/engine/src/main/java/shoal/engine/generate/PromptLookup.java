package shoal.engine.generate;

import java.util.Arrays;
import shoal.core.draft.LongestMatch;
import shoal.core.draft.Proposal;
import shoal.engine.sampling.TokenHistory;

/** Drafts without a second model. A {@link LocalGenerator} that is given it chooses among {@link LongestMatch}, the grammar and the draft block. */
public final class PromptLookup implements Drafter {
    /** A match of one token has less. */
    private static final double LEAST_CONFIDENCE = 0.2;

    @Override
    public int[] draft(TokenHistory history, int most) {
        int size = history.size();
        int[] text = Arrays.copyOf(history.toArray(), size + Math.clamp(most, 0, size));
        while (size < text.length
                && LongestMatch.propose(text, size) instanceof Proposal next
                && next.confidence() >= LEAST_CONFIDENCE) {
            text[size++] = next.token();
        }
        return Arrays.copyOfRange(text, history.size(), size);
    }
}
