package shoal.verticles.shardloader;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.command.Command;
import shoal.verticles.bus.TransferMessage;

class ShardProgressReporterTest {
    private static final int SHARD = 3;

    private final ShardProgressReporter reports = new ShardProgressReporter(System::nanoTime);

    /** The first layers can be ready before anybody has told how much there is behind the header. */
    @Test
    void theHeadersEndIsNotTakenForTheEnd() {
        assertTrue(reports.heard(news(0, 256)));
        assertNotNull(reports.tell(SHARD, null));
        assertFalse(reports.heard(news(256, 256)));
        assertNull(reports.tell(SHARD, 2));
        assertTrue(reports.heard(news(300, 4_000)), "it is owed");
        Command.ShardProgress told = reports.tell(SHARD, 2);
        assertNotNull(told);
        assertEquals(4_000, told.size());
        assertFalse(reports.heard(news(4_000, 4_000)));
        reports.whole();
        told = reports.tell(SHARD, 5);
        assertNotNull(told);
        assertEquals(4_000, told.verifiedBytes());
    }

    @Test
    void theTimeLeftWaitsForAMeasuredRate() {
        var nanos = new AtomicLong();
        var timed = new ShardProgressReporter(nanos::get);
        var left = new ArrayList<Integer>();
        for (long millis : new long[] {0, 100, 1_000, 2_000}) {
            nanos.set(millis * 1_000_000);
            timed.heard(news(1_000 + 1_000 * millis, 10_001_000));
            left.add(timed.tell(SHARD, null).secondsLeft());
        }
        assertEquals(Arrays.asList(null, null, 9, 8), left);
    }

    @Test
    void theTimeLeftHoldsBetweenPiecesThatComeSeldom() {
        var nanos = new AtomicLong();
        var timed = new ShardProgressReporter(nanos::get);
        for (int second = 0; second < 200; second++) {
            nanos.set(second * 1_000_000_000L);
            timed.heard(news(second / 10 * 10_000, 600_000));
            Integer left = timed.tell(SHARD, null).secondsLeft();
            if (second >= 30) {
                assertEquals(600 - second, left, (600 - second) / 2.0, "at " + second);
            }
        }
    }

    private static TransferMessage.FetchProgress news(long verified, long size) {
        return new TransferMessage.FetchProgress(
                Hash256.sha256(new byte[0]), "stories.gguf", verified, size, 1_000, Map.of());
    }
}
