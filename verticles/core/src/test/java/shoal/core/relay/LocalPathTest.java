package shoal.core.relay;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Endpoint;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

/** A neighbour in the local network, which the owner's relay reaches too. */
final class LocalPathTest {
    private static final Route.Direct DIRECT = new Route.Direct(new Endpoint("192.168.1.2", 1));
    private static final Route.Relayed RELAY = new Route.Relayed(1, false);

    private final Simulation world = Simulation.of(1);
    private final PathChoice state = new PathChoice(DIRECT, true, world.random("nonces", 0));
    private final SimMachine<PathChoice.Input, PathChoice.Effect> choice =
            world.drive(state, new PathChoice.Input.Tick(), this::carryOut);
    private final List<Route> used = new ArrayList<>(List.of(DIRECT));
    private int delayMillis = 1;
    private boolean isDirectCut;
    private int probes;

    private void carryOut(PathChoice.Effect effect) {
        if (effect instanceof PathChoice.Effect.Probe probe
                && !(isDirectCut && probe.route().equals(DIRECT))) {
            probes++;
            world.after(
                    Duration.ofMillis(delayMillis), () -> choice.feed(new PathChoice.Input.Answered(probe.nonce(), 0)));
        } else if (effect instanceof PathChoice.Effect.Use use && !use.route().equals(used.getLast())) {
            used.add(use.route());
        }
    }

    @BeforeEach
    void connect() {
        state.setLocal(true);
        choice.feed(new PathChoice.Input.Relays(List.of(RELAY)));
        choice.feed(new PathChoice.Input.Offered(List.of(DIRECT.address()), List.of()));
        world.runFor(Duration.ofSeconds(10));
        probes = 0;
    }

    @Test
    void eachRouteOfAnIdleLinkIsProbedTwiceAMinute() {
        world.runFor(Duration.ofMinutes(1));
        assertEquals(4, probes);
    }

    @Test
    void aBusyNeighbourIsNeitherFloodedNorSentToTheRelay() {
        delayMillis = 3000;
        choice.feed(new PathChoice.Input.Sent());
        world.runFor(Duration.ofSeconds(10));
        assertEquals(List.of(DIRECT), used);
        assertTrue(probes < 25, probes + " probes");
    }

    @Test
    void theRelayTakesOverFromAPathThatIsCut() {
        isDirectCut = true;
        choice.feed(new PathChoice.Input.Sent());
        world.runFor(Duration.ofMillis(400));
        assertEquals(List.of(DIRECT, RELAY), used);
    }
}
