package shoal.verticles.api.entrance;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.net.InetAddress;
import java.util.stream.Stream;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.verticles.config.ProfileReader;

final class LanAddressTest {
    @ParameterizedTest
    @CsvSource({
        "'', 192.168.1.5, 192.168.1.5, true",
        "'', fd00::5, fd00:0:0:0:0:0:0:5, false",
        "'', 127.0.0.1, '', false",
        "'', 203.0.113.5, '', false",
        "'', 100.64.0.5, '', false",
        "api.lan=false, 192.168.1.5, '', false",
        "quic.host=127.0.0.1, 192.168.1.5, '', false",
        "quic.host=127.0.0.1 api.host=0.0.0.0, 192.168.1.5, 192.168.1.5, false",
        "api.host=0.0.0.0, 203.0.113.5, 203.0.113.5, false",
        "api.host=10.0.0.5, 192.168.1.5, 10.0.0.5, true"
    })
    void onlyAHomeNetworkIsServedUnasked(String keys, String main, String served, boolean isAnnounced)
            throws IOException {
        var reader = new ProfileReader().set("quic.host=0.0.0.0");
        Stream.of(keys.split(" ")).filter(key -> !key.isEmpty()).forEach(reader::set);
        LanAddress chosen = LanAddress.choose(reader.read(), InetAddress.ofLiteral(main));
        assertEquals(served, chosen.host());
        assertEquals(isAnnounced, chosen.isAnnounced());
        assertEquals(served.isEmpty(), chosen.whyNot() != null);
    }
}
