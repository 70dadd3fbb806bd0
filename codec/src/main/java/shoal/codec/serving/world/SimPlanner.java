package shoal.codec.serving.world;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.pipeline.Fitting;
import shoal.codec.pipeline.LinkTimes;
import shoal.codec.pipeline.Member;
import shoal.codec.pipeline.ModelParts;
import shoal.codec.pipeline.Moving;
import shoal.codec.pipeline.Placement;
import shoal.codec.pipeline.PlacementPlan;
import shoal.codec.pipeline.PlacementPlanner;
import shoal.codec.pipeline.UpkeepEffect;
import shoal.codec.pipeline.UpkeepInput;

/** Answers a coordinator's wishes for a plan with the real planner and the real account of memory, for nodes on one network. */
final class SimPlanner {
    /** What a search for many unlike nodes takes at worst. */
    private static final long SEARCH_NANOS = 4_000_000_000L;

    private final SimHost coordinator;
    private final Sizes sizes;
    private final ModelParts parts;
    private final int neededContext;
    private final List<Member> nodes;

    SimPlanner(SimModel model, SimHost coordinator, int neededContext, List<Member> nodes) {
        this.coordinator = coordinator;
        this.neededContext = neededContext;
        this.nodes = nodes;
        sizes = model.sizes;
        parts = model.parts;
    }

    UpkeepInput plan(UpkeepEffect.Plan wish) {
        String refusal = "";
        for (NodeId without : Arrays.asList(wish.suspect(), null)) {
            try {
                Fitting.Fit fit = Fitting.dense(
                                (wish.keep() ? Stream.of(wish.cut(), parts.ranges()) : Stream.of(parts.ranges()))
                                        .map(ranges -> cut(ranges, wish.sequences(), wish.keep(), without))
                                        .toList())
                        .place();
                return planned(wish.ticket(), fit, fit.plan());
            } catch (PlacementPlanner.NoPlacementException tooFew) {
                refusal = String.valueOf(tooFew.getMessage());
            }
        }
        return new UpkeepInput.NotPlanned(wish.ticket(), refusal, true);
    }

    UpkeepInput improve(UpkeepEffect.Improve wish) {
        var now = new ArrayList<List<NodeId>>();
        for (int stage = 0; stage < wish.way().cut().size(); stage++) {
            now.addAll(Collections.nCopies(
                    wish.way().cut().get(stage).count(),
                    List.of(wish.way().nodes().get(stage))));
        }
        if (!nodes.stream().map(Member::id).toList().containsAll(wish.way().nodes())) {
            return new UpkeepInput.NotPlanned(wish.ticket(), "a node of the pipeline has not answered", false);
        }
        Fitting.Fit fit = Fitting.dense(List.of(cut(parts.ranges(), wish.sequences(), false, null)))
                .place();
        return planned(wish.ticket(), fit, Moving.choose(fit.cut().question(), fit.plan(), new Placement(now)));
    }

    private Fitting.Cut cut(List<LayerRange> ranges, int sequences, boolean keep, @Nullable NodeId without) {
        List<PlacementPlanner.Candidate> candidates = nodes.stream()
                .filter(node -> !node.id().equals(without))
                .map(node -> new PlacementPlanner.Candidate(
                        node.id(),
                        node.memoryBytes(),
                        IntStream.range(0, ranges.size())
                                .filter(part ->
                                        node.loaded().stream().anyMatch(range -> range.contains(ranges.get(part))))
                                .boxed()
                                .collect(Collectors.toSet()),
                        null,
                        ranges.stream()
                                .map(range -> sizes.stepNanos(
                                        sizes.machines().get(coordinator.cluster.host(node.id()).number),
                                        range.count(),
                                        0))
                                .toList(),
                        PlacementPlanner.Doubt.NONE))
                .toList();
        List<Long> bytes =
                ranges.stream().map(range -> sizes.stage(range).weightsBytes()).toList();
        return new Fitting.Cut(
                IntStream.range(0, ranges.size())
                        .mapToObj(part -> new LayerWeights.Part(ranges.get(part), bytes.get(part), bytes.get(part)))
                        .toList(),
                new PlacementPlanner.Question(
                        bytes,
                        candidates,
                        coordinator.id,
                        (from, to) -> from.equals(to) ? 0 : LinkTimes.LOCAL_NANOS,
                        sequences,
                        keep,
                        sizes.costs(ranges, neededContext),
                        parts.privacyOf(ranges)));
    }

    private UpkeepInput planned(long ticket, Fitting.Fit fit, @Nullable PlacementPlan plan) {
        List<LayerRange> ranges = fit.cut().ranges();
        var cut = new ArrayList<LayerRange>();
        var computing = new ArrayList<NodeId>();
        for (PlacementPlan.Run run : plan == null ? List.<PlacementPlan.Run>of() : plan.runs()) {
            List<LayerRange> own = ranges.subList(run.firstPart(), run.lastPart() + 1);
            for (LayerRange layers : ranges.equals(parts.ranges())
                    ? List.of(
                            new LayerRange(own.getFirst().first(), own.getLast().last()))
                    : own) {
                cut.add(layers);
                computing.add(run.node());
            }
        }
        return new UpkeepInput.Planned(ticket, cut, computing, sizes.isReal() ? SEARCH_NANOS : 0, fit.context());
    }
}
