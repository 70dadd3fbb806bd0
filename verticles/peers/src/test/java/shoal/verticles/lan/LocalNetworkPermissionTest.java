package shoal.verticles.lan;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.NoRouteToHostException;
import java.net.SocketException;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LocalNetworkPermissionTest {
    @ParameterizedTest
    @CsvSource({
        "Mac OS X, 14.7.1, false",
        "Mac OS X, 15.0, true",
        "Mac OS X, 26, true",
        "Mac OS X, '', false",
        "Linux, 16.1, false"
    })
    void macOsAsksForItFromVersion15(String system, String version, boolean isNeeded) {
        assertEquals(isNeeded, LocalNetworkPermission.isNeeded(system, version));
    }

    @Test
    void onlyAMissingRouteMeansARefusal() {
        assertFalse(LocalNetworkPermission.isRefused(() -> {}));
        assertFalse(LocalNetworkPermission.isRefused(() -> {
            throw new SocketException("Network is down");
        }));
        assertTrue(LocalNetworkPermission.isRefused(() -> {
            throw new NoRouteToHostException();
        }));
    }
}
