package shoal.core.scheduling;

import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.core.draft.Draft;
import shoal.core.draft.DraftPolicy;

/** One sequence's draft tokens as the scheduler sees them: the slices in flight, and the open request for more. */
final class DraftTokens {
    /** A slice in flight. @param end the position after its last token */
    record Flight(int end, long dueNanos) {}

    final Draft draft;
    /** Those of this line, the oldest first. */
    final List<Flight> flights = new ArrayList<>();
    /** Counts the times that all guesses were dropped. A slice of an earlier line means nothing. */
    int line;
    /** Whether more may be sent behind the slices that are on their way. */
    boolean runsAhead;
    /** Slices on their way that run ahead: those of this line, and those of earlier ones. */
    int live;

    int dropped;
    /** What the driver is working on, since when, and until when it is waited for. */
    DraftPolicy.@Nullable Question asked;

    long askedNanos;
    long lateNanos;
    /** Whether the next step waits for an answer. */
    boolean holdsStep;
    /** Whether real tokens or a late answer have come since the draft was last extended. */
    boolean hasNews;
    /** The sequence's account with {@link DraftTimeBudget}. */
    double leadMicros;
    /** How long steps have waited for the draft model or the draft block since the last charge. */
    double draftingMicros;

    DraftTokens(Draft draft) {
        this.draft = draft;
    }

    /** The model has chosen the next token. Returns whether that rejects the guesses. */
    boolean areRejectedBy(int token) {
        hasNews = true;
        boolean rejected = draft.isRejectedBy(token);
        if (rejected) {
            drop();
        }
        return rejected;
    }

    void drop() {
        draft.clear();
        flights.clear();
        line++;
        dropped += live;
        live = 0;
        runsAhead = false;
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
