package shoal.core.placement;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import shoal.core.placement.ThroughputModel.Chain;

/**
 * Divides nodes among pipelines. As in Parallax, the fastest nodes that hold the model together form the first pipeline, and so on. From such a
 * start, nodes change places for as long as that raises the summed rates.
 */
final class LayoutSearch {
    /** A pipeline's rate counts over this time, less what its nodes spend on fetching. So nodes keep their layers where it hardly matters. */
    private static final double HORIZON_SECONDS = 1200;

    /** This keeps a search among hundreds of nodes near a second. */
    private static final int MOST_TRIALS = 100_000;

    private static final double LEAST_GAIN = 1.002;

    private final ThroughputModel model;
    private final List<Integer> fastestFirst;
    private final int requests;
    private final Predicate<Chain> mayBePrimary;
    private final Map<List<Integer>, Optional<Chain>> cuts = new HashMap<>();
    private int trials;

    /**
     * @param usable the nodes that the pipelines may have
     * @param mayBePrimary which the first pipeline should satisfy
     */
    LayoutSearch(ThroughputModel model, List<Integer> usable, int requests, Predicate<Chain> mayBePrimary) {
        this.mayBePrimary = mayBePrimary;
        this.model = model;
        this.requests = requests;
        fastestFirst = usable.stream()
                .sorted(Comparator.comparingDouble(node -> -model.capacity(node)))
                .toList();
    }

    private Optional<Chain> cut(List<Integer> order) {
        return cuts.computeIfAbsent(List.copyOf(order), _ -> Optional.ofNullable(model.cut(order)));
    }

    /** As many pipelines as the nodes hold and the requests can use, the fastest first. */
    List<List<Integer>> mostPipelines() {
        List<List<Integer>> bySpeed = filled(fastestFirst);
        List<List<Integer>> byMemory = filled(fastestFirst.stream()
                .sorted(Comparator.comparingLong(node -> -model.node(node).memoryBytes()))
                .toList());
        return byMemory.size() > bySpeed.size() ? byMemory : bySpeed;
    }

    private List<List<Integer>> filled(List<Integer> nodes) {
        var pipelines = new ArrayList<List<Integer>>();
        var next = new ArrayList<Integer>();
        for (int node : nodes) {
            if (pipelines.size() == requests) {
                break;
            }
            // Nodes that hold the model without those before them leave these to a later pipeline.
            next.add(node);
            for (int first = next.size() - 1; first >= 0; first--) {
                List<Integer> last = next.subList(first, next.size());
                if (cut(last).isPresent()) {
                    pipelines.add(List.copyOf(last));
                    last.clear();
                    break;
                }
            }
        }
        return pipelines;
    }

    /** The best division near this one, with as many pipelines. Empty if one of them does not hold the model. */
    List<Chain> from(List<List<Integer>> start) {
        if (start.stream()
                .anyMatch(
                        order -> !fastestFirst.containsAll(order) || cut(order).isEmpty())) {
            return List.of();
        }
        // The last list has the nodes that are left over.
        var lists = new ArrayList<>(start);
        lists.add(fastestFirst.stream()
                .filter(node -> start.stream().noneMatch(order -> order.contains(node)))
                .toList());
        trials = 0;
        for (boolean gains = true; gains; ) {
            gains = false;
            for (int node : fastestFirst) {
                gains |= trials < MOST_TRIALS && moveOrSwap(lists, node);
            }
        }
        return lists.subList(0, start.size()).stream()
                .map(order -> cut(order).orElseThrow())
                .toList();
    }

    private record Change(int other, List<Integer> own, List<Integer> others, double gain) {}

    /** Makes the best change of one node's place, and returns whether there was one. */
    private boolean moveOrSwap(List<List<Integer>> lists, int node) {
        int home = IntStream.range(0, lists.size())
                .filter(index -> lists.get(index).contains(node))
                .findFirst()
                .orElseThrow();
        List<Integer> own = lists.get(home);
        List<Integer> without = own.stream().filter(each -> each != node).toList();
        var changes = new ArrayList<Change>();
        for (int other = 0; other < lists.size(); other++) {
            List<Integer> others = other == home ? without : lists.get(other);
            boolean isLeftOver = other == lists.size() - 1;
            for (int place = 0; place <= (isLeftOver ? 0 : others.size()); place++) {
                var longer = new ArrayList<>(others);
                longer.add(place, node);
                changes.add(change(lists, home, other, other == home ? longer : without, longer));
            }
            for (int place = 0; other != home && place < others.size(); place++) {
                var swapped = new ArrayList<>(others);
                var mine = new ArrayList<>(own);
                mine.set(own.indexOf(node), swapped.set(place, node));
                changes.add(change(lists, home, other, mine, swapped));
            }
        }
        Change best =
                changes.stream().max(Comparator.comparingDouble(Change::gain)).orElseThrow();
        if (best.gain > 0) {
            lists.set(home, best.own);
            lists.set(best.other, best.others);
        }
        return best.gain > 0;
    }

    private Change change(List<List<Integer>> lists, int home, int other, List<Integer> own, List<Integer> others) {
        trials++;
        int pipelines = lists.size() - 1;
        double before = 0;
        double after = 0;
        if (home < pipelines) {
            before += value(lists.get(home), home, pipelines);
            after += value(own, home, pipelines);
        }
        if (other < pipelines && other != home && after >= 0) {
            before += value(lists.get(other), other, pipelines);
            after += value(others, other, pipelines);
        }
        return new Change(other, own, others, after - LEAST_GAIN * before);
    }

    /** Each pipeline has its share of the requests, so that the values of a division add up. */
    private double value(List<Integer> order, int index, int pipelines) {
        Chain chain = cut(order).orElse(null);
        if (chain == null) {
            return Double.NEGATIVE_INFINITY;
        }
        double share = requests >= fastestFirst.size()
                ? (double) requests * order.size() / fastestFirst.size()
                : (double) requests / pipelines;
        double fetchSeconds = IntStream.range(0, order.size())
                .mapToDouble(place -> model.fetchSeconds(chain, place))
                .max()
                .orElse(0);
        double rate = model.rate(chain, share) * HORIZON_SECONDS / (HORIZON_SECONDS + fetchSeconds);
        return index == 0 && !mayBePrimary.test(chain) ? rate / 2 : rate;
    }
}
