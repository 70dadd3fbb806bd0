package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;

import java.util.List;

/**
 * Consecutive positions of one sequence within a micro-batch. What a stage held of the sequence from the first position on is replaced.
 *
 * @param session the sequence; never 0 but for the token that tries a pipeline
 * @param firstPosition of the first token in its sequence, from 0
 * @param sample whether a token is to be chosen behind the last one; but see {@link #scores}
 * @param drafted what the tokens behind the first one are, where they are a guess: a token is chosen behind each, as long as the guess
 *     was right; empty for none
 * @param parent of a sequence that begins here as a copy of another one's first positions, up to firstPosition; 0 for none
 * @param copied whether a stage that lacks the positions before takes them up from {@link KvCacheFrame.KeyValues} that it was sent
 * @param snapshots the lengths, ascending, at which a stage holds snapshots afterwards: it takes those from firstPosition on, keeps
 *     earlier ones, and drops all others
 * @param guesses how many tokens the last stage's draft block is to guess after the chosen one
 * @param unverified how many positions before firstPosition may still be replaced. Above 0 the slice runs ahead: its first token is
 *     a guess too, and earlier slices are still on their way
 */
public record Slice(
        long session,
        int firstPosition,
        int tokenCount,
        boolean sample,
        List<Integer> drafted,
        long parent,
        boolean copied,
        List<Integer> snapshots,
        int guesses,
        int unverified) {
    /** In one micro-batch. */
    public static final int MAX_SLICES = 256;

    public static final int MAX_DRAFTED = 16;

    public static final int MAX_SNAPSHOTS = 16;
    public static final int MAX_UNVERIFIED = 32;

    /** Stands for a drafted token that only the first stage is told. The last stage samples on as if it were right. */
    public static final int HIDDEN = -1;

    public Slice {
        requireRange("first position", firstPosition, 0, BatchFrame.Activation.MAX_POSITION);
        requireRange("tokens of a slice", tokenCount, 1, BatchHead.MAX_TOKENS);
        requireRange("drafted tokens", drafted.size(), 0, MAX_DRAFTED);
        if (!drafted.isEmpty() && (!sample || tokenCount != drafted.size() + 1)) {
            throw new IllegalArgumentException("a slice of " + tokenCount + " tokens has " + drafted.size()
                    + " drafted ones, allowed is one less, with a token to be chosen");
        }
        if (copied && (parent != 0 || firstPosition == 0)) {
            throw new IllegalArgumentException(
                    "a slice at position " + firstPosition + (parent == 0 ? "" : " with a parent")
                            + " takes up a copy; allowed is that behind position 0 without a parent");
        }
        requireRange("unverified positions", unverified, 0, Math.min(firstPosition, MAX_UNVERIFIED));
        requireRange("guesses", guesses, 0, sample ? MAX_DRAFTED : 0);
        requireRange("snapshots", snapshots.size(), 0, MAX_SNAPSHOTS);
        for (int i = 0; i < snapshots.size(); i++) {
            requireRange(
                    "length of a snapshot",
                    snapshots.get(i),
                    i == 0 ? 1 : snapshots.get(i - 1) + 1,
                    firstPosition + tokenCount);
        }
        snapshots = List.copyOf(snapshots);
        drafted = List.copyOf(drafted);
    }

    /** Of a model without snapshots and without a draft block. */
    public Slice(
            long session,
            int firstPosition,
            int tokenCount,
            boolean sample,
            List<Integer> drafted,
            long parent,
            boolean copied) {
        this(session, firstPosition, tokenCount, sample, drafted, parent, copied, List.of(), 0, 0);
    }

    /** Of a sequence whose earlier positions are there, or begin as another one's. */
    public Slice(long session, int firstPosition, int tokenCount, boolean sample, List<Integer> drafted, long parent) {
        this(session, firstPosition, tokenCount, sample, drafted, parent, false);
    }

    /** Of a sequence that stands on its own. */
    public Slice(long session, int firstPosition, int tokenCount, boolean sample) {
        this(session, firstPosition, tokenCount, sample, List.of(), 0);
    }

    /** Whether it asks for the log probability of the token after each of its own: it samples, but the next token is still the prompt's. */
    public boolean scores(int promptSize) {
        return sample && end() < promptSize;
    }

    /** The position behind the last one. */
    public int end() {
        return firstPosition + tokenCount;
    }

    public Slice withSnapshots(List<Integer> lengths) {
        return new Slice(
                session, firstPosition, tokenCount, sample, drafted, parent, copied, lengths, guesses, unverified);
    }

    /** This decode step with drafted tokens after its own, and with a request for the next guesses. */
    public Slice withDraft(List<Integer> tokens, int nextGuesses) {
        return new Slice(
                session,
                firstPosition,
                tokenCount - drafted.size() + tokens.size(),
                sample,
                tokens,
                parent,
                copied,
                snapshots,
                nextGuesses,
                unverified);
    }

    /** The same slice without the ids of its drafted tokens. */
    public Slice hidden() {
        return drafted.isEmpty() ? this : withDraft(java.util.Collections.nCopies(drafted.size(), HIDDEN), guesses);
    }

    /** Whether the last stage samples on after choosing this token at the place of a drafted one. */
    public boolean goesOnAfter(int index, int chosen) {
        return index < drafted.size() && (drafted.get(index) == HIDDEN || drafted.get(index) == chosen);
    }
}
