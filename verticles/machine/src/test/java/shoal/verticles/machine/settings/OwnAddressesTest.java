package shoal.verticles.machine.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Introduction;
import shoal.codec.wire.PeerInfo;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.launcher.Machine;
import shoal.verticles.machine.settings.LocalNetwork.Link;

/** A machine with Docker's bridge, a VPN and a LAN, behind the router 203.0.113.9. */
class OwnAddressesTest {
    private static final LocalNetwork MACHINE = new Machine(List.of(
            link("docker0", "172.17.0.1"),
            link("wg0", "10.8.0.2"),
            new Link("eth0", InetAddress.ofLiteral("192.168.1.2"), true)));

    private record Machine(List<Link> links) implements LocalNetwork {
        @Override
        public boolean isOwn(InetAddress address) {
            return address.isLoopbackAddress()
                    || links().stream().anyMatch(link -> link.address().equals(address));
        }

        @Override
        public InetAddress sourceFor(InetAddress target) {
            return InetAddress.ofLiteral(target.getAddress()[0] == 10 ? "10.8.0.2" : "192.168.1.2");
        }
    }

    private static Link link(String name, String address) {
        return new Link(name, InetAddress.ofLiteral(address), false);
    }

    @ParameterizedTest
    @CsvSource({"192.168.1.2, 192.168.1.2", "172.20.0.1, 172.20.0.1", ", 192.168.9.2"})
    void windowsTellsTheAddressTowardsItsRouterOrElseThatOfARealAdapter(String routed, String told) throws IOException {
        List<Link> links = List.of(
                link("Hyper-V Virtual Ethernet Adapter", "172.20.0.1"),
                link("WireGuard Tunnel", "10.8.0.2"),
                link("Realtek PCIe GbE Family Controller", "192.168.9.2"),
                link("Intel(R) Wi-Fi 6 AX201 160MHz", "192.168.1.2"));
        var asked = new AtomicInteger();
        var route = new LocalNetwork.DefaultRoute(() -> {
            asked.incrementAndGet();
            return Optional.ofNullable(routed).map(InetAddress::ofLiteral);
        });
        route.mark(links.subList(0, 1));
        route.mark(links);
        Profile profile = new ProfileReader()
                .set("cluster.secretFile=s")
                .set("quic.host=0.0.0.0")
                .read();
        assertEquals(told, new OwnAddresses(profile, new Machine(route.mark(links))).local());
        assertEquals(2, asked.get(), "once for each set of addresses");
    }

    /** @param bus the bootstrap's, whose QUIC is at 198.51.100.1; null without a bootstrap */
    private static OwnAddresses.Choice choose(String keys, String bus) throws IOException {
        var reader = new ProfileReader().set("cluster.secretFile=s").set("quic.host=0.0.0.0");
        Stream.of(keys.split(" ")).forEach(reader::set);
        return new OwnAddresses(reader.read(), MACHINE)
                .choose(
                        bus == null
                                ? null
                                : new ConnectionFrame.Welcome(
                                        "test",
                                        Role.RENDEZVOUS,
                                        "shoal",
                                        List.of(new Endpoint("198.51.100.1", 1)),
                                        new Endpoint("203.0.113.9", 1),
                                        List.of(new Endpoint(bus, 1)),
                                        Hash256.ZERO,
                                        Introduction.NONE));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            quic.host=10.8.0.2                                  |              | 10.8.0.2    | 10.8.0.2    |
            quic.host=10.8.0.2 cluster.secretFile=null          |              | 127.0.0.1   | 127.0.0.1   |
            quic.host=127.0.0.1 cluster.host=localhost          |              | 127.0.0.1   | 127.0.0.1   |
            quic.host=0.0.0.0                                   |              | 192.168.1.2 | 192.168.1.2 | 192.168.1.2
            cluster.host=10.8.0.2                               |              | 10.8.0.2    | 10.8.0.2    | 10.8.0.2
            quic.host=0.0.0.0                                   | 10.8.0.1     | 10.8.0.2    | 10.8.0.2    | 203.0.113.9
            quic.advertise=203.0.113.9                          | 198.51.100.1 | 192.168.1.2 | 203.0.113.9 | 203.0.113.9
            quic.advertise=203.0.113.9 cluster.host=192.168.1.2 | 198.51.100.1 | 192.168.1.2 | 203.0.113.9 | 203.0.113.9
            quic.advertise=203.0.113.9 cluster.host=203.0.113.9 |              | 192.168.1.2 | 203.0.113.9 | 203.0.113.9
            quic.advertise=203.0.113.9 cluster.host=10.8.0.2    | 10.8.0.1     | 10.8.0.2    | 10.8.0.2    | 203.0.113.9
            """)
    void othersAreToldWhatTheyCanReach(String keys, String bus, String bind, String told, String quic)
            throws IOException {
        assertEquals(
                new OwnAddresses.Choice(
                        InetAddress.ofLiteral(bind),
                        InetAddress.ofLiteral(told),
                        quic == null ? List.of() : List.of(new Endpoint(quic, 0))),
                choose(keys, bus));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            quic.port=0                | 198.51.100.1 | 203.0.113.9 | true  | false
            quic.port=0                | 198.51.100.1 | 203.0.113.9 | false | true
            quic.port=0                | 10.8.0.1     | 203.0.113.9 | true  | true
            quic.advertise=203.0.113.9 | 198.51.100.1 | 203.0.113.9 | true  | true
            quic.port=0                | 198.51.100.1 | 192.168.1.2 | true  | true
            quic.port=0                |              | 192.168.1.2 | true  | false
            cluster.eventBus=false     | 198.51.100.1 | 192.168.1.2 | true  | false
            """)
    void theBusIsJoinedOnlyWhereItCanWork(String key, String bus, String seen, boolean takesCommands, boolean joins)
            throws IOException {
        Profile profile = new ProfileReader()
                .set("cluster.secretFile=s")
                .set("quic.host=0.0.0.0")
                .set(key)
                .read();
        var welcome = new ConnectionFrame.Welcome(
                "test",
                Role.RENDEZVOUS,
                "shoal",
                List.of(new Endpoint("198.51.100.1", 1)),
                new Endpoint(seen, 1),
                bus == null ? List.of() : List.of(new Endpoint(bus, 1)),
                Hash256.ZERO,
                new Introduction(
                        false,
                        ByteBuffer.allocate(0),
                        new PeerInfo(
                                takesCommands ? Set.of(StreamKind.COMMAND) : Set.of(), Right.GUEST, false, false)));
        assertEquals(joins, new OwnAddresses(profile, MACHINE).joinsBus(welcome));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            quic.host=127.0.0.1      | 198.51.100.1 | Pass --listen-addr
            cluster.host=127.0.0.1   | 198.51.100.1 | Set cluster.host to this machine's address
            cluster.host=192.168.1.3 |              | is no address of this machine
            cluster.secretFile=null  | 127.0.0.1    | no other machine can join
            """)
    void whatCannotWorkIsRefusedBeforeJoining(String keys, String bus, String expected) {
        String message =
                assertThrows(ProfileException.class, () -> choose(keys, bus)).getMessage();
        assertTrue(message.contains(expected), message);
    }
}
