package shoal.codec.group;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A leader and its helpers generate tokens in virtual time. */
class BalanceTest {
    private static final long MILLI = 1_000_000;
    private static final RowShares THREE =
            new RowShares(List.of(new RowShares.Share(341, 420), new RowShares.Share(341, 420)));

    private final Random noise = new Random(1);

    /** Each member's time for a whole token. */
    private final long[] wholeNanos = {300 * MILLI, 300 * MILLI, 300 * MILLI};

    private Balance balance = new Balance(THREE, Balance.Tempo.DECODING, false);
    private Division division = Division.alone(THREE);
    private long exchangeNanos = 5 * MILLI;
    private int stallsInHundred;

    /** What the second helper's link adds. */
    private long farNanos;

    /** What the leader takes more when it computes all rows. */
    private long diskNanos;

    /** Members that share cores slow each other down. */
    private int crowding = 1;

    private boolean cold;
    /** One step in so many has a single token. The others have drafts. */
    private int singleIn = 1;

    private long now;

    /** Returns the mean time of the tokens in milliseconds. */
    private double generate(int tokens) {
        long begun = now;
        for (int i = 0; i < tokens; i++) {
            int size = i % singleIn == 0 ? 1 : 0;
            division = balance.divide(now, size > 0);
            if (division.isAlone()) {
                now += wholeNanos[0] + diskNanos;
                balance.alone(wholeNanos[0] + diskNanos, size);
                continue;
            }
            var own = new ArrayList<Long>();
            for (int rank = 0; rank < wholeNanos.length; rank++) {
                own.add(Math.round(crowding
                        * wholeNanos[rank]
                        * noise.nextDouble(0.97, 1.03)
                        * division.share(rank)
                        / RowShares.WHOLE));
            }
            long took = Collections.max(own)
                    + (division.takesPart(2) ? farNanos : 0)
                    + exchangeNanos
                    + (noise.nextInt(100) < stallsInHundred ? 1000 * MILLI : 0);
            now += took;
            balance.together(new Balance.Sample(division, own, took, crowding * wholeNanos[0], size), cold, now);
        }
        return (double) (now - begun) / tokens / MILLI;
    }

    @Test
    void aMachineThatBecomesSlowGetsFewerRowsThenNoneAndComesBack() {
        generate(200);
        assertEquals(108, generate(50), 3);

        wholeNanos[2] *= 2;
        generate(30);
        assertEquals(RowShares.WHOLE / 5.0, division.share(2), 10);
        assertEquals(128, generate(50), 4);

        wholeNanos[2] *= 20;
        generate(20);
        assertFalse(division.takesPart(2));
        assertTrue(division.takesPart(1));

        wholeNanos[2] = wholeNanos[0];
        generate(100);
        assertEquals(108, generate(50), 3);
    }

    @Test
    void aBusyLeaderGivesAwayAllThatItsHelpersHold() {
        wholeNanos[0] *= 3;
        generate(60);
        assertEquals(List.of(420, 420), division.used());
    }

    @Test
    void aSlowNetworkCostsLittle() {
        exchangeNanos = 400 * MILLI;
        generate(2000);
        assertEquals(300, generate(10_000), 15);
    }

    @Test
    void aLinkThatStallsNowAndThenCostsLittle() {
        stallsInHundred = 40;
        generate(2000);
        assertEquals(300, generate(10_000), 30);
    }

    @Test
    void membersThatShareCoresAreFoundOutByTimingTheLeaderAlone() {
        crowding = 4;
        generate(2000);
        assertEquals(300, generate(10_000), 15);
    }

    @Test
    void aGrowingContextRestsNoHelper() {
        for (int step = 0; step < 100; step++) {
            generate(20);
            assertTrue(division.isAlone() || division.takesPart(1) && division.takesPart(2), "step " + step);
            for (int rank = 0; rank < wholeNanos.length; rank++) {
                wholeNanos[rank] += 30 * MILLI;
            }
        }
        assertEquals(3, balance.gain(), 2);
    }

    @Test
    void aColdGroupCostsLittleAndComesBackOnceItIsWarm() {
        cold = true;
        exchangeNanos = 400 * MILLI;
        assertEquals(300, generate(200), 10);
        assertTrue(division.isAlone());
        cold = false;
        exchangeNanos = 5 * MILLI;
        balance.warmed();
        assertEquals(108, generate(20), 3);
    }

    /** Every rest is over by the next question, so the clock alone would have each of them pay for a trial. */
    @ParameterizedTest
    @CsvSource({"false, 24", "true, 3", "true, 1"})
    void aUserWhoAsksNowAndThenLosesLittleToAnyGroup(boolean prompts, int batches) {
        for (int seed = 0; seed < 100; seed++) {
            var dice = new Random(seed * 0x9e3779b97f4a7c15L);
            balance = new Balance(THREE, prompts ? Balance.Tempo.PREFILL : Balance.Tempo.DECODING, false);
            exchangeNanos = dice.nextLong(600 * MILLI);
            crowding = dice.nextInt(1, 4);
            cold = dice.nextBoolean();
            double millis = 0;
            for (int question = 0; question < 300; question++) {
                millis += generate(batches) / 300;
                now += 600_000 * MILLI;
            }
            assertTrue(millis < 1.035 * 300, "seed " + seed + ": " + millis + " ms");
        }
    }

    @Test
    void aLeaderThatWasTimedDuringADownloadIsTimedAgain() {
        crowding = 4;
        IntStream.range(0, 3).forEach(_ -> balance.alone(900 * MILLI, 1));
        generate(100);
        assertEquals(300, generate(1000), 15);
    }

    @Test
    void aGroupThatLosesThroughOneHelperGoesOnWithTheOther() {
        farNanos = 500 * MILLI;
        wholeNanos[2] *= 2;
        generate(3000);
        assertEquals(185, generate(3000), 15);
    }

    @Test
    void aForcedGroupStaysThoughItIsSlower() {
        balance = new Balance(THREE, Balance.Tempo.DECODING, true);
        exchangeNanos = 400 * MILLI;
        assertEquals(503, generate(200), 5);
    }

    @Test
    void aGroupThatLosesIsFoundOutAmongDrafts() {
        singleIn = 8;
        crowding = 6;
        generate(3000);
        double millis = generate(3000);
        assertTrue(millis < 400, millis + " ms");
    }

    /** A tiny stage's time is overhead, which no share changes. So the slower member's share shrinks with every batch. */
    @Test
    void aForcedGroupKeepsAHelperWhoseTimeDoesNotFollowItsShare() {
        for (Balance.Tempo tempo : List.of(Balance.Tempo.DECODING, Balance.Tempo.PREFILL)) {
            balance = new Balance(RowShares.even(2), tempo, true);
            for (int batch = 0; batch < 200; batch++) {
                division = balance.divide(now, true);
                assertTrue(division.takesPart(1), "batch " + batch);
                balance.together(
                        new Balance.Sample(division, List.of(MILLI, 2 * MILLI), 2 * MILLI, 2 * MILLI, 1), false, now);
            }
        }
    }

    @Test
    void aLeaderWhoseOtherRowsAreOnItsDiskIsSeldomTimed() {
        diskNanos = 5000 * MILLI;
        generate(10);
        assertEquals(108, generate(20_000), 3);
    }
}
