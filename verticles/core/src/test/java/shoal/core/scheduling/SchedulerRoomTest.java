package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static shoal.core.scheduling.ScriptedStages.request;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Answers that lack pages, or a place in the queue. */
class SchedulerRoomTest {
    private final ScriptedStages stages = new ScriptedStages(8, 8, Drafting.NONE);
    private final Scheduler scheduler = stages.scheduler;

    @Test
    void anAnswerThatOutgrowsThePagesLetsTheNextOneRunAndEndsAfterAMinute() {
        stages.ready(1, 2);
        stages.feed(new SchedulerInput.TakeOver(request(1, 32, 9, ""), false));
        stages.submit(2, 10, 1);
        assertEquals("release [1]; 2:0-10; token of 1", stages.back());
        assertEquals(1, scheduler.outgrown());
        assertEquals(41, scheduler.neededContext());
        assertEquals(60_000, stages.millisLeft());
        assertEquals(
                "the machines hold a context of 32 tokens now, and a longer answer waits for more memory",
                scheduler.awaited());
        stages.finish();
        assertEquals("Finish(1, LENGTH)", stages.expire());
    }

    @Test
    void aConversationThatIsTooLongWaitsWhileLargerStagesLoad() {
        stages.ready(1, 2);
        stages.feed(new SchedulerInput.TakeOver(request(1, 48, 9, ""), false));
        stages.pass(Duration.ofSeconds(50));
        stages.feed(new SchedulerInput.Advanced());
        assertEquals(60_000, stages.millisLeft());
        assertEquals("1:0-48", stages.ready(1, 3));
        assertEquals("", scheduler.awaited());
    }

    @Test
    void aConversationThatNoStagesHoldIsToldTheRemedy() {
        stages.ready(1, 2);
        stages.feed(new SchedulerInput.TakeOver(request(1, 33, 9, ""), false));
        assertEquals(
                "Fail(1, CONTEXT, the machines that are left hold a context of 32 tokens, and this conversation has 33. Add a machine, or begin a shorter conversation)",
                stages.expire());
    }

    @Test
    void aRequestThatCameBeforeTheStagesIsRefusedByThem() {
        stages.submit(1, 30, 3);
        assertEquals(
                "Fail(1, CONTEXT, the request may take 33 positions, the stages have room for 32. Ask for fewer tokens, or give the nodes more compute.memoryBytes)",
                stages.ready(1, 2));
    }

    @Test
    void smallerStagesPreemptWhatIsTooLongAndThenTheYoungest() {
        stages.ready(2, 100);
        stages.submit(1, 60, 9);
        stages.submit(2, 20, 9);
        stages.submit(3, 20, 9);
        assertEquals("release [1, 3]; 2:0-20", stages.ready(2, 3));
        assertEquals(2, scheduler.pagesUsed());
    }

    @Test
    void anAnswerEndsWithAContextThatIsNotLimitedByMemory() {
        stages.traits = new StageTraits(List.of(), 256, false, false, 0, 16);
        stages.ready(1, 2);
        stages.submit(1, 14, 9);
        stages.back();
        assertEquals("release [1]; token of 1; Finish(1, LENGTH)", stages.back());
    }

    @Test
    void theQueueHoldsWhatWillRunFirstWhileTheStagesAreGone() {
        stages.ready(1, 100);
        stages.submit(1, 1, 9);
        stages.feed(new SchedulerInput.Lost("gone"));
        IntStream.rangeClosed(2, 20).forEach(session -> stages.submit(session, 1, 9));
        assertEquals(16, scheduler.size());
    }

    @Test
    void aFullQueueHasAFewPlacesForEachOtherUser() {
        IntStream.rangeClosed(1, 20).forEach(session -> stages.submit(session, 1, 9));
        IntStream.range(30, 40)
                .forEach(session -> stages.feed(new SchedulerInput.Submit(request(session, 1, 9, "ann"))));
        assertEquals(16 + QueueLimits.FEW, scheduler.size());
        IntStream.range(40, 140)
                .forEach(session -> stages.feed(new SchedulerInput.Submit(request(session, 1, 9, "guest " + session))));
        assertEquals(16 + QueueLimits.RESERVE, scheduler.size());
    }

    @Test
    void aPausedPromptSkipsWhatWasPrefilledElsewhere() {
        scheduler.pausingPrompts(_ -> 32);
        stages.traits = new StageTraits(List.of(new StageTraits.Room(100, 2)), 256, false);
        stages.ready(1, 100);
        assertEquals("1:0-32", stages.submit(1, 600, 9));
        assertFalse(scheduler.prompt(1).isAtRest());
        stages.back();
        assertEquals(
                new PrefillProgress.Chunk(32, List.of(42_000)),
                scheduler.prompt(1).lastChunk());
        assertEquals(94 * 16 - 600, scheduler.prompt(1).sparePositions());
        assertEquals("[592, 0, 528, 512, 288]", scheduler.prompt(1).landmarks().toString());
        scheduler.connector().appended(1, 32, 320);
        assertEquals(List.of(320), scheduler.prompt(1).snapshots());
        assertEquals(SnapshotPlan.LEAST_STATES, scheduler.statesUsed());
        scheduler.pausingPrompts(_ -> 1000);
        stages.feed(new SchedulerInput.Tick());
        stages.lengths(5);
        assertNull(scheduler.prompt(1));
        stages.finish();
        assertEquals(4, scheduler.statesUsed());
        scheduler.connector().makeRoom(1500);
        assertEquals("release [1]", stages.feed(new SchedulerInput.Tick()));
    }

    @Test
    void aPromptThatLeavesACachedOneEarlyIsTold() {
        stages.ready(1, 100);
        stages.submit(1, 400, 1);
        stages.finish();
        var edited = new ArrayList<>(request(1, 500, 1, "").tokens());
        edited.set(144, 9);
        assertNull(scheduler.divergence("", edited));
        edited.set(143, 9);
        assertEquals(new Scheduler.Divergence(143, 400), scheduler.divergence("", edited));
    }

    @Test
    void anAnswerAtTheEndOfTheMemoryWaitsForMore() {
        stages.traits = new StageTraits(List.of(), 256, false, false, 0, 32);
        stages.ready(1, 2);
        stages.feed(new SchedulerInput.TakeOver(request(1, 31, 9, ""), false));
        stages.finish();
        assertEquals("1:0-33", stages.ready(1, 3));
    }
}
