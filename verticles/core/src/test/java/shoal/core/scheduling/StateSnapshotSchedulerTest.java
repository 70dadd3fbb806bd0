package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.wire.Slice;

/** An answer of 41 tokens, whose stages hold snapshots at 16 and 32. */
class StateSnapshotSchedulerTest {
    private final AdmittedSequences admitted = new AdmittedSequences(4, 4);
    private final StateSnapshotScheduler snapshots = new StateSnapshotScheduler(admitted);
    private final Sequence sequence = Sequences.sequence(40);

    private void haveRoomFor(int states) {
        admitted.pool.setCapacity(100, List.of(new StageTraits.Room(states, 1)));
        sequence.computed = 40;
        sequence.add(5);
        sequence.snapshots.hold(List.of(16, 32, 39));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            value = {"9 | [32, 41, 42, 43, 44]", "5 | [32, 41, 42, 43]", "4 | [32, 41, 42]", "3 |"})
    void guessesRunAheadAsFarAsEachHasASnapshot(int states, String held) {
        haveRoomFor(states);
        Slice sent =
                snapshots.forGuesses(sequence, new Slice(1, 42, 3, true, List.of(5, 5), 0, false, List.of(), 0, 2));
        assertEquals(held, sent == null ? null : sent.snapshots().toString());
    }

    @Test
    void aParentKeepsItsSnapshotsUntilItsChildHasForked() {
        haveRoomFor(9);
        Sequence child = Sequences.sequence(40);
        child.parent = sequence;
        child.cached = 16;
        admitted.active().add(child);
        sequence.children = 1;
        assertEquals(
                List.of(16, 32),
                snapshots.forWork(sequence, new Slice(1, 40, 1, true)).snapshots());
        sequence.children = 0;
        assertEquals(
                List.of(32),
                snapshots.forWork(sequence, new Slice(1, 40, 1, true)).snapshots());
    }

    @Test
    void anAnswerThatGoesBackCatchesUpInOneStepAndForgetsWhatNoStageNeeds() {
        haveRoomFor(9);
        sequence.snapshots.hold(List.of(16, 30, 32, 48));
        sequence.rewind();
        assertTrue(sequence.decodes());
        assertEquals(8, sequence.lost());
        assertEquals(List.of(16, 32), sequence.snapshots.upTo(99));
        assertEquals(
                List.of(32),
                StateSnapshotScheduler.forRefill(sequence, new Slice(1, 32, 1, false, List.of(), 0, true))
                        .snapshots());
        sequence.forget();
        assertEquals(List.of(), sequence.snapshots.upTo(99));
    }
}
