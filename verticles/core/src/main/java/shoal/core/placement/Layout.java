package shoal.core.placement;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.ToDoubleFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/**
 * The pipelines that were planned for a load, beside the primary. Each has the same stages as at least one other pipeline, its
 * <em>partner</em>, though its machines may divide those stages otherwise. Partners keep each other's KV backups, and the primary's are its
 * spares. A node that is in no pipeline is a spare of the primary too, as the {@link SparePolicy} decides.
 *
 * @param cut the primary's. With another one, the primary would have no partner
 * @param replicas the primary's partners come first
 * @param requests that it was planned for
 * @param among the nodes that the planner could use
 * @param revisions how many plans before it were for about the same load and the same nodes
 */
public record Layout(
        List<LayerRange> cut, List<PipelineRoute> replicas, int requests, Set<NodeId> among, int revisions) {
    /** For a lone request, all other nodes are spares. */
    public static final Layout LONE = new Layout(List.of(), List.of(), 1, Set.of(), 0);

    public Layout {
        cut = List.copyOf(cut);
        replicas = List.copyOf(replicas);
        among = Set.copyOf(among);
    }

    List<Holding> holdings() {
        return replicas.stream().flatMap(way -> Holding.stagesOf(way).stream()).toList();
    }

    /**
     * The replicas that these holdings can run: the planned ones that are whole, and then the fastest chains through the other nodes' layers.
     * So like nodes come together.
     *
     * @param nanos of a token in each holding
     */
    public List<PipelineRoute> pipelines(List<Holding> loaded, int layers, ToDoubleFunction<Holding> nanos) {
        var free = new HashSet<>(loaded);
        var found = new ArrayList<PipelineRoute>();
        for (PipelineRoute planned : replicas) {
            if (free.containsAll(Holding.stagesOf(planned))) {
                found.add(planned);
                free.removeIf(each -> planned.runsOn(each.node()));
            }
        }
        while (fastestChain(free, layers, nanos) instanceof PipelineRoute chain) {
            found.add(chain);
            free.removeIf(each -> chain.runsOn(each.node()));
        }
        return found;
    }

    private record Chain(List<Holding> stages, double nanos) {}

    private static @Nullable PipelineRoute fastestChain(
            Set<Holding> free, int layers, ToDoubleFunction<Holding> nanos) {
        var from = new HashMap<Integer, Chain>(Map.of(layers, new Chain(List.of(), 0)));
        for (Holding first : free.stream()
                .sorted(Comparator.comparing(Holding::layers).reversed().thenComparing(Holding::node))
                .toList()) {
            if (from.get(first.layers().last() + 1) instanceof Chain rest) {
                from.merge(
                        first.layers().first(),
                        new Chain(
                                Stream.concat(Stream.of(first), rest.stages.stream())
                                        .toList(),
                                nanos.applyAsDouble(first) + rest.nanos),
                        (known, other) -> other.nanos < known.nanos ? other : known);
            }
        }
        return from.get(0) instanceof Chain chain
                ? new PipelineRoute(
                        Epoch.FIRST,
                        chain.stages.stream().map(Holding::layers).toList(),
                        chain.stages.stream().map(Holding::node).toList())
                : null;
    }
}
