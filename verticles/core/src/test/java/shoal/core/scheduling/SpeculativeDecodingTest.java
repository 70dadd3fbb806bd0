package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.core.draft.Proposal;
import shoal.core.draft.StepCosts;

class SpeculativeDecodingTest {
    private final ScriptedStages stages = new ScriptedStages(8, 8, (_, _) -> new int[] {ScriptedStages.TOKEN});

    private void warmUp(int count) {
        stages.ready(count, 1000);
        stages.warmUp();
    }

    @Test
    void rightDraftsGrowAndStopBeforeTheLastToken() {
        warmUp(1);
        long before = stages.scheduler.acceptedTokens();
        stages.submit(1, 4, 60);
        String lengths = stages.finish();
        assertTrue(lengths.contains(" " + (1 + Slice.MAX_DRAFTED)), lengths);
        assertEquals(60 - lengths.split(" ").length, stages.scheduler.acceptedTokens() - before);
        assertEquals(stages.scheduler.draftedTokens(), stages.scheduler.acceptedTokens());
    }

    @Test
    void answersShareTheTokensOfAStep() {
        warmUp(1);
        IntStream.rangeClosed(1, 6).forEach(session -> stages.submit(session, 4, 900));
        stages.lengths(20);
        assertEquals(
                StepCosts.MOST_TOKENS / 6,
                stages.underWay.element().slices().getFirst().tokenCount());
    }

    @Test
    void eachDraftedTokenOfAModelWithStatesNeedsRoomForASnapshot() {
        stages.traits = new StageTraits(List.of(new StageTraits.Room(1000, 190)), 256, false);
        warmUp(1);
        stages.submit(1, 40, 60);
        stages.lengths(4);
        assertEquals("1:52-55 keeps [32, 48, 53, 54]; token of 1", stages.back());
    }

    @ParameterizedTest
    @CsvSource({"0, false", "50, true"})
    void draftsLeaveTheStagesToAPromptUnlessTheLinksTakeLonger(int linkMillis, boolean drafts) {
        stages.linkMillis = linkMillis;
        warmUp(1);
        stages.submit(1, 4, 900);
        stages.lengths(5);
        stages.submit(2, 2000, 9);
        stages.lengths(3);
        long before = stages.scheduler.draftedTokens();
        stages.lengths(3);
        assertEquals(drafts, stages.scheduler.draftedTokens() > before);
    }

    @Test
    void draftsRunAheadOnASlowLinkAtThePaceOfTheSlowestStage() {
        stages.traits = new StageTraits(List.of(), 256, false, false, 0, Integer.MAX_VALUE);
        stages.linkMillis = 100;
        warmUp(2);
        stages.submit(1, 4, 900);
        assertEquals("1:4-21; token of 1", stages.back());
        assertEquals("47 ms later 1:21-30", stages.millisLeft() + " ms later " + stages.expire());
        stages.finish();
        assertEquals(stages.scheduler.draftedTokens(), stages.scheduler.acceptedTokens());
    }

    @Test
    void aStepWaitsBrieflyForTheDraftModelAndThenGoesWithoutIt() {
        var asking = new ScriptedStages(8, 8, Drafting.NONE);
        asking.linkMillis = 4;
        asking.ready(1, 1000);
        asking.warmUp();
        asking.scheduler.draftingFrom((_, _) -> null, () -> true);
        asking.submit(1, 4, 900);
        assertEquals("guess 1 after 5; token of 1", asking.back());
        assertEquals(20, asking.millisLeft());
        assertEquals("1:4-5", asking.expire());
        assertEquals("1:5-6; token of 1", asking.back());
    }

    @Test
    void aWrongDraftIsOverwrittenAtOnceAndWhatRanAheadOfItCountsForNothing() {
        stages.traits = new StageTraits(List.of(), 256, false, false, 0, Integer.MAX_VALUE);
        stages.linkMillis = 100;
        warmUp(2);
        stages.submit(1, 4, 900);
        stages.back();
        stages.expire();
        assertTrue(stages.back(List.of(new SessionToken(1, 5, 9, 0, List.of(), SamplingState.START)))
                .startsWith("1:5-"));
        assertFalse(stages.fail(ErrorCode.INTERNAL, 1).contains("Fail"));
        assertTrue(stages.back().contains("token of 1; token of 1"));
    }

    @Test
    void draftsWithoutConfidenceAreVerifiedToo() {
        var asking = new ScriptedStages(8, 8, Drafting.NONE);
        asking.ready(1, 1000);
        asking.warmUp();
        asking.scheduler.withDraftModel();
        asking.submit(1, 4, 3);
        asking.back();
        assertEquals(
                "1:4-6",
                asking.feed(new SchedulerInput.Proposed(
                        1, asking.guess.line(), List.of(new Proposal(ScriptedStages.TOKEN, Proposal.Source.MODEL)))));
    }
}
