package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ReservedMemoryTest {
    @Test
    void theIntegratedCardIsKnownByItsTotal(@TempDir Path cards) throws IOException {
        Files.createDirectories(cards.resolve("card0/device"));
        for (var card : Map.of("card1", 16L, "card2", 64L).entrySet()) {
            Path device = Files.createDirectories(cards.resolve(card.getKey() + "/device"));
            Files.writeString(device.resolve("mem_info_vram_total"), (card.getValue() << 30) + "\n");
            Files.writeString(device.resolve("mem_info_gtt_total"), (31L << 30) + "\n");
        }
        assertEquals(64L << 30, ReservedMemory.onLinux(cards, 95L << 30));
        assertEquals(0, ReservedMemory.onLinux(cards, 31L << 30));
    }
}
