package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.scheduling.Sequences.sequence;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.core.draft.DraftPolicy;
import shoal.core.draft.Proposal;
import shoal.core.draft.Proposer;

final class DraftTokensTest {
    private final DraftTokens draftTokens = sequence(4).ahead;

    /** Two slices with the guesses 7 and 8 are on their way. */
    DraftTokensTest() {
        new DraftPolicy()
                .offer(draftTokens.draft, List.of(Proposal.ofBlock(7, 0), Proposal.ofBlock(8, 1)), Proposer.NONE);
        draftTokens.flights.add(new DraftTokens.Flight(6, 0));
        draftTokens.runsAhead = true;
        draftTokens.live = 2;
    }

    private void assertNoneIsLeft(int dropped) {
        assertEquals(
                List.of(0, 0, 0, dropped),
                List.of(draftTokens.draft.size(), draftTokens.flights.size(), draftTokens.live, draftTokens.dropped));
        assertFalse(draftTokens.runsAhead);
    }

    @Test
    void aWrongGuessMakesTheSlicesOnTheirWayMeaningless() {
        assertFalse(draftTokens.areRejectedBy(7));
        assertTrue(draftTokens.isBack(0));
        assertTrue(draftTokens.areRejectedBy(9));
        assertNoneIsLeft(1);
        assertFalse(draftTokens.isBack(0));
        assertNoneIsLeft(0);
    }

    @Test
    void noSliceIsAwaitedAfterAnInterruption() {
        draftTokens.interrupt();
        assertNoneIsLeft(0);
    }
}
