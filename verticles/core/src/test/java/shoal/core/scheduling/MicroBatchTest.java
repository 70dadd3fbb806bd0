package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.core.scheduling.Sequences.sequence;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.wire.Slice;

class MicroBatchTest {
    @ParameterizedTest
    @CsvSource({"8, true, true", "10, true, false", "8, false, false"})
    void onlyASampledSliceInsideThePromptScoresIt(int end, boolean samples, boolean scores) {
        var batch = new MicroBatch(1, List.of(new Slice(1, 0, end, samples)), List.of(sequence(10)), null, 0, 1);

        assertEquals(scores, batch.scores());
    }

    @Test
    void theDepthIsTheMeanPositionOfAllTokens() {
        assertEquals(50, MicroBatch.depth(List.of(new Slice(1, 0, 100, false))));
        assertEquals(155, MicroBatch.depth(List.of(new Slice(1, 0, 30, false), new Slice(2, 570, 10, true))));
    }
}
