package shoal.verticles.lan;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WslNatTest {
    @ParameterizedTest
    @CsvSource({
        "6.6.87.2-microsoft-standard-WSL2, eth0, true",
        "6.6.87.2-microsoft-standard-WSL2, loopback0, false",
        "4.4.0-19041-Microsoft, eth0, false",
        "6.8.0-1021-azure, eth0, false"
    })
    void onlyWsl2WithoutMirroredNetworkingHasIt(String kernel, String card, boolean hasNat, @TempDir Path interfaces)
            throws IOException {
        Files.createDirectory(interfaces.resolve(card));
        assertEquals(hasNat, WslNat.isIn(kernel, interfaces));
    }
}
