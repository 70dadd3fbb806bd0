package shoal.core.group;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.Map;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.group.GroupMessage;

class LinkRatesTest {
    private static final NodeId A = new NodeId(Hash256.sha256(new byte[] {0}));
    private static final NodeId B = new NodeId(Hash256.sha256(new byte[] {1}));
    private static final Distances.Way WAY = new Distances.Way(A, B);
    private static final Map<Set<NodeId>, Double> ADAPTERS = Map.of(Set.of(A, B), 10e9);

    private final LinkRates rates = new LinkRates();

    /** The link's shaper lets 256 KiB through at once, and a thread stalls for 50 ms in one of the bursts. */
    @ParameterizedTest
    @ValueSource(doubles = {20e6, 100e6, 300e6, 1e9, 10e9})
    void burstsFindTheRateQuickly(double bitsPerSecond) {
        for (int stalled = -1; stalled < 10; stalled++) {
            var bursts = new Bursts();
            double bucket = 256 << 10;
            double seconds = 0;
            long sent = 0;
            for (int burst = 0; bursts.nextBytes() > 0; burst++) {
                double bytes = bursts.nextBytes() * TensorParallelCostModel.FRAMING;
                double took = 300e-6 + Math.max(0, bytes - bucket) * Byte.SIZE / bitsPerSecond;
                bucket = Math.max(0, bucket - bytes);
                seconds += took;
                sent += stalled < 0 ? bursts.nextBytes() : 0;
                bursts.took(Math.round(1e9 * took) + (burst == stalled ? 50_000_000 : 0));
            }
            assertTrue(sent <= 8 << 20, sent + " bytes");
            assertEquals(
                    bitsPerSecond,
                    bursts.bitsPerSecond(),
                    (stalled < 0 ? 0.05 : 0.15) * bitsPerSecond,
                    "a stall in burst " + stalled);
            assertTrue(seconds < (bitsPerSecond < 100e6 ? 0.4 : 0.2), seconds + " s");
        }
    }

    @Test
    void aLinkWaitsForItsFirstRateAndThenHasItsBestRecentOne() {
        assertEquals(Set.of(Set.of(A, B)), rates.awaited(Set.of(WAY)).keySet());
        rates.failed(WAY, 0);
        assertEquals(Set.of(Set.of(A, B)), rates.awaited(Set.of(WAY)).keySet());
        rates.measured(WAY, new GroupMessage.Rate(300_000_000), 0);
        assertEquals(Map.of(), rates.awaited(Set.of(new Distances.Way(B, A))));
        for (int later = 0; later < 3; later++) {
            assertEquals(Map.of(Set.of(A, B), 3e8), rates.over(ADAPTERS));
            rates.measured(WAY, new GroupMessage.Rate(100_000_000), 0);
        }
        assertEquals(Map.of(Set.of(A, B), 1e8), rates.over(ADAPTERS));
        rates.retain(Set.of(A));
        assertTrue(rates.isDue(WAY, 0));
    }

    @Test
    void aLinkIsMeasuredEverMoreRarely() {
        int measured = 0;
        for (long now = 0;
                now < Duration.ofHours(3).toNanos();
                now += Duration.ofSeconds(5).toNanos()) {
            if (rates.isDue(WAY, now)) {
                rates.measured(WAY, new GroupMessage.Rate(1), now);
                measured++;
            }
        }
        assertEquals(5, measured);
    }
}
