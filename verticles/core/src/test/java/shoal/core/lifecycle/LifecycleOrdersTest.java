package shoal.core.lifecycle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.serving.PlainSurroundings.id;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.Right;
import shoal.core.member.Member;
import shoal.core.models.DiskReport;
import shoal.core.models.Supply;
import shoal.core.serving.Brief;
import shoal.core.serving.PlainSurroundings;

/** Machine a among others that say only what the test lets them. */
class LifecycleOrdersTest {
    private static final Hash256 OLD = Hash256.sha256(new byte[1]);
    private static final Hash256 NEW = Hash256.sha256(new byte[2]);

    private final ModelLifecycle residency = new ModelLifecycle(id(0), 7, 100);
    private long nowNanos = Duration.ofHours(1).toNanos();
    private long run;
    private long serial;

    private String feed(LifecycleInput input) {
        var told = new ArrayList<Object>();
        for (LifecycleEffect effect : residency.handle(input, nowNanos)) {
            switch (effect) {
                case LifecycleEffect.Start task -> {
                    run = task.run();
                    told.add((task.leads() ? "lead " : "start ") + task.file());
                }
                case LifecycleEffect.Exchange call -> told.add("call " + Brief.of(call.with()));
                case LifecycleEffect.Steer _, LifecycleEffect.Keep _, LifecycleEffect.AskSupply _ -> {}
                default -> told.add(effect);
            }
        }
        return Brief.lines(told).replace("\n", "; ");
    }

    private String after(int seconds) {
        nowNanos += Duration.ofSeconds(seconds).toNanos();
        return feed(new LifecycleInput.Tick());
    }

    private static Loadable model(String file, Hash256 weights, boolean kept) {
        return new Loadable(file, file, "", weights == null ? file : weights.toHex(), 50, kept, file.equals("pinned"));
    }

    private String swarm(List<Integer> coordinators, Loadable... models) {
        List<NodeId> ids = coordinators.stream().map(PlainSurroundings::id).toList();
        return feed(new LifecycleInput.Swarm(
                Stream.concat(Stream.of(id(0)), ids.stream()).distinct().toList(), ids, List.of(models)));
    }

    private String ask(int request, String file) {
        return feed(new LifecycleInput.Acquire(request, file, Demand.UNSAID));
    }

    private String runs(Runner.State state, Hash256 weights, boolean busy) {
        return feed(new LifecycleInput.Ran(
                run, new Runner(state, weights, null, busy, ModelServingNodes.NONE, null, "", null)));
    }

    /** Machine b is a steward, with these models. */
    private String hear(String... files) {
        List<Load> plan = Stream.of(files)
                .map(file -> new Load(file, "", file.hashCode(), id(1), false, false))
                .toList();
        return feed(new LifecycleInput.Heard(id(1), new Report(9, ++serial, 9, 0, plan, Map.of(), Map.of(), Set.of())));
    }

    private ClusterState.Seen seen(int node) {
        return residency.picture(nowNanos).machines().get(id(node));
    }

    @Test
    void aFileThatIsSavedAgainServesNoNewRequestWithItsOldWeights() {
        swarm(List.of(0), model("m", OLD, true));
        runs(Runner.State.READY, OLD, true);
        assertEquals("Admit(1)", ask(1, "m"));
        assertEquals("", swarm(List.of(0), model("m", NEW, true)));
        assertEquals("Wait(2, m is loading)", ask(2, "m"));
        assertEquals("Refuse(1, the file of m has changed. Ask again)", runs(Runner.State.LOADING, OLD, true));
        assertEquals("Stop(m, false); start m", runs(Runner.State.LOADING, OLD, false));
        assertEquals("Admit(2)", runs(Runner.State.READY, NEW, false));
    }

    @Test
    void aCoordinatorThatHasFoundItsFileByNameStaysUntilThatChanges() {
        swarm(List.of(0), model("m", null, true));
        runs(Runner.State.READY, OLD, false);
        assertEquals("", swarm(List.of(0), model("m", OLD, true)));
        assertEquals("Stop(m, false); start m", swarm(List.of(0), model("m", NEW, true)));
        feed(new LifecycleInput.Unload("m"));
        assertEquals("", swarm(List.of(0), model("m", NEW, true)), "a new list does not undo a stop");
    }

    @Test
    void aCoordinatorThatLacksItsFileHasAMomentAndStartsAnewOnceThatIsListed() {
        swarm(List.of(0), model("m", null, true));
        runs(Runner.State.NOT_FOUND, null, false);
        after(60);
        ask(1, "m");
        assertEquals(
                "Wait(1, m waits for its files: desk checks it)",
                feed(new LifecycleInput.Supplied("m", new Supply(Supply.Kind.CHECKING, "desk checks it."))));
        feed(new LifecycleInput.Supplied("m", Supply.AT_HAND));
        assertEquals("", after(2));
        assertEquals("Admit(1)", after(1));
        assertEquals("Stop(m, false); lead m", swarm(List.of(0), model("m", OLD, true)));
    }

