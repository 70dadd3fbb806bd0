package shoal.bridge.library;

import java.lang.foreign.MemorySegment;

/** Advice for a mapped table of which tokens read a few scattered rows. It changes no result, and only Linux gets it. */
public final class ScatteredReads {
    /** Of madvise(2). */
    private static final int RANDOM = 1;

    private static final int WILL_NEED = 3;
    private static final int NO_HUGE_PAGE = 15;

    /** Advice begins at a page, and the first of these that the system takes is its size. */
    private static final long[] PAGE_BYTES = {4 << 10, 16 << 10, 64 << 10};

    private ScatteredReads() {}

    /** Otherwise each row brings megabytes of its neighbours, which push the layers out of memory. */
    public static void expect(MemorySegment table) {
        advise(table, NO_HUGE_PAGE);
        advise(table, RANDOM);
    }

    /** Starts to read a row and returns, so that a prompt's rows are on their way together. */
    public static void prefetch(MemorySegment row) {
        advise(row, WILL_NEED);
    }

    private static void advise(MemorySegment bytes, int advice) {
        for (long page : PAGE_BYTES) {
            long start = bytes.address() & -page;
            if (!bytes.isMapped()
                    || !NativeAccess.isAllowed()
                    || LargePages.advise(
                            MemorySegment.ofAddress(start).reinterpret(bytes.address() + bytes.byteSize() - start),
                            advice)) {
                return;
            }
        }
    }
}
