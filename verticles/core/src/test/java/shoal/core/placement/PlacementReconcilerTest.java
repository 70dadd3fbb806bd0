package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.serving.PlainSurroundings.id;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.command.Command;
import shoal.codec.wire.ErrorCode;
import shoal.core.serving.Brief;

/** What the coordinator orders, step by step. Each of two layers takes 1,000 bytes, and as much again for a context of 1,000. */
class PlacementReconcilerTest {
    private static final List<LayerRange> LAYERS = List.of(new LayerRange(0, 0), new LayerRange(1, 1));

    private int answers;
    private long nowNanos;
    private long planTicket;
    private final List<Long> transfers = new ArrayList<>();
    private PlacementReconciler upkeep;

    private String feed(PlacementInput input) {
        var told = new ArrayList<Object>();
        for (PlacementEffect effect : upkeep.handle(input, nowNanos)) {
            switch (effect) {
                case PlacementEffect.Plan plan -> {
                    planTicket = plan.ticket();
                    told.add(plan.keep() ? "plan, keeping" : "plan");
                }
                case PlacementEffect.Improve wish -> {
                    planTicket = wish.ticket();
                    told.add("improve");
                }
                case PlacementEffect.Load load -> {
                    transfers.add(load.ticket());
                    told.add("load " + load.layers() + "@" + Brief.of(load.node()) + " " + load.urgency()
                            + (load.neighbours() == null ? "" : " beside " + Brief.of(load.neighbours())));
                }
                case PlacementEffect.Unload drop -> {
                    transfers.add(drop.ticket());
                    told.add("unload " + drop.layers() + "@" + Brief.of(drop.node()));
                }
                case PlacementEffect.Use use -> told.add("use " + use.way());
                case PlacementEffect.Note note -> told.add(note.text());
                default -> told.add(effect);
            }
        }
        return Brief.lines(told.stream().distinct().toList());
    }

    private static Member member(int node, long memory, LayerRange... loaded) {
        return new Member(id(node), memory, null, Set.of(loaded), Set.of(), "");
    }

    private void meet(boolean spares, long... memories) {
        upkeep = new PlacementReconciler(new PlacementReconciler.Settings(2, spares, 1), () -> answers, () -> false);
        assertEquals(0, upkeep.plannedContext());
        feed(new PlacementInput.Found(
                new ModelParts(LAYERS, List.of(1000L, 1000L), CutCosts.even(LAYERS, 1, 1000), Privacy.NONE), LAYERS));
        IntStream.range(0, memories.length)
                .forEach(node -> feed(new PlacementInput.Came(member(node, memories[node]))));
    }

    private String planned(int first, int second, int context) {
        return feed(new PlacementInput.Planned(planTicket, LAYERS, List.of(id(first), id(second)), 0, context));
    }

    /** All that was ordered so far is done. Returns the reply to the last. */
    private String loaded() {
        String last = "";
        for (int open = transfers.size(); open > 0; open--) {
            last = feed(new PlacementInput.Loaded(transfers.removeFirst()));
        }
        return last;
    }

    private String refused(ErrorCode code) {
        return feed(new PlacementInput.NotLoaded(transfers.removeFirst(), "it cannot", code));
    }

    private String passed() {
        return feed(new PlacementInput.Passed(upkeep.epoch()));
    }

    /** Leaves a search for a better placement open. */
    private void serve(int first, int second, int context) {
        feed(new PlacementInput.Work());
        planned(first, second, context);
        loaded();
        passed();
        loaded();
    }

    private String after(double seconds) {
        nowNanos += (long) (seconds * 1e9);
        return feed(new PlacementInput.Tick());
    }

    private String lose(int node) {
        return feed(new PlacementInput.Went(id(node), "silent"));
    }

    private String findNothingBetter() {
        return feed(new PlacementInput.Planned(planTicket, List.of(), List.of(), 0, 0));
    }

