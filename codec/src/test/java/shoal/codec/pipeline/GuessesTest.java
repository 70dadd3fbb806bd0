package shoal.codec.pipeline;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.codec.pipeline.Sequences.sequence;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.draft.DraftPolicy;
import shoal.codec.draft.Proposal;
import shoal.codec.draft.Proposer;

final class GuessesTest {
    private final Guesses guesses = sequence(4).ahead;

    /** Two slices with the guesses 7 and 8 are on their way. */
    GuessesTest() {
        new DraftPolicy().offer(guesses.draft, List.of(Proposal.ofBlock(7, 0), Proposal.ofBlock(8, 1)), Proposer.NONE);
        guesses.flights.add(new Guesses.Flight(6, 0));
        guesses.runsAhead = true;
        guesses.live = 2;
    }

    private void assertNoneIsLeft(int dropped) {
        assertEquals(
                List.of(0, 0, 0, dropped),
                List.of(guesses.draft.size(), guesses.flights.size(), guesses.live, guesses.dropped));
        assertFalse(guesses.runsAhead);
    }

    @Test
    void aWrongGuessMakesTheSlicesOnTheirWayMeaningless() {
        assertFalse(guesses.areRejectedBy(7));
        assertTrue(guesses.isBack(0));
        assertTrue(guesses.areRejectedBy(9));
        assertNoneIsLeft(1);
        assertFalse(guesses.isBack(0));
        assertNoneIsLeft(0);
    }

    @Test
    void noSliceIsAwaitedAfterAnInterruption() {
        guesses.interrupt();
        assertNoneIsLeft(0);
    }
}
