package shoal.codec.internal.placement;

import shoal.codec.pipeline.PlacementPlanner;
import shoal.codec.pipeline.Way;
import shoal.codec.pipeline.Member;
import shoal.codec.pipeline.Privacy;
import shoal.codec.pipeline.CutCosts;
import shoal.codec.pipeline.ModelParts;
import shoal.codec.pipeline.Standing;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/**
 * The inventory of loaded layers: which nodes have which, how the model is cut now, and what idle nodes should load. Such
 * a node is a spare for whole shards of the cut. If it is too small for any, it holds a <em>reserve</em>: as many
 * layers as fit, of those that have no spare. Several reserves can replace a large node together, and a node's speed is
 * measured only once it has layers.
 */
final class LayerInventory {
    /** Layers on a node. */
    record Holding(NodeId node, LayerRange layers) {
        boolean overlaps(Holding other) {
            return node.equals(other.node)
                    && layers.first() <= other.layers.last()
                    && other.layers.first() <= layers.last();
        }
    }

    private ModelParts parts;

    /** A spare needs no more room than this. One with a shorter context than its stage is better than none. */
    private final int spareContext;

    /** Of each range's nodes, the first one computes it if it is in the cut. */
    private final Map<LayerRange, List<NodeId>> ready = new HashMap<>();

    private final Set<Holding> making = new HashSet<>();
    private final Set<Holding> failed = new HashSet<>();
    private final Map<NodeId, LayerRange> reserves = new HashMap<>();
    /** The node that has computed each range last. It may be gone. */
    private final Map<LayerRange, NodeId> lastStages = new HashMap<>();

    private final BiPredicate<NodeId, NodeId> computeAlike;
    private List<LayerRange> cut;

    /** @param computeAlike whether two nodes give the same bits */
    LayerInventory(ModelParts parts, List<LayerRange> cut, BiPredicate<NodeId, NodeId> computeAlike) {
        this.computeAlike = computeAlike;
        this.parts = parts;
        spareContext = context();
        this.cut = cut;
    }

    List<LayerRange> cut() {
        return cut;
    }

    /** Reserves are chosen anew for another cut. */
    void cutAs(List<LayerRange> ranges) {
        if (!ranges.equals(cut)) {
            cut = ranges;
            reserves.clear();
        }
    }

    Standing standing() {
        return standing(cut);
    }

    /** Spares that keep an answer's bits come before the others, so they get the KV backups, and take over first. */
    Standing standing(List<LayerRange> ranges) {
        return new Standing(ranges.stream()
                .map(layers -> ready.getOrDefault(layers, List.of()).stream()
                        .sorted(Comparator.comparing(node -> !keepsBits(node, layers)))
                        .toList())
                .toList());
    }

    private boolean keepsBits(NodeId node, LayerRange layers) {
        return !(lastStages.get(layers) instanceof NodeId stage)
                || stage.equals(node)
                || computeAlike.test(stage, node);
    }

    boolean isEmpty() {
        return ready.values().stream().allMatch(List::isEmpty);
    }

    List<Holding> of(NodeId node) {
        return ready.keySet().stream()
                .sorted()
                .map(layers -> new Holding(node, layers))
                .filter(this::holds)
                .toList();
    }

    boolean holds(Holding holding) {
        return ready.getOrDefault(holding.layers(), List.of()).contains(holding.node());
    }

    /** The weights, and the memory of one sequence. */
    long memory(Holding holding, int positions) {
        return parts.withContext(positions).memory(holding.layers());
    }

    long weights(Holding holding) {
        return parts.weights(holding.layers());
    }

    /** From now on, each holding needs room for so many positions. */
    void countContext(int positions) {
        parts = parts.withContext(positions);
    }

    /** The longest sequence, up to so many positions, that a node with this memory holds in these stages. */
    int longestContext(Stream<Holding> stages, long memoryBytes, int most) {
        return parts.withContext(most)
                .longestContext(stages.map(Holding::layers).toList(), memoryBytes);
    }

    /** As {@link CutCosts#positions}. */
    int context() {
        return parts.cuts().positions();
    }

    boolean allows(Holding holding) {
        return parts.allows(holding.node(), holding.layers());
    }

    /** A placement that another coordinator made may break this one's privacy, so each holding is checked here. */
    void add(Holding holding) {
        if (allows(holding) && !holds(holding)) {
            ready.computeIfAbsent(holding.layers(), _ -> new ArrayList<>()).add(holding.node());
        }
    }

    void remove(Holding holding) {
        ready.getOrDefault(holding.layers(), new ArrayList<>()).remove(holding.node());
        reserves.remove(holding.node(), holding.layers());
    }

    /** Removes a node, both as a stage and as a spare. */
    void without(NodeId node) {
        ready.values().forEach(nodes -> nodes.remove(node));
        making.removeIf(holding -> holding.node().equals(node));
        reserves.remove(node);
    }

    void clear() {
        ready.clear();
        reserves.clear();
    }

