package shoal.codec.internal.placement;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.pipeline.Fitting;
import shoal.codec.pipeline.MemoryAccount;
import shoal.codec.pipeline.MixturePlanner;
import shoal.codec.pipeline.Moving;
import shoal.codec.pipeline.Placement;
import shoal.codec.pipeline.PlacementPlan;
import shoal.codec.pipeline.PlacementPlanner;
import shoal.codec.pipeline.Way;

/**
 * Decides where a model's layers go, and whether they move. It chooses the nodes, the cuts and the context that {@link Fitting} is
 * asked about. It is pure, but a search among many nodes takes seconds.
 */
public record PlacementPolicy(Model model, Settings settings, List<Node> nodes, Questions questions) {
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
     * @param better null if the layers stay
     * @param shares as {@link PlacementPolicy#shares}, whether the layers move or stay
     */
    public record Move(Fitting.@Nullable Fit better, Map<NodeId, ExpertShare> shares) {}

    /** @throws PlacementPlanner.NoPlacementException if the nodes do not hold the least context */
    public Fitting.Fit place(Occasion occasion) {
        return place(occasion, null);
    }

    /** Looks for a placement that is worth moving to. It throws as {@link #place} does. */
    public Move improve(Way now) {
        Fitting.Fit best = place(
                Occasion.IDEAL,
                Set.copyOf(now.nodes()).size() == 1 ? now.nodes().getFirst() : null);
        boolean relievesOne = nodes.stream()
                .anyMatch(node -> node.standsBack
                        && now.runsOn(node.id)
                        && best.cut().question().candidates().stream()
                                .noneMatch(each -> each.id().equals(node.id)));
        PlacementPlan chosen = relievesOne ? best.plan() : clearlyBetter(best, now);
        return new Move(
                chosen == null ? null : new Fitting.Fit(best.cut(), chosen, best.mixture()), shares(best.mixture()));
    }

    /** The longest context, up to so many positions, that a move could give with all experts in memory; 0 if no move is possible. */
    public int longestContext(int most) {
        boolean mustPage = model.isMixture
                && (isByExperts()
                        || nodes.stream().anyMatch(node -> node.paging != null && node.paging.limitBytes() > 0));
        return nodes.size() < 2 || mustPage
                ? 0
                : Fitting.dense(List.of(cut(model.finest, nodes, false))).longestContext(most);
    }

    /** The present shards stay stages. Of any finer parts, each node's run becomes one. */
    public Stages stages(Fitting.Fit fit) {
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
    private Fitting.Fit place(Occasion occasion, @Nullable NodeId trunk) {
        List<Node> plugged = nodes.stream().filter(node -> !node.standsBack).toList();
        if (plugged.isEmpty() || plugged.size() == nodes.size()) {
            return placeOn(nodes, occasion, trunk);
        }
        Fitting.Fit without;
        try {
            without = placeOn(plugged, occasion, trunk);
        } catch (PlacementPlanner.NoPlacementException allAreNeeded) {
            return placeOn(nodes, occasion, trunk);
        }
        if (without.context()
                >= cut(model.shards, plugged, false).question().cuts().positions()) {
            return without;
        }
        Fitting.Fit with = placeOn(nodes, occasion, trunk);
        return with.context() > without.context() ? with : without;
    }

    private Fitting.Fit placeOn(List<Node> some, Occasion occasion, @Nullable NodeId trunk) {
        boolean keep = occasion == Occasion.FAILOVER;
        Fitting.Cut finest = cut(model.finest, some, keep);
        // A node that has all experts in memory does not begin to page them for a long request.
        boolean needsLayers = Math.min(settings.neededContext, settings.longestContext) > MemoryAccount.USUAL_CONTEXT;
        // After a loss the same cut comes first: no node reloads layers for it.
        var fitting = new Fitting(
                keep && model.isUnsplit ? List.of(cut(model.shards, some, true), finest) : List.of(finest),
                cut -> model.experts.isEmpty() || needsLayers
                        ? null
                        : mixture(cut, some).choose(settings.placeBy, trunk));
        Fitting.Fit fit = occasion == Occasion.FIRST ? fitting.placeFirst() : fitting.place();
        // Answers wait, and one node reads its disk far sooner than others fetch gigabytes.
        if (keep
                && model.isUnsplit
                && !isByExperts()
                && pagesBadly(fit, some)
                && mixture(finest, some).fromOneDisk() instanceof MixturePlanner.Choice alone) {
            return new Fitting.Fit(
                    new Fitting.Cut(model.finest, alone.chosen().question()),
                    alone.chosen().plan(),
                    alone);
        }
        // A failover must not wait for more than it needs, and several models divide a node's spare memory anyway.
        return keep || settings.isContextSet || some.stream().anyMatch(Node::hasOtherModels) ? fit : fitting.roomy(fit);
    }

    private boolean isByExperts() {
        return settings.placeBy.equals("experts");
    }

    private Fitting.Cut cut(List<LayerWeights.Part> parts, List<Node> some, boolean keep) {
        return new Fitting.Cut(
                parts, questions.ask(parts, some.stream().map(Node::id).collect(Collectors.toSet()), keep));
    }

    private MixturePlanner mixture(Fitting.Cut cut, List<Node> some) {
        var paging = new HashMap<NodeId, Result.Paging>();
        for (Node node : some) {
            if (node.paging != null) {
                paging.put(node.id, node.paging);
            }
        }
        return new MixturePlanner(cut.question(), new MixturePlanner.Mixture(model.experts, cut.parts()), paging);
    }

    /** Whether the survivors of a loss would page experts together only after a long wait, or with hardly a context. */
    private static boolean pagesBadly(Fitting.Fit fit, List<Node> some) {
        return fit.mixture() instanceof MixturePlanner.Choice choice
                && choice.chosen().kind() != MixturePlanner.Kind.LAYERS
                && (fit.fetches() || some.stream().anyMatch(node -> isCrammed(node, fit)));
    }

    /** Whether a node gets a further stage beside those that nearly fill it. They keep their experts, so hardly a context would be left. */
    private static boolean isCrammed(Node node, Fitting.Fit fit) {
        List<LayerRange> stages = IntStream.range(0, fit.cut().parts().size())
                .filter(part -> fit.plan().placement().first(part).equals(node.id))
                .mapToObj(fit.cut().ranges()::get)
                .toList();
        long stayingBytes = stages.stream()
                .mapToLong(layers -> node.loadedBytes.getOrDefault(layers, 0L))
                .sum();
        return !node.loadedBytes.keySet().containsAll(stages) && stayingBytes > node.memoryBytes / 4 * 3;
    }

    /** Returns a plan that is clearly better than the present pipeline, or null. */
    private @Nullable PlacementPlan clearlyBetter(Fitting.Fit best, Way now) {
        var byPart = new ArrayList<List<NodeId>>();
        for (LayerRange part : best.cut().ranges()) {
            IntStream.range(0, now.cut().size())
                    .filter(stage -> now.cut().get(stage).contains(part))
                    .forEach(stage -> byPart.add(List.of(now.nodes().get(stage))));
        }
        if (byPart.size() != best.cut().parts().size()) {
            return null;
        }
        var standing = new Placement(byPart);
        PlacementPlanner.Question question = best.cut().question();
        boolean isDue = best.mixture() != null
                && (shares(best.mixture()).isEmpty()
                        ? Moving.endsPaging(question, best.plan(), standing)
                        : !Set.copyOf(now.nodes())
                                .equals(Set.copyOf(stages(best).computing())));
        return isDue ? best.plan() : Moving.choose(question, best.plan(), standing);
    }
}