    @Test
    void aFirstRouteIsGatheredPlannedLoadedAndTried() {
        meet(true, 2000);
        assertFalse(upkeep.isStuck() || upkeep.waitsForNodes());
        assertEquals("""
Discover()
waiting for 2 nodes to join, and has 1""", feed(new PlacementInput.Work()));
        assertTrue(upkeep.isStuck() && upkeep.waitsForNodes() && !upkeep.isPlanning() && !upkeep.lacksMemory());
        assertEquals("Discover()", after(0.3));
        assertEquals("plan", feed(new PlacementInput.Came(member(1, 2000))));
        assertTrue(upkeep.isPlanning() && !upkeep.isStuck() && !upkeep.waitsForNodes() && !upkeep.wasOutrun());
        assertEquals("""
load 0-0@a NOW
load 1-1@b NOW""", planned(0, 1, 900));
        assertEquals(900, upkeep.plannedContext());
        assertEquals("node a opens layers 0-0.", Brief.of(upkeep.whyNotReady()));
        feed(new PlacementInput.HeardOf(Epoch.FIRST));
        feed(new PlacementInput.HeardOf(new Epoch(1 << 30)));
        assertEquals("""
Covered(2)
Watch([a, b])
Try(0-0@a, 1-1@b, epoch 1, PT1M)""", loaded());
        assertEquals("it waits for the machines to try their layers.", Brief.of(upkeep.whyNotReady()));
        assertEquals("""
Watch([a, b])
use 0-0@a, 1-1@b, epoch 1
StandBy([null, null])
improve""", passed());
        assertEquals("""
load 0-0@c SPARE beside [b]
load 1-1@c SPARE beside [a]
StandBy([null, null])""", feed(new PlacementInput.Came(member(2, 4000))));
        assertEquals("""
a spare for layers 0-0 is missing: it cannot
StandBy([null, null])""", refused(ErrorCode.INTERNAL));
        assertEquals("StandBy([null, c])", loaded());
        assertEquals("Watch([])", feed(new PlacementInput.Rest()));
        assertEquals("plan", feed(new PlacementInput.Work()));
    }

    @Test
    void aSpareTakesOverWithTheAnswersAndIsTimedFromItsLastWord() {
        meet(true, 2000, 2000, 4000);
        serve(0, 1, 1000);
        answers = 1;
        assertEquals("""
node b, which ran layers 1-1, is lost: silent
Suspend(0-0@a, 1-1@b, epoch 0, node b, which ran layers 1-1, is lost: silent)
Watch([a, c])
TryWithAnswers(0-0@a, 1-1@c, epoch 1)""", lose(1));
        after(4);
        feed(new PlacementInput.Computing(upkeep.epoch()));
        assertEquals(nowNanos, upkeep.advancedNanos());
        assertFalse(after(4).contains("canary"));
        assertEquals("""
the canary token did not pass in time through 0-0@a, 1-1@c, epoch 1
Watch([c])
TryWithAnswers(0-0@c, 1-1@c, epoch 2)""", after(1));
        assertEquals("""
node c is lost: silent
Suspend(0-0@c, 1-1@c, epoch 2, node c is lost: silent)
plan, keeping""", lose(2));
    }

    @Test
    void aSlowOrDoubtedNodeHandsOverToItsSpare() {
        meet(true, 2000, 2000, 4000);
        serve(0, 1, 1000);
        assertEquals(
                "", feed(new PlacementInput.Slow(id(2))) + feed(new PlacementInput.Doubted(id(2), "a check failed")));
        assertEquals("""
node b, which runs layers 1-1, computes much slower than it did
Distrust(b)
layers move: node b is slow
Watch([a, b, c])
Try(0-0@a, 1-1@c, epoch 1, PT1M)""", feed(new PlacementInput.Slow(id(1))));
        assertEquals("""
Suspend(0-0@a, 1-1@b, epoch 0, layers move to another node)
Watch([a, c])
use 0-0@a, 1-1@c, epoch 1
StandBy([c, b])
Introduce(c, 0, 0-0, [c, b])
Introduce(b, 1, 1-1, [a, c])""", passed());
        assertEquals("""
layers move: node a is in doubt: a check failed
Watch([a, c])
Try(0-0@c, 1-1@c, epoch 2, PT1M)""", feed(new PlacementInput.Doubted(id(0), "a check failed")));
        assertEquals("""
a stage, or a way between two machines, is gone
layers stay where they are: a stage, or a way between two machines, is gone
Watch([a, c])
StandBy([c, b])""", feed(new PlacementInput.Faulty(upkeep.epoch())));
    }

    @Test
    void aSlowNodeWithoutASpareCallsForAnotherPlacement() {
        meet(false, 2000, 2000);
        serve(0, 1, 1000);
        findNothingBetter();
        assertEquals("""
node b, which runs layers 1-1, computes much slower than it did; it has no spare
Distrust(b)
StandBy([null, null])
improve""", feed(new PlacementInput.Slow(id(1))));
        findNothingBetter();
        assertEquals("""
StandBy([null, null])
improve""", feed(new PlacementInput.Outgrown()));
    }

