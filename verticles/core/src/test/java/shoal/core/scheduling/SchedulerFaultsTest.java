package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;

/** Stages that are late, lost or wrong. */
class SchedulerFaultsTest {
    private final ScriptedStages stages = new ScriptedStages(8, 8, Drafting.NONE);
    private final Scheduler scheduler = stages.scheduler;

    @Test
    void aRequestWaitsAMinuteFromTheLastProgressOfAFailover() {
        stages.submit(1, 4, 9);
        stages.pass(Duration.ofSeconds(20));
        stages.submit(2, 4, 9);
        assertEquals(40_000, stages.millisLeft());
        assertEquals(
                "Fail(2, CANCELLED, " + ErrorCode.CANCELLED.sentence() + ")",
                stages.feed(new SchedulerInput.Cancel(2)));
        stages.feed(new SchedulerInput.Advanced());
        assertEquals(60_000, stages.millisLeft());
        assertEquals(
                "Fail(1, LOST, the swarm has no stages yet, and no machine took over within 60 s. Switch that machine on, or let another one join; shoal status says what is missing.)",
                stages.expire());
    }

    @Test
    void stagesThatNeverPassTheirCanaryEndTheWaitAfterTwoMinutes() {
        stages.submit(1, 4, 9);
        stages.ready(1, 100, false);
        assertEquals("Trouble(epoch 1, a step did not come back within 60000 ms)", stages.expire());
        assertEquals(60_000, stages.millisLeft());
        assertEquals(
                "Fail(1, LOST, the swarm has no stages yet, and those that took over do not answer within 60 s. Ask again.)",
                stages.expire());
    }

    @Test
    void anAnswerSurvivesOnlyItsNumberOfLosses() {
        stages.ready(2, 100);
        stages.submit(1, 4, 9);
        stages.back();
        assertEquals("", stages.feed(new SchedulerInput.Lost("gone")));
        assertEquals(1, scheduler.sequence(1).recoveries);
        assertEquals(5, scheduler.sequence(1).size());
        assertEquals("", stages.feed(new SchedulerInput.Ready(stages.epoch, 2, 100, Set.of(), Map.of(), true)));
        assertEquals("replay 1:0-4", stages.ready(2, 100, 1));
        assertEquals("1:0-5", stages.fail(ErrorCode.NOT_FOUND, 1));
        assertEquals("Fail(1, LOST, gone. Ask again.)", stages.feed(new SchedulerInput.Lost("gone")));
        assertNull(scheduler.sequence(1));
    }

    @Test
    void aMissingOrMisplacedTokenIsComputedOnceMore() {
        stages.ready(1, 100);
        stages.submit(1, 4, 9);
        stages.back();
        assertEquals("1:0-5", stages.back(List.of()));
        assertEquals(
                "release [1]; Fail(1, INTERNAL, the last stage left out a token)",
                stages.back(List.of(new SessionToken(1, 9, 5, 0, List.of(), SamplingState.START))));
    }

    @Test
    void aSequenceThatLacksAnExpertWaitsUntilItComesOrForAMinute() {
        stages.ready(2, 100);
        assertEquals("1:0-64; 1:64-100", stages.submit(1, 100, 9));
        assertEquals("", stages.fail(ErrorCode.WAITING, 1));
        assertEquals("", stages.fail(ErrorCode.NOT_FOUND, 1));
        assertEquals(0, scheduler.sequence(1).recoveries);
        assertEquals("1:0-64; 1:64-100", stages.feed(new SchedulerInput.Resume(1)));
        stages.lengths(2);
        stages.fail(ErrorCode.WAITING, 1);
        assertEquals(60_000, stages.millisLeft());
        assertEquals("1:100-101", stages.expire());
        assertEquals("release [1]; Fail(1, INTERNAL, no)", stages.fail(ErrorCode.INTERNAL, 1));
    }

    @Test
    void aStepsDeadlineFollowsItsCostItsDepthAndItsRows() {
        stages.traits = new StageTraits(List.of(), 256, false, false, 5000, Integer.MAX_VALUE);
        stages.linkMillis = 3;
        stages.ready(3, 100);
        stages.submit(1, 10, 1);
        assertEquals(60_000 + 2 * 10 * 10, stages.millisLeft(), "a row takes 10 ms on each of two slow links");
        stages.finish();
        stages.warmUp();
        stages.submit(2, 16, 1);
        long patience = stages.millisLeft();
        assertEquals(2000 + 2 * 16 * 10 + 16 * (3 * 26 + 3) * (1 + 16 / 256.0), patience, 50);
        stages.pass(Duration.ofSeconds(1));
        stages.feed(new SchedulerInput.Computing());
        assertEquals(patience, stages.millisLeft());
        stages.submit(3, 16, 1);
        stages.back();
        assertEquals(2000 + 2 * 16 * 10 + 16 * (4 * 26 + 3) * (1 + 16 / 256.0), stages.millisLeft(), 100);
    }

    @Test
    void aLongRefillSaysHowLongItTakesAndLetsAShortOneGoFirst() {
        stages.ready(2, 1000);
        stages.warmUp();
        stages.submit(1, 3000, 99);
        stages.submit(2, 20, 1000);
        while (scheduler.prompt(1) != null) {
            stages.back();
        }
        assertEquals(
                "0:0-1; replay 2:0-256; replay 2:256-363 + 1:0-149; replay 1:149-405; replay 1:405-661; replay 1:661-917; replay 1:917-1173; replay 1:1173-1429",
                stages.ready(2, 1000, false, 1));
        assertEquals("the machines that took over read 3363 tokens again, about 5 s left", scheduler.awaited());
        assertEquals(2660, scheduler.promptTime(2560).toMillis(), 30);
        assertEquals("1 256 107+149 256", stages.lengths(4));
        assertEquals("the machines that took over read 2595 tokens again, about 5 s left", scheduler.awaited());
    }

    @Test
    void aLostPipelineGoesBackToTheLastSnapshot() {
        stages.traits = new StageTraits(List.of(new StageTraits.Room(100, 1)), 256, false);
        stages.ready(1, 100);
        assertEquals("1:0-40 keeps [32]", stages.submit(1, 40, 20));
        stages.lengths(3);
        assertEquals("1:32-43 keeps [32]", stages.ready(1, 100));
        stages.back();
        assertEquals("1:32-44 keeps [32]", stages.fail(ErrorCode.INTERNAL, 2));
    }
}
