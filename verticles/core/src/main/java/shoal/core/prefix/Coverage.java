package shoal.core.prefix;

import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.base.LayerRange;

/**
 * What one file has of a prompt.
 *
 * @param snapshots the only lengths from which these layers can resume; empty if they can from the end of any page
 */
public record Coverage(LayerRange layers, int positions, List<Integer> snapshots) {
    public Coverage {
        Bounds.requireRange("positions", positions, 1, PageHashes.MAX_POSITIONS);
        Bounds.requireRange("snapshots", snapshots.size(), 0, PrefixHeader.MAX_SNAPSHOTS);
        snapshots = List.copyOf(snapshots);
    }

    public boolean serves(int length) {
        return length <= positions
                && length % PageHashes.PAGE_POSITIONS == 0
                && (snapshots.isEmpty() || snapshots.contains(length));
    }
}
