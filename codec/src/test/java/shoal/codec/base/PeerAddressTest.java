package shoal.codec.base;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.net.InetAddress;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class PeerAddressTest {
    @ParameterizedTest
    @ValueSource(
            strings = {
                "0.0.0.0",
                "10.1.2.3",
                "127.0.0.9",
                "172.15.255.255",
                "172.16.0.0",
                "172.31.255.255",
                "172.32.0.0",
                "169.254.1.1",
                "192.168.0.1",
                "192.169.0.1",
                "223.255.255.255",
                "224.0.0.1",
                "::",
                "::1",
                "fe80::1",
                "febf::1",
                "2001:db8::ff00:1",
                "ff02::1"
            })
    void agreesWithTheJdk(String text) {
        InetAddress known = InetAddress.ofLiteral(text);
        PeerAddress address = PeerAddress.of(known.getAddress(), 0xc8ff);
        assertEquals(new Endpoint(known.getHostAddress(), 0xc8ff), address.toEndpoint());
        assertArrayEquals(known.getAddress(), address.ip());
        assertEquals(known.isLoopbackAddress(), address.isLoopback());
        assertEquals(
                known.isLoopbackAddress() || known.isSiteLocalAddress() || known.isLinkLocalAddress(),
                address.isLocal());
        assertEquals(!known.isAnyLocalAddress() && !known.isMulticastAddress(), address.isUnicast());
    }

    @Test
    void aListThatIsCutOffIsRefused() {
        assertEquals("[97.98.99.100:257]", PeerAddress.list("abcd\1\1", 6).toString());
        assertThrows(MalformedException.class, () -> PeerAddress.list("abcd\1\1x", 6));
    }

    @ParameterizedTest
    @CsvSource({
        "100.63.255.255, false",
        "100.64.0.0, true",
        "100.127.255.255, true",
        "100.128.0.0, false",
        "fec0::1, true"
    })
    void theAddressesOfCarriersAndVpnsAreLocal(String text, boolean local) {
        assertEquals(
                local,
                PeerAddress.of(InetAddress.ofLiteral(text).getAddress(), 1).isLocal());
    }
}
