package shoal.verticles.membership;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

final class CapabilityTest {
    @Test
    void onlyEarlierReleasesLackACapability() {
        assertEquals(
                List.of("0.2", "0.5.0"),
                Stream.of("", "test", "0.2", "0.5.0", "0.6.0", "0.10.0", "1.0.0")
                        .filter(Capability.INT8_CACHE::isLackedBy)
                        .toList());
    }
}
