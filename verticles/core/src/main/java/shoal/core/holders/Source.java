package shoal.core.holders;

import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/**
 * One place that an expert can come from.
 *
 * @param peer null for the own disk
 */
public record Source(Tier tier, @Nullable NodeId peer) {
    public static final Source OWN_DISK = new Source(Tier.OWN_DISK, null);

    public enum Tier {
        PEER_MEMORY,
        OWN_DISK,
        PEER_DISK
    }
}
