package shoal.verticles.lan;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Endpoint;

class PortMappingTest {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    @ParameterizedTest
    @ValueSource(strings = {"PCP", "NAT-PMP", "UPnP"})
    void opensAndRemovesAPort(String protocol) throws IOException {
        try (var router = new LoopbackRouter(protocol)) {
            try (var mapping = PortMapping.open(router::gateway, 7000, TIMEOUT)) {
                assertEquals(protocol, mapping.how());
                assertEquals("203.0.113.7", mapping.outside().host());
                assertEquals(Map.of(mapping.outside().port(), 7000), router.forwarded);
            }
            assertEquals(Map.of(), router.forwarded);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"PCP", "NAT-PMP", "UPnP"})
    void aRouterBehindAnotherKeepsNoMapping(String protocol) throws IOException {
        try (var router = new LoopbackRouter(protocol)) {
            router.outer = "100.72.0.9";
            assertEquals(
                    "the router 127.0.0.1 is itself behind another, or offline (its outer address is 100.72.0.9)",
                    refusal(router));
            assertEquals(Map.of(), router.forwarded);
        }
    }

    @Test
    void renewsAndFollowsANewAddressAndANewRouter() throws Exception {
        try (var first = new LoopbackRouter("PCP");
                var second = new LoopbackRouter("NAT-PMP")) {
            first.lifetime = 2;
            var router = new AtomicReference<>(first);
            var changes = new LinkedBlockingQueue<Endpoint>();
            try (var mapping = PortMapping.open(() -> router.get().gateway(), 7000, TIMEOUT)) {
                mapping.onChange(changes::add);
                first.outer = "203.0.113.8";
                assertEquals(new Endpoint("203.0.113.8", 7001), changes.poll(60, TimeUnit.SECONDS));
                router.set(second);
                assertEquals(new Endpoint("203.0.113.7", 7001), changes.poll(60, TimeUnit.SECONDS));
                assertEquals("NAT-PMP", mapping.how());
            }
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {725, 402})
    void upnpTakesAnotherPortAndAPermanentLeaseWhereItMust(int leaseFault) throws IOException {
        try (var router = new LoopbackRouter("UPnP")) {
            router.forwarded.put(7000, 22);
            router.leaseFault = leaseFault;
            try (var mapping = PortMapping.open(router::gateway, 7000, TIMEOUT)) {
                assertNotEquals(7000, mapping.outside().port());
                assertEquals(7000, router.forwarded.get(mapping.outside().port()));
            }
            assertEquals(Map.of(7000, 22), router.forwarded);
        }
    }

    @Test
    void silenceIsNamed() throws IOException {
        try (var router = new LoopbackRouter("")) {
            assertEquals(
                    "the router 127.0.0.1 opens no ports on request",
                    assertThrows(
                                    IOException.class,
                                    () -> PortMapping.open(router::gateway, 7000, Duration.ofMillis(100)))
                            .getMessage());
        }
    }

    @Test
    void aPcpAnswerThatIsCutOrHasAnotherNonceIsIgnored() throws IOException {
        UnaryOperator<byte[]> otherNonce = answer -> {
            answer[30] ^= 1;
            return answer;
        };
        for (var spoil : List.<UnaryOperator<byte[]>>of(
                otherNonce, answer -> Arrays.copyOf(answer, 59), answer -> Arrays.copyOf(answer, 1))) {
            try (var router = new LoopbackRouter("PCP")) {
                router.spoilPcp = spoil;
                assertThrows(
                        Datagrams.NoAnswerException.class,
                        () -> new Pcp(router.gateway(), 7000)
                                .map(7000, TIMEOUT, Deadline.after(Duration.ofMillis(100))));
            }
        }
    }

    /** "localhost" would reach the test's own server, so a request that got through would be seen. */
    @Test
    void upnpFollowsNoUrlButTheRoutersOwn() throws IOException {
        try (var router = new LoopbackRouter("UPnP")) {
            router.location = router.url("/description").replace("127.0.0.1", "localhost");
            assertRefusalEnds(router, "UPnP: the router names a URL that is not its own)");
            assertEquals(List.of(), router.pathsAsked);

            router.location = router.url("/moved");
            assertRefusalEnds(router, "UPnP: HTTP status 302)");

            router.location = router.url("/description");
            router.description = router.description.replace(
                    ">/control", ">" + router.url("/control").replace("127.0.0.1", "localhost"));
            assertRefusalEnds(router, "UPnP: the router names a URL that is not its own)");
            assertEquals(List.of("/moved", "/description"), router.pathsAsked);
        }
    }

    @Test
    void upnpReadsNoEntityAndNoEndlessDescription() throws IOException {
        try (var router = new LoopbackRouter("UPnP")) {
            String sound = router.description;
            router.description =
                    "<!DOCTYPE root [<!ENTITY e SYSTEM \"" + router.url("/entity") + "\">]><root>&e;</root>";
            assertRefusalEnds(router, "UPnP: the router's XML is malformed)");
            assertFalse(router.pathsAsked.contains("/entity"));

            router.description = sound + " ".repeat(200_000);
            assertRefusalEnds(router, "too long)");
        }
    }

    @Test
    void theGatewayIsReadFromEachSystemsTable() {
        var expected = Optional.of(InetAddress.ofLiteral("192.168.1.1"));
        assertEquals(expected, Gateway.inLinuxTable("""
                Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT
                wlan0 00000000 0100000A 0003 0 0 600 00000000 0 0 0
                tun0 00000000 0100080A 0003 0 0 0 00000080 0 0 0
                eth0 00000000 0101A8C0 0003 0 0 100 00000000 0 0 0
                eth0 0001A8C0 00000000 0001 0 0 100 00FFFFFF 0 0 0
                """));
        assertEquals(Optional.empty(), Gateway.inLinuxTable("ppp0 00000000 00000000 0001 0 0 0 00000000 0 0 0"));
        assertEquals(expected, Gateway.inBsdRoute("destination: default\n    gateway: 192.168.1.1\n  interface: en0"));
        assertEquals(expected, Gateway.inWindowsTable("""
                          0.0.0.0          0.0.0.0         10.0.0.1        10.0.0.7     50
                          0.0.0.0          0.0.0.0      192.168.1.1    192.168.1.20     25
                """));
    }

    @Test
    void aRouterIsKnownByItsHardwareAddressOnEachSystem() {
        assertEquals(Optional.of("52:54:00:12:35:02"), Gateway.inNeighbours("""
                IP address       HW type     Flags       HW address            Mask     Device
                192.168.1.10     0x1         0x2         52:54:00:aa:aa:aa     *        eth0
                192.168.1.1      0x1         0x0         00:00:00:00:00:00     *        eth1
                192.168.1.1      0x1         0x2         52:54:00:12:35:02     *        eth0
                """, "192.168.1.1"));
        assertEquals(
                Optional.of("2:54:0:12:35:2"),
                Gateway.inNeighbours("? (192.168.1.1) at 2:54:0:12:35:2 on en0 ifscope [ethernet]", "192.168.1.1"));
        assertEquals(
                Optional.of("52-54-00-12-35-02"),
                Gateway.inNeighbours("  192.168.1.1           52-54-00-12-35-02     dynamic", "192.168.1.1"));
        assertEquals(Optional.empty(), Gateway.inNeighbours("192.168.1.1 (192.168.1.1) -- no entry", "192.168.1.1"));
    }

    @Test
    void onlyAPrivateGatewayIsAsked() {
        assertThrows(IOException.class, () -> Gateway.requirePrivate(Optional.empty()));
        for (String address : List.of("203.0.113.1", "169.254.1.1", "100.64.0.1")) {
            assertThrows(IOException.class, () -> Gateway.requirePrivate(Optional.of(InetAddress.ofLiteral(address))));
        }
    }

    private static void assertRefusalEnds(LoopbackRouter router, String end) {
        String refusal = refusal(router);
        assertTrue(refusal.endsWith(end), refusal);
    }

    private static String refusal(LoopbackRouter router) {
        return assertThrows(IOException.class, () -> PortMapping.open(router::gateway, 7000, TIMEOUT))
                .getMessage();
    }
}
