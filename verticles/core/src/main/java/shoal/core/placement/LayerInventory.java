package shoal.core.placement;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.stream.Stream;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/** The inventory of loaded layers: which nodes have which, which are being loaded, and how the primary is cut now. */
final class LayerInventory {
    private ModelParts parts;

    /** A spare needs no more room than this. One with a shorter context than its stage is better than none. */
    private final int spareContext;

    /** Of each range's nodes, the first one computes it if it is in the cut. */
    private final Map<LayerRange, List<NodeId>> ready = new HashMap<>();

    private final Set<Holding> making = new LinkedHashSet<>();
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

    ShardHolders standing() {
        return standing(cut);
    }

    /** Spares that keep an answer's bits come before the others, so they get the KV backups, and take over first. */
    ShardHolders standing(List<LayerRange> ranges) {
        return new ShardHolders(ranges.stream()
                .map(layers -> ready.getOrDefault(layers, List.of()).stream()
                        .sorted(Comparator.comparing(node -> !keepsBits(node, layers)))
                        .toList())
                .toList());
    }

    /** Whether a node gives the bits of one of the stages. */
    boolean keepsBits(NodeId node) {
        return cut.stream().anyMatch(layers -> keepsBits(node, layers));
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

    boolean hasFailed(NodeId node) {
        return failed.stream().anyMatch(each -> each.node().equals(node));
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

    /** Whether a spare of the primary is being loaded. */
    boolean isMakingSpares() {
        return making.stream().anyMatch(each -> cut.contains(each.layers()));
    }

    /** A node that joins a pipeline holds no reserve any more. */
    void dropReserve(NodeId node) {
        reserves.remove(node);
    }

    boolean isMaking() {
        return !making.isEmpty();
    }

    /** Whether a holding is not there, not on its way, and has not failed. */
    boolean lacks(Holding holding) {
        return !holds(holding) && !failed.contains(holding) && !making.contains(holding);
    }

    /** Counts a replica's stage as being loaded. */
    void beginStage(Holding stage) {
        making.add(stage);
    }

    /** Counts spares and reserves as being loaded. */
    void beginSpares(List<Holding> spares) {
        reserves.putAll(reserves(spares));
        making.addAll(spares);
    }

    /** Each node's reserve, if these spares and reserves were loaded too. */
    Map<NodeId, LayerRange> reserves(List<Holding> further) {
        var all = new HashMap<>(reserves);
        further.stream()
                .filter(each -> !cut.contains(each.layers()))
                .forEach(each -> all.put(each.node(), each.layers()));
        return all;
    }

    Set<Holding> failed() {
        return Collections.unmodifiableSet(failed);
    }

    SparePlanner sparePlanner() {
        return new SparePlanner(parts.withContext(Math.min(context(), spareContext)), cut);
    }

    /** Returns the holdings as they will be once all spares have loaded. */
    ShardHolders planned() {
        return planned(List.of());
    }

    /** The same, with further spares. */
    ShardHolders planned(List<Holding> further) {
        ShardHolders planned = standing();
        for (Holding spare :
                Stream.concat(making.stream(), further.stream()).distinct().toList()) {
            if (cut.contains(spare.layers())) {
                planned = planned.with(cut.indexOf(spare.layers()), spare.node());
            }
        }
        return planned;
    }
}
