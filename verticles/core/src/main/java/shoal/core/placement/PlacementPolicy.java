package shoal.core.placement;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.codec.gguf.LayerWeights;

/**
 * Decides where a model's layers go, and whether they move. It chooses the nodes, the cuts and the context that {@link ContextFitting} is
 * asked about, and leaves a load to the {@link LayoutPlanner}. It is pure, but a search among many nodes takes seconds.
 */
public record PlacementPolicy(Model model, Settings settings, List<Node> nodes, Questions questions) {
    /** Once a load is over, the primary is cut anew if a lone request takes so much longer there. */
    private static final double LONE_SLOWDOWN = 1.045;

    /** Under a load each pipeline gets room for so many usual requests, since fewer would not keep its machines busy. */
    private static final int ROOM_FOR_REQUESTS = 8;

    /**
     * @param shards the present cut
     * @param finest the layers of an unsplit model, and else the shards
     * @param experts empty for a dense model, and for a split one
     */
    public record Model(
            List<LayerWeights.Part> shards,
            List<LayerWeights.Part> finest,
            boolean isUnsplit,
            boolean isMixture,
            ExpertRegistry experts) {}

    /**
     * @param placeBy {@code coordinator.placeBy}
     * @param isContextSet whether the user has chosen a context length
     * @param neededContext the positions that running answers need
     * @param longestContext the last result of {@link PlacementPolicy#longestContext}, or 0
     */
    public record Settings(String placeBy, boolean isContextSet, int neededContext, int longestContext) {}

    /**
     * @param memoryBytes for all models together
     * @param standsBack whether it is on battery or in use
     * @param loadedBytes the memory of its loaded stages
     * @param paging null if it cannot page experts
     */
    public record Node(
            NodeId id,
            long memoryBytes,
            boolean hasOtherModels,
            boolean standsBack,
            Map<LayerRange, Long> loadedBytes,
            Result.@Nullable Paging paging) {}

    /** Gives the measured facts to the planner. */
    public interface Questions {
        /** @param keep whether what nodes have loaded comes before speed */
        PlacementPlanner.Question ask(List<LayerWeights.Part> parts, Set<NodeId> nodes, boolean keep);
    }

    public enum Occasion {
        /** The model is not loaded yet, and a pull may have put its layers on the disks. */
        FIRST,
        /** Answers wait after a loss, so what nodes have loaded comes before speed. */
        FAILOVER,
        /** The best placement, whatever would have to travel for it. */
        IDEAL
    }

    /** @param placement the nodes of each of the cut's ranges */
    public record Stages(List<LayerRange> cut, Placement placement) {
        public List<NodeId> computing() {
            return placement.nodesByShard().stream().map(List::getFirst).toList();
        }
    }

    /**
     * @param better null if the primary stays
     * @param context that the better primary has room for
     * @param layout of the other nodes; null if it stays
     * @param shares as {@link PlacementPolicy#shares}, whether the layers move or stay
     */
    public record Move(
            @Nullable PipelineRoute better,
            int context,
            @Nullable Layout layout,
            Map<NodeId, ExpertShare> shares) {
        /** The answer to the search with this ticket. */
        public PlacementInput.Planned planned(long ticket, long searchNanos) {
            return better == null
                    ? new PlacementInput.Planned(ticket, List.of(), List.of(), searchNanos, 0)
                    : new PlacementInput.Planned(ticket, better.cut(), better.nodes(), searchNanos, context);
        }
    }

    /** @throws PlacementPlanner.NoPlacementException if the nodes do not hold the least context */
    public ContextFitting.Fit place(Occasion occasion) {
        return ContextFitting.evened(place(occasion, null));
    }

