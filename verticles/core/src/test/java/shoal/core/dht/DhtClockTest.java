package shoal.core.dht;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

class DhtClockTest {
    private final DhtWorld world = DhtWorld.of(1, 0);
    private final Hash256 key = world.hash("key", 0);
    private final List<DhtWorld.Node> nodes = world.swarm(4, Duration.ofSeconds(5));

    /** Node 0 is the bootstrap, and so has none itself. */
    @ParameterizedTest
    @CsvSource({"0, 0", "0, 35", "2, 0", "2, 35", "2, 1", "2, 31", "2, 52"})
    void aNodeThatSleptIsBackWithinSeconds(int index, int secondsWithoutNetwork) {
        nodes.forEach(node -> node.announce(key));
        world.simulation.runFor(Duration.ofMinutes(30));
        DhtWorld.Node sleeper = nodes.get(index);
        sleeper.sleep(Duration.ofSeconds(3700));
        assertFalse(foundBy(nodes.get(1)).contains(sleeper.id));
        world.network.partition(Set.of(sleeper.endpoint));
        sleeper.machine.feed(new Dht.ClockJumped(DhtWorld.EPOCH + 3700));
        world.simulation.runFor(Duration.ofSeconds(secondsWithoutNetwork));
        world.network.heal();
        assertAllFindAllAfter(Duration.ofSeconds(secondsWithoutNetwork == 0 ? 1 : 6));
    }

    @ParameterizedTest
    @ValueSource(longs = {-DhtWorld.EPOCH, -7200, 7200, 400_000_000})
    void aNodeWhoseClockIsMendedIsFoundAtOnce(long errorSeconds) {
        DhtWorld.Node wrong = nodes.get(2);
        wrong.machine.feed(new Dht.ClockJumped(DhtWorld.EPOCH + errorSeconds));
        nodes.forEach(node -> node.announce(key));
        world.simulation.runFor(Duration.ofMinutes(5));
        assertFalse(foundBy(nodes.get(1)).contains(wrong.id));
        wrong.machine.feed(new Dht.ClockJumped(DhtWorld.EPOCH));
        assertAllFindAllAfter(Duration.ofSeconds(2));
    }

    private void assertAllFindAllAfter(Duration pause) {
        world.simulation.runFor(pause);
        Set<NodeId> all = nodes.stream().map(node -> node.id).collect(Collectors.toSet());
        nodes.forEach(node -> assertEquals(all, foundBy(node)));
    }

    private Set<NodeId> foundBy(DhtWorld.Node node) {
        long query = node.find(key);
        world.await(node, query);
        return node.found(query);
    }
}
