package shoal.codec.base;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;

class SeedSourceProviderTest {
    @SeedSource(value = 5, quick = 2, failed = 77)
    private static List<Long> seeds(boolean isDeep, @Nullable Long given) throws NoSuchMethodException {
        var annotated = SeedSourceProviderTest.class.getDeclaredMethod("seeds", boolean.class, Long.class);
        return SeedSourceProvider.seeds(annotated, isDeep, given).boxed().toList();
    }

    @Test
    void aQuickRunHasTheFirstOfTheFixedSeeds() throws Exception {
        assertEquals(6, seeds(true, null).size());
        assertEquals(seeds(true, null).subList(0, 3), seeds(false, null));
    }

    @Test
    void twoDeepRunsShareOnlyTheSeedThatHasFailed() throws Exception {
        assertEquals(seeds(true, 1L), seeds(true, 1L));
        assertEquals(
                List.of(77L),
                seeds(true, 1L).stream().filter(seeds(true, 2L)::contains).toList());
    }

    @Test
    void aReplayHasItsSeedAlone() throws Exception {
        assertEquals(List.of(9L), seeds(false, 9L));
    }
}
