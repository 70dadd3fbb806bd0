package shoal.verticles.quic;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

@EnabledOnOs(OS.LINUX)
class SocketBuffersTest {
    @Test
    void namesTheSystemsCapAndItsRemedy() throws IOException {
        int cap = Integer.parseInt(
                Files.readAllLines(Path.of("/proc/sys/net/core/rmem_max")).getFirst());
        assertEquals(Optional.empty(), SocketBuffers.cap(cap));
        String said = SocketBuffers.cap(4 * cap).orElseThrow();
        assertTrue(said.contains(" " + cap / 1024 + " KiB") && said.contains("rmem_max=" + 4 * cap), said);
    }
}
