package shoal.core.draft;

import org.jspecify.annotations.Nullable;

/** Prompt lookup (Saxena 2023): proposes what followed the longest earlier occurrence of the text's end. */
public final class LongestMatch {
    /** A longer match says no more. This also bounds the work on a text that repeats itself. */
    private static final int LONGEST = 32;
    /**
     * A match of this length goes on about every second time, and the odds grow with the square of the length. In SmolLM2-1.7B's prose one
     * token's match went on in 12 % of the cases and two tokens' in 22 %; in its edits, five and more almost always did.
     */
    private static final double EVEN_ODDS = 3.5;

    private LongestMatch() {}

    /** As {@link Proposer#propose}. Of equally long matches the latest counts. */
    public static @Nullable Proposal propose(int[] text, int size) {
        int longest = 0;
        int next = 0;
        for (int end = size - 1; end > longest && longest < LONGEST; end--) {
            int length = 0;
            while (length < end && length < LONGEST && text[end - 1 - length] == text[size - 1 - length]) {
                length++;
            }
            if (length > longest) {
                longest = length;
                next = text[end];
            }
        }
        double odds = longest * longest / (EVEN_ODDS * EVEN_ODDS);
        return longest == 0 ? null : new Proposal(next, Proposal.Source.LOOKUP, odds / (1 + odds));
    }
}