    @Test
    void searchesEndTwoMinutesAfterTheLastRequestAndPauseAfterALongOne() {
        meet(false, 2000, 2000);
        serve(0, 1, 1000);
        feed(new PlacementInput.Planned(planTicket, List.of(), List.of(), 1_000_000_000, 0));
        assertEquals(50_000_000_000L, upkeep.deadlineNanos());
        after(110);
        assertTrue(upkeep.looksForBetter());
        after(10);
        assertFalse(upkeep.looksForBetter());
        feed(new PlacementInput.Asked());
        assertTrue(upkeep.looksForBetter());
    }

    @Test
    void answersGoOnAsSoonAsEachNodeHasItsFirstLayers() {
        meet(false, 2000, 2000, 2000);
        serve(0, 1, 1000);
        answers = 1;
        lose(1);
        planned(0, 2, 1000);
        assertEquals("", feed(new PlacementInput.Usable(transfers.getLast())));
        assertEquals("""
Watch([a, c])
TryWithAnswers(0-0@a, 1-1@c, epoch 1)
answers go on while layers still come, epoch 1""", feed(new PlacementInput.Loaded(transfers.removeFirst())));
        assertEquals("", passed());
        assertEquals("""
Covered(2)
Watch([a, c])
use 0-0@a, 1-1@c, epoch 1
StandBy([null, null])""", loaded());
    }

    @Test
    void aNodeThatIsBackBeforeItsReplacementGetsItsLayersAgain() {
        meet(false, 2000, 2000, 2000);
        serve(0, 1, 1000);
        answers = 1;
        lose(1);
        planned(0, 2, 500);
        List.copyOf(transfers).forEach(ticket -> feed(new PlacementInput.Usable(ticket)));
        assertEquals("""
node b is back before others have its layers
Suspend(0-0@a, 1-1@c, epoch 1, a node has come back)
unload 1-1@c
load 0-0@a NOW
load 1-1@b NOW""", feed(new PlacementInput.Came(member(1, 2000))));
        assertEquals(1000, upkeep.plannedContext());
        assertEquals("", feed(new PlacementInput.Came(member(1, 2000))));
        assertEquals("""
node b is lost: silent
plan, keeping""", lose(1));
    }

    @Test
    void afterALossNewRequestsAreTakenUntilNothingHasAdvancedForHalfAMinute() {
        meet(false, 2000, 2000, 2000);
        serve(0, 1, 1000);
        lose(1);
        planned(0, 2, 1000);
        nowNanos += Duration.ofSeconds(20).toNanos();
        feed(new PlacementInput.Fetching(id(2), new Command.ShardProgress(1, 500, 1000, 20, null, Map.of())));
        assertEquals("node c fetches layers 1-1, about 20 s left (50 % of 1 kB)", Brief.of(upkeep.awaited()));
        lose(2);
        assertEquals("""
not ready: too little memory. Trying again every 1000 ms.
Waiting(the swarm waits for a node to join: those that are left cannot hold the model. Start a node.)""", feed(new PlacementInput.NotPlanned(planTicket, "too little memory", true)));
        after(29);
        assertTrue(upkeep.lacksMemory() && upkeep.waitsForNodes());
        assertEquals("", feed(new PlacementInput.NotPlanned(planTicket, "too little memory", true)));
        assertEquals("plan, keeping", feed(new PlacementInput.Room(false, false)));
        assertNotNull(upkeep.accepting());
        after(1);
        assertNull(upkeep.accepting());
        assertEquals("too little memory", upkeep.whyNotReady());
    }

    @Test
    void aLoadThatHasFailedIsToldAsThatFailureUntilItAdvances() {
        meet(false, 2000, 2000);
        feed(new PlacementInput.Work());
        planned(0, 1, 1000);
        refused(ErrorCode.MEMORY);
        loaded();
        after(1);
        assertTrue(upkeep.wasOutrun());
        planned(0, 1, 1000);
        assertEquals("it cannot", upkeep.whyNotReady());
        feed(new PlacementInput.Fetching(id(0), new Command.ShardProgress(0, 500, 1000, 20, null, Map.of())));
        assertEquals("node a fetches layers 0-0, about 20 s left (50 % of 1 kB).", Brief.of(upkeep.whyNotReady()));
        refused(ErrorCode.INTERNAL);
        loaded();
        after(5);
        planned(0, 1, 1000);
        after(5);
        assertEquals("it cannot", upkeep.whyNotReady());
    }

