package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class SpeedWindowTest {
    private final SpeedWindow window = new SpeedWindow();
    private long now;

    private SpeedWindow.Estimate after(int samples, double speed) {
        for (int i = 0; i < samples; i++) {
            window.add(speed, now += SpeedWindow.SLICE_NANOS);
        }
        return Objects.requireNonNull(window.estimate());
    }

    @ParameterizedTest
    @CsvSource({"1, 16000, false", "3, 16000, false", "4, 4000, true", "15, 1800, true", "16, 1100, true"})
    void evenSamplesNarrowTheDoubt(int samples, long mayReach, boolean hasSpread) {
        SpeedWindow.Estimate estimate = after(samples, 1000);
        assertEquals(new SpeedWindow.Estimate(1000, mayReach), estimate);
        assertEquals(hasSpread, estimate.hasSpread());
    }

    @Test
    void noiseWidensTheDoubtUpToALimitAndOldSamplesAreForgotten() {
        after(14, 10);
        assertEquals(new SpeedWindow.Estimate(1000, 6000), after(1, 1000));
        assertEquals(new SpeedWindow.Estimate(1000, 3000), after(1, 10));
        assertEquals(new SpeedWindow.Estimate(10, 11), after(15, 10));
    }

    @Test
    void theFastestMeasurementOfASliceStandsForIt() {
        window.add(Double.NaN, 0);
        window.add(0.5, 0);
        window.add(Double.POSITIVE_INFINITY, 0);
        assertNull(window.estimate());
        window.add(10, 0);
        window.add(30, 1);
        window.add(20, SpeedWindow.SLICE_NANOS - 1);
        assertEquals(1, window.slices());
        assertEquals(SpeedWindow.Estimate.doubtful(30), window.estimate());
    }

    @Test
    void aMachineCannotClaimMoreDoubtThanOneSampleHas() {
        assertEquals(160, SpeedWindow.Estimate.told(10, 1_000_000).mayReach());
        assertEquals(20, SpeedWindow.Estimate.told(10, 20).mayReach());
    }

    @Test
    void aCandidateIsAsFastAndAsSlowAsItsDoubtAllows() {
        var node = new PlacementPlanner.Candidate(
                id(1), 1, Set.of(), null, List.of(100L), new PlacementPlanner.Doubt(0.5, 3));
        assertEquals(List.of(50L), node.fastest().partNanos());
        assertEquals(List.of(300L), node.slowest().partNanos());
    }
}
