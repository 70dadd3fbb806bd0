package shoal.core.scheduling;

import java.util.List;

/**
 * The pool of KV pages, as the coordinator counts them: all stages hold the same pages, and the one with the least room sets the
 * bound. A page that several sequences share counts once. Live states and snapshots take from the same memory, at a rate that
 * differs from stage to stage, and count once for each sequence that holds them.
 */
final class KvPagePool {
    static final int PAGE_POSITIONS = 16;

    private int capacity;
    private int used;
    private List<StageTraits.Room> rooms = List.of();
    private int states;

    /** One page, and how many sequences hold it. */
    static final class Page {
        private int holders = 1;
    }

    static int pagesOf(int positions) {
        return Math.ceilDiv(positions, PAGE_POSITIONS);
    }

    void setCapacity(int pages, List<StageTraits.Room> withStates) {
        capacity = pages;
        rooms = withStates;
    }

    boolean hasState(int stage) {
        return hasStates() && rooms.get(stage).snapshotPages() > 0;
    }

    boolean hasStates() {
        return !rooms.isEmpty();
    }

    /** The pages that one sequence can have if it is alone. */
    int capacity() {
        return Math.max(0, pagesBeside(SnapshotPlan.LEAST_STATES));
    }

    private int pagesBeside(int allStates) {
        long pages = capacity;
        for (StageTraits.Room room : rooms) {
            pages = Math.min(pages, room.pages() - (long) allStates * room.snapshotPages());
        }
        return (int) Math.max(Integer.MIN_VALUE / 2, pages);
    }

    /** Sets how many states and snapshots count for a sequence, whether or not they fit. */
    void charge(Sequence sequence, int count) {
        states += count - sequence.states;
        sequence.states = count;
    }

    int states() {
        return states;
    }

    int used() {
        return used;
    }

    int free() {
        return freeWith(0);
    }

    /** The pages that would be free with so many more states; negative if these do not fit. */
    int freeWith(int moreStates) {
        return pagesBeside(states + moreStates) - used;
    }

    /** Takes pages until there is room for so many positions. @return false, and none taken, if there are too few */
    boolean grow(List<Page> pages, int positions) {
        int more = pagesOf(positions) - pages.size();
        if (more > free()) {
            return false;
        }
        for (int i = 0; i < more; i++) {
            pages.add(new Page());
            used++;
        }
        return true;
    }

    /** Holds the first pages of another sequence too. */
    void share(List<Page> from, int count, List<Page> to) {
        for (Page page : from.subList(0, count)) {
            page.holders++;
            to.add(page);
        }
    }

    /** How many of a sequence's pages, from an index on, no other sequence holds. Shared pages are always its first ones. */
    static int unshared(List<Page> pages, int from) {
        int first = pages.size();
        while (first > from && pages.get(first - 1).holders == 1) {
            first--;
        }
        return pages.size() - first;
    }

    /** How many of these pages other sequences hold too. */
    static int shared(List<Page> pages) {
        return (int) pages.stream().filter(page -> page.holders > 1).count();
    }

    /** Replaces the shared pages by new ones, whether or not they fit. */
    void unshare(List<Page> pages) {
        used += shared(pages);
        pages.replaceAll(page -> {
            page.holders--;
            return new Page();
        });
    }

    /** Holds these no longer. */
    void release(List<Page> pages) {
        for (Page page : pages) {
            if (--page.holders == 0) {
                used--;
            }
        }
        pages.clear();
    }
}