    @Test
    void answersAreNotInterruptedForSpeedAlone() {
        meet(false, 2000, 2000);
        serve(0, 1, 1000);
        assertEquals("""
layers move: that suits the machines better
layers stay where they are: no node has room for its old and its new layers at once.
Watch([a, b])
StandBy([null, null])""", planned(1, 0, 1000));
    }

    @Test
    void answersAreInterruptedForALongerContext() {
        meet(false, 1500, 2000, 2000);
        serve(0, 1, 500);
        feed(new PlacementInput.Offered(upkeep.epoch(), 400));
        assertFalse(upkeep.isBoundByMemory());
        feed(new PlacementInput.Offered(upkeep.epoch(), 450));
        assertTrue(upkeep.isBoundByMemory());
        assertEquals("""
layers move: that gives a longer context
load 1-1@c SOON beside [b, a]
StandBy([null, null])""", planned(1, 2, 1000));
        assertEquals(500, upkeep.plannedContext());
        assertEquals("""
no node has room for its old and its new layers at once, so answers wait for the hand-over
Suspend(0-0@a, 1-1@b, epoch 0, no node has room for its old and its new layers at once, so answers wait for the hand-over)
unload 1-1@b""", loaded());
    }

    @Test
    void aNodeThatPagesItsExpertsGivesALayerToOneWithRoom() {
        meet(false, 900, 2000, 2000);
        serve(0, 1, 1000);
        answers = 1;
        assertEquals("StandBy([null, null])", planned(1, 0, 1000));
        after(10);
        assertEquals("""
layers move: that suits the machines better
load 1-1@c SOON beside [b, a]
StandBy([null, null])""", planned(1, 2, 1000));
    }

    @Test
    void stagesOfferTheirContextAgainOnceTheOldLayersAreGone() {
        meet(false, 4000, 2000);
        serve(0, 0, 800);
        planned(0, 1, 1000);
        loaded();
        feed(new PlacementInput.Room(true, false));
        assertEquals("""
Suspend(0-0@a, 1-1@a, epoch 0, layers move to another node)
Watch([a, b])
use 0-0@a, 1-1@b, epoch 1
unload 1-1@a
StandBy([null, null])""", passed());
        assertEquals(1000, upkeep.plannedContext());
        assertFalse(feed(new PlacementInput.Offered(upkeep.epoch(), 500)).contains("move"));
        assertTrue(upkeep.isBoundByMemory());
        assertEquals("""
StandBy([null, null])
layers move: the old layers have made room for a longer context
Watch([a, b])
Try(0-0@a, 1-1@b, epoch 2, PT1M)""", loaded());
        passed();
        assertEquals("""
StandBy([null, null])
layers move: their share of the memory, or their KV cache, has changed
Watch([a, b])
Try(0-0@a, 1-1@b, epoch 3, PT1M)""", feed(new PlacementInput.Room(true, true)));
    }

    @Test
    void aLeavingNodeThatNobodyCanReplaceFinishesItsAnswers() {
        meet(false, 2000, 2000);
        serve(0, 1, 1000);
        answers = 1;
        feed(new PlacementInput.WantsToLeave(id(1)));
        assertEquals("""
a node is leaving and no other can take over its layers; no new requests are taken
StandBy([null, null])""", feed(new PlacementInput.NotPlanned(planTicket, "too little memory", true)));
        assertNull(upkeep.accepting());
        answers = 0;
        after(0.1);
        assertEquals("""
Watch([])
Relieve(b)
plan, keeping""", feed(new PlacementInput.NotPlanned(planTicket, "too little memory", true)));
    }

    @Test
    void answersWaitForAHandOverThatFindsNoRoomBesideTheOldLayers() {
        meet(false, 4000, 2000);
        serve(0, 1, 1000);
        feed(new PlacementInput.WantsToLeave(id(1)));
        planned(0, 0, 1000);
        assertEquals("""
no node has room for its old and its new layers at once, so answers wait for the hand-over
Suspend(0-0@a, 1-1@b, epoch 0, no node has room for its old and its new layers at once, so answers wait for the hand-over)
Relieve(b)
plan, keeping""", refused(ErrorCode.MEMORY));
    }

