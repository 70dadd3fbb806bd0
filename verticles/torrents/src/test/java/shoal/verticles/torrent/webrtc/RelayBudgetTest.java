package shoal.verticles.torrent.webrtc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash160;

class RelayBudgetTest {
    private static final Hash160 ONE = Hash160.ofLatin1("1".repeat(20));
    private static final Hash160 OTHER = Hash160.ofLatin1("2".repeat(20));

    @Test
    void onePeerAndAllTogetherHaveALimitEachDay() {
        var budget = new RelayBudget(150, 100);
        assertEquals(Optional.empty(), budget.charge(ONE, 99, 0));
        assertTrue(budget.charge(ONE, 1, 0).orElseThrow().contains("for one peer"));
        assertEquals(Optional.empty(), budget.charge(OTHER, 49, 0));
        long day = Duration.ofDays(1).toNanos();
        assertTrue(budget.charge(OTHER, 1, day - 1).orElseThrow().contains("a day"));
        assertEquals(Optional.empty(), budget.charge(ONE, 99, day));
    }
}
