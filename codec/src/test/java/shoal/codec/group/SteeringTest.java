package shoal.codec.group;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayDeque;
import java.util.Arrays;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Three members go through a prompt's layers in virtual time. */
class SteeringTest {
    private static final long MILLI = 1_000_000;
    private static final RowShares THREE =
            new RowShares(List.of(new RowShares.Share(341, 420), new RowShares.Share(341, 420)));

    /** The turns of a layer for one machine alone, in milliseconds. Two chunks take each of them. */
    private static final int[] TURNS = {36, 36, 24, 24, 132, 132, 66, 66};

    private final double[] slowness = {1, 1, 1};
    private Steering steering = new Steering(Division.asPlanned(THREE));

    /** A new division comes into force three turns after the one that caused it. */
    private final Deque<Division> ordered = new ArrayDeque<>(Collections.nCopies(3, steering.division()));

    /** Returns the mean time of a layer in milliseconds. */
    private double layers(int count) {
        long nanos = 0;
        for (int turn = 0; turn < count * TURNS.length; turn++) {
            Division division = ordered.removeFirst();
            long[] own = new long[slowness.length];
            for (int rank = 0; rank < own.length; rank++) {
                own[rank] = Math.round(
                        slowness[rank] * TURNS[turn % TURNS.length] * MILLI * division.share(rank) / RowShares.WHOLE);
            }
            nanos += Arrays.stream(own).max().orElseThrow();
            steering.turned(own);
            ordered.addLast(steering.division());
        }
        return (double) nanos / count / MILLI;
    }

    @Test
    void aMachineThatBecomesSlowInTheMiddleOfABatchSoonGetsFewerRows() {
        assertEquals(516 / 3.0, layers(4), 1);

        slowness[2] = 2;
        layers(4);
        assertEquals(516 / 2.5, layers(4), 6);

        slowness[2] = 1;
        layers(4);
        assertEquals(516 / 3.0, layers(4), 6);
        assertEquals(290, steering.mean().share(2), 20);
    }

    @Test
    void helpersGetNoMoreThanTheyHold() {
        slowness[0] = 4;
        layers(4);
        assertEquals(List.of(420, 420), steering.division().used());
    }

    @Test
    void nobodyJoinsOrLeavesWithinABatch() {
        steering = new Steering(Division.asPlanned(THREE).without(1));
        for (int turn = 0; turn < 100; turn++) {
            steering.turned(new long[] {MILLI, 0, Long.MAX_VALUE});
        }
        assertEquals(List.of(0, 1), steering.division().used());
        assertTrue(steering.mean().takesPart(2));
    }
}
