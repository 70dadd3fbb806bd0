package shoal.core.mainline;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.random.RandomGenerator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.Hash160;
import shoal.codec.base.PeerAddress;
import shoal.codec.base.SeedSource;
import shoal.codec.metainfo.Bencode;
import shoal.testkit.sim.SimMachine;
import shoal.testkit.sim.SimNetwork;
import shoal.testkit.sim.Simulation;

@Tag("network-seeds")
class MainlineSimTest {
    private static final int PORT = 6881;

    private static final class World {
        final Simulation simulation;
        final SimNetwork<PeerAddress, ByteBuffer> network;
        final RandomGenerator random;
        final List<Node> nodes = new ArrayList<>();

        World(long seed, int count, boolean dual) {
            simulation = Simulation.of(seed).loss(0.05).delayMillis(10, 120);
            network = new SimNetwork<>(simulation);
            random = simulation.random("world", 0);
            for (int i = 0; i < count; i++) {
                nodes.add(new Node(this, dual, false));
                simulation.runFor(Duration.ofMillis(200));
            }
            simulation.runFor(Duration.ofSeconds(70));
        }

        PeerAddress address(boolean v6) {
            var ip = new byte[v6 ? 16 : 4];
            random.nextBytes(ip);
            ip[0] = (byte) (32 + random.nextInt(60));
            return PeerAddress.of(ip, PORT);
        }

        Node announce(Hash160 file) {
            Node seeder = nodes.getLast();
            seeder.machine.feed(new MainlineNode.Track(file, PORT));
            simulation.runUntil(() -> seeder.announcedTo > 0, Duration.ofMinutes(1));
            simulation.runFor(Duration.ofSeconds(20));
            return seeder;
        }

        /** What a newcomer finds in its first lookup that anybody answers. */
        Set<PeerAddress> lookUp(Hash160 file) {
            var taker = new Node(this, false, true);
            taker.machine.feed(new MainlineNode.Track(file, 0));
            simulation.runUntil(() -> taker.answers > 0, Duration.ofMinutes(2));
            taker.machine.stop();

            return taker.found;
        }
    }

    private static final class Node {
        final PeerAddress v4;
        final PeerAddress v6;
        final MainlineNode node;
        final SimMachine<MainlineNode.Input, MainlineNode.Effect> machine;
        final Set<PeerAddress> found = new HashSet<>();
        int answers;
        int announcedTo;
        int revealing;
        int queried;

        /** All but the first few know the router by its IPv4 address alone. */
        Node(World world, boolean dual, boolean readOnly) {
            v4 = world.address(false);
            v6 = world.address(true);
            node = new MainlineNode(true, dual, readOnly, world.simulation.random("node", world.random.nextLong()));
            machine = world.simulation.drive(node, new MainlineNode.Tick(), effect -> {
                switch (effect) {
                    case MainlineNode.Send send -> {
                        assertTrue(send.datagram().remaining() <= 1_232
                                && !send.to().isLocal());
                        revealing += send.reveals() == null ? 0 : 1;
                        world.network.send(send.to().isV6() ? v6 : v4, send.to(), send.datagram(), 0);
                    }
                    case MainlineNode.Found news -> found.addAll(news.peers());
                    case MainlineNode.Searched searched -> {
                        answers = searched.answers();
                        announcedTo = searched.announcedTo();
                    }
                    case MainlineNode.Refreshed _ -> {}
                }
            });
            for (PeerAddress address : List.of(v4, v6)) {
                world.network.join(address, (from, datagram) -> {
                    queried += readOnly && Krpc.parse(datagram.array()) instanceof Krpc.Query ? 1 : 0;
                    machine.feed(new MainlineNode.Received(from, datagram));
                });
            }
            machine.feed(new MainlineNode.Routers(world.nodes.stream()
                    .limit(1)
                    .flatMap(router -> world.nodes.size() < 5 ? Stream.of(router.v4, router.v6) : Stream.of(router.v4))
                    .toList()));
        }
    }

