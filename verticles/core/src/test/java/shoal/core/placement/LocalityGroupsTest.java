package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Arrays;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LocalityGroupsTest {
    /** Node 0 is with the coordinator, nodes 1 and 2 share a home, and node 3 has its own. */
    private static final int[] HOMES = {0, 1, 1, 2, 0};

    @ParameterizedTest
    @CsvSource({
        "0b0010, 1, 2, true",
        "0b1000, 3, 2, true",
        "0b1010, 3, 2, false",
        "0b1010, 3, 0, true",
        "0b0001, 0, 3, true",
        "0b0011, 0, 3, false"
    })
    void aRouteEntersEachHomeOnceAndStaysWithTheCoordinatorOnceItIsBack(String used, int last, int next, boolean may) {
        var links = new long[HOMES.length][HOMES.length];
        for (int from = 0; from < HOMES.length; from++) {
            int home = HOMES[from];
            Arrays.setAll(links[from], to -> HOMES[to] == home ? 0 : LinkTimes.FAR_NANOS);
        }

        assertEquals(may, new LocalityGroups(links).mayGoOn(Integer.parseInt(used.substring(2), 2), last, next));
    }

    @Test
    void aRouteThatBeginsFarAwayEndsAtHome() {
        long far = LinkTimes.FAR_NANOS;
        var apart = new LocalityGroups(
                new long[][] {{0, far, far, far}, {far, 0, far, 0}, {far, far, 0, far}, {far, 0, far, 0}});
        assertTrue(apart.areSeveral());
        assertArrayEquals(new int[] {0, 2, 1}, apart.together(new int[] {0, 1, 2}));
        assertArrayEquals(new int[] {1, 2, 0}, apart.together(new int[] {1, 2, 0}));
        assertFalse(new LocalityGroups(new long[3][3]).areSeveral());
    }
}
