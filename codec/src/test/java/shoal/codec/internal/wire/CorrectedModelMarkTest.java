package shoal.codec.internal.wire;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import shoal.codec.wire.Provenance;

final class CorrectedModelMarkTest {
    @Test
    void inexactPagesAreSharedOnlyWithinOneVersionOfAModel() {
        String today = Int8CacheMark.marked(CorrectedModelMark.marked("cpu", true), true);
        assertEquals(
                List.of("by batch: any", "by batch: any, corrected", "cut 1, partly corrected"),
                Stream.of(List.of("cpu", "gpu"), List.of(today, today), List.of(today, "gpu"))
                        .map(stages -> "cut 1" + CorrectedModelMark.markOf(stages))
                        .map(own -> CorrectedModelMark.foreign(Provenance.ANY_INEXACT, own, false))
                        .toList());
    }
}
