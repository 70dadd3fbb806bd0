package shoal.core.relay;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Endpoint;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

/** Wi-Fi and a cable lead to one peer, with equal round trips while they are idle. */
class CableTest {
    private static final Route.Direct WIFI = new Route.Direct(new Endpoint("192.168.1.2", 1));
    private static final Route.Direct CABLE = new Route.Direct(new Endpoint("10.0.0.2", 1));

    private final Simulation world = Simulation.of(1);
    private final Map<Route, Integer> megabits = new HashMap<>();
    private final Map<Route, Long> freeNanos = new HashMap<>();
    private final List<Route> used = new ArrayList<>(List.of(WIFI));
    private final SimMachine<PathChoice.Input, PathChoice.Effect> choice = world.drive(
            new PathChoice(WIFI, true, world.random("nonces", 0)), new PathChoice.Input.Tick(), this::carryOut);
    private long paddingBytes;

    private void carryOut(PathChoice.Effect effect) {
        if (effect instanceof PathChoice.Effect.Probe probe && megabits.get(probe.route()) instanceof Integer rate) {
            paddingBytes += probe.paddingBefore();
            long sent = Math.max(world.nowNanos(), freeNanos.getOrDefault(probe.route(), 0L))
                    + 8000L * probe.paddingBefore() / rate;
            freeNanos.put(probe.route(), sent);
            world.at(sent + 300_000, () -> choice.feed(new PathChoice.Input.Answered(probe.nonce(), 0)));
        } else if (effect instanceof PathChoice.Effect.Use use && !use.route().equals(used.getLast())) {
            used.add(use.route());
        }
    }

    private void connect(Map<Route, Integer> rates) {
        megabits.putAll(rates);
        choice.feed(new PathChoice.Input.Offered(List.of(WIFI.address(), CABLE.address()), List.of()));
    }

    private List<Route> talk(int millis) {
        for (int i = 0; i < millis; i += 50) {
            choice.feed(new PathChoice.Input.Sent());
            world.runFor(Duration.ofMillis(50));
        }
        return used;
    }

    @Test
    void theCableIsTakenLeftBeforeANodeIsLostAndTakenAgain() {
        connect(Map.of(WIFI, 300, CABLE, 1000));
        assertEquals(List.of(WIFI, CABLE), talk(1000));
        megabits.remove(CABLE);
        assertEquals(List.of(WIFI, CABLE, WIFI), talk(300));
        talk(60_000);
        megabits.put(CABLE, 1000);
        assertEquals(List.of(WIFI, CABLE, WIFI, CABLE), talk(3000));
    }

    @ParameterizedTest
    @ValueSource(ints = {100, 350})
    void aCableThatIsNoWiderIsLeftAloneAndMeasuringEnds(int rate) {
        connect(Map.of(WIFI, 300, CABLE, rate));
        assertEquals(List.of(WIFI), talk(600_000));
        assertTrue(paddingBytes < 31_000_000, paddingBytes + " bytes");
    }

    @Test
    void onePathIsNotMeasured() {
        connect(Map.of(WIFI, 300));
        talk(5000);
        assertEquals(0, paddingBytes);
    }
}
