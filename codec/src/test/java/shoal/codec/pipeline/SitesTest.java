package shoal.codec.pipeline;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Arrays;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SitesTest {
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

        assertEquals(may, new Sites(links).mayGoOn(Integer.parseInt(used.substring(2), 2), last, next));
    }
}
