package shoal.core.models;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import java.util.HashSet;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.SeedSource;

class CopySimTest {
    private static final int SEEDS_TO_CATCH = 200;

    @ParameterizedTest
    @Tag("copy-seeds")
    @SeedSource(
            quick = 20,
            value = 1000,
            failed = {
                5665413420572526910L,
                -6127366493440684190L,
                -308771745906645890L,
                -4104399792986244092L,
                -4026609764655630765L
            })
    void noModelIsLostAndEachHasItsMirrors(long seed) {
        new CopyWorld(seed, CopyWorld.Bug.NONE).run();
    }

    @Test
    void theSeedsReachEachKindOfEvent() {
        var missing =
                new HashSet<>(List.of("small", "large", "dead", "evicted", "spared", "declined", "Drop", "Remind"));
        for (long seed = 0; seed < SEEDS_TO_CATCH && !missing.isEmpty(); seed++) {
            var world = new CopyWorld(seed, CopyWorld.Bug.NONE);
            world.run();
            missing.removeAll(world.counts.keySet());
        }
        assertTrue(missing.isEmpty(), missing::toString);
    }

    @ParameterizedTest
    @CsvSource({
        "EVICTS_UNASKED, has deleted the last living copy",
        "DELETES_UNANNOUNCED, has deleted the last living copy",
        "COUNTS_THE_DEAD, status",
        "NEVER_REPLACES, living mirrors"
    })
    void aPlantedFaultIsCaught(CopyWorld.Bug bug, String verdict) {
        for (long seed = 0; seed < SEEDS_TO_CATCH; seed++) {
            try {
                new CopyWorld(seed, bug).run();
            } catch (AssertionError caught) {
                if (caught.getMessage().lines().findFirst().orElseThrow().contains(verdict)) {
                    return;
                }
            }
        }
        fail(bug + " was not caught");
    }
}
