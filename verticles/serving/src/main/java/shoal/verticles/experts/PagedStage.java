package shoal.verticles.experts;

import shoal.bridge.expert.ExpertCache;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;

/**
 * The paged experts of some layers of a file.
 *
 * @param firstLimitBytes its share when it was opened
 */
public record PagedStage(Hash256 piecesRoot, LayerRange layers, ExpertCache cache, long firstLimitBytes) {
    /** What it has given up for later stages of its node. */
    public long yieldedBytes() {
        return firstLimitBytes - cache.limitBytes();
    }

    boolean overlaps(Hash256 root, LayerRange others) {
        return piecesRoot.equals(root) && layers.first() <= others.last() && others.first() <= layers.last();
    }
}
