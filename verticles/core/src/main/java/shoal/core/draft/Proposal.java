package shoal.core.draft;

/**
 * A token that a source expects next.
 *
 * @param confidence the source's own estimate, 0 to 1. {@link DraftAcceptanceStats} learns what it is worth
 */
public record Proposal(int token, Source source, double confidence) {
    public enum Source {
        LOOKUP,
        GRAMMAR,
        BLOCK,
        MODEL,
        /** A program's own drafter. */
        OTHER
    }

    /** For a source that does not say how sure it is. */
    public Proposal(int token, Source source) {
        this(token, source, 0.65);
    }

    /** @param depth how many tokens the draft block has drafted before it */
    public static Proposal ofBlock(int token, int depth) {
        return new Proposal(token, Source.BLOCK, Math.max(0, 0.75 - 0.1 * depth));
    }
}
