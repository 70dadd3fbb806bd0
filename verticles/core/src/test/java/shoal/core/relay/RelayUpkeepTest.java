package shoal.core.relay;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.SeedSource;
import shoal.core.relay.RelayUpkeep.Effect;
import shoal.core.relay.RelayUpkeep.Input;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.Simulation;

/** One machine and one relay in virtual time. */
@Tag("network-seeds")
class RelayUpkeepTest {
    private static final class World {
        final Simulation simulation;
        final SimMachine<Input, Effect> upkeep;
        final Duration roundTrip;
        final List<String> adopted = new ArrayList<>();
        boolean udp = true;
        boolean tcp = true;
        boolean refuses;
        boolean remembers;
        boolean overTcp;
        int udpDials;
        int tcpDials;
        int binds;
        int unavailable;

        World(long seed) {
            simulation = Simulation.of(seed);
            roundTrip = Duration.ofMillis(simulation.random("round trip", 0).nextInt(1, 120));
            upkeep = simulation.drive(new RelayUpkeep(), new Input.Tick(), this::carryOut);
        }

        void runFor(int seconds) {
            simulation.runFor(Duration.ofSeconds(seconds));
        }

        private void carryOut(Effect effect) {
            switch (effect) {
                case Effect.Dial(boolean byTcp) -> {
                    udpDials += byTcp ? 0 : 1;
                    tcpDials += byTcp ? 1 : 0;
                    boolean reaches = byTcp ? tcp : udp;
                    Input end = reaches && !refuses ? new Input.Registered(byTcp) : new Input.Failed(byTcp, reaches);
                    simulation.after(
                            reaches ? roundTrip.multipliedBy(6) : Duration.ofSeconds(5), () -> upkeep.feed(end));
                }
                case Effect.Adopt(boolean byTcp) -> {
                    adopted.add(byTcp ? "tcp" : "udp");
                    overTcp = byTcp;
                    remembers = true;
                }
                case Effect.Bind() -> {
                    binds++;
                    if (remembers && (overTcp ? tcp : udp)) {
                        simulation.after(roundTrip, () -> upkeep.feed(new Input.Bound(false)));
                    }
                }
                case Effect.Unavailable() -> unavailable++;
            }
        }
    }

    @ParameterizedTest
    @SeedSource(10)
    void whereUdpWorksOneDialLastsAndBindsFollowTheTraffic(long seed) {
        var world = new World(seed);
        world.upkeep.feed(new Input.Wanted());
        world.runFor(100);
        assertEquals(List.of(1, 0), List.of(world.udpDials, world.tcpDials));
        assertTrue(world.binds >= 45 && world.binds <= 50, world.binds + " binds");
        world.binds = 0;
        for (int i = 0; i < 10; i++) {
            world.upkeep.feed(new Input.Busy());
            world.runFor(1);
        }
        assertTrue(world.binds >= 60, world.binds + " binds");
    }

    @ParameterizedTest
    @SeedSource(10)
    void tcpStandsInWhileUdpIsShut(long seed) {
        var world = new World(seed);
        world.udp = false;
        world.upkeep.feed(new Input.Wanted());
        world.runFor(3);
        assertEquals(List.of("tcp"), world.adopted);
        world.runFor(200);
        world.upkeep.feed(new Input.Closed());
        world.runFor(1);
        assertEquals(List.of("tcp", "tcp"), world.adopted, "a broken tunnel is made anew at once");
        world.udp = true;
        world.runFor(70);
        world.udp = false;
        world.runFor(10);
        assertEquals(List.of("tcp", "tcp", "udp", "tcp"), world.adopted);
        assertEquals(0, world.unavailable);
    }

    @ParameterizedTest
    @SeedSource(10)
    void aDeadRelayIsTriedRarelyAndFoundWhenItIsBack(long seed) {
        var world = new World(seed);
        world.udp = world.tcp = false;
        world.upkeep.feed(new Input.Wanted());
        world.runFor(600);
        assertTrue(world.unavailable > 0 && world.udpDials < 40, world.udpDials + " dials");
        world.udp = world.tcp = true;
        world.runFor(25);
        assertTrue(!world.adopted.isEmpty());
        world.runFor(70);
        assertEquals("udp", world.adopted.getLast());
    }

    @ParameterizedTest
    @SeedSource(10)
    void aRelayThatWasRestartedIsRegisteredAtAgain(long seed) {
        var world = new World(seed);
        world.upkeep.feed(new Input.Wanted());
        world.runFor(10);
        world.remembers = false;
        world.runFor(6);
        assertEquals(List.of("udp", "udp"), world.adopted);
    }

    @ParameterizedTest
    @SeedSource(10)
    void aRefusalIsNotTakenForAShutNetwork(long seed) {
        var world = new World(seed);
        world.refuses = true;
        world.upkeep.feed(new Input.Wanted());
        world.runFor(1);
        assertTrue(world.unavailable > 0);
        world.runFor(100);
        assertEquals(0, world.tcpDials);
        world.refuses = false;
        world.upkeep.feed(new Input.Wanted());
        world.runFor(2);
        assertEquals(List.of("udp"), world.adopted);
    }
}
