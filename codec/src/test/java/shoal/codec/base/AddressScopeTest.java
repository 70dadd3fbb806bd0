package shoal.codec.base;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.net.InetAddress;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class AddressScopeTest {
    /** Each range's ends, and the addresses beside them. */
    @ParameterizedTest
    @CsvSource({
        "NONE, 0.0.0.0 0.255.255.255 224.0.0.0 255.255.255.255 :: ::2 64:ff9b::a00:1 ff02::1",
        "LOOPBACK, 127.0.0.0 127.255.255.255 ::1",
        "LINK_LOCAL, 169.254.0.0 169.254.255.255 fe80:: febf::1",
        "PRIVATE, 10.0.0.0 10.255.255.255 172.16.0.0 172.31.255.255 192.168.0.0 192.168.255.255 fc00:: fdff::1 fec0::1",
        "SHARED, 100.64.0.0 100.127.255.255 192.0.0.0 192.0.0.7",
        "PUBLIC, 1.0.0.0 9.255.255.255 11.0.0.0 100.63.255.255 100.128.0.0 126.255.255.255 128.0.0.0 169.253.255.255",
        "PUBLIC, 169.255.0.0 172.15.255.255 172.32.0.0 192.0.0.8 192.167.255.255 192.169.0.0 223.255.255.255",
        "PUBLIC, 2001:db8::1"
    })
    void anAddressHasTheScopeOfItsRange(AddressScope scope, String addresses) {
        for (String address : addresses.split(" ")) {
            assertEquals(scope, AddressScope.of(InetAddress.ofLiteral(address).getAddress()), address);
        }
    }
}
