package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static shoal.core.scheduling.Sequences.sequence;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class PrefixIndexTest {
    private final PrefixIndex index = new PrefixIndex();

    private Sequence hold(int length, int computed) {
        Sequence holder = sequence(length);
        holder.computed = computed;
        index.note(holder);
        return holder;
    }

    @ParameterizedTest
    @CsvSource({"64, 16, 0", "64, 17, 16", "64, 64, 48", "64, 65, 64", "40, 65, 32", "16, 65, 16", "15, 65, 0"})
    void wholeComputedPagesAreReusedAndOneTokenIsLeft(int computed, int wanted, int reused) {
        Sequence holder = hold(64, computed);
        assertEquals(reused == 0 ? null : new PrefixIndex.Match(holder, reused), index.find(sequence(wanted), false));
        assertEquals(computed >= 16, index.has(holder));
    }

    @Test
    void theLongestWinsAndAmongEqualsTheLatest() {
        Sequence earlier = hold(40, 40);
        Sequence later = hold(35, 35);
        hold(20, 20);
        assertEquals(new PrefixIndex.Match(later, 32), index.find(sequence(50), false));
        index.forget(later);
        assertEquals(new PrefixIndex.Match(earlier, 32), index.find(sequence(50), false));
    }

    @Test
    void whatIsSharedCountsEvenWhereItCannotBeReused() {
        hold(40, 16).putBack = true;
        assertNull(index.find(sequence(50), false));
        assertEquals(40, index.commonPrefix(sequence(50)));
        assertEquals(29, index.commonPrefix(sequence(30)));
    }
}