    @Test
    void aRequestWaitsHereAgainOnceItsCoordinatorFetchesLayers() {
        swarm(List.of(0), model("m", OLD, true));
        runs(Runner.State.READY, OLD, false);
        runs(Runner.State.LOADING, OLD, false);
        assertEquals("Wait(1, m is loading)", ask(1, "m"));
        assertEquals("Admit(1)", feed(new LifecycleInput.Supplied("m", Supply.AT_HAND)));
        feed(new LifecycleInput.Ran(
                run,
                new Runner(Runner.State.LOADING, OLD, null, false, ModelServingNodes.NONE, null, "b fetches", null)));
        assertEquals("Wait(2, m is loading: b fetches)", ask(2, "m"));
        after(2);
        assertEquals(
                new Demand(1, 2000, 2000, Demand.UNSAID),
                residency.report(nowNanos).demands().get("m"));
    }

    @Test
    void withoutAStewardOnlyModelsThatARoleMayServeAreTried() {
        swarm(
                List.of(1),
                model("pinned", OLD, true),
                model("copy", OLD, false),
                model("kept", null, true),
                model("guest", null, false));
        feed(new LifecycleInput.Answered(id(1)));
        assertEquals("Admit(1)", ask(1, "pinned"));
        assertEquals(
                "Refuse(2, copy shares its weights with a model that stays loaded for a coordinator that runs from a profile. End that, or ask for the loaded model)",
                ask(2, "copy"));
        ask(3, "kept");
        ask(4, "guest");
        assertEquals("call b", after(2));
        assertEquals(
                "Admit(3); Refuse(4, no machine that could load guest answers. Is the owner's machine running, with the same version of Shoal?)",
                after(1));
    }

    @Test
    void theFirstStewardTakesOverTheLoadsOfAnotherAndEndsOneOfTwoCopies() {
        assertEquals(
                "start m; call b",
                swarm(List.of(0, 1), model("m", OLD, true), model("copy", OLD, false), model("other", NEW, false)));
        hear("copy", "other");
        assertEquals(
                "[m LEAVING, copy LOADING, other LOADING]",
                residency.states(nowNanos).stream()
                        .map(each -> each.file() + " " + each.phase())
                        .toList()
                        .toString());
    }

    @Test
    void aStewardIsFollowedOnlyOnceItsPlanLosesNoModel() {
        swarm(List.of(1, 0), model("m", OLD, true));
        assertEquals("start m", after(3));
        hear();
        assertEquals(7, residency.report(nowNanos).steward());
        hear("m");
        assertEquals(9, residency.report(nowNanos).steward());
        serial--;
        assertFalse(hear().contains("Stop"), "that report is no newer");
        assertTrue(hear().contains("Stop(m, true)"));
    }

    @Test
    void anIdleModelMakesRoomBeforeABusyOneAndOnlyIfTheMemoryIsFull() {
        swarm(List.of(0), model("busy", null, false), model("idle", null, false), model("third", null, false));
        ask(1, "busy");
        runs(Runner.State.READY, null, false);
        ask(2, "idle");
        assertEquals("Admit(2)", runs(Runner.State.READY, null, false));
        feed(new LifecycleInput.Release(2));
        assertEquals("Stop(idle, true); lead third; Wait(3, third is loading)", ask(3, "third"));
    }

    @Test
    void aLookIsConfirmedOnceEachMachineHasAnsweredOrIsOff() {
        swarm(List.of(1));
        assertEquals(
                "Probe(c)",
                feed(new Inventory(
                        List.of(new Member(1, id(2), "c", Right.COMPUTE, false, false, List.of())),
                        false,
                        false,
                        List.of())));
        assertEquals(ClusterState.Presence.UNHEARD, seen(2).presence());
        feed(new LifecycleInput.Answered(id(2)));
        var disk = new DiskReport(5, 5, List.of(), List.of());
        feed(new LifecycleInput.Disk(id(2), disk, true));
        feed(new LifecycleInput.Disk(id(2), DiskReport.NONE, false));
        assertEquals(new ClusterState.Seen(ClusterState.Presence.ON, disk, true), seen(2));
        feed(new LifecycleInput.Cards(
                id(2), List.of(new CoordinatorStatus(id(2), "m", null, CoordinatorState.SERVING, true, ""))));
        assertEquals(1, residency.picture(nowNanos).cards().size());
        hear();
        hear();
        after(1);

        assertEquals("call b; Probe(c)", feed(new LifecycleInput.Look(true)));
        assertEquals("", hear());
        assertEquals("Confirmed()", after(3));

        assertEquals(new ClusterState.Seen(ClusterState.Presence.OFF, disk, false), seen(2));
        assertEquals(List.of(), residency.picture(nowNanos).cards());
        assertEquals("Probe(c)", feed(new LifecycleInput.Disk(id(2), disk, true)));
    }

    @Test
    void theClusterStateIsRefreshedEveryTwoSecondsAtMostAndAChangeIsToldAtOnce() {
        swarm(List.of(0, 1));
        hear();
        assertEquals("call b", feed(new LifecycleInput.Look(false)));
        hear();
        after(1);
        assertEquals("", feed(new LifecycleInput.Look(false)));
        after(1);
        assertEquals("call b", feed(new LifecycleInput.Look(false)));
        hear();
        residency.offer(5);
        assertEquals("call b", after(0));
    }
}
