package shoal.core.placement;

import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/**
 * What {@link PlacementReconciler} knows of a node.
 *
 * @param memoryBytes what it has for this model
 * @param pinned the only shard that it wants to run, or null
 * @param loaded the model's layers that it has in memory
 * @param onDisk those that it need not fetch
 * @param unfit why it cannot compute the model, as a sentence without a full stop; empty if it can
 */
public record Member(
        NodeId id,
        long memoryBytes,
        @Nullable Integer pinned,
        Set<LayerRange> loaded,
        Set<LayerRange> onDisk,
        String unfit) {
    public Member {
        loaded = Set.copyOf(loaded);
        onDisk = Set.copyOf(onDisk);
    }

    /** Whether it need not fetch these layers. */
    public boolean has(LayerRange layers) {
        return Stream.concat(loaded.stream(), onDisk.stream()).anyMatch(range -> range.contains(layers));
    }
}
