package shoal.codec.group;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;

class DivisionTest {
    @Test
    void eachUnitHasOneMemberWhoHoldsIt() {
        var random = new Random(1);
        for (int round = 0; round < 300; round++) {
            int helpers = random.nextInt(7);
            var shares = new ArrayList<RowShares.Share>();
            var used = new ArrayList<Integer>();
            for (int i = 0; i < helpers; i++) {
                int held = 1 + random.nextInt(RowShares.WHOLE / helpers);
                shares.add(new RowShares.Share(1 + random.nextInt(held), held));
                used.add(random.nextInt(4) == 0 ? 0 : random.nextInt(held + 1));
            }
            var division = new Division(new RowShares(shares), used);
            int units = 1 + random.nextInt(random.nextBoolean() ? 9 : 900);
            int[] rows = new int[units];
            int[] heads = new int[units];
            for (int rank = 0; rank <= helpers; rank++) {
                count(division.rows(rank, units), rows);
                count(division.heads(rank, units), heads);
                for (RowShares.Span span : rank == 0 ? List.<RowShares.Span>of() : division.rows(rank, units)) {
                    RowShares.Span held = division.deal().heldRows(rank, units);
                    assertTrue(span.first() == held.first() && span.end() <= held.end(), division + " of " + units);
                }
            }
            int[] once = new int[units];
            Arrays.fill(once, 1);
            assertArrayEquals(once, rows, division::toString);
            assertArrayEquals(once, heads, division::toString);
        }
    }

    private static void count(List<RowShares.Span> spans, int[] counts) {
        for (RowShares.Span span : spans) {
            for (int unit = span.first(); unit < span.end(); unit++) {
                counts[unit]++;
            }
        }
    }
}
