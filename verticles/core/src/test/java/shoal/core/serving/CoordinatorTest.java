package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.LivenessFrame;
import shoal.core.failover.LeaderElection;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.models.ModelFacts;
import shoal.core.placement.CutCosts;
import shoal.core.placement.Member;
import shoal.core.placement.ModelParts;
import shoal.core.placement.PlacementEffect;
import shoal.core.placement.PlacementInput;
import shoal.core.placement.PlacementReconciler;
import shoal.core.placement.Privacy;

/** A model of one layer on node a. Node f is another coordinator. */
class CoordinatorTest extends ScriptedNodes {
    private static final List<LayerRange> CUT = List.of(new LayerRange(0, 0));

    private final Coordinator coordinator = new Coordinator(
            new Coordinator.Settings(
                    SETTINGS,
                    new PlacementReconciler.Settings(1, false, 1),
                    new Coordinator.WarmUp(List.of(3, 4), Long.MAX_VALUE, Duration.ofSeconds(4))),
            this);

    @Override
    List<CoordinatorEffect> handle(CoordinatorInput input) {
        return coordinator.handle(input, nowNanos);
    }

    @Override
    public int longestContext() {
        return 1000;
    }

    private String tell(PlacementInput news) {
        return feed(new CoordinatorInput.Placement(news));
    }

    private String elect(LeaderElection.Input news) {
        return feed(new CoordinatorInput.Election(news));
    }

    private String backs(NodeId holder) {
        return elect(new LeaderElection.Input.Reported(id(0), new LivenessFrame.Lease(holder, 1, true, 0, 0)));
    }

    private String begin(boolean leads) {
        tell(new PlacementInput.Found(
                new ModelParts(CUT, List.of(1000L), CutCosts.even(CUT, 1, 1000), Privacy.NONE), CUT));
        tell(new PlacementInput.Came(new Member(id(0), 1064, null, Set.of(), Set.of(), "")));
        pages = 4;
        return elect(new LeaderElection.Input.Begin(leads));
    }

    private void plan() {
        backs(self().id());
        tell(new PlacementInput.Planned(last(PlacementEffect.Plan.class).ticket(), CUT, List.of(id(0)), 0, 64));
    }

    private void sendCanary() {
        begin(true);
        plan();
        tell(new PlacementInput.Loaded(last(PlacementEffect.Load.class).ticket()));
        join();
    }

    private void serve() {
        sendCanary();
        back();
        assertEquals("Ready", join());
    }

    private String state() {
        return coordinator.duty(nowNanos) + " " + coordinator.loadState(() -> true, true);
    }

    @Test
    void aFirstPipelineWarmsUpUntilItsTimeIsSpent() {
        serve();
        assertEquals("SERVING READY", state());
        assertEquals(
                new CoordinatorStatus(id(0), "m", ModelFacts.UNKNOWN, CoordinatorState.SERVING, true, ""),
                coordinator.card(id(0), "m", ModelFacts.UNKNOWN, nowNanos));
        assertEquals(
                "warming up until the first request, for 4 s at most (coordinator.warmUpSeconds); read 0-2",
                after(0.3));
        nextToken = END;
        assertEquals("release [104]; read 0-2", back());
        nextToken = 5;
        assertEquals("read 2-3", back());
        tokenMicros = 4_000_000;
        assertEquals("read 3-4; close a", back());
    }

    @Test
    void aRequestEndsTheWarmUpAndHasTheNodesWatchedClosely() {
        serve();
        assertTrue(submit(1, 3, 1).startsWith("close a"));
        back();
        assertEquals("", after(4));
        assertEquals("Watch([])", after(1));
        assertTrue(submit(2, 3, 1).endsWith("Watch([a])"));
        assertEquals(
                "Waiting(the swarm waits for a node to join: its last one, a, is lost. Start a node.); node a, which ran layers 0-0, is lost: silent; 2 Interrupted; Discover(); waiting for a node to join, and has 0",
                tell(new PlacementInput.Went(id(0), "silent")));
        assertEquals("RECOVERING STUCK", state());
    }

    /** Lets the running answers take a token every few seconds. */
    private void answerFor(Duration time) {
        for (long until = nowNanos + time.toNanos(); nowNanos < until; ) {
            nowNanos += Duration.ofSeconds(5).toNanos();
            backs(self().id());
            back();
        }
    }

    private void awaitIdleUnderAnAnswer() {
        sendCanary();
        back();
        pages = 64;
        join();
        submit(1, 3, 60);
        coordinator.awaitIdle(true);
        after(0);
    }

