package shoal.core.placement;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.SortedSet;
import java.util.TreeSet;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.placement.ThroughputModel.Chain;

/**
 * Pipelines that keep each other's KV backups. A node takes the backup of a stage only if it has that very stage, so partners are both cut
 * wherever one of them changes its machine:
 *
 * <pre>
 *   stages   0-15  16-17  18-31  32-47
 *   one       a      b      b      c
 *   other     d      d      e      f
 * </pre>
 */
record Partners(ThroughputModel model, List<Chain> chains) {
    /** A further stage costs its pipeline a message for each micro-batch. So a cut moves to its partner's if it loses less than this. */
    private static final double WORTH_A_STAGE = 0.025;

    /** Pairs the pipelines by how little their cuts differ, and adds one that is left over to a pair. The first pipeline stays the first. */
    static List<Partners> of(ThroughputModel model, List<Chain> chains) {
        var groups = new ArrayList<Partners>();
        var left = new ArrayList<>(chains);
        while (!left.isEmpty()) {
            var one = new Partners(model, List.of(left.removeFirst()));
            if (!left.isEmpty()) {
                Chain nearest = Collections.min(left, Comparator.comparingInt(one::stagesMoreWith));
                left.remove(nearest);
                groups.add(one.with(nearest));
            } else if (groups.isEmpty()) {
                groups.add(one);
            } else {
                Chain odd = one.chains.getFirst();
                Partners host =
                        Collections.min(groups.reversed(), Comparator.comparingInt(each -> each.stagesMoreWith(odd)));
                groups.set(groups.indexOf(host), host.with(odd));
            }
        }
        return groups;
    }

    private Partners with(Chain other) {
        return new Partners(
                model, Stream.concat(chains.stream(), Stream.of(other)).toList());
    }

    private int stagesMoreWith(Chain other) {
        return with(other).ends().size() - ends().size();
    }

    private SortedSet<Integer> ends() {
        var ends = new TreeSet<Integer>();
        chains.forEach(chain -> ends.addAll(chain.ends()));
        return ends;
    }

    /** Moves cuts to the partners' own, the cheapest first. @param requestsAMachine that the pipelines have */
    Partners aligned(double requestsAMachine) {
        Partners best = this;
        double most = (1 - WORTH_A_STAGE / chains.size()) * rate(requestsAMachine);
        for (int index = 0; index < chains.size(); index++) {
            Chain chain = chains.get(index);
            for (int place = 0; place + 1 < chain.ends().size(); place++) {
                for (int end : ends()) {
                    var moved = new ArrayList<>(chain.ends());
                    moved.set(place, end);
                    var all = new ArrayList<>(chains);
                    all.set(index, new Chain(chain.nodes(), moved));
                    var other = new Partners(model, all);
                    if (other.ends().size() < ends().size()
                            && model.fits(all.get(index))
                            && other.rate(requestsAMachine) > most) {
                        best = other;
                        most = other.rate(requestsAMachine);
                    }
                }
            }
        }
        return best == this ? this : best.aligned(requestsAMachine);
    }

    private double rate(double requestsAMachine) {
        return chains.stream()
                .mapToDouble(chain -> model.rate(
                        chain, Math.max(1, requestsAMachine * chain.nodes().size())))
                .sum();
    }

    /** Whether each node holds its stages. Apart they may take more than as one, since layers can share weights or a KV cache. */
    boolean fit() {
        return chains.stream()
                .allMatch(chain -> IntStream.range(0, chain.nodes().size()).allMatch(place -> {
                    long bytes = 0;
                    int from = chain.start(place);
                    for (int to : ends().subSet(from + 1, chain.ends().get(place) + 1)) {
                        bytes += model.bytes(from, to);
                        from = to;
                    }
                    return bytes <= model.node(chain.nodes().get(place)).memoryBytes();
                }));
    }

    /** @param areFiles whether each part is a file, and so a stage in any case */
    List<PipelineRoute> ways(boolean areFiles) {
        List<Integer> ends =
                areFiles ? IntStream.rangeClosed(1, model.ranges.size()).boxed().toList() : List.copyOf(ends());
        var ways = new ArrayList<PipelineRoute>();
        for (Chain chain : chains) {
            var cut = new ArrayList<LayerRange>();
            var nodes = new ArrayList<NodeId>();
            int from = 0;
            int place = 0;
            for (int to : ends) {
                cut.add(new LayerRange(
                        model.ranges.get(from).first(), model.ranges.get(to - 1).last()));
                nodes.add(model.node(chain.nodes().get(place)).id());
                place += to == chain.ends().get(place) ? 1 : 0;
                from = to;
            }
            ways.add(new PipelineRoute(Epoch.FIRST, cut, nodes));
        }
        return ways;
    }
}
