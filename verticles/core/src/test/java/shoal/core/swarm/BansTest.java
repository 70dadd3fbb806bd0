package shoal.core.swarm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

class BansTest {
    private static final long MINUTE = 60_000_000_000L;

    @Test
    void eachBanLastsTwiceAsLongAsTheOneBeforeUpToAboutAnHour() {
        var bans = new Bans<String>();
        long now = -5;
        for (int minutes : new int[] {1, 2, 4, 8, 16, 32, 64, 64}) {
            assertFalse(bans.has("liar", now));
            long until = bans.add("liar", now);
            assertEquals(now + minutes * MINUTE, until);
            assertTrue(bans.has("liar", until - 1));
            assertFalse(bans.has("other", until - 1));
            now = until;
        }
    }

    @Test
    void whoDidWrongLongestAgoIsForgottenWhenThereAreMany() {
        var bans = new Bans<Integer>();
        for (int i = 0; i < 1025; i++) {
            bans.add(i, 0);
            bans.add(1, 0);
        }
        assertFalse(bans.has(0, 0));
        assertTrue(bans.has(1, 0));
        assertTrue(bans.has(1024, 0));
    }
}
