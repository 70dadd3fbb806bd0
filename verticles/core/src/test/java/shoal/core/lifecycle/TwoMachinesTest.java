package shoal.core.lifecycle;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

/** What a desk and a laptop tell their coordinators and their people. The cluster simulation checks neither. */
class TwoMachinesTest {
    private final Simulation simulation = Simulation.of(1);
    private final Computer desk = new Computer("desk");
    private final Computer laptop = new Computer("laptop");
    private final Map<Long, String> told = new HashMap<>();
    private long requests;

    /** The desk's coordinators lead, and the laptop's stand by. */
    private final class Computer {
        final String name;
        final NodeId id;
        final ModelLifecycle residency;
        final SimMachine<LifecycleInput, LifecycleEffect> machine;
        final Map<String, LifecycleEffect.Start> running = new HashMap<>();
        final Map<String, LifecycleEffect.Steer> steered = new HashMap<>();
        Runner.State atStart = Runner.State.READY;
        Set<String> kept = Set.of();
        int calls;

        Computer(String name) {
            this.name = name;
            id = new NodeId(Hash256.sha256(new byte[name.length()]));
            residency = new ModelLifecycle(id, name.length(), 50);
            machine = simulation.drive(residency, new LifecycleInput.Tick(), this::carryOut);
        }

        void carryOut(LifecycleEffect effect) {
            switch (effect) {
                case LifecycleEffect.Probe _, LifecycleEffect.Confirmed _, LifecycleEffect.AskSupply _ -> {}
                case LifecycleEffect.Exchange(NodeId _, Report report) -> call(this == desk ? laptop : desk, report);
                case LifecycleEffect.Start task -> {
                    running.put(task.file(), task);
                    says(task.file(), this == desk ? atStart : Runner.State.STANDS_BY, "");
                }
                case LifecycleEffect.Stop order -> running.remove(order.file());
                case LifecycleEffect.Steer order -> steered.put(order.file(), order);
                case LifecycleEffect.Keep(Set<String> files) -> kept = files;
                case LifecycleEffect.Admit(long request) -> told.put(request, "admitted");
                case LifecycleEffect.Wait(long request, String why) -> told.put(request, why);
                case LifecycleEffect.Refuse(long request, String why) -> told.put(request, "refused: " + why);
            }
        }

        void call(Computer other, Report report) {
            calls++;
            simulation.after(Duration.ofMillis(1), () -> {
                if (!other.machine.stopped()) {
                    other.machine.feed(new LifecycleInput.Heard(id, Report.of(report.toFrame())));
                    machine.feed(new LifecycleInput.Heard(other.id, other.residency.report(simulation.nowNanos())));
                }
            });
        }

        void says(String file, Runner.State state, String why) {
            LifecycleEffect.Start task = running.get(file);
            NodeId leader = state == Runner.State.STANDS_BY ? desk.id : null;
            machine.feed(new LifecycleInput.Ran(
                    task.run(),
                    new Runner(
                            state,
                            null,
                            leader,
                            false,
                            new ModelServingNodes(List.of(id), List.of(), 1),
                            null,
                            why,
                            null)));
        }

        long ask(String file) {
            return ask(file, Demand.UNSAID);
        }

        long ask(String file, long keepMillis) {
            machine.feed(new LifecycleInput.Acquire(++requests, file, keepMillis));
            pass(0.1);
            return requests;
        }

        void release(long request) {
            machine.feed(new LifecycleInput.Release(request));
            pass(0.1);
        }

        List<ModelState> states() {
            return residency.states(simulation.nowNanos());
        }
    }

    private void pass(double seconds) {
        simulation.runFor(Duration.ofMillis((long) (1000 * seconds)));
    }

    private static Loadable model(String name, long bytes) {
        return new Loadable(name, name, "", name, bytes, false, false);
    }

    private void have(List<Computer> coordinators, Loadable... models) {
        for (Computer each : List.of(desk, laptop)) {
            each.machine.feed(new LifecycleInput.Swarm(
                    List.of(desk.id, laptop.id),
                    coordinators.stream().map(one -> one.id).toList(),
                    List.of(models)));
        }
        pass(0.1);
    }

    private void have(Loadable... models) {
        have(List.of(desk, laptop), models);
    }

    private static Runner ready(boolean isAlone, List<NodeId> nodes, NodeId... candidates) {
        return new Runner(
                Runner.State.READY, null, null, true, new ModelServingNodes(nodes, List.of(), 1), null, "", null);
    }

    @Test
    void everyMachineKnowsTheLeadersReplicas() {
        have(model("a", 10));
        desk.ask("a");
        for (ModelServingNodes nodes : List.of(
                new ModelServingNodes(List.of(desk.id), List.of(laptop.id), 2),
                new ModelServingNodes(List.of(desk.id, laptop.id, desk.id), List.of(), 1),
                new ModelServingNodes(List.of(desk.id, laptop.id), List.of(), 3))) {
            var leader = new Runner(Runner.State.READY, null, null, true, nodes, null, "", null);
            desk.machine.feed(new LifecycleInput.Ran(desk.running.get("a").run(), leader));
            pass(0.1);
            assertEquals(List.of(desk.id, laptop.id), laptop.states().getFirst().nodes());
            assertEquals(nodes.replicas(), laptop.states().getFirst().replicas());
        }
    }

    @Test
    void aLeaderThatHasJustEndedIsNamedUntilItHasASuccessor() {
        have(model("a", 10));
        laptop.ask("a");
        desk.machine.stop();
        pass(0.1);
        assertTrue(laptop.states().getFirst().nodes().contains(desk.id));
        laptop.says("a", Runner.State.READY, "");
        assertEquals(List.of(laptop.id), laptop.states().getFirst().nodes());
    }

