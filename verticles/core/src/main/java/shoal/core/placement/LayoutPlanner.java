package shoal.core.placement;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.placement.ThroughputModel.Chain;

/**
 * Plans all of a model's nodes for a load: which pipelines they form, how each is cut, and which are partners (ADR 80). Layouts are compared by
 * the rate that the {@link ThroughputModel} predicts. It is pure.
 */
final class LayoutPlanner {
    /** With so many requests for each node, all have work, and the rate follows the cuts closely. */
    static final int SATURATING = 2;

    /**
     * The gain for which layers move under such a load. Some layout always looks better by the noise of the measurements, so the gain that is
     * asked for doubles with each revision.
     */
    private static final double LEAST_GAIN = 0.04;

    /** Fewer pipelines than the most can be better, where they leave slow nodes out or give fast ones more layers. */
    private static final int FEWER_PIPELINES = 2;

    /** The primary's nodes stay if a lone answer is at most so much slower there than in another pipeline. */
    private static final double LONE_SLOWDOWN = 1.05;

    /** A node that has no room for its old and its new stage fetches the new one while answers wait. */
    private static final double MOST_PAUSE_SECONDS = 10;

    /** @param tokensPerSecond of all answers together */
    record Plan(PipelineRoute primary, Layout layout, double tokensPerSecond) {}

    private final ThroughputModel model;
    private final Situation situation;
    private final PipelineRoute now;

    /** The present one; null if it cannot stay. */
    private final @Nullable Chain primary;

    private final boolean areFiles;
    private final int requests;
    private final Set<NodeId> among;

    /** @param areFiles whether the model's parts are files, which no stage can span */
    LayoutPlanner(ThroughputModel model, Situation situation, PipelineRoute now, boolean areFiles) {
        this.model = model;
        this.situation = situation;
        this.now = now;
        primary = model.chain(now);
        this.areFiles = areFiles;
        requests = situation.demand().requests();
        among = model.question.candidates().stream()
                .map(PlacementPlanner.Candidate::id)
                .filter(situation.interchangeable()::contains)
                .collect(Collectors.toSet());
    }

    private List<Chain> present() {
        return Stream.concat(Stream.of(now), situation.replicas().stream())
                .map(model::chain)
                .filter(Objects::nonNull)
                .toList();
    }

    /** The pipelines that run now, with their rate. */
    Plan standing() {
        Layout layout = situation.layout();
        return new Plan(
                now,
                new Layout(now.cut(), situation.replicas(), requests, layout.among(), layout.revisions()),
                present().isEmpty() ? 0 : model.rate(present()));
    }

    /** A plan that is worth its moves, or null. @param others further pipelines that could serve alone */
    @Nullable Plan better(boolean mustMove, List<PipelineRoute> others) {
        Layout layout = situation.layout();
        boolean isRevision =
                layout.among().equals(among) && requests < 2 * layout.requests() && layout.requests() < 2 * requests;
        int revisions = isRevision ? layout.revisions() + 1 : 0;
        // Pipelines without their partners have no KV backups, so any whole plan is better.
        boolean isBroken = !isRevision && !situation.replicas().containsAll(layout.replicas());
        if (!mustMove && situation.isUnsettled()) {
            return null;
        }
        Plan best = best(others, revisions);
        if (best == null || mustMove || isBroken) {
            return best;
        }
        boolean losesSpares =
                best.layout.replicas().isEmpty() && !situation.replicas().isEmpty();
        double gain = requests < SATURATING * model.nodes() || losesSpares ? 1 / RebalancePolicy.WORTH - 1 : LEAST_GAIN;
        return best.tokensPerSecond > (1 + Math.scalb(gain, revisions)) * standing().tokensPerSecond ? best : null;
    }

    /** Memory goes first to what shortens a failover, so one pipeline is planned only where there cannot be two. */
    private @Nullable Plan best(List<PipelineRoute> others, int revisions) {
        List<Integer> all = IntStream.range(0, model.nodes()).boxed().toList();
        List<Integer> interchangeable = all.stream()
                .filter(node ->
                        situation.interchangeable().contains(model.node(node).id()))
                .toList();
        List<List<Integer>> running = present().stream()
                .map(chain -> chain.nodes().stream().distinct().toList())
                .limit(requests)
                .toList();
        var divisions = new ArrayList<List<Chain>>();
        var search = new LayoutSearch(model, interchangeable, requests, this::mayFollow);
        List<List<Integer>> most = search.mostPipelines();
        for (int count = most.size(); count >= Math.max(2, most.size() - FEWER_PIPELINES); count--) {
            divisions.add(search.from(most.subList(0, count)));
        }
        if (running.size() > 1) {
            divisions.add(search.from(running));
        }
        if (divisions.stream().anyMatch(chains -> !chains.isEmpty())) {
            return bestOf(divisions, revisions);
        }
        var single = new LayoutSearch(model, all, requests, this::mayFollow);
        divisions.clear();
        Stream.concat(running.stream().limit(1), single.mostPipelines().stream().limit(1))
                .forEach(order -> divisions.add(single.from(List.of(order))));
        others.stream().map(model::chain).filter(Objects::nonNull).forEach(chain -> divisions.add(List.of(chain)));
        return bestOf(divisions, revisions);
    }

    private @Nullable Plan bestOf(List<List<Chain>> divisions, int revisions) {
        return divisions.stream()
                .map(chains -> plan(chains, revisions))
                .filter(Objects::nonNull)
                .max(Comparator.comparingDouble(Plan::tokensPerSecond))
                .orElse(null);
    }

    /** The pipeline that is quickest for a lone answer becomes the primary. Null if none can. */
    private @Nullable Plan plan(List<Chain> chains, int revisions) {
        Chain first = chains.stream()
                .filter(this::mayFollow)
                .min(Comparator.comparingDouble(chain -> model.tokenNanos(chain)
                        / (primary != null && chain.nodes().equals(primary.nodes()) ? LONE_SLOWDOWN : 1)))
                .orElse(null);
        if (first == null) {
            return null;
        }
        List<Partners> groups = Partners.of(
                        model,
                        Stream.concat(Stream.of(first), chains.stream().filter(chain -> chain != first))
                                .toList())
                .stream()
                .map(group -> group.aligned((double) requests / model.nodes()))
                .toList();
        if (!groups.stream().allMatch(Partners::fit)) {
            return null;
        }
        List<PipelineRoute> ways =
                groups.stream().flatMap(group -> group.ways(areFiles).stream()).toList();
        return new Plan(
                ways.getFirst(),
                new Layout(ways.getFirst().cut(), ways.subList(1, ways.size()), requests, among, revisions),
                model.rate(groups.stream()
                        .flatMap(group -> group.chains().stream())
                        .toList()));
    }

    /** Whether answers can move from the present primary to this pipeline without a long wait. */
    private boolean mayFollow(Chain chain) {
        for (int old = 0; primary != null && old < primary.nodes().size(); old++) {
            int node = primary.nodes().get(old);
            int place = chain.nodes().indexOf(node);
            if (place < 0) {
                continue;
            }
            // A node maps layers that both stages have only once.
            boolean overlaps = primary.start(old) < chain.ends().get(place)
                    && chain.start(place) < primary.ends().get(old);
            long both = model.bytes(primary.start(old), primary.ends().get(old))
                    + model.bytes(chain.start(place), chain.ends().get(place));
            if (!overlaps
                    && both > model.node(node).memoryBytes()
                    && model.fetchSeconds(chain, place) > MOST_PAUSE_SECONDS) {
                return false;
            }
        }
        return true;
    }
}
