package shoal.core.scheduling;

/** A source of draft tokens for speculative decoding, which is cheaper than the model. It has no state of its own. */
public interface Drafting {
    /** At most so many tokens that may follow these; none if there is no good guess. */
    int[] draft(int[] tokens, int most);

    /** Never guesses. */
    Drafting NONE = (_, _) -> new int[0];
}
