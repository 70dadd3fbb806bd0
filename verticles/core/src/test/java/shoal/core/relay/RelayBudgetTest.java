package shoal.core.relay;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import org.junit.jupiter.api.Test;
import shoal.codec.base.NodeId;

class RelayBudgetTest {
    private static final long SECOND = 1_000_000_000;

    private static NodeId machine(int number) {
        return NodeId.ofPublicKey(new byte[] {(byte) number});
    }

    /** Each machine offers 14 MB/s for ten seconds. */
    private static long passed(RelayBudget.Limits limits, int machines) {
        var budget = new RelayBudget(limits, 0);
        long bytes = 0;
        for (long now = 0; now < 10 * SECOND; now += SECOND / 10_000) {
            for (int i = 0; i < machines; i++) {
                bytes += budget.take(budget.accountOf(machine(i), now), 1400, now) ? 1400 : 0;
            }
        }
        return bytes;
    }

    @Test
    void ratesHoldForOneMachineAndForAll() {
        var limits = new RelayBudget.Limits(3_000_000, 2_000_000, 0, 0);
        assertEquals(20e6, passed(limits, 1), 0.25e6);
        assertEquals(30e6, passed(limits, 2), 0.35e6);
        assertEquals(140_000_000, passed(RelayBudget.Limits.NONE, 1));
    }

    @Test
    void smallDatagramsPassWhileBulkIsHeldBack() {
        var budget = new RelayBudget(new RelayBudget.Limits(0, 1000, 0, 0), 0);
        RelayBudget.Account account = budget.accountOf(machine(1), 0);
        int large = 0;
        while (budget.take(account, 1400, 0)) {
            large++;
        }
        assertTrue(large > 0);
        for (int i = 0; i < 100; i++) {
            assertTrue(budget.take(account, 100, 0));
        }
    }

    @Test
    void aDaysBytesOutlastANewRegistrationAndComeBackTheNextDay() {
        var budget = new RelayBudget(new RelayBudget.Limits(0, 0, 1500, 1000), 0);
        assertTrue(budget.take(budget.accountOf(machine(1), 0), 1000, 0));
        RelayBudget.Account again = budget.accountOf(machine(1), SECOND);
        assertFalse(budget.take(again, 1, SECOND));
        assertTrue(budget.isSpent(again, SECOND));
        assertTrue(budget.take(budget.accountOf(machine(2), SECOND), 500, SECOND));
        assertFalse(budget.take(budget.accountOf(machine(3), SECOND), 1, SECOND), "all together have spent theirs");
        assertTrue(budget.take(again, 1000, Duration.ofDays(1).toNanos()));
    }
}
