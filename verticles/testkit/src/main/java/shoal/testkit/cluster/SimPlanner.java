package shoal.testkit.cluster;

import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.LayerWeights;
import shoal.core.placement.ContextFitting;
import shoal.core.placement.LinkTimes;
import shoal.core.placement.Member;
import shoal.core.placement.ModelParts;
import shoal.core.placement.PlacementEffect;
import shoal.core.placement.PlacementInput;
import shoal.core.placement.PlacementPlanner;
import shoal.core.placement.PlacementPolicy;
import shoal.core.placement.PlacementPolicy.Occasion;
import shoal.core.placement.Situation;
import shoal.core.serving.Coordinator;

/** Answers a coordinator's wishes for a plan with the real {@link PlacementPolicy} and the real account of memory, for nodes on one network. */
final class SimPlanner {
    private final SimHost coordinator;
    private final SimDimensions sizes;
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

    PlacementInput plan(PlacementEffect.Plan wish) {
        String refusal = "";
        for (NodeId without : Arrays.asList(wish.suspect(), null)) {
            try {
                PlacementPolicy policy = policy(wish.cut(), wish.sequences(), without);
                return planned(wish.ticket(), policy, policy.place(wish.keep() ? Occasion.FAILOVER : Occasion.FIRST));
            } catch (PlacementPlanner.NoPlacementException tooFew) {
                refusal = String.valueOf(tooFew.getMessage());
            }
        }
        return new PlacementInput.NotPlanned(wish.ticket(), refusal, true);
    }

    PlacementInput improve(PlacementEffect.Improve wish, Coordinator state) {
        if (!nodes.stream().map(Member::id).toList().containsAll(wish.way().nodes())) {
            return new PlacementInput.NotPlanned(wish.ticket(), "a node of the pipeline has not answered", false);
        }
        try {
            PlacementPolicy.Move move =
                    policy(wish.way().cut(), wish.sequences(), null).improve(wish.way(), situation(state));
            state.reconciler().propose(wish.ticket(), move.layout());
            return move.planned(wish.ticket(), searchNanos());
        } catch (PlacementPlanner.NoPlacementException crowdedOut) {
            return new PlacementInput.NotPlanned(wish.ticket(), String.valueOf(crowdedOut.getMessage()), true);
        }
    }

    private Situation situation(Coordinator state) {
        return state.situation(nodes.stream()
                .map(Member::id)
                .filter(node -> coordinator.cluster.mayReplicate(coordinator.cluster.host(node)))
                .collect(Collectors.toSet()));
    }

    private long searchNanos() {
        return sizes.isReal() ? coordinator.cluster.searchNanos : 0;
    }

    /** The simulated models are dense, and the machines are plugged in. */
    private PlacementPolicy policy(List<LayerRange> cut, int sequences, @Nullable NodeId without) {
        return new PlacementPolicy(
                new PlacementPolicy.Model(
                        weighed(sizes, cut), weighed(sizes, parts.ranges()), true, false, ExpertRegistry.NONE),
                new PlacementPolicy.Settings("auto", sizes.context() != ContextLengths.USUAL, neededContext, 0),
                nodes.stream()
                        .filter(node -> !node.id().equals(without))
                        .map(this::facts)
                        .toList(),
                (asked, among, keep) ->
                        question(asked.stream().map(LayerWeights.Part::layers).toList(), among, sequences, keep));
    }

    private PlacementPolicy.Node facts(Member node) {
        long memoryBytes = hardware(node).memoryBytes();
        return new PlacementPolicy.Node(
                node.id(),
                memoryBytes,
                node.memoryBytes() < memoryBytes,
                false,
                node.loaded().stream().collect(Collectors.toMap(range -> range, this::bytes)),
                null);
    }

    private SimDimensions.Hardware hardware(Member node) {
        return sizes.machines().get(coordinator.cluster.host(node.id()).number);
    }

    private long bytes(LayerRange layers) {
        return sizes.stage(layers).weightsBytes();
    }

    static List<LayerWeights.Part> weighed(SimDimensions sizes, List<LayerRange> ranges) {
        return ranges.stream()
                .map(range -> new LayerWeights.Part(
                        range,
                        sizes.stage(range).weightsBytes(),
                        sizes.stage(range).weightsBytes()))
                .toList();
    }

    private PlacementPlanner.Question question(
            List<LayerRange> ranges, Set<NodeId> among, int sequences, boolean keep) {
        List<PlacementPlanner.Candidate> candidates = nodes.stream()
                .filter(node -> among.contains(node.id()))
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
                                .map(range -> sizes.stepNanos(hardware(node), range.count(), 0))
                                .toList(),
                        PlacementPlanner.Doubt.NONE))
                .toList();
        return new PlacementPlanner.Question(
                ranges.stream().map(this::bytes).toList(),
                candidates,
                coordinator.id,
                (from, to) -> from.equals(to) ? 0 : LinkTimes.LOCAL_NANOS,
                sequences,
                keep,
                sizes.costs(ranges, neededContext),
                parts.privacyOf(ranges));
    }

    private PlacementInput planned(long ticket, PlacementPolicy policy, ContextFitting.Fit fit) {
        PlacementPolicy.Stages stages = policy.stages(fit);
        return new PlacementInput.Planned(ticket, stages.cut(), stages.computing(), searchNanos(), fit.context());
    }
}
