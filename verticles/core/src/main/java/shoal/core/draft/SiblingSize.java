package shoal.core.draft;

/** How large a model may be that drafts for another without having been named. */
public final class SiblingSize {
    /** A model of more than this part of the size prefills too long for what it saves. */
    private static final int PART = 4;

    /** The step of a smaller model is too short to repay a second one. */
    private static final long LEAST_LARGE_BYTES = 256L << 20;

    /** It may take this part of the memory that weights leave. The rest stays for contexts. */
    private static final int PART_OF_SPARE = 4;

    private SiblingSize() {}

    public static boolean isSmallEnough(long bytes, long largeBytes) {
        return largeBytes >= LEAST_LARGE_BYTES && bytes <= largeBytes / PART;
    }

    public static boolean fits(long memoryBytes, long spareBytes) {
        return memoryBytes <= spareBytes / PART_OF_SPARE;
    }
}
