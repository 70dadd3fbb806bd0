package shoal.verticles.prefix;

import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.verticles.membership.CacheOwners;

/** Says which conversations' KV caches a machine may keep at present. The defaults forbid nothing. Any thread may ask. */
interface KvRetentionPolicy {
    default CacheOwners owners() {
        return CacheOwners.NONE;
    }

    /** Whether a new file may have these layers. */
    default boolean admits(Hash256 model, LayerRange layers) {
        return retains(model, layers);
    }

    /** Whether a file with these layers may stay. */
    default boolean retains(Hash256 model, LayerRange layers) {
        return true;
    }

    /** 0 if it is unknown. */
    default int contextLength(Hash256 model) {
        return 0;
    }

    /** As {@link shoal.verticles.store.KvDiskQuota#limitBytes}. It takes the lock of the models' store. */
    default long diskBytes() {
        return Long.MAX_VALUE;
    }
}
