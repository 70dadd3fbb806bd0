package shoal.codec.serving;

import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.DoubleStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.pipeline.Way;

/** Finds further pipelines in the layers that nodes have loaded anyway, and estimates them by the nodes' own measurements. */
record ReplicaPlanner(List<LayerHolders.Holder> holders, int layers) {
    /** The fastest chain of these holders through all layers; null if there is none. So like nodes come together. */
    @Nullable Way fastest(Predicate<LayerHolders.Holder> free) {
        var from = new HashMap<Integer, List<LayerHolders.Holder>>(Map.of(layers, List.of()));
        for (LayerHolders.Holder holder : holders.stream()
                .filter(free)
                .sorted(Comparator.comparingInt(
                                (LayerHolders.Holder each) -> -each.layers().first())
                        .thenComparing(each -> each.node().id()))
                .toList()) {
            if (from.get(holder.layers().last() + 1) instanceof List<LayerHolders.Holder> rest) {
                from.merge(
                        holder.layers().first(),
                        Stream.concat(Stream.of(holder), rest.stream()).toList(),
                        (known, other) -> time(other) < time(known) ? other : known);
            }
        }
        return from.get(0) instanceof List<LayerHolders.Holder> chain
                ? new Way(
                        Epoch.FIRST,
                        chain.stream().map(LayerHolders.Holder::layers).toList(),
                        chain.stream().map(each -> each.node().id()).toList())
                : null;
    }

    private double time(List<LayerHolders.Holder> chain) {
        return chain.stream()
                .mapToDouble(each -> each.layers().count() / speed(each.node().id()))
                .sum();
    }

    /** For a token through all stages, in a unit that only compares pipelines. */
    double time(Pipeline pipeline) {
        return nodeTimes(pipeline).sum();
    }

    private DoubleStream nodeTimes(Pipeline pipeline) {
        return pipeline.hops().stream()
                .map(hop -> hop.node().id())
                .distinct()
                .mapToDouble(node ->
                        pipeline.rangesOf(node).mapToInt(LayerRange::count).sum() / speed(node));
    }

    /** The share of all holders' speed that these pipelines reach while each has enough to do. */
    double utilisation(List<Pipeline> pipelines) {
        return pipelines.stream()
                        .mapToDouble(each -> layers / nodeTimes(each).max().orElseThrow())
                        .sum()
                / holders.stream()
                        .map(each -> each.node().id())
                        .distinct()
                        .mapToDouble(this::speed)
                        .sum();
    }

    boolean has(NodeId node) {
        return holders.stream().anyMatch(each -> each.node().id().equals(node));
    }

    /** An unmeasured node counts as the slowest measured one. */
    private double speed(NodeId node) {
        double least = Double.MAX_VALUE;
        for (LayerHolders.Holder holder : holders) {
            if (holder.answerSpeed() > 0) {
                if (holder.node().id().equals(node)) {
                    return holder.answerSpeed();
                }
                least = Math.min(least, holder.answerSpeed());
            }
        }
        return least == Double.MAX_VALUE ? 1 : least;
    }
}
