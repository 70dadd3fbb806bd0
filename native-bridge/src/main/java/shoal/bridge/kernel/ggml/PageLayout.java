package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.BitSet;
import java.util.List;
import shoal.bridge.kernel.CacheShape;

/**
 * Says in which slot of a pool's tensors each page or state lies. Where ggml takes no lists of cells, attention passes over all slots
 * between a batch's lowest and highest page, and a shared system prompt holds the lowest. So the pages at work change places with those of idle conversations in between.
 */
final class PageLayout {
    /** A page is idle after so many batches without it. Answers that take turns, as in a pipeline, thus never displace each other. */
    static final int IDLE_BATCHES = 32;

    /** Fewer slots would hardly shorten a span, which is rounded at both ends. */
    private static final int LEAST_GAIN = 2 * Pass.CELL_STEP / CacheShape.PAGE_POSITIONS;

    /** Moving a page costs about as much as so many tokens that pass over a masked one. Pages move once that much has been wasted. */
    private static final int TOKENS_A_MOVE = 64;

    /** Two slots whose pages change places. */
    record Swap(int low, int high) {}

    private int[] slotOfPage = new int[0];
    private int[] pageInSlot = new int[0];
    private long[] lastBatchOfPage = new long[0];
    private long batch = IDLE_BATCHES;
    private long wasted;

    int slotOf(int page) {
        return page < slotOfPage.length ? slotOfPage[page] : page;
    }

    int pageIn(int slot) {
        return slot < pageInSlot.length ? pageInSlot[slot] : slot;
    }

    /** No page lies in a later slot, unless it has never been in a batch. */
    int slots() {
        return slotOfPage.length;
    }

    /** Notes the pages that a batch sees, and returns the swaps that are due. The caller tells of each one that it has made. */
    List<Swap> begin(BitSet pages, int tokens) {
        cover(pages.length());
        batch++;
        var seen = new BitSet();
        pages.stream().forEach(page -> {
            lastBatchOfPage[page] = batch;
            seen.set(slotOfPage[page]);
        });
        List<Swap> swaps = new ArrayList<>();
        int high = seen.length() - 1;
        for (int low = seen.nextSetBit(0); low < high; low++) {
            if (batch - lastBatchOfPage[pageInSlot[low]] >= IDLE_BATCHES) {
                swaps.add(new Swap(low, high));
                high = Math.max(low, seen.previousSetBit(high - 1));
            }
        }
        int gain = seen.length() - 1 - high;
        if (gain < LEAST_GAIN) {
            return List.of();
        }
        wasted += (long) tokens * gain;
        if (wasted < (long) TOKENS_A_MOVE * swaps.size()) {
            return List.of();
        }
        wasted = 0;
        return swaps;
    }

    void swapped(Swap swap) {
        int page = pageInSlot[swap.low()];
        put(pageInSlot[swap.high()], swap.low());
        put(page, swap.high());
    }

    private void put(int page, int slot) {
        slotOfPage[page] = slot;
        pageInSlot[slot] = page;
    }

    /** Makes so many first pages known, which may then change places. */
    void cover(int pages) {
        int known = slotOfPage.length;
        if (pages > known) {
            slotOfPage = Arrays.copyOf(slotOfPage, pages);
            pageInSlot = Arrays.copyOf(pageInSlot, pages);
            lastBatchOfPage = Arrays.copyOf(lastBatchOfPage, pages);
            for (int page = known; page < pages; page++) {
                put(page, page);
            }
        }
    }
}