    @Test
    void aSuccessorUsesTheSparesThatItFindsAndForgetsThoseThatVanish() {
        meet(true, 2000);
        feed(new PlacementInput.Came(member(2, 4000, LAYERS.get(0), LAYERS.get(1))));
        feed(new PlacementInput.Inherit(LAYERS, List.of(id(0), id(1))));
        assertEquals("""
Watch([a, c])
Try(0-0@a, 1-1@c, epoch 0, PT5S)""", feed(new PlacementInput.Work()));
        passed();
        assertEquals("", feed(new PlacementInput.Described(member(2, 4000, LAYERS.get(1)))));
        assertEquals("StandBy([null, null])", feed(new PlacementInput.Described(member(2, 4000, LAYERS.get(1)))));
    }

    @Test
    void aSpareThatStillLoadsGivesWayToTheStageOfItsNode() {
        meet(true, 2000, 2000);
        serve(0, 1, 1000);
        feed(new PlacementInput.Came(member(2, 2000)));
        feed(new PlacementInput.Came(member(3, 2000)));
        lose(1);
        assertEquals("unload 0-0@c", planned(0, 2, 1000));
    }

    @Test
    void aMoveEndsWithTheNodeThatItWaitsForAndIsTriedAgainOnItsReturn() {
        meet(false, 2000, 2000, 2000, 2000);
        serve(0, 1, 1000);
        planned(0, 2, 1000);
        assertFalse(lose(3).contains("stay"));
        assertEquals("""
node c is lost: silent
layers stay where they are: node c is lost: silent
Watch([a, b])
StandBy([null, null])""", lose(2));
        feed(new PlacementInput.Came(member(2, 2000)));
        assertTrue(planned(0, 2, 1000).contains("load 1-1@c"));
        assertFalse(feed(new PlacementInput.WantsToLeave(id(2))).contains("Relieve"));
    }

    @Test
    void aSpareThatHasFailedIsTriedAgainWhenTheNodesOrTheirMemoryChange() {
        meet(true, 2000, 2000);
        serve(0, 1, 1000);
        for (PlacementInput change : List.of(
                new PlacementInput.Came(member(2, 4000)),
                new PlacementInput.Room(false, false),
                new PlacementInput.Came(member(2, 4000)))) {
            assertTrue(feed(change).contains("SPARE"), change::toString);
            while (!transfers.isEmpty()) {
                refused(ErrorCode.MEMORY);
            }
        }
    }

    @Test
    void aNodeThatChangesItsMindEndsTheDrain() {
        meet(false, 2000, 2000);
        serve(0, 1, 1000);
        answers = 1;
        feed(new PlacementInput.WantsToLeave(id(1)));
        feed(new PlacementInput.NotPlanned(planTicket, "too little memory", true));
        feed(new PlacementInput.Came(member(1, 2000, LAYERS.get(1))));
        assertNotNull(upkeep.ready());
    }

    @Test
    void aNodeThatJoinsEndsTheWaitForOneAtOnce() {
        meet(false, 2000, 2000);
        serve(0, 1, 1000);
        lose(1);
        feed(new PlacementInput.NotPlanned(planTicket, "too little memory", true));
        assertEquals("Waiting()\nplan, keeping", feed(new PlacementInput.Came(member(2, 2000))));
        feed(new PlacementInput.Silent(id(2)));
        assertFalse(planned(0, 2, 1000).contains("load "));
    }

    @Test
    void noFurtherNodeIsAskedForWhileTheOneThatWasMissingLoads() {
        meet(false, 900, 900);
        feed(new PlacementInput.Work());
        feed(new PlacementInput.NotPlanned(planTicket, "too little memory", true));
        assertTrue(upkeep.waitsForNodes());
        feed(new PlacementInput.Came(member(2, 4000)));
        planned(2, 2, 1000);
        assertFalse(upkeep.waitsForNodes());
        loaded();
        assertFalse(upkeep.whyNotReady().contains("memory"));
    }

    @Test
    void aNodeThatComputesGivesUpItsSpareForAnAnswerThatLacksRoom() {
        meet(true, 2000, 2000, 4000);
        serve(0, 1, 1000);
        lose(1);
        passed();
        assertTrue(feed(new PlacementInput.Outgrown()).contains("unload 0-0@c"));
        assertTrue(loaded().contains("Try(0-0@a, 1-1@c, epoch 2"));
        assertFalse(passed().contains("Try"));
        assertTrue(findNothingBetter().endsWith("improve"), "that search was for the first route");
    }
}