    /** Makes these nodes the stages of the cut. */
    void computedBy(List<NodeId> nodes) {
        lastStages.clear();
        for (int shard = 0; shard < cut.size(); shard++) {
            lastStages.put(cut.get(shard), nodes.get(shard));
            List<NodeId> holders = ready.getOrDefault(cut.get(shard), new ArrayList<>());
            if (holders.remove(nodes.get(shard))) {
                holders.addFirst(nodes.get(shard));
            }
            reserves.remove(nodes.get(shard));
        }
    }

    boolean isWanted(Holding holding) {
        return cut.contains(holding.layers()) || holding.layers().equals(reserves.get(holding.node()));
    }

    /** Allows failed loads to be tried again. */
    void forgiveFailures() {
        failed.clear();
    }

    /** Records that a spare or reserve has loaded, or failed to. */
    void made(Holding holding, boolean succeeded) {
        making.remove(holding);
        if (!succeeded) {
            failed.add(holding);
            reserves.remove(holding.node(), holding.layers());
        }
    }

    boolean isMaking() {
        return !making.isEmpty();
    }

    /**
     * Chooses the spares and reserves that are still missing. They count as being made from now on.
     *
     * @param copies so many nodes are enough for a shard, with the one that computes it
     */
    List<Holding> nextSpares(List<Member> working, int copies) {
        if (planned().holders().stream().allMatch(nodes -> nodes.size() >= copies)) {
            return List.of();
        }
        var next = new ArrayList<Holding>();
        List<Long> sizes = cut.stream().map(spareParts()::memory).toList();
        List<PlacementPlanner.Candidate> candidates = working.stream()
                .filter(node -> !reserves.containsKey(node.id()))
                .sorted(Comparator.comparing(node -> cut.stream().noneMatch(layers -> keepsBits(node.id(), layers))))
                .map(this::candidate)
                .toList();
        Set<Standing.Spare> barred = inCut(failed);
        Privacy privacy = parts.privacyOf(cut);
        Standing planned = planned();
        for (Standing.Spare spare = planned.nextSpare(sizes, candidates, barred, privacy);
                spare != null && planned.holders().get(spare.shard()).size() < copies;
                spare = planned.nextSpare(sizes, candidates, barred, privacy)) {
            planned = planned.with(spare.shard(), spare.node());
            next.add(new Holding(spare.node(), cut.get(spare.shard())));
        }
        for (Member node : working) {
            if (node.pinned() == null && !planned.holdsAny(node.id()) && !reserves.containsKey(node.id())) {
                Holding reserve = reserve(node, planned);
                if (reserve != null && !failed.contains(reserve)) {
                    reserves.put(node.id(), reserve.layers());
                    next.add(reserve);
                }
            }
        }
        making.addAll(next);
        return next;
    }

    private ModelParts spareParts() {
        return parts.withContext(Math.min(context(), spareContext));
    }

    /** Returns the holdings as they will be once all spares have loaded. */
    Standing planned() {
        Standing planned = standing();
        for (Standing.Spare spare : inCut(making)) {
            planned = planned.with(spare.shard(), spare.node());
        }
        return planned;
    }

    private Set<Standing.Spare> inCut(Set<Holding> holdings) {
        return holdings.stream()
                .filter(holding -> cut.contains(holding.layers()))
                .map(holding -> new Standing.Spare(holding.node(), cut.indexOf(holding.layers())))
                .collect(Collectors.toSet());
    }

    private PlacementPlanner.Candidate candidate(Member node) {
        Set<Integer> held = IntStream.range(0, cut.size())
                .filter(shard -> node.has(cut.get(shard)))
                .boxed()
                .collect(Collectors.toSet());
        return new PlacementPlanner.Candidate(node.id(), node.memoryBytes(), held, node.pinned());
    }

    /** The first run of layers that only their computing node has, as far as it fits. */
    private @Nullable Holding reserve(Member node, Standing planned) {
        var bare = new BitSet();
        for (int shard = 0; shard < cut.size(); shard++) {
            if (planned.holders().get(shard).size() < 2) {
                parts.within(cut.get(shard))
                        .filter(part -> parts.privacy().allows(node.id(), part))
                        .forEach(bare::set);
            }
        }
        reserves.values().forEach(layers -> parts.within(layers).forEach(bare::clear));
        int first = bare.stream()
                .filter(part -> spareParts().memory(part, part) <= node.memoryBytes())
                .findFirst()
                .orElse(-1);
        if (first < 0) {
            return null;
        }
        // A stage cannot span shard files, and a cut that is as fine as the parts is one of files.
        int most = cut.size() == parts.ranges().size() ? first : parts.ranges().size() - 1;
        int last = first;
        while (last < most && bare.get(last + 1) && spareParts().memory(first, last + 1) <= node.memoryBytes()) {
            last++;
        }
        return new Holding(node.id(), parts.layers(first, last));
    }

    static List<Holding> stagesOf(Way way) {
        return stagesOf(way.cut(), way.nodes());
    }

    static List<Holding> stagesOf(List<LayerRange> cut, List<NodeId> nodes) {
        return IntStream.range(0, cut.size())
                .mapToObj(shard -> new Holding(nodes.get(shard), cut.get(shard)))
                .toList();
    }
}