    /** Looks for a plan that is worth moving to. It throws as {@link #place} does. */
    public Move improve(PipelineRoute now, Situation situation) {
        if (underLoad(now, situation) instanceof Loaded loaded) {
            if (loaded.better() instanceof LayoutPlanner.Plan plan) {
                return new Move(
                        isSame(plan.primary(), now) ? null : plan.primary(), loaded.context, plan.layout(), Map.of());
            } else if (!loaded.mustMove) {
                return new Move(null, 0, null, Map.of());
            }
        }
        ContextFitting.Fit best = place(Occasion.IDEAL, trunkOf(now));
        Layout layout = situation.layout();
        PlacementPlan chosen = relievesOne(best, now) || layout.requests() > 1 && slowsLoneRequest(best, now)
                ? best.plan()
                : clearlyBetter(best, now);
        if (chosen != null) {
            ContextFitting.Fit fit = chosen == best.plan()
                    ? ContextFitting.evened(best)
                    : new ContextFitting.Fit(best.cut(), chosen, best.mixture());
            return new Move(way(fit), fit.context(), Layout.LONE, shares(best.mixture()));
        }
        // Whole replicas stay for the next load, since they are spares too.
        Layout kept = situation.replicas().containsAll(layout.replicas())
                ? new Layout(layout.cut(), layout.replicas(), 1, layout.among(), 0)
                : Layout.LONE;
        return new Move(null, 0, kept.equals(layout) || situation.isUnsettled() ? null : kept, shares(best.mixture()));
    }

    /** The pipelines that the load has, or is about to get; null if there is no load that replicas could take. */
    public @Nullable LoadForecast forecast(PipelineRoute now, Situation situation) {
        if (!(underLoad(now, situation) instanceof Loaded loaded)) {
            return null;
        }
        LayoutPlanner.Plan better = loaded.better();
        LayoutPlanner.Plan plan = better == null ? loaded.planner.standing() : better;
        return new LoadForecast(
                situation.demand(),
                Stream.concat(Stream.of(plan.primary()), plan.layout().replicas().stream())
                        .toList(),
                plan.tokensPerSecond(),
                better == null);
    }

    /** @param others as in {@link LayoutPlanner#better} */
    private record Loaded(LayoutPlanner planner, int context, boolean mustMove, List<PipelineRoute> others) {
        LayoutPlanner.@Nullable Plan better() {
            return planner.better(mustMove, others);
        }
    }

    /** Null without a load, and where one pipeline must take it: with pinned nodes, or with experts that do not fit. */
    private @Nullable Loaded underLoad(PipelineRoute now, Situation situation) {
        Demand demand = situation.demand();
        if (demand.requests() < 2) {
            return null;
        }
        // The search for one sequence is quick, and it chooses the nodes and the least context.
        ContextFitting.Fit lone = new PlacementPolicy(
                        model,
                        new Settings(settings.placeBy, true, settings.neededContext, settings.longestContext),
                        nodes,
                        (parts, among, keep) ->
                                questions.ask(parts, among, keep).withSequences(1))
                .place(Occasion.IDEAL, trunkOf(now));
        PlacementPlanner.Question question = lone.cut().question();
        if (lone.mixture() != null && lone.mixture().chosen().kind() != MixturePlanner.Kind.LAYERS
                || question.candidates().stream()
                        .anyMatch(node -> node.pinned() != null
                                || !situation.speeds().speeds().containsKey(node.id()))
                || !(standing(lone, now) instanceof Placement standing)) {
            return null;
        }
        boolean isPresent = question.candidates().stream()
                .map(PlacementPlanner.Candidate::id)
                .toList()
                .containsAll(now.nodes());
        boolean mustMove = relievesOne(lone, now)
                || isPresent && RebalancePolicy.lengthensContext(question, lone.plan(), standing);
        if (!isPresent && !mustMove) {
            return null;
        }
        int positions = (int) Math.min(
                Integer.MAX_VALUE / 2, (long) Math.min(demand.requests(), ROOM_FOR_REQUESTS) * demand.length());
        ContextFitting.Cut cut = lone.cut();
        if (positions > lone.context() && positions <= settings.longestContext) {
            cut = new ContextFitting.Cut(cut.parts(), question.withContext(positions));
        }
        Map<NodeId, Long> loadedBytes = nodes.stream()
                .collect(Collectors.toMap(
                        Node::id,
                        node -> node.loadedBytes.values().stream()
                                .mapToLong(Long::longValue)
                                .sum()));
        return new Loaded(
                new LayoutPlanner(
                        new ThroughputModel(cut, demand, situation.speeds(), loadedBytes),
                        situation,
                        now,
                        !model.isUnsplit),
                cut.question().cuts().positions(),
                mustMove,
                cut == lone.cut() || mustMove ? List.of(way(lone)) : List.of());
    }

    private static boolean isSame(PipelineRoute one, PipelineRoute other) {
        return Holding.stagesOf(one).equals(Holding.stagesOf(other));
    }