    @Test
    void aChangeThatFindsNoIdleMomentHoldsNewRequestsBackUntilTheStagesHaveRejoined() {
        awaitIdleUnderAnAnswer();
        answerFor(AdmissionPause.PATIENCE.minusSeconds(10));
        assertTrue(submit(2, 3, 1).contains("2 Queued"));
        answerFor(Duration.ofSeconds(10));
        assertEquals("3 Accepted", submit(3, 3, 1));
        submit(4, 3, 1);
        assertTrue(feed(new EngineInput.Abort(4, ErrorCode.CANCELLED, "gone")).startsWith("4 Failed"));
        assertFalse(coordinator.isIdle());
        backUntil("1 Finished");
        assertTrue(coordinator.isIdle());
        assertEquals(1, coordinator.requestCount());

        tell(new PlacementInput.Room(false, true));
        coordinator.awaitIdle(false);
        assertFalse((after(0) + join()).contains("3 Queued"), "it waits for the canary of the new stages");
        String passed = backUntil("3 Queued");
        assertTrue(passed.contains("join epoch 1") && !passed.contains("3 Started"), passed);
        join();
        backUntil("3 Finished");
    }

    @Test
    void theEndOfTheLastAnswerBeginsTheChangeAtOnce() {
        awaitIdleUnderAnAnswer();
        coordinator.awaitIdle(false);
        tell(new PlacementInput.Room(false, true));
        answerFor(AdmissionPause.PATIENCE);
        assertEquals("2 Accepted", submit(2, 3, 1));
        String end = backUntil("1 Finished");
        assertTrue(end.contains("their share of the memory") && !end.contains("2 Queued"), end);
    }

    /** A second node takes minutes to fetch the layer. */
    private void beginLongMove() {
        tell(new PlacementInput.Came(new Member(id(1), 1064, null, Set.of(), Set.of(), "")));
        elect(new LeaderElection.Input.Reported(id(1), new LivenessFrame.Lease(self().id(), 1, true, 0, 0)));
        tell(new PlacementInput.WantsToLeave(id(0)));
        tell(new PlacementInput.Planned(last(PlacementEffect.Plan.class).ticket(), CUT, List.of(id(1)), 0, 64));
        assertEquals(id(1), last(PlacementEffect.Load.class).node());
    }

    @Test
    void noRequestIsHeldBackWhileTheChangeWaitsForAMove() {
        awaitIdleUnderAnAnswer();
        tell(new PlacementInput.Room(false, true));
        beginLongMove();
        answerFor(AdmissionPause.PATIENCE);
        assertTrue(submit(2, 3, 1).contains("2 Queued"));
    }

    @Test
    void aMoveToOtherNodesEndsThePause() {
        awaitIdleUnderAnAnswer();
        answerFor(AdmissionPause.PATIENCE);
        assertEquals("2 Accepted", submit(2, 3, 1));
        beginLongMove();
        assertTrue(submit(3, 3, 1).contains("3 Queued"));
    }

    @Test
    void oneUsersCrowdGivesWayToOthersDuringAPause() {
        awaitIdleUnderAnAnswer();
        answerFor(AdmissionPause.PATIENCE);
        int places = SETTINGS.scheduling().maxActive() + SETTINGS.scheduling().maxQueued() - 1;
        user = "crowd";
        IntStream.rangeClosed(11, 10 + places).forEach(id -> assertEquals(id + " Accepted", submit(id, 3, 1)));
        assertTrue(submit(30, 3, 1).startsWith("30 Failed(BUSY"));
        user = "other";
        String told = submit(31, 3, 1);
        assertTrue(told.startsWith(10 + places + " Failed(BUSY") && told.endsWith("31 Accepted"), told);

        coordinator.awaitIdle(false);
        told = after(0);
        assertTrue(told.contains("31 Queued") && !told.contains("Failed"), told);
    }

    @Test
    void aRequestThatCannotFitIsRefusedBeforeItIsHeld() {
        awaitIdleUnderAnAnswer();
        answerFor(AdmissionPause.PATIENCE);
        String told = submit(2, 2000, 1);
        assertTrue(told.contains("2 Failed(CONTEXT") && !told.contains("Accepted"), told);
    }

    @Test
    void anEndlessAnswerHoldsOthersBackOnlyForAWhileAndThenForLonger() {
        var pause = new AdmissionPause();
        var changes = new ArrayList<String>();
        for (long now = 0; changes.size() < 6; now = pause.deadlineNanos()) {
            pause.review(true, now);
            changes.add(Duration.ofNanos(now).toMinutes() + (pause.holds() ? " holds" : " admits"));
        }
        assertEquals(List.of("0 admits", "3 holds", "4 admits", "7 holds", "9 admits", "12 holds"), changes);

        awaitIdleUnderAnAnswer();
        answerFor(AdmissionPause.PATIENCE);
        assertEquals("2 Accepted", submit(2, 3, 1));
        answerFor(AdmissionPause.FIRST_PAUSE);
        backUntil("2 Finished");
        assertFalse(coordinator.isIdle());
    }

    @Test
    void aCanaryHasAMinuteFromTheLastWordOfAStage() {
        sendCanary();
        after(50);
        assertEquals("NOT_READY LOADING", state());
        feed(new EngineInput.Heard(
                id(0), new BatchFrame.Computing(underWay.element().pipeline(), Epoch.FIRST)));
        after(19);
        assertEquals("TAKING_OVER LOADING", state());
        after(1);
        assertEquals("NOT_READY LOADING", state());
        after(40);
        assertEquals(
                "the swarm is not ready: the canary token did not pass: a step did not come back within 110000 ms",
                Brief.of(coordinator.whyNotReady()));
    }

