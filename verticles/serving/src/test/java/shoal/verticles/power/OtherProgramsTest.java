package shoal.verticles.power;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.bridge.cpu.SystemUse;

class OtherProgramsTest {
    private static final long SECOND = 1_000_000_000;

    /** The processor time of this process, of another of Shoal, and of a stranger. */
    private final long[] busy = {50 * SECOND, 70 * SECOND, 0};

    private long now;
    private int searches;

    private final OtherPrograms others = new OtherPrograms(
            () -> new SystemUse.Reading(4, busy[0] + busy[1] + busy[2], 1000, 500, 400),
            0,
            () -> {
                searches++;
                return List.of(0L, 1L);
            },
            pid -> busy[(int) pid]);

    @Test
    void shoalsOwnProcessesAreNoOtherProgramsAndAreSoughtOnlyUnderLoad() throws IOException {
        assertEquals(List.of(0.0, 0.0, 0.0), seconds(3, 2, 0, 0));
        assertEquals(0, searches);
        assertEquals(List.of(0.0, 0.0, 0.0), seconds(3, 2, 1, 0));
        assertEquals(List.of(1.0, 1.0, 1.0), seconds(3, 2, 1, 1));
        assertEquals(300, others.sample(100, now).otherBytes());
    }

    private List<Double> seconds(int count, int... cores) throws IOException {
        var seen = new ArrayList<Double>();
        for (int second = 0; second < count; second++) {
            now += SECOND;
            for (int pid = 0; pid < cores.length; pid++) {
                busy[pid] += cores[pid] * SECOND;
            }
            seen.add(others.sample(0, now).otherCores());
        }
        return seen;
    }
}
