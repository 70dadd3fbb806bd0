package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.core.scheduling.Sequences.sequence;

import java.util.List;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What the stages that took over must compute again. */
final class RefillTest {
    @Test
    void neighboursFormAGroupAlsoAcrossTwoLosses() {
        List<FailedOverStageRange> first = FailedOverStageRange.of(new TreeSet<>(List.of(0, 1, 3, 6)));
        assertEquals(
                List.of(new FailedOverStageRange(0, 1), new FailedOverStageRange(3, 3), new FailedOverStageRange(6, 6)),
                first);
        assertEquals(
                List.of(new FailedOverStageRange(0, 3), new FailedOverStageRange(6, 6)),
                FailedOverStageRange.join(first, List.of(new FailedOverStageRange(2, 2))));
    }

    /** @param states which of the two stages have a state in their replica, as bits */
    @ParameterizedTest
    @CsvSource({"32, 32, 3, 32", "32, 48, 1, 32", "32, 48, 2, 0", "32, 48, 3, 0", "80, 80, 3, 0"})
    void aCopiedStateServesOnlyItsOwnLength(int first, int second, int states, int restored) {
        Sequence sequence = sequence(70);
        sequence.computed = 64;
        sequence.states = 1;
        sequence.copied(0, first, (states & 1) != 0);
        sequence.copied(1, second, (states & 2) != 0);
        sequence.refill(List.of(new FailedOverStageRange(0, 1)));
        assertEquals(restored, sequence.refilled);
        sequence.withoutCopies();
        assertEquals(0, sequence.refilled);
    }

    @ParameterizedTest
    @CsvSource({"64, 64, 48", "65, 64, 64", "65, 16, 16", "0, 64, 0"})
    void theLastPositionIsAlwaysComputedAgain(int computed, int copied, int restored) {
        Sequence sequence = sequence(70);
        sequence.computed = computed;
        sequence.copied(2, 64, false);
        sequence.copied(3, copied, false);
        sequence.refill(List.of(new FailedOverStageRange(2, 3)));
        assertEquals(restored, sequence.refilled);
    }
}
