package shoal.verticles.identity;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.NodeId;

@EnabledOnOs(OS.LINUX)
class VolumeGroupTest {
    @Test
    void aKeyThatKubernetesHasOpenedToItsGroupIsClosedAgain(@TempDir Path volume) throws IOException {
        Path file = volume.resolve("identity.pem");
        NodeId id = Identity.loadOrCreate(file).nodeId();
        Files.setAttribute(file, "unix:mode", 0660);
        assertThrows(IOException.class, () -> Identity.loadOrCreate(file), "an ordinary folder is no volume");

        Files.setAttribute(volume, "unix:mode", 02770);
        assertEquals(id, Identity.loadOrCreate(file).nodeId());
        assertEquals("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(file)));

        Files.setAttribute(file, "unix:mode", 0664);
        assertThrows(IOException.class, () -> Identity.loadOrCreate(file), "everybody could read the key");
    }
}
