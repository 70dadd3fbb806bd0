package shoal.core.placement;

import java.util.HashMap;
import java.util.List;
import java.util.Set;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/**
 * A model, cut as finely as it can be: its shard files, or the layers of an unsplit one. Each range that the methods take consists of
 * whole parts.
 *
 * @param bytes the weights of each part
 */
public record ModelParts(List<LayerRange> ranges, List<Long> bytes, CutCosts cuts, Privacy privacy) {
    public ModelParts {
        ranges = List.copyOf(ranges);
        bytes = List.copyOf(bytes);
    }

    /** The parts of these layers. */
    public IntStream within(LayerRange layers) {
        return IntStream.range(0, ranges.size()).filter(part -> layers.contains(ranges.get(part)));
    }

    /** The weights of these layers. */
    public long weights(LayerRange layers) {
        return within(layers).mapToLong(bytes::get).sum();
    }

    /** The weights of these parts, and the memory of one sequence in them. */
    public long memory(int firstPart, int lastPart) {
        return weights(layers(firstPart, lastPart)) + cuts.contextBytes(firstPart, lastPart);
    }

    /** The same for layers; 0 for those that are no whole part. */
    public long memory(LayerRange layers) {
        int[] within = within(layers).toArray();
        return within.length == 0 ? 0 : memory(within[0], within[within.length - 1]);
    }

    /** The same model with a sequence of another length. */
    public ModelParts withContext(int positions) {
        return new ModelParts(ranges, bytes, cuts.withPositions(positions), privacy);
    }

    /** The longest sequence that these stages hold in so many bytes, at most as long as the costs count. */
    public int longestContext(List<LayerRange> stages, long memoryBytes) {
        int low = 0;
        for (int high = cuts.positions(); low < high; ) {
            int middle = low + Math.ceilDiv(high - low, 2);
            if (stages.stream().mapToLong(withContext(middle)::memory).sum() <= memoryBytes) {
                low = middle;
            } else {
                high = middle - 1;
            }
        }
        return low;
    }

    /** The layers of these parts. */
    public LayerRange layers(int firstPart, int lastPart) {
        return new LayerRange(
                ranges.get(firstPart).first(), ranges.get(lastPart).last());
    }

    public boolean allows(NodeId node, LayerRange layers) {
        return within(layers).allMatch(part -> privacy.allows(node, part));
    }

    /** The same rule for a coarser cut. */
    public Privacy privacyOf(List<LayerRange> cut) {
        UnaryOperator<Set<Integer>> shardsWith = parts -> IntStream.range(0, cut.size())
                .filter(shard -> within(cut.get(shard)).anyMatch(parts::contains))
                .boxed()
                .collect(Collectors.toSet());
        var barred = new HashMap<>(privacy.barred());
        barred.replaceAll((_, parts) -> shardsWith.apply(parts));
        return new Privacy(privacy.nodes(), shardsWith.apply(privacy.parts()), barred);
    }
}
