package shoal.codec.pipeline;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.codec.pipeline.Sequences.sequence;

import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.draft.DraftPolicy;
import shoal.codec.wire.Slice;

class RunAheadTest {
    @Test
    void aSliceIsInFlightUntilTheTokenAfterItIsKnown() {
        Sequence sequence = sequence(10);
        IntStream.of(9, 10, 11).forEach(end -> sequence.ahead.flights.add(new Guesses.Flight(end, 0)));

        new RunAhead(new CostModel(), new DraftPolicy().costs())
                .sent(new MicroBatch(1, List.of(new Slice(1, 11, 1, true)), List.of(sequence), null, 0, 1));

        assertEquals(
                List.of(10, 11),
                sequence.ahead.flights.stream().map(Guesses.Flight::end).toList());
    }
}
