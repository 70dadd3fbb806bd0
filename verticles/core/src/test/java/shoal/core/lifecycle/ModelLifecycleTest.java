package shoal.core.lifecycle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.MembershipFrame;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

/** One machine's decisions. {@code ClusterSimTest} has several machines, and faults. */
class ModelLifecycleTest {
    private static final NodeId DESK = new NodeId(Hash256.sha256(new byte[] {1}));
    private static final NodeId LAPTOP = new NodeId(Hash256.sha256(new byte[] {2}));

    private final Simulation simulation = Simulation.of(1);
    private final ModelLifecycle residency = new ModelLifecycle(DESK, 7, 100);
    private final SimMachine<LifecycleInput, LifecycleEffect> machine =
            simulation.drive(residency, new LifecycleInput.Tick(), this::carryOut);
    private final Set<String> loaded = new TreeSet<>();
    private final Map<Long, String> told = new HashMap<>();
    private final Map<String, Long> runs = new HashMap<>();
    private Runner.State outcome = Runner.State.READY;
    private long requests;

    private void carryOut(LifecycleEffect effect) {
        switch (effect) {
            case LifecycleEffect.Start task -> {
                loaded.add(task.file());
                runs.put(task.file(), task.run());
                becomes(task.file(), outcome);
            }
            case LifecycleEffect.Stop order -> loaded.remove(order.file());
            case LifecycleEffect.Admit admit -> told.put(admit.request(), "admitted");
            case LifecycleEffect.Wait(long request, String why) -> told.put(request, why);
            case LifecycleEffect.Refuse(long request, String why) -> told.put(request, why);
            default -> {}
        }
    }

    private void becomes(String file, Runner.State state) {
        machine.feed(new LifecycleInput.Ran(
                runs.get(file),
                new Runner(
                        state, null, null, false, new ModelServingNodes(List.of(DESK), List.of(), 1), null, "", null)));
    }

    private static Loadable model(String name, long bytes) {
        return new Loadable(
                name, name, "", name, bytes, name.equals("kept") || name.equals("pinned"), name.equals("pinned"));
    }

    private void has(Loadable... models) {
        machine.feed(new LifecycleInput.Swarm(List.of(DESK), List.of(DESK), List.of(models)));
    }

    private long ask(String file) {
        machine.feed(new LifecycleInput.Acquire(++requests, file, Demand.UNSAID));
        simulation.runFor(Duration.ofSeconds(1));
        return requests;
    }

    private void use(String... files) {
        Stream.of(files).forEach(file -> machine.feed(new LifecycleInput.Release(ask(file))));
    }

    @Test
    void theLeastRecentlyUsedModelLeavesUnlessThatWouldNotHelp() {
        has(model("embedder", 2), model("a", 40), model("b", 40), model("c", 40));
        use("embedder", "a", "b", "a", "c");
        assertEquals(Set.of("embedder", "a", "c"), loaded);
    }

    @Test
    void aRunningAnswerEndsFirstAndLaterOnesWaitTheirTurn() {
        has(model("a", 80), model("b", 80), model("embedder", 2));
        long running = ask("a");
        long other = ask("b");
        long later = ask("a");
        assertEquals("admitted", told.get(ask("embedder")));
        simulation.runFor(Duration.ofHours(1));
        assertEquals("b waits for memory, until the running answers of a have ended", told.get(other));
        machine.feed(new LifecycleInput.Release(running));
        assertEquals("admitted", told.get(other));
        assertNotEquals("admitted", told.get(later));
        machine.feed(new LifecycleInput.Release(other));
        assertEquals("admitted", told.get(later));
    }

    @ParameterizedTest
    @CsvSource({"80, 60, 240", "40, 60, 240", "80, 3600, 600"})
    void aCrowdKeepsItsModelForLongerThanItsLoadTook(int bytes, int loadSeconds, int turnSeconds) {
        has(model("a", bytes), model("b", bytes));
        outcome = Runner.State.LOADING;
        IntStream.range(0, 20).forEach(_ -> ask("a"));
        simulation.runFor(Duration.ofSeconds(loadSeconds - 20));
        becomes("a", Runner.State.READY);
        outcome = Runner.State.LACKS_ROOM;
        ask("b");

        simulation.runFor(Duration.ofSeconds(turnSeconds - 5));
        assertEquals("admitted", told.get(ask("a")));
        simulation.runFor(Duration.ofSeconds(10));
        assertEquals("a is leaving the memory, and is loaded again in its turn", told.get(ask("a")));
    }

