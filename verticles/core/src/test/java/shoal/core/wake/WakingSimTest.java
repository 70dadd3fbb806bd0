package shoal.core.wake;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.NodeId;
import shoal.codec.base.SeedSource;
import shoal.core.wake.Waking.Effect;
import shoal.core.wake.Waking.Input;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

@Tag("serving-seeds")
class WakingSimTest {
    private static final NodeId COMPUTED = NodeId.ofPublicKey(new byte[] {1});
    private static final NodeId SPARE = NodeId.ofPublicKey(new byte[] {2});
    private static final Input NEEDED = new Input.Needed(List.of(SPARE, COMPUTED), Set.of(COMPUTED));

    private final List<Effect> effects = new ArrayList<>();
    private Simulation simulation = Simulation.of(1);
    private Consumer<NodeId> onCall = _ -> {};
    private SimMachine<Input, Effect> machine = drive();

    private SimMachine<Input, Effect> drive() {
        return simulation.drive(new Waking(), new Input.Tick(), effect -> {
            effects.add(effect);
            if (effect instanceof Effect.Call(NodeId node)) {
                onCall.accept(node);
            }
        });
    }

    /** Up to three packets are lost, the machine takes up to 8 s to wake, and requests keep coming. */
    @ParameterizedTest
    @SeedSource(20)
    void onlyTheNeededNodeIsWokenAndAtItsOwnPace(long seed) {
        simulation = Simulation.of(seed);
        machine = drive();
        RandomGenerator random = simulation.random("network", 0);
        int lost = random.nextInt(4);
        onCall = _ -> {
            if (calls(COMPUTED) == lost + 1) {
                simulation.after(Duration.ofMillis(random.nextInt(8000)), () -> machine.feed(new Input.Ready()));
            }
        };
        while (!effects.contains(new Effect.Over(true))) {
            machine.feed(NEEDED);
            simulation.runFor(Duration.ofMillis(random.nextInt(1, 500)));
            assertTrue(calls(COMPUTED) <= 1 + simulation.nowNanos() / Waking.REPEAT.toNanos(), simulation::toString);
        }
        simulation.runFor(Duration.ofHours(1));
        assertEquals(
                new Effect.Waits("the swarm wakes node " + COMPUTED.toShortHex() + " by Wake-on-LAN."),
                effects.getFirst());
        assertEquals(new Effect.Over(true), effects.getLast(), simulation::toString);
        assertEquals(0, calls(SPARE), simulation::toString);
    }

    @Test
    void theSpareIsWokenWhenTheNeededNodeStaysSilent() {
        onCall = node -> {
            if (node.equals(SPARE)) {
                machine.feed(new Input.Ready());
            }
        };
        machine.feed(NEEDED);
        simulation.runUntil(() -> effects.contains(new Effect.Over(true)), Waking.PATIENCE);
        assertEquals(Waking.CALL_ALL_AFTER.toNanos(), simulation.nowNanos());
    }

    @Test
    void machinesThatAreOffHoldRequestsUpOnceAndAreThenLeftAloneForAWhile() {
        machine.feed(NEEDED);
        simulation.runFor(Waking.PATIENCE);
        assertEquals(new Effect.Over(false), effects.getLast());
        assertEquals(30, calls(COMPUTED));
        effects.clear();
        machine.feed(NEEDED);
        simulation.runFor(Waking.PAUSE);
        assertEquals(List.of(new Effect.Over(false)), effects);
        machine.feed(NEEDED);
        assertEquals(1, calls(COMPUTED));
    }

    @Test
    void withoutASleeperNoRequestWaits() {
        machine.feed(new Input.Needed(List.of(), Set.of(COMPUTED)));
        assertEquals(List.of(new Effect.Over(false)), effects);
    }

    private long calls(NodeId node) {
        return effects.stream().filter(new Effect.Call(node)::equals).count();
    }
}