    private PipelineRoute way(ContextFitting.Fit fit) {
        Stages stages = stages(fit);
        return new PipelineRoute(Epoch.FIRST, stages.cut, stages.computing());
    }

    private static @Nullable NodeId trunkOf(PipelineRoute now) {
        return Set.copyOf(now.nodes()).size() == 1 ? now.nodes().getFirst() : null;
    }

    /** Whether a node that stands back computes now, and the others can do without it. */
    private boolean relievesOne(ContextFitting.Fit best, PipelineRoute now) {
        return nodes.stream()
                .anyMatch(node -> node.standsBack
                        && now.runsOn(node.id)
                        && best.cut().question().candidates().stream()
                                .noneMatch(each -> each.id().equals(node.id)));
    }

    /** A primary that was cut for a load has no claim to the doubt that otherwise keeps layers in place. */
    private boolean slowsLoneRequest(ContextFitting.Fit best, PipelineRoute now) {
        PlacementPlanner.Question question = best.cut().question();
        return question.sequences() == 1
                && question.candidates().stream()
                        .map(PlacementPlanner.Candidate::id)
                        .toList()
                        .containsAll(now.nodes())
                && standing(best, now) instanceof Placement standing
                && PlacementPlanner.predict(question, standing).tokenNanos()
                        > LONE_SLOWDOWN * best.plan().tokenNanos();
    }

    /** The longest context, up to so many positions, that a move could give with all experts in memory; 0 if no move is possible. */
    public int longestContext(int most) {
        boolean mustPage = model.isMixture
                && (isByExperts()
                        || nodes.stream().anyMatch(node -> node.paging != null && node.paging.limitBytes() > 0));
        return nodes.size() < 2 || mustPage
                ? 0
                : ContextFitting.dense(List.of(cut(model.finest, nodes, false))).longestContext(most);
    }

    /** The present shards stay stages. Of any finer parts, each node's run becomes one. */
    public Stages stages(ContextFitting.Fit fit) {
        List<LayerRange> ranges = fit.cut().ranges();
        if (ranges.equals(model.shards.stream().map(LayerWeights.Part::layers).toList())) {
            return new Stages(ranges, fit.plan().placement());
        }
        var cut = new ArrayList<LayerRange>();
        var placed = new ArrayList<List<NodeId>>();
        for (PlacementPlan.Run run : fit.plan().runs()) {
            cut.add(new LayerRange(
                    ranges.get(run.firstPart()).first(),
                    ranges.get(run.lastPart()).last()));
            placed.add(fit.plan().placement().nodesByShard().get(run.firstPart()));
        }
        return new Stages(cut, new Placement(placed));
    }

    /** The experts that each node keeps; empty unless the model is placed by experts. */
    public static Map<NodeId, ExpertShare> shares(MixturePlanner.@Nullable Choice mixture) {
        return mixture == null ? Map.of() : mixture.chosen().shares();
    }

    /**
     * Machines on battery or in use compute only where the others cannot hold the model with as long a context.
     *
     * @param trunk the node that runs all layers now, or null
     */
    private ContextFitting.Fit place(Occasion occasion, @Nullable NodeId trunk) {
        List<Node> plugged = nodes.stream().filter(node -> !node.standsBack).toList();
        if (plugged.isEmpty() || plugged.size() == nodes.size()) {
            return placeOn(nodes, occasion, trunk);
        }
        ContextFitting.Fit without;
        try {
            without = placeOn(plugged, occasion, trunk);
        } catch (PlacementPlanner.NoPlacementException allAreNeeded) {
            return placeOn(nodes, occasion, trunk);
        }
        if (without.context()
                >= cut(model.shards, plugged, false).question().cuts().positions()) {
            return without;
        }
        ContextFitting.Fit with = placeOn(nodes, occasion, trunk);
        return with.context() > without.context() ? with : without;
    }

