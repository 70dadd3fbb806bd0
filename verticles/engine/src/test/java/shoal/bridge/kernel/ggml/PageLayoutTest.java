package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.BitSet;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class PageLayoutTest {
    private final PageLayout layout = new PageLayout();

    /** Runs a batch that sees a system prompt of 10 pages and these, and returns how many have moved. */
    private int batch(int first, int end, int tokens) {
        var pages = new BitSet();
        pages.set(0, 10);
        pages.set(first, end);
        List<PageLayout.Swap> swaps = layout.begin(pages, tokens);
        swaps.forEach(layout::swapped);
        return swaps.size();
    }

    private int highestSlot(int first, int end) {
        return IntStream.range(first, end).map(layout::slotOf).max().orElseThrow();
    }

    @Test
    void pagesAtWorkJoinTheirSystemPromptAndEachKeepsASlotOfItsOwn() {
        assertEquals(40, batch(3_000, 3_040, 512));
        assertEquals(49, highestSlot(3_000, 3_040));
        assertEquals(
                3_040,
                IntStream.range(0, layout.slots())
                        .map(layout::slotOf)
                        .distinct()
                        .count());
    }

    @Test
    void answersThatTakeTurnsDoNotDisplaceEachOther() {
        batch(1_000, 1_400, 512);
        batch(2_000, 2_400, 512);
        for (int turn = 0; turn < 1_000; turn++) {
            assertEquals(0, batch(1_000, 1_400, 1) + batch(2_000, 2_400, 1));
        }
        assertEquals(809, highestSlot(2_000, 2_400));
    }

    @Test
    void aLongConversationDoesNotMoveForAFewTokens() {
        assertEquals(0, IntStream.range(0, 60).map(_ -> batch(1_010, 2_010, 1)).sum());
        assertEquals(1_000, batch(1_010, 2_010, 4));
    }
}
