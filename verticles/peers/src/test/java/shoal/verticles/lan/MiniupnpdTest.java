package shoal.verticles.lan;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.DatagramPacket;
import java.net.DatagramSocket;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.testkit.lab.TestNamespaces;

/** Port mapping against miniupnpd, the daemon of many home routers, in network namespaces. */
@Tag("deep")
@Tag("routers")
class MiniupnpdTest {
    /** miniupnpd refuses the addresses for documentation. This one exists only inside the namespaces. */
    private static final String PUBLIC = "11.0.0.1";

    private static final String RULES = "nft list chain inet miniupnpd prerouting_miniupnpd";

    @TempDir
    Path folder;

    @ParameterizedTest
    @CsvSource({"PCP, yes, no", "NAT-PMP, yes, no", "UPnP, no, no", "UPnP, no, yes"})
    void aStrangerGetsThroughUntilTheMappingIsClosed(String protocol, String pcp, String version1) throws Exception {
        try (var lab = TestNamespaces.of("home", "router", "world")) {
            HomeRouter.between(lab, folder, PUBLIC).start(pcp, version1);
            if (protocol.equals("NAT-PMP")) {
                // miniupnpd has one switch for both protocols, so the firewall drops what begins with PCP's version.
                lab.run(
                        "router",
                        "nft 'add table ip old; add chain ip old in { type filter hook input priority 0; };"
                                + " add rule ip old in udp dport 5351 @th,64,8 2 drop'");
            }
            var home = lab.java("home", Home.class);
            assertEquals("result: " + protocol + " " + PUBLIC + ":7000", home.awaitNext("result: "));
            assertTrue(lab.run("router", RULES).contains("7000"));
            lab.run("world", "bash -c 'echo hello > /dev/udp/" + PUBLIC + "/7000'");
            assertEquals("heard /11.0.0.2", home.awaitNext("heard"));
            home.awaitNext("closed");
            assertFalse(lab.run("router", RULES).contains("7000"));
        }
    }

    @Test
    void aRouterBehindAnotherAndAMachineWithoutGatewayAreNamed() throws Exception {
        try (var lab = TestNamespaces.of("home", "router", "world")) {
            HomeRouter.between(lab, folder, "10.0.0.1").start("yes", "no");
            String result = lab.java("home", Home.class).awaitNext("result: ");
            assertTrue(result.contains("the router 192.168.1.1 is itself behind another"), result);
            assertEquals(
                    "result: this machine has no default IPv4 gateway",
                    lab.java("world", Home.class).awaitNext("result: "));
        }
    }

    /** Maps port 7000, and closes the mapping after the first datagram. */
    static final class Home {
        public static void main(String[] arguments) {
            try (var socket = new DatagramSocket(7000);
                    var mapping = PortMapping.open(7000, PortMapping.router(), Duration.ofSeconds(20))) {
                System.out.println("result: " + mapping.how() + " " + mapping.outside());
                var packet = new DatagramPacket(new byte[16], 16);
                socket.receive(packet);
                System.out.println("heard " + packet.getAddress());
            } catch (IOException none) {
                System.out.println("result: " + none.getMessage());
            }
            System.out.println("closed");
        }
    }
}
