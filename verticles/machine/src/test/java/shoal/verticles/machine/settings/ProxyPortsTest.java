package shoal.verticles.machine.settings;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

final class ProxyPortsTest {
    @Test
    void everyStoreOfTheAccountCountsAlsoWhileItIsOff(@TempDir Path directory) throws IOException {
        Path home = directory.resolve("home");
        Path named = directory.resolve("named");
        var ports = new ProxyPorts(home);
        assertEquals(Set.of(), ports.all(named));
        save(home.resolve("up"), "\ufeff{\"api.proxyPort\": 8081}\r\n");
        save(home.resolve("join"), "{\"api.proxyPort\": null}");
        save(named.resolve("up"), "{\"api\": {\"proxyPort\": 8082}}");
        save(named.resolve("join"), "{");
        new ProxyPorts(home).note(8083);
        assertEquals(Set.of(8081, 8082, 8083), ports.all(named));
    }

    private static void save(Path store, String settings) throws IOException {
        Files.writeString(Files.createDirectories(store).resolve("settings.json"), settings);
    }
}