    @Test
    void aRequestWaitsForALoadHoweverLongThatTakes() {
        have(model("a", 10));
        desk.atStart = Runner.State.LOADING;
        long request = laptop.ask("a");
        desk.says("a", Runner.State.LOADING, "half is here");
        pass(3600);
        assertEquals("a is loading: half is here", told.get(request));
    }

    @Test
    void peopleSeeHowAModelComesAndGoes() {
        have(model("a", 80), model("b", 80));
        desk.atStart = Runner.State.LOADING;
        long first = laptop.ask("a", 60_000);
        assertEquals("a is loading", told.get(first));
        assertTrue(desk.running.get("a").leads() && !laptop.running.get("a").leads());
        desk.says("a", Runner.State.LOADING, "half is here");
        pass(0.1);
        assertEquals(ModelState.Phase.LOADING, laptop.states().getFirst().phase());
        assertEquals("a is loading: half is here", laptop.states().getFirst().reason());

        desk.says("a", Runner.State.READY, "");
        pass(0.1);
        assertEquals("admitted", told.get(first));
        ModelState loaded = desk.states().getFirst();
        assertEquals(
                new ModelState(
                        "a",
                        ModelState.Phase.LOADED,
                        "",
                        loaded.expiresIn(),
                        1,
                        List.of(desk.id, laptop.id),
                        List.of()),
                loaded);
        assertEquals(60, loaded.expiresIn().toMillis() / 1000.0, 0.5);
        assertEquals(Set.of("a"), laptop.kept);

        desk.atStart = Runner.State.READY;
        desk.ask("b", Demand.FOREVER);
        assertEquals(
                List.of(ModelState.Phase.LEAVING, ModelState.Phase.WAITING),
                laptop.states().stream().map(ModelState::phase).toList());
        assertEquals(
                "a is leaving the memory, and is loaded again in its turn",
                laptop.states().getFirst().reason());
        laptop.release(first);
        assertEquals(Set.of("b"), laptop.kept);
        assertNull(laptop.states().getFirst().expiresIn());
    }

    @Test
    void aKeepAliveCountsFromTheLastUseOnAnyMachine() {
        have(model("a", 10));
        desk.release(desk.ask("a", 10_000));
        pass(8);
        laptop.release(laptop.ask("a"));
        pass(9);
        assertEquals(Set.of("a"), desk.running.keySet());
        pass(2);
        assertEquals(Map.of(), desk.running);
    }

    @Test
    void sparesMakeRoomBeforeModelsDoAndASmallModelGoesLast() {
        have(model("small", 1), model("a", 20), model("b", 20));
        desk.release(desk.ask("small"));
        desk.release(desk.ask("a"));
        desk.atStart = Runner.State.LACKS_ROOM;
        assertEquals("b waits for memory", told.get(desk.ask("b")));
        assertFalse(desk.steered.get("a").lean(), "its first plan may lack a node");
        pass(2);
        assertTrue(desk.steered.get("a").lean() && !desk.steered.get("b").lean());
        assertEquals(Set.of("small", "a", "b"), desk.kept);
        pass(2.5);
        assertEquals(Set.of("small", "b"), desk.kept);
        pass(2);
        assertEquals(Set.of("small", "b"), desk.kept, "the room that a has left may be enough");
        pass(3);
        assertEquals(Set.of("b"), desk.kept);
    }

    @Test
    void aCoordinatorHearsWhenAnotherModelsLayersComeOrGo() {
        have(model("a", 10));
        desk.ask("a");
        int before = desk.steered.get("a").neighbours();
        laptop.machine.feed(new LifecycleInput.Holds(Set.of("a")));
        pass(0.1);
        assertEquals(before, desk.steered.get("a").neighbours());
        laptop.machine.feed(new LifecycleInput.Holds(Set.of("a", "b")));
        pass(0.1);
        assertNotEquals(before, desk.steered.get("a").neighbours());
    }

    @Test
    void aModelThatCannotBeLoadedSaysWhyAndLeavesWithItsLastRequest() {
        have(model("a", 10));
        desk.atStart = Runner.State.STUCK;
        long request = laptop.ask("a");
        assertEquals("a cannot be loaded at present; shoal status says why", told.get(request));
        desk.says("a", Runner.State.STUCK, "the disk is full");
        pass(0.1);
        assertEquals("a cannot be loaded at present: the disk is full", told.get(request));
        laptop.release(request);
        assertEquals(Set.of(), desk.kept);
    }

    @Test
    void aRequestIsRefusedOnceItsModelIsRemoved() {
        have(model("a", 10));
        desk.atStart = Runner.State.LOADING;
        long request = laptop.ask("a");
        have();
        assertEquals("refused: the model a has been removed", told.get(request));
    }

    @Test
    void aMachineThatMayNotCoordinateRefusesTenSecondsAfterItHasLostTheSteward() {
        have(List.of(desk), model("a", 10));
        assertTrue(laptop.residency.hasSteward());
        desk.machine.stop();
        long request = laptop.ask("a");
        laptop.machine.feed(new LifecycleInput.Unreachable(desk.id));
        assertFalse(laptop.residency.hasSteward());
        pass(9);
        assertEquals("no machine that could load a answers", told.get(request));
        pass(2.5);
        assertTrue(told.get(request).startsWith("refused: no machine that could load a answers"), told::toString);
    }

    @Test
    void restingMachinesCallEachOtherTwiceAMinuteAndWhenAConnectionStirs() {
        have(model("a", 10));
        desk.calls = 0;
        pass(600);
        assertEquals(20, desk.calls);
        desk.machine.feed(new LifecycleInput.Stirred(laptop.id));
        assertEquals(21, desk.calls);
    }
}