    @Test
    void aSingleChatMakesRoomAtOnceHoweverLongItsLoadTook() {
        has(model("a", 80), model("b", 80));
        outcome = Runner.State.LOADING;
        ask("a");
        simulation.runFor(Duration.ofMinutes(1));
        becomes("a", Runner.State.READY);
        ask("b");

        assertNotEquals("admitted", told.get(ask("a")));
    }

    @Test
    void aKeptModelReturnsAfterMakingRoomButNotAfterAStop() {
        has(model("kept", 80), model("guest", 80));
        use("guest");
        simulation.runFor(Duration.ofSeconds(299));
        assertEquals(Set.of("guest"), loaded);
        simulation.runFor(Duration.ofSeconds(2));
        assertEquals(Set.of("kept"), loaded);
        simulation.runFor(Duration.ofDays(1));
        assertEquals(Set.of("kept"), loaded);
        machine.feed(new LifecycleInput.Unload("kept"));
        simulation.runFor(Duration.ofHours(1));
        assertEquals(Set.of(), loaded);
    }

    @Test
    void aModelThatCannotRunEvictsNothingAndItsRequestIsNotHeldForEver() {
        has(model("a", 80), model("huge", 500));
        use("a");
        outcome = Runner.State.STUCK;
        long request = ask("huge");
        simulation.runFor(Duration.ofSeconds(5));
        assertEquals("admitted", told.get(request));
        assertTrue(loaded.contains("a"));
    }

    @ParameterizedTest
    @EnumSource(names = {"STUCK", "LACKS_ROOM"})
    void theFailuresOfALoadAddUpUntilARequestIsToldTheirCause(Runner.State failure) {
        has(model("a", 80));
        outcome = Runner.State.LOADING;
        long request = ask("a");
        for (int attempt = 0; attempt < 2; attempt++) {
            becomes("a", failure);
            simulation.runFor(Duration.ofSeconds(1));
            becomes("a", Runner.State.LOADING);
            simulation.runFor(Duration.ofMinutes(10));
        }
        long later = ask("a");
        assertEquals("a is loading", told.get(request));

        becomes("a", failure);
        simulation.runFor(Duration.ofSeconds(2));

        assertEquals("admitted", told.get(request));
        assertNotEquals("admitted", told.get(later));
    }

    @Test
    void aModelThatHasMadeRoomStaysOutWhileTheOtherLoads() {
        has(model("a", 40), model("b", 40), model("embedder", 2));
        long running = ask("a");
        outcome = Runner.State.LACKS_ROOM;
        long first = ask("b");
        simulation.runFor(Duration.ofSeconds(5));
        long second = ask("a");
        machine.feed(new LifecycleInput.Release(running));
        outcome = Runner.State.READY;

        becomes("b", Runner.State.LOADING);

        assertEquals("admitted", told.get(ask("embedder")));
        simulation.runFor(Duration.ofMinutes(1));
        assertEquals(Set.of("b", "embedder"), loaded);
        becomes("b", Runner.State.READY);
        assertEquals(List.of("admitted", "admitted"), List.of(told.get(first), told.get(second)));
    }

    @Test
    void aStopHoldsAgainstTheKeepAliveOfARunningAnswer() {
        has(model("a", 80));
        machine.feed(new LifecycleInput.Acquire(1, "a", Demand.FOREVER));
        machine.feed(new LifecycleInput.Unload("a"));
        assertEquals(Set.of("a"), loaded);
        machine.feed(new LifecycleInput.Release(1));
        assertEquals(Set.of(), loaded);
    }

    @Test
    void aCopyWaitsForTheLastAnswerOfItsRemovedOriginal() {
        has(model("a", 1));
        long running = ask("a");
        has(new Loadable("copy", "copy", "", "a", 1, false, false));
        ask("copy");
        assertEquals(Set.of("a"), loaded);
        machine.feed(new LifecycleInput.Release(running));
        assertEquals(Set.of("copy"), loaded);
    }

    /** After a start, one machine may hear of a leader from its standby a moment before it reaches that leader. */
    @Test
    void aLeaderWithoutReportsCountsAsReadyOnlyAfterAWhile() {
        has(model("a", 80));
        outcome = Runner.State.STARTING;
        long first = ask("a");
        machine.feed(new LifecycleInput.Ran(
                runs.get("a"),
                new Runner(Runner.State.STANDS_BY, null, LAPTOP, false, ModelServingNodes.NONE, null, "", null)));
        simulation.runFor(Duration.ofSeconds(2));
        assertEquals("a is loading", told.get(first));

        simulation.runFor(Duration.ofSeconds(2));
        assertEquals("admitted", told.get(first));
        assertEquals("admitted", told.get(ask("a")));
    }

