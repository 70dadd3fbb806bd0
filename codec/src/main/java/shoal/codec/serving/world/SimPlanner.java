package shoal.codec.serving.world;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.pipeline.CutCosts;
import shoal.codec.pipeline.LinkTimes;
import shoal.codec.pipeline.Member;
import shoal.codec.pipeline.ModelParts;
import shoal.codec.pipeline.Moving;
import shoal.codec.pipeline.Placement;
import shoal.codec.pipeline.PlacementPlan;
import shoal.codec.pipeline.PlacementPlanner;
import shoal.codec.pipeline.UpkeepEffect;
import shoal.codec.pipeline.UpkeepInput;

/** Answers a coordinator's wishes for a plan with the real planner, for nodes of one speed on one network. */
final class SimPlanner {
    static final long LAYER_BYTES = 100;

    private final ModelParts parts;
    private final NodeId coordinator;
    private final List<Member> nodes;

    SimPlanner(ModelParts parts, NodeId coordinator, List<Member> nodes) {
        this.parts = parts;
        this.coordinator = coordinator;
        this.nodes = nodes;
    }

    UpkeepInput plan(UpkeepEffect.Plan wish) {
        String refusal = "";
        for (NodeId without : Arrays.asList(wish.suspect(), null)) {
            for (List<LayerRange> ranges :
                    wish.keep() ? List.of(wish.cut(), parts.ranges()) : List.of(parts.ranges())) {
                try {
                    return planned(
                            wish.ticket(),
                            ranges,
                            PlacementPlanner.place(question(ranges, wish.sequences(), wish.keep(), without)));
                } catch (PlacementPlanner.NoPlacementException tooFew) {
                    refusal = String.valueOf(tooFew.getMessage());
                }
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
        PlacementPlanner.Question question = question(parts.ranges(), wish.sequences(), false, null);
        return planned(
                wish.ticket(),
                parts.ranges(),
                Moving.choose(question, PlacementPlanner.place(question), new Placement(now)));
    }

    private PlacementPlanner.Question question(
            List<LayerRange> ranges, int sequences, boolean keep, @Nullable NodeId without) {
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
                        ranges.stream().map(range -> range.count() * 8_000_000L).toList(),
                        PlacementPlanner.Doubt.NONE))
                .toList();
        return new PlacementPlanner.Question(
                ranges.stream().map(range -> range.count() * LAYER_BYTES).toList(),
                candidates,
                coordinator,
                (from, to) -> from.equals(to) ? 0 : LinkTimes.LOCAL_NANOS,
                sequences,
                keep,
                CutCosts.NONE,
                parts.privacyOf(ranges));
    }

    private UpkeepInput planned(long ticket, List<LayerRange> ranges, @Nullable PlacementPlan plan) {
        var cut = new ArrayList<LayerRange>();
        var computing = new ArrayList<NodeId>();
        for (PlacementPlan.Run run : plan == null ? List.<PlacementPlan.Run>of() : plan.runs()) {
            List<LayerRange> own = ranges.subList(run.firstPart(), run.lastPart() + 1);
            for (LayerRange layers : ranges == parts.ranges()
                    ? List.of(
                            new LayerRange(own.getFirst().first(), own.getLast().last()))
                    : own) {
                cut.add(layers);
                computing.add(run.node());
            }
        }
        return new UpkeepInput.Planned(ticket, cut, computing, 0);
    }
}