    private ContextFitting.Fit placeOn(List<Node> some, Occasion occasion, @Nullable NodeId trunk) {
        boolean keep = occasion == Occasion.FAILOVER;
        ContextFitting.Cut finest = cut(model.finest, some, keep);
        // A node that has all experts in memory does not begin to page them for a long request.
        boolean needsLayers = Math.min(settings.neededContext, settings.longestContext) > ContextLengths.USUAL;
        // After a loss the same cut comes first: no node reloads layers for it.
        var fitting = new ContextFitting(
                keep && model.isUnsplit ? List.of(cut(model.shards, some, true), finest) : List.of(finest),
                cut -> model.experts.isEmpty() || needsLayers
                        ? null
                        : mixture(cut, some).choose(settings.placeBy, trunk));
        ContextFitting.Fit fit = occasion == Occasion.FIRST ? fitting.placeFirst() : fitting.place();
        // Answers wait, and one node reads its disk far sooner than others fetch gigabytes.
        if (keep
                && model.isUnsplit
                && !isByExperts()
                && pagesBadly(fit, some)
                && mixture(finest, some).fromOneDisk() instanceof MixturePlanner.Choice alone) {
            return new ContextFitting.Fit(
                    new ContextFitting.Cut(model.finest, alone.chosen().question()),
                    alone.chosen().plan(),
                    alone);
        }
        // A failover must not wait for more than it needs, and several models divide a node's spare memory anyway.
        return keep || settings.isContextSet || some.stream().anyMatch(Node::hasOtherModels) ? fit : fitting.roomy(fit);
    }

    private boolean isByExperts() {
        return settings.placeBy.equals("experts");
    }

    private ContextFitting.Cut cut(List<LayerWeights.Part> parts, List<Node> some, boolean keep) {
        return new ContextFitting.Cut(
                parts, questions.ask(parts, some.stream().map(Node::id).collect(Collectors.toSet()), keep));
    }

    private MixturePlanner mixture(ContextFitting.Cut cut, List<Node> some) {
        var paging = new HashMap<NodeId, Result.Paging>();
        for (Node node : some) {
            if (node.paging != null) {
                paging.put(node.id, node.paging);
            }
        }
        return new MixturePlanner(cut.question(), new MixturePlanner.Mixture(model.experts, cut.parts()), paging);
    }

    /** Whether the survivors of a loss would page experts together only after a long wait, or with hardly a context. */
    private static boolean pagesBadly(ContextFitting.Fit fit, List<Node> some) {
        return fit.mixture() instanceof MixturePlanner.Choice choice
                && choice.chosen().kind() != MixturePlanner.Kind.LAYERS
                && (fit.fetches() || some.stream().anyMatch(node -> isCrammed(node, fit)));
    }

    /** Whether a node gets a further stage beside those that nearly fill it. They keep their experts, so hardly a context would be left. */
    private static boolean isCrammed(Node node, ContextFitting.Fit fit) {
        List<LayerRange> stages = IntStream.range(0, fit.cut().parts().size())
                .filter(part -> fit.plan().placement().first(part).equals(node.id))
                .mapToObj(fit.cut().ranges()::get)
                .toList();
        long stayingBytes = stages.stream()
                .mapToLong(layers -> node.loadedBytes.getOrDefault(layers, 0L))
                .sum();
        return !node.loadedBytes.keySet().containsAll(stages) && stayingBytes > node.memoryBytes / 4 * 3;
    }

    /** The present primary in the parts of this fit; null if its stages are not made of those. */
    private static @Nullable Placement standing(ContextFitting.Fit fit, PipelineRoute now) {
        var byPart = new ArrayList<List<NodeId>>();
        for (LayerRange part : fit.cut().ranges()) {
            IntStream.range(0, now.cut().size())
                    .filter(stage -> now.cut().get(stage).contains(part))
                    .forEach(stage -> byPart.add(List.of(now.nodes().get(stage))));
        }
        return byPart.size() == fit.cut().parts().size() ? new Placement(byPart) : null;
    }

    /** Returns a plan that is clearly better than the present pipeline, or null. */
    private @Nullable PlacementPlan clearlyBetter(ContextFitting.Fit best, PipelineRoute now) {
        if (!(standing(best, now) instanceof Placement standing)) {
            return null;
        }
        PlacementPlanner.Question question = best.cut().question();
        boolean isDue = best.mixture() != null
                && (shares(best.mixture()).isEmpty()
                        ? RebalancePolicy.endsPaging(question, best.plan(), standing)
                        : !Set.copyOf(now.nodes())
                                .equals(Set.copyOf(stages(best).computing())));
        return isDue ? best.plan() : RebalancePolicy.choose(question, best.plan(), standing);
    }
}
