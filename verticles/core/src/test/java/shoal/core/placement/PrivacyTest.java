package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.Map;
import java.util.Set;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class PrivacyTest {
    /** Only node 1 may hold part 0, and its disk has no room for part 3. */
    @ParameterizedTest
    @CsvSource({"1, 0, 2, true", "1, 2, 3, false", "2, 0, 1, false", "2, 1, 3, true"})
    void aRunOfPartsIsAllowedIfEachIs(int node, int first, int last, boolean allowed) {
        assertEquals(
                allowed, new Privacy(Set.of(id(1)), Set.of(0), Map.of(id(1), Set.of(3))).allows(id(node), first, last));
    }
}
