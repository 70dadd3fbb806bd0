package shoal.core.holders;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;

class HolderTableTest {
    private static final long MILLI = 1_000_000;
    private static final long BYTES = 1_000_000;
    private static final NodeId A = new NodeId(Hash256.sha256(new byte[] {1}));
    private static final NodeId B = new NodeId(Hash256.sha256(new byte[] {2}));
    private static final BitSet FIRST = BitSet.valueOf(new byte[] {1});
    private static final HolderTable.Wanted WANTED = new HolderTable.Wanted(0, BYTES, true, _ -> true);

    private final HolderTable table = new HolderTable();
    private long now;

    @BeforeEach
    void tell() {
        table.told(A, FIRST, FIRST, true, now);
        table.told(B, new BitSet(), FIRST, true, now);
    }

    /** The sources' true costs are shuffled three times, in virtual time and with noise. */
    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3, 4, 5})
    void nearlyAllExpertsComeFromTheSourceThatIsFastestNow(long seed) {
        var random = new Random(seed);
        var costs = new ArrayList<>(List.of(4 * MILLI, 15 * MILLI, 80 * MILLI));
        for (int round = 0; round < 3; round++) {
            Collections.shuffle(costs, random);
            int best = 0;
            for (int read = 0; read < 20_000; read++) {
                Source source = table.offers(WANTED, now).getFirst().source();
                long cost = costs.get(source.tier().ordinal());
                long took = (long) (cost * random.nextDouble(0.7, 1.3));
                now += took;
                table.moved(source, BYTES, took, now);
                best += cost == 4 * MILLI ? 1 : 0;
            }
            assertTrue(best > 18_000, best + " in round " + round);
        }
    }

    @Test
    void anExpertInSteadyUseIsMovedAndARareOneIsComputedWhereItLives() {
        for (int read = 0; read < 4; read++) {
            table.offers(WANTED, now).forEach(offer -> table.moved(offer.source(), BYTES, 10 * MILLI, now));
        }
        for (int use = 0; use < 100; use++) {
            assertTrue(table.pays(WANTED, table.computer(WANTED, 1, now), now));
            table.computed(A, 0, 1, MILLI, 2, now);
        }
        int uses = 0;
        for (table.arrived(0); table.pays(WANTED, table.computer(WANTED, 1, now), now) && uses < 100; uses++) {
            table.computed(A, 0, 1, MILLI, 1000, now);
        }
        assertEquals(9, uses);
    }

    @Test
    void suspectsComeLastAndComputeNothingAndTheLastHolderIsNamed() {
        table.lied(A, now);
        assertEquals(A, table.offers(WANTED, now).getLast().source().peer());
        assertNull(table.computer(WANTED, 1, now));
        assertEquals(List.of(), table.offers(new HolderTable.Wanted(0, BYTES, false, _ -> false), now));
        table.gone(A, 1000 * MILLI);
        table.gone(B, 2000 * MILLI);
        assertEquals(1, table.offers(WANTED, now).size());
        assertEquals(
                "node " + B.toShortHex() + " had it last, and has been gone for 3 s",
                table.lastHolder(0, _ -> true, 5000 * MILLI));
        var later = new HolderTable();
        later.inherit(table);
        assertEquals(table.lastHolder(0, _ -> true, 5000 * MILLI), later.lastHolder(0, _ -> true, 5000 * MILLI));
        assertEquals("no node has offered it", table.lastHolder(1, _ -> true, now));
    }
}