    @Test
    void aPinnedModelStays() {
        has(model("pinned", 80), model("b", 80));
        machine.feed(new LifecycleInput.Unload("pinned"));
        outcome = Runner.State.LACKS_ROOM;
        long request = ask("b");
        simulation.runFor(Duration.ofSeconds(5));
        assertTrue(loaded.contains("pinned"));
        assertEquals("admitted", told.get(request));
    }

    @Test
    void aReportSurvivesTheWireAndNoPartOfOneDoes() {
        has(model("a", 80), model("b", 80));
        use("a");
        ask("a");
        ask("b");
        Report report = residency.report(simulation.nowNanos());
        ByteBuffer bytes = report.toFrame().report();
        assertEquals(report, Report.of(new MembershipFrame.ModelReport(bytes)));
        IntStream.range(1, bytes.remaining())
                .forEach(length -> assertThrows(
                        MalformedException.class,
                        () -> Report.of(new MembershipFrame.ModelReport(bytes.slice(0, length)))));
    }

    @Test
    void aPinnedModelThatLacksRoomTakesItFromAGuest() {
        has(model("pinned", 40), model("guest", 40));
        use("guest");
        simulation.runFor(Duration.ofSeconds(60));
        assertEquals(Set.of("pinned", "guest"), loaded);
        becomes("pinned", Runner.State.LACKS_ROOM);
        simulation.runFor(Duration.ofSeconds(31));
        assertEquals(Set.of("pinned"), loaded);
    }

    @Test
    void answersThatHaveLostTheirMemoryGetRoomBeforeAModelThatWaitedLonger() {
        has(model("a", 40), model("b", 40));
        ask("a");
        outcome = Runner.State.LOADING;
        ask("b");
        becomes("a", Runner.State.LACKS_ROOM);
        simulation.runFor(Duration.ofSeconds(3));
        assertEquals(Set.of("a"), loaded);
    }

    @Test
    void aModelWaitsAMomentForTheLayersOfTheLastOneToGo() {
        has(model("a", 100), model("b", 100));
        use("a");
        machine.feed(new LifecycleInput.Holds(Set.of("a")));
        ask("b");
        simulation.runFor(Duration.ofSeconds(2));
        assertEquals(Set.of(), loaded);
        simulation.runFor(Duration.ofMillis(1500));
        assertEquals(Set.of("b"), loaded);
    }

    @Test
    void modelsThatFitOvertakeOneThatWaitsForRoom() {
        has(model("a", 60), model("b", 60), model("medium", 7), model("small", 6));
        Stream.of("a", "b", "medium", "small").forEach(this::ask);
        assertEquals(Set.of("a", "medium", "small"), loaded);
    }

    @Test
    void aKeptModelReturnsOnlyWhenAllGuestsHaveLeft() {
        has(model("kept", 60), model("guest", 60), model("small", 1));
        use("guest", "small");
        machine.feed(new LifecycleInput.Unload("guest"));
        assertEquals(Set.of("small"), loaded);
    }

    @Test
    void aModelThatFitsPassesOneThatWaitsForMemoryButOnlyOnce() {
        has(model("a", 40), model("b", 90), model("c", 40));
        long running = ask("a");
        long waiting = ask("b");
        long passing = ask("c");
        assertEquals("admitted", told.get(passing));
        assertEquals("admitted", told.get(ask("c")), "while it delays nobody, it stays");
        machine.feed(new LifecycleInput.Release(requests));

        machine.feed(new LifecycleInput.Release(running));
        assertEquals("b waits for memory, until the running answers of c have ended", told.get(waiting));
        long late = ask("a");
        assertEquals("a waits for its turn, which comes after that of b", told.get(late));
        machine.feed(new LifecycleInput.Release(passing));
        assertEquals("admitted", told.get(waiting));
    }

    @Test
    void aNameThatWaitsForItsWeightsIsNotTakenForALackOfMemory() {
        has(model("a", 10), new Loadable("pirate", "pirate", "", "a", 10, false, false), model("c", 40));
        ask("a");
        assertEquals(
                "pirate is loaded once a, which has the same weights, has left the memory", told.get(ask("pirate")));
        assertEquals("admitted", told.get(ask("c")));
    }

    @ParameterizedTest
    @EnumSource(names = {"STUCK", "LACKS_ROOM"})
    void anIdleModelLeavesWhenItsMachineOffersTooLittleMemory(Runner.State lack) {
        has(model("a", 40));
        use("a");
        machine.feed(new LifecycleInput.Ran(
                runs.get("a"),
                new Runner(
                        lack,
                        null,
                        null,
                        false,
                        ModelServingNodes.NONE,
                        new MachineShortage(List.of(DESK)),
                        "",
                        null)));
        assertEquals(Set.of(), loaded);
    }
}
