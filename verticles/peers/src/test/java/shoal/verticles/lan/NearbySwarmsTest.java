package shoal.verticles.lan;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import javax.jmdns.ServiceInfo;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Endpoint;
import shoal.testkit.lab.TestNamespaces;
import shoal.verticles.lan.NearbySwarms.Found;

class NearbySwarmsTest {
    @Test
    void aStrangersNameIsMadePrintableAndShort() {
        assertEquals(
                Optional.of(new Found("?[2J?k" + "x".repeat(42), "0a1b", new Endpoint("192.168.1.9", 7000))),
                read("\u001b[2J\u202ek" + "x".repeat(200), "0a1b", "192.168.1.9"));
    }

    @Test
    void anAnnouncementWithoutAnIdOrFromAnotherNetworkIsPassedOver() {
        assertEquals(Optional.empty(), read("kitchen", "0a1b", "192.168.2.9"));
        for (String id : List.of("", "0a1", "zz", "0a".repeat(33))) {
            assertEquals(Optional.empty(), read("kitchen", id, "192.168.1.9"));
        }
    }

    @Test
    @Tag("deep")
    @Tag("routers")
    void aNeighbourFindsTheSwarmsThatAreAnnounced() throws Exception {
        try (var lab = TestNamespaces.of("one", "two")) {
            lab.cable("one", "192.168.1.1/24", "two", "192.168.1.2/24");
            var owner = lab.java("one", Owner.class);
            owner.awaitNext("announced");
            var guest = lab.java("two", Guest.class);
            var kitchen = new Found("Kuche 2.0", "0a1b2c3d", new Endpoint("192.168.1.1", 7000));
            var attic = new Found("Attic", "ffee", new Endpoint("192.168.1.1", 7001));
            assertEquals("by id: " + Optional.of(kitchen), guest.awaitNext("by id: "));
            assertEquals("all: " + List.of(attic, kitchen), guest.awaitNext("all: "));
            owner.closeInput();
            owner.awaitNext("closed");
            guest.closeInput();
            assertEquals("later: []", guest.awaitNext("later: "));
            assertTrue(guest.process.waitFor(Duration.ofSeconds(60)), "a search leaves no thread behind");
        }
    }

    private static Optional<Found> read(String name, String id, String address) {
        return NearbySwarms.read(
                ServiceInfo.create("_shoal._udp.local.", "any", 7000, 0, 0, Map.of("name", name, "id", id)),
                List.of(InetAddress.ofLiteral(address)),
                Subnet.of(InetAddress.ofLiteral("192.168.1.2"), 24));
    }

    static final class Owner {
        public static void main(String[] arguments) throws IOException {
            InetAddress own = InetAddress.ofLiteral("192.168.1.1");
            try (var _ = NearbySwarms.announce(own, "Kuche 2.0", HexFormat.of().parseHex("0a1b2c3d"), 7000);
                    var _ = NearbySwarms.announce(own, "Attic", HexFormat.of().parseHex("ffee"), 7001)) {
                System.out.println("announced");
                System.in.readAllBytes();
            }
            System.out.println("closed");
        }
    }

    static final class Guest {
        public static void main(String[] arguments) throws IOException {
            InetAddress own = InetAddress.ofLiteral("192.168.1.2");
            // The test waits for less than ten minutes, so this search must return early.
            System.out.println("by id: " + NearbySwarms.find(own, new byte[] {0x0a, 0x1b}, Duration.ofMinutes(10)));
            System.out.println("all: " + NearbySwarms.find(own, Duration.ofSeconds(6)));
            System.in.readAllBytes();
            System.out.println("later: " + NearbySwarms.find(own, Duration.ofSeconds(2)));
        }
    }
}
