package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.device.KernelCache;

final class IdleSpeedCacheTest {
    private static final Instant NOW = Instant.ofEpochSecond(1_800_000_000);

    @ParameterizedTest
    @CsvSource({
        "5, false, 9, true, 5",
        "5, true, 9, true, 5",
        "5, true, 3, false, 3",
        "5, false, 3, false, 5",
        "5, false, 9, false, 9"
    })
    void onlyAMeasurementChangesTheFigure(long known, boolean wasEstimate, long next, boolean isEstimate, long kept) {
        assertEquals(
                kept,
                new IdleSpeedCache(next, isEstimate, NOW)
                        .after(new IdleSpeedCache(known, wasEstimate, NOW))
                        .bytesPerSecond());
    }

    @Test
    void anotherProcessReadsItUntilItIsOldOrDamaged(@TempDir Path directory) throws IOException {
        var cache = new KernelCache(directory);
        var speed = new IdleSpeedCache(12_000_000_000L, true, NOW);
        speed.write(cache, "key");
        assertEquals(speed, IdleSpeedCache.read(cache, "key", NOW.plusSeconds(60)));
        assertNull(IdleSpeedCache.read(cache, "key", NOW.plus(Duration.ofDays(8))));
        Files.writeString(directory.resolve("key"), "12");
        assertNull(IdleSpeedCache.read(cache, "key", NOW));
    }
}