    @Test
    void aCanaryEndsWithItsConnection() {
        sendCanary();
        feed(new EngineInput.Disconnected(id(0), "a is gone"));
        assertEquals("the swarm is not ready: the canary token did not pass: a is gone", coordinator.whyNotReady());
    }

    @Test
    void aCanaryEndsWithAStagesFailure() {
        sendCanary();
        BatchHead head = underWay.element();
        feed(new EngineInput.Heard(
                id(0),
                new BatchFrame.StageFailed(
                        head.pipeline(),
                        head.epoch(),
                        head.number(),
                        List.of(head.slices().getFirst().session()),
                        ErrorCode.INTERNAL,
                        "no")));
        assertEquals("the swarm is not ready: the canary token did not pass: no", coordinator.whyNotReady());
    }

    @Test
    void aPromptThatOutgrowsTheStagesCallsForRoomWhichIsKeptForHalfAnHour() {
        assertEquals(Integer.MAX_VALUE, coordinator.contextLength());
        serve();
        assertEquals(1000, coordinator.contextLength());
        tell(new PlacementInput.Planned(last(PlacementEffect.Improve.class).ticket(), List.of(), List.of(), 0, 0));
        assertTrue(submit(1, 90, 10).endsWith("Improve"));
        assertEquals(
                "the machines hold a context of 64 tokens now, and a longer answer waits for more memory",
                coordinator.awaited());
        after(1000);
        submit(2, 3, 1);
        back();
        after(799);
        assertEquals(200, coordinator.neededContext());
        after(1);
        assertEquals(0, coordinator.neededContext());
        submit(3, 40, 1);
        back();
        after(1000);
        submit(4, 20, 1);
        back();
        after(1000);
        assertEquals(40, coordinator.neededContext());
    }

    @Test
    void tooLittleMemoryIsToldOnlyOnceTheNodesHaveHadTheirSay() {
        assertEquals("Leads(1, null); Watch([a])", begin(true));
        after(2);
        assertEquals("NOT_READY LOADING", state());
        after(18);
        assertEquals("NOT_READY STUCK", state());
        backs(self().id());
        tell(new PlacementInput.NotPlanned(last(PlacementEffect.Plan.class).ticket(), "too little memory", true));
        assertEquals("NOT_READY LACKS_ROOM", state());
    }

    @Test
    void aStandbyTakesOverTheLeadersStagesAndDoesNotWarmThemUp() {
        begin(false);
        assertEquals("NOT_READY STARTING", state());
        assertEquals("Follow(f)", feed(new CoordinatorInput.JournalFrame(id(5), new JournalFrame.JournalOpened(3))));
        feed(new CoordinatorInput.JournalFrame(
                id(5),
                new JournalFrame.JournalPlaced(
                        "cpu", pipeline(epoch, IntStream.of(0)).entries())));
        assertEquals("STANDING_BY STANDS_BY", state());
        assertEquals(
                "the swarm is not ready here: this coordinator stands by for coordinator f.",
                Brief.of(coordinator.whyNotReady()));
        assertEquals("Unfollow(f); Watch([a])", elect(new LeaderElection.Input.Ended(id(5))));
        assertEquals("TAKING_OVER STARTING", state());
        assertEquals("Leads(4, Provenance(cpu, true))", backs(null));
        assertEquals("TAKING_OVER LOADING", state());
        assertEquals("join epoch 0: 0-0@a", backs(self().id()));
        join();
        assertTrue(back().contains("close a"));
    }

    @Test
    void aLeaderWhoseNodeBacksAnotherStepsDownAndCanLeadAgain() {
        serve();
        assertEquals("close a; close a; Watch([]); SteppedDown()", backs(id(5)));
        assertEquals("TAKING_OVER STARTING", state());
        after(3);
        backs(null);
        assertEquals("Plan; Watch([])", backs(self().id()));
    }

    @Test
    void aNodeThatHasWorkedUnderALaterTermDeposesANewLeader() {
        sendCanary();
        back();
        outrankedBy = 9;
        assertTrue(join().contains("SteppedDown()"));
    }

    @Test
    void aRequestWaitsForAFailoverAsLongAsItsCanaryIsComputed() {
        serve();
        assertTrue(feed(new EngineInput.Disconnected(id(0), "a is gone")).contains("join epoch 1"));
        assertEquals("RECOVERING READY", state());
        submit(1, 3, 1);
        join();
        after(50);
        feed(new EngineInput.Heard(
                id(0), new BatchFrame.Computing(underWay.element().pipeline(), new Epoch(1))));
        after(50);
        assertEquals(1, coordinator.requestCount());
    }

    @Test
    void aNodeThatWantedToLeaveBeforeItBackedTheLeaderIsLetGo() {
        begin(true);
        tell(new PlacementInput.WantsToLeave(id(0)));
        assertTrue(backs(self().id()).contains("Relieve(a)"));
    }
}
