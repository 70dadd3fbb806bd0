package shoal.core.placement;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/**
 * Gives layers to the nodes that are in no pipeline. Such a node is a spare for whole stages of the primary. If it is too small for any, it holds
 * a <em>reserve</em>: as many layers as fit, of those that have no spare. Several reserves can replace a large node together, and a node's speed
 * is measured only once it has layers. It is pure.
 *
 * @param parts with the context that a spare needs room for
 * @param cut the primary's
 */
public record SparePlanner(ModelParts parts, List<LayerRange> cut) {
    /**
     * Adds the spares to a placement that is only planned.
     *
     * @param placed the nodes of each part, of which the first computes it
     */
    public static void addSpares(PlacementPlanner.Question question, List<List<NodeId>> placed) {
        List<LayerRange> ranges = IntStream.range(0, placed.size())
                .mapToObj(part -> new LayerRange(part, part))
                .toList();
        var runs = new ArrayList<LayerRange>();
        for (int first = 0, part = 0; part < placed.size(); part++) {
            if (part + 1 == placed.size() || !placed.get(part + 1).equals(placed.get(part))) {
                runs.add(new LayerRange(first, part));
                first = part + 1;
            }
        }
        CutCosts costs = question.cuts().withPositions(Math.min(question.cuts().positions(), ContextLengths.USUAL));
        var planner = new SparePlanner(new ModelParts(ranges, question.partBytes(), costs, question.privacy()), runs);
        List<Member> idle = question.candidates().stream()
                .filter(node -> node.pinned() == null && placed.stream().noneMatch(nodes -> nodes.contains(node.id())))
                .map(node -> new Member(
                        node.id(),
                        node.memoryBytes(),
                        null,
                        Set.of(),
                        runs.stream()
                                .filter(run -> planner.parts.within(run).allMatch(node.held()::contains))
                                .collect(Collectors.toSet()),
                        ""))
                .toList();
        var holders = new ShardHolders(
                runs.stream().map(run -> placed.get(run.first())).toList());
        var reserves = new ArrayList<LayerRange>();
        // Each node first gets one run, so that it can replace one node as a whole.
        for (int most : new int[] {1, Integer.MAX_VALUE}) {
            for (Member node : idle) {
                List<Holding> next = most == 1 || holders.holdsAny(node.id())
                        ? planner.missing(holders, reserves, List.of(node), Set.of(), Integer.MAX_VALUE)
                        : List.of();
                for (Holding spare : next.subList(0, Math.min(most, next.size()))) {
                    planner.parts
                            .within(spare.layers())
                            .forEach(part -> placed.get(part).add(node.id()));
                    if (runs.contains(spare.layers())) {
                        holders = holders.with(runs.indexOf(spare.layers()), node.id());
                    } else {
                        reserves.add(spare.layers());
                    }
                }
            }
        }
    }

    /**
     * The spares and reserves that are still missing.
     *
     * @param holders of each stage, with those that are still loading it
     * @param reserves that other nodes hold
     * @param nodes without a reserve, the preferred ones first
     * @param failed what could not be loaded
     * @param copies so many nodes are enough for a stage, with the one that computes it
     */
    public List<Holding> missing(
            ShardHolders holders,
            Collection<LayerRange> reserves,
            List<Member> nodes,
            Set<Holding> failed,
            int copies) {
        if (holders.holders().stream().allMatch(each -> each.size() >= copies)) {
            return List.of();
        }
        var next = new ArrayList<Holding>();
        List<Long> sizes = cut.stream().map(parts::memory).toList();
        List<PlacementPlanner.Candidate> candidates =
                nodes.stream().map(this::candidate).toList();
        Set<ShardHolders.Spare> barred = failed.stream()
                .filter(holding -> cut.contains(holding.layers()))
                .map(holding -> new ShardHolders.Spare(holding.node(), cut.indexOf(holding.layers())))
                .collect(Collectors.toSet());
        Privacy privacy = parts.privacyOf(cut);
        ShardHolders planned = holders;
        while (planned.nextSpare(sizes, candidates, barred, privacy) instanceof ShardHolders.Spare spare
                && planned.holders().get(spare.shard()).size() < copies) {
            planned = planned.with(spare.shard(), spare.node());
            next.add(new Holding(spare.node(), cut.get(spare.shard())));
        }
        var bare = new BitSet();
        for (int stage = 0; stage < cut.size(); stage++) {
            if (planned.holders().get(stage).size() < 2) {
                parts.within(cut.get(stage)).forEach(bare::set);
            }
        }
        reserves.forEach(layers -> parts.within(layers).forEach(bare::clear));
        for (Member node : nodes) {
            if (node.pinned() == null
                    && !planned.holdsAny(node.id())
                    && reserve(node, bare) instanceof Holding reserve
                    && !failed.contains(reserve)) {
                parts.within(reserve.layers()).forEach(bare::clear);
                next.add(reserve);
            }
        }
        return next;
    }

    private PlacementPlanner.Candidate candidate(Member node) {
        Set<Integer> held = IntStream.range(0, cut.size())
                .filter(stage -> node.has(cut.get(stage)))
                .boxed()
                .collect(Collectors.toSet());
        return new PlacementPlanner.Candidate(node.id(), node.memoryBytes(), held, node.pinned());
    }

    /** The first run of parts that have no spare, as far as it fits. */
    private @Nullable Holding reserve(Member node, BitSet bare) {
        int first = bare.stream()
                .filter(part ->
                        parts.privacy().allows(node.id(), part) && parts.memory(part, part) <= node.memoryBytes())
                .findFirst()
                .orElse(-1);
        if (first < 0) {
            return null;
        }
        // A stage cannot span shard files, and a cut that is as fine as the parts is one of files.
        int most = cut.size() == parts.ranges().size() ? first : parts.ranges().size() - 1;
        int last = first;
        while (last < most
                && bare.get(last + 1)
                && parts.privacy().allows(node.id(), last + 1)
                && parts.memory(first, last + 1) <= node.memoryBytes()) {
            last++;
        }
        return new Holding(node.id(), parts.layers(first, last));
    }
}
