package shoal.core.relay;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.relay.TwoHomes.FIRST;
import static shoal.core.relay.TwoHomes.MILLI;
import static shoal.core.relay.TwoHomes.SECOND;

import java.util.List;
import java.util.function.BiConsumer;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.Endpoint;
import shoal.codec.base.SeedSource;
import shoal.core.relay.PathChoice.Reason;
import shoal.core.relay.TwoHomes.Kind;

@Tag("network-seeds")
class PathChoiceSimTest {
    /** The silence after which a coordinator gives up a node that serves, without the round trips that it adds. */
    private static final long LOST_NANOS = 700 * MILLI;

    private static boolean allowsDirect(Kind a, Kind b) {
        return a == Kind.OPEN || b == Kind.OPEN || a != Kind.SYMMETRIC && b != Kind.SYMMETRIC;
    }

    private static void forEachPair(long seed, BiConsumer<TwoHomes, String> check) {
        for (Kind a : Kind.values()) {
            for (Kind b : Kind.values()) {
                check.accept(new TwoHomes(seed, a, b), a + " to " + b + ", seed " + seed);
            }
        }
    }

    /** Without priming, the two clocks alone must make the probes cross on the way. */
    @ParameterizedTest
    @SeedSource(6)
    void theWayIsDirectWithinASecondWhereverTheRoutersAllowIt(long seed) {
        forEachPair(seed, (homes, pair) -> {
            homes.primes = false;
            homes.start().runFor(1000);
            assertEquals(allowsDirect(homes.a.kind, homes.b.kind), homes.isDirect(), pair);
            homes.runFor(3000);
            assertEquals(homes.isDirect() ? Reason.DIRECT : Reason.NO_DIRECT_PATH, homes.a.reason, pair);
            assertTrue(homes.longestSilenceNanos < 200 * MILLI, pair);
        });
    }

    @ParameterizedTest
    @SeedSource(10)
    void primedCarelessRoutersNeedNotBeHitAtTheSameMoment(long seed) {
        var homes = new TwoHomes(seed, Kind.CARELESS, Kind.CARELESS);
        homes.directNanos = MILLI / 10;
        homes.jitterNanos = 40 * MILLI;
        homes.start().runFor(2500);
        assertTrue(homes.isDirect(), homes.simulation::toString);
    }

    @ParameterizedTest
    @SeedSource(5)
    void aSpoiledPunchIsFollowedBySilenceAndThenSucceeds(long seed) {
        var homes = new TwoHomes(seed, Kind.CARELESS, Kind.CARELESS);
        homes.neighbours = true;
        homes.start().runFor(3000);
        assertFalse(homes.isDirect());
        int probes = homes.a.directProbes.size() + homes.b.directProbes.size();
        homes.runFor(30_000);
        assertEquals(probes, homes.a.directProbes.size() + homes.b.directProbes.size());
        homes.runFor(5000);
        assertTrue(homes.isDirect(), homes.simulation::toString);
    }

    @ParameterizedTest
    @SeedSource(6)
    void aRouterThatForgetsCostsNoNode(long seed) {
        for (boolean ofDialler : List.of(true, false)) {
            forEachPair(seed, (homes, pair) -> {
                homes.start().runFor(4000 + Math.floorMod(seed, 100));
                (ofDialler ? homes.a : homes.b).forget();
                homes.runFor(80_000);
                assertTrue(homes.longestSilenceNanos < LOST_NANOS, pair + ": " + homes.longestSilenceNanos / MILLI);
                assertEquals(allowsDirect(homes.a.kind, homes.b.kind), homes.isDirect(), pair);
            });
        }
    }

    @ParameterizedTest
    @SeedSource(10)
    void aDirectWayThatWorksOneWayOnlyIsLeft(long seed) {
        var homes = new TwoHomes(seed, Kind.PORT, Kind.PORT).start();
        homes.runFor(3000);
        homes.b.deaf = true;
        homes.runFor(4000);
        assertEquals(Reason.DIRECT_PATH_STOPPED, homes.b.reason);
        assertEquals(Reason.DIRECT_PATH_STOPPED, homes.a.reason);
        assertTrue(homes.longestSilenceNanos < LOST_NANOS);
    }

    @ParameterizedTest
    @SeedSource(10)
    void anotherRelayTakesOverAndADirectWayNeedsNone(long seed) {
        var relayed = new TwoHomes(seed, Kind.SYMMETRIC, Kind.SYMMETRIC).start();
        relayed.runFor(3000);
        relayed.deadRelays.add(FIRST);
        relayed.runFor(3000);
        assertEquals(List.of(SECOND, SECOND), List.of(relayed.a.route, relayed.b.route));
        assertTrue(relayed.longestSilenceNanos < LOST_NANOS, relayed.longestSilenceNanos / MILLI + " ms");

        var direct = new TwoHomes(seed, Kind.PORT, Kind.PORT).start();
        direct.runFor(3000);
        direct.deadRelays.addAll(List.of(FIRST, SECOND));
        direct.a.feed(new PathChoice.Input.Relays(List.of()));
        direct.runFor(20_000);
        assertTrue(direct.isDirect());
        assertTrue(direct.longestSilenceNanos < 200 * MILLI);
    }

    @ParameterizedTest
    @SeedSource(5)
    void aDirectWayThatIsMuchSlowerIsNotUsed(long seed) {
        var homes = new TwoHomes(seed, Kind.OPEN, Kind.OPEN);
        homes.directNanos = 200 * MILLI;
        homes.start().runFor(10_000);
        assertEquals(Reason.DIRECT_PATH_SLOWER, homes.a.reason);
    }

    /** The simulation itself asserts that no address is used before it has answered. */
    @ParameterizedTest
    @SeedSource(5)
    void falseAddressesFromARelayCostOnlyTheDirectWayAndFewProbes(long seed) {
        var homes = new TwoHomes(seed, Kind.PORT, Kind.PORT);
        homes.a.told = new Endpoint("198.51.100.1", 53);
        homes.b.told = new Endpoint("198.51.100.2", 53);
        homes.start().runFor(600_000);
        assertEquals(Reason.NO_DIRECT_PATH, homes.a.reason);
        assertTrue(homes.longestSilenceNanos < 200 * MILLI);
        assertTrue(homes.a.directProbes.size() < 300, homes.a.directProbes.size() + " probes");
    }

    @ParameterizedTest
    @SeedSource(10)
    void lossDoesNotDriveALinkToTheRelay(long seed) {
        var homes = new TwoHomes(seed, Kind.PORT, Kind.PORT);
        homes.loss = 0.05;
        homes.start().runFor(3000);
        int direct = 0;
        for (int i = 0; i < 300; i++) {
            homes.runFor(100);
            direct += homes.isDirect() ? 1 : 0;
        }
        assertTrue(direct >= 285, direct + " of 300");
    }
}
