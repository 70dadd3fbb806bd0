package shoal.codec.pipeline;

import java.util.ArrayList;
import java.util.List;
import shoal.codec.wire.Slice;

/** The draft tokens that follow one sequence's known tokens, and their slices in flight. */
final class Guesses {
    /** A guess is made only if it and all before it are right with at least this chance. */
    private static final double LEAST_CHANCE = 0.05;

    private static final double GAIN = 0.04;

    /** The first one follows the sequence's last token. */
    final List<Integer> tokens = new ArrayList<>();

    /** Counts the times that all guesses were dropped. A slice or an answer of an earlier line means nothing. */
    int line;

    /** Whether more may be sent behind the slices that are on their way. */
    boolean runsAhead;

    /** Slices on their way that run ahead: those of this line, and those of earlier ones. */
    int live;

    int dropped;

    /** Whether the draft model is working on it, and since when. */
    boolean asked;

    long askedNanos;

    /** Whether the draft model has nothing to add to the present guesses. */
    boolean exhausted;

    private double acceptance = 0.8;

    /** How many guesses are worth having. */
    int reach() {
        return (int) Math.clamp(Math.log(LEAST_CHANCE) / Math.log(Math.min(acceptance, 0.99)), 1, Slice.MAX_UNVERIFIED);
    }

    /** The model has chosen the next token. Returns whether that rejects the guesses. */
    boolean areRejectedBy(int token) {
        if (tokens.isEmpty()) {
            exhausted = false;
            return false;
        }
        boolean right = tokens.removeFirst() == token;
        acceptance += GAIN * ((right ? 1 : 0) - acceptance);
        if (!right) {
            drop();
        }
        return !right;
    }

    void drop() {
        tokens.clear();
        line++;
        dropped += live;
        live = 0;
        runsAhead = false;
        exhausted = false;
    }

    /** A slice that ran ahead has come back or failed. Returns whether it is of this line. */
    boolean isBack(int ofLine) {
        if (ofLine == line) {
            live--;
        } else {
            dropped--;
        }
        return ofLine == line;
    }

    /** Notes that no slice is in flight any more. */
    void interrupt() {
        drop();
        dropped = 0;
    }
}