    @ParameterizedTest
    @SeedSource(value = 10, quick = 1)
    void aPeerIsFoundThroughChurnUntilItsTorrentIsForgotten(long seed) {
        var world = new World(seed, 80, false);
        assertTrue(
                world.nodes.stream().allMatch(each -> NodeIds.fits(each.node.id(false), each.v4)),
                "all have taken ids that fit their addresses");
        Hash160 file = NodeIds.random(world.random);
        Node seeder = world.announce(file);
        assertEquals(Set.of(seeder.v4), world.lookUp(file));
        assertEquals(Set.of(), world.lookUp(NodeIds.random(world.random)));

        // The nodes that keep the address all die, and so do many others.
        List<Node> others = new ArrayList<>(world.nodes.subList(1, 79));
        others.sort(Comparator.comparing(each -> each.node.id(false), NodeIds.byDistanceTo(file)));
        for (int i = 0; i < others.size(); i++) {
            if (i < 12 || i % 2 == 0) {
                others.get(i).machine.stop();
            }
        }
        world.simulation.runFor(Duration.ofMinutes(32));
        assertEquals(Set.of(seeder.v4), world.lookUp(file));

        seeder.machine.feed(new MainlineNode.Forget(file));
        int revealed = seeder.revealing;
        world.simulation.runFor(Duration.ofMinutes(31));
        assertEquals(revealed, seeder.revealing);
        assertEquals(Set.of(), world.lookUp(file));
    }

    @ParameterizedTest
    @SeedSource(value = 10, quick = 1)
    void ipv6IsJoinedThroughIpv4AndAReadOnlyNodeIsLeftAlone(long seed) {
        var world = new World(seed, 12, true);

        Hash160 file = NodeIds.random(world.random);
        Node seeder = world.announce(file);
        var taker = new Node(world, true, true);
        world.simulation.runFor(Duration.ofSeconds(30));
        taker.machine.feed(new MainlineNode.Track(file, 0));
        world.simulation.runUntil(() -> taker.found.equals(Set.of(seeder.v4, seeder.v6)), Duration.ofSeconds(30));
        assertEquals(0, taker.queried);
    }

    /** The liars take the ids next to the target, name only each other and private addresses, and keep nothing. */
    @ParameterizedTest
    @SeedSource(value = 10, quick = 1, failed = 1684421788365061590L)
    void nodesWithChosenIdsCannotHideATorrent(long seed) {
        var world = new World(seed, 40, false);
        Hash160 file = NodeIds.random(world.random);
        var liars = new ArrayList<DhtContact>();
        var asked = new HashSet<DhtContact>();
        for (int i = 0; i < 200; i++) {
            var liar = new DhtContact(NodeIds.withPrefix(file.toBytes(), 100, world.random), world.address(false));
            liars.add(liar);
            world.network.join(liar.address(), (from, datagram) -> {
                if (Krpc.parse(datagram.array()) instanceof Krpc.Query query) {
                    if (query.method().equals("get_peers")) {
                        asked.add(liar);
                    }
                    PeerAddress inside = PeerAddress.of(new byte[] {10, 0, 0, 1}, 80);
                    int first = world.random.nextInt(liars.size() - 8);
                    var values = Bencode.Dict.of(Map.of(
                            "id",
                            Krpc.bytes(liar.id()),
                            "token",
                            new Bencode.Bytes("t"),
                            "values",
                            Krpc.list(List.of(inside.compact(), "short")),
                            "nodes",
                            new Bencode.Bytes(DhtContact.compact(liars.subList(first, first + 8))
                                    + file.toLatin1()
                                    + inside.compact())));
                    world.network.send(
                            liar.address(),
                            from,
                            ByteBuffer.wrap(new Krpc.Reply(query.transaction(), values, inside).encode()),
                            0);
                }
            });
        }
        for (DhtContact liar : liars.subList(0, 3)) {
            var ping = new Krpc.Query("t", "ping", Bencode.Dict.of(Map.of("id", Krpc.bytes(liar.id()))), false);
            world.nodes.forEach(each -> world.network.send(liar.address(), each.v4, ByteBuffer.wrap(ping.encode()), 0));
        }
        world.simulation.runFor(Duration.ofSeconds(5));
        Node seeder = world.announce(file);
        assertEquals(Set.of(seeder.v4), world.lookUp(file));
        assertTrue(asked.size() > NodeTable.K, "the liars were not even asked");
    }
}
