package shoal.verticles.inferencestage;

import shoal.bridge.kernel.CacheShape;
import shoal.core.scheduling.SnapshotPlan;
import shoal.engine.model.StageMemory;

/**
 * The memory for KV pages that a stage offers to its coordinator.
 *
 * @param pages of keys and values
 * @param snapshotPages how many of them a live state or a snapshot takes
 * @param contextLength the longest sequence, which always fits the pages
 */
record KvCapacity(int pages, int snapshotPages, int contextLength) {
    private static final int MAX_PAGES = 1 << 24;

    /** @param shareBytes what all its sequences may fill, if that is more than one whole context */
    static KvCapacity of(StageMemory stage, long shareBytes, int contextLength) {
        // A stage without attention has no pages, but its snapshots are still counted in them.
        long leastPageBytes = 1 + Math.max(shareBytes, stage.snapshotBytes()) / MAX_PAGES;
        long pageBytes = Math.max(leastPageBytes, CacheShape.PAGE_POSITIONS * stage.cacheBytesPerToken());
        int snapshotPages = (int) Math.ceilDiv(stage.snapshotBytes(), pageBytes);
        int least = Math.ceilDiv(contextLength, CacheShape.PAGE_POSITIONS) + SnapshotPlan.LEAST_STATES * snapshotPages;
        return new KvCapacity((int) Math.max(least, shareBytes / pageBytes), snapshotPages, contextLength);
    }

    /** The room with no more than a device holds. Beyond that, layers would attend on the CPU. */
    KvCapacity within(long positions) {
        long most =
                Math.ceilDiv(positions, CacheShape.PAGE_POSITIONS) + (long) SnapshotPlan.LEAST_STATES * snapshotPages;
        return new KvCapacity((int) Math.min(pages, most), snapshotPages, (int) Math.min(contextLength, positions));
    }
}
