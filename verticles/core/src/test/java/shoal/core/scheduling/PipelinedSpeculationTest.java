package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.core.scheduling.Sequences.sequence;

import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.wire.Slice;
import shoal.core.draft.DraftPolicy;

class PipelinedSpeculationTest {
    @Test
    void aSliceIsInFlightUntilTheTokenAfterItIsKnown() {
        Sequence sequence = sequence(10);
        IntStream.of(9, 10, 11).forEach(end -> sequence.ahead.flights.add(new DraftTokens.Flight(end, 0)));

        new PipelinedSpeculation(new PipelineCostModel(), new DraftPolicy().costs())
                .sent(new MicroBatch(1, List.of(new Slice(1, 11, 1, true)), List.of(sequence), null, 0, 1));

        assertEquals(
                List.of(10, 11),
                sequence.ahead.flights.stream().map(DraftTokens.Flight::end).toList());
    }

    /** A step takes two equal stages 10 ms each, and 100 ms on the links. */
    @Test
    void theSlowestStageIsFreeOnceTheSlicesBeforeHavePassedIt() {
        var policy = new DraftPolicy();
        var links = new PipelineCostModel();
        var ahead = new PipelinedSpeculation(links, policy.costs());
        policy.learn(1, false, 0, 20_000);
        links.learn(1, List.of(10_000, 10_000), 100_000, false);
        IntStream.range(0, 60).forEach(_ -> ahead.learn(10_000, 20_000));
        assertEquals(80_000, ahead.idleMicros(4), 1);
        assertEquals(0, ahead.idleMicros(10), "less than a quarter of a round trip");
        var batch = new MicroBatch(1, List.of(new Slice(1, 9, 1, true)), List.of(sequence(10)), null, 1_000_000_000, 1);
        batch.alone = false;
        ahead.sent(batch);
        ahead.sent(batch);
        assertEquals(1_020_000_000, ahead.freeNanos(), 100);
    }
}
