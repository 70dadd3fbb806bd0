package shoal.core.placement;

import static shoal.codec.base.Bounds.requireRange;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/**
 * The nodes that have each shard's layers ready. A shard's first node computes it, and the others are spares. A shard
 * may have no node.
 *
 * @param holders the nodes of each shard, in the model's order
 */
public record ShardHolders(List<List<NodeId>> holders) {
    public ShardHolders {
        requireRange("shards", holders.size(), 1, Integer.MAX_VALUE);
        holders = holders.stream().map(List::copyOf).toList();
    }

    /** Returns the state in which no shard has a node. */
    public static ShardHolders none(int shards) {
        return new ShardHolders(java.util.Collections.nCopies(shards, List.of()));
    }

    /** Whether every shard has a node. */
    public boolean isWhole() {
        return holders.stream().noneMatch(List::isEmpty);
    }

    /**
     * Returns the node that computes each shard.
     *
     * @throws IllegalStateException if it isn't {@link #isWhole}
     */
    public List<NodeId> computing() {
        if (!isWhole()) {
            throw new IllegalStateException("a shard has no node");
        }
        return holders.stream().map(List::getFirst).toList();
    }

    public boolean holds(int shard, NodeId node) {
        return holders.get(shard).contains(node);
    }

    /** Whether a node has any shard ready. */
    public boolean holdsAny(NodeId node) {
        return holders.stream().anyMatch(nodes -> nodes.contains(node));
    }

    /**
     * Returns the possible neighbours of a shard's node: the holders of the shards before and after it, computing nodes
     * first.
     */
    public List<NodeId> besides(int shard) {
        var besides = new LinkedHashSet<NodeId>();
        int most = holders.stream().mapToInt(List::size).max().orElse(0);
        for (int rank = 0; rank < most; rank++) {
            for (int next : new int[] {shard - 1, shard + 1}) {
                if (next >= 0
                        && next < holders.size()
                        && rank < holders.get(next).size()) {
                    besides.add(holders.get(next).get(rank));
                }
            }
        }
        return List.copyOf(besides);
    }

    /** Adds a node as a spare for the shard. */
    public ShardHolders with(int shard, NodeId node) {
        return holds(shard, node) ? this : replaced(shard, appended(holders.get(shard), node));
    }

    /** Removes a node that is gone or takes no more work. */
    public ShardHolders without(NodeId gone) {
        return new ShardHolders(holders.stream()
                .map(nodes -> nodes.stream().filter(node -> !node.equals(gone)).toList())
                .toList());
    }

    /** Makes these nodes the stages, one for each shard. The previous stages become spares. */
    public ShardHolders computedBy(List<NodeId> computing) {
        requireRange("nodes", computing.size(), holders.size(), holders.size());
        var all = new ArrayList<List<NodeId>>();
        for (int shard = 0; shard < holders.size(); shard++) {
            NodeId first = computing.get(shard);
            var nodes = new ArrayList<NodeId>();
            nodes.add(first);
            holders.get(shard).stream().filter(node -> !node.equals(first)).forEach(nodes::add);
            all.add(nodes);
        }
        return new ShardHolders(all);
    }

    /**
     * Returns the routes through the ready nodes, best first: the current one, then those that replace one node, in
     * case a link between two healthy nodes is at fault. Each names one node per shard. The list is empty if a shard
     * has no node.
     */
    public List<List<NodeId>> ways() {
        if (!isWhole()) {
            return List.of();
        }
        List<NodeId> first = computing();
        var ways = new ArrayList<List<NodeId>>();
        ways.add(first);
        for (int shard = 0; shard < holders.size(); shard++) {
            for (NodeId other : holders.get(shard).subList(1, holders.get(shard).size())) {
                var way = new ArrayList<>(first);
                way.set(shard, other);
                ways.add(List.copyOf(way));
            }
        }
        return List.copyOf(ways);
    }

    /** Returns a route close to the current one that avoids these nodes, or null if there is none. */
    public @Nullable List<NodeId> computingWithout(Set<NodeId> spared) {
        var way = new ArrayList<NodeId>();
        for (List<NodeId> nodes : holders) {
            NodeId chosen = nodes.stream()
                    .filter(node -> !spared.contains(node))
                    .findFirst()
                    .orElse(null);
            if (chosen == null) {
                return null;
            }
            way.add(chosen);
        }
        return List.copyOf(way);
    }

    /** The shard that a node should load next as a spare. */
    public record Spare(NodeId node, int shard) {}

    /**
     * Returns the next spare to load, or null if there is none. Nodes that hold nothing get the least replicated shard.
     * Then nodes that compute nothing get shards without a spare. A shard on the node's disk is preferred.
     *
     * @param shardBytes the memory that each shard needs
     * @param nodes the nodes that take work
     * @param failed the spares that could not be loaded
     * @param privacy says which node may hold which shard
     */
    public @Nullable Spare nextSpare(
            List<Long> shardBytes, List<PlacementPlanner.Candidate> nodes, Set<Spare> failed, Privacy privacy) {
        requireRange("shards", shardBytes.size(), holders.size(), holders.size());
        var computing = new HashSet<NodeId>();
        holders.stream().filter(all -> !all.isEmpty()).forEach(all -> computing.add(all.getFirst()));
        Spare best = null;
        boolean isBestHeld = false;
        for (PlacementPlanner.Candidate node : nodes) {
            if (computing.contains(node.id())) {
                continue;
            }
            boolean idle = !holdsAny(node.id());
            long taken = 0;
            for (int shard = 0; shard < holders.size(); shard++) {
                taken += holds(shard, node.id()) ? shardBytes.get(shard) : 0;
            }
            for (int shard = 0; shard < holders.size(); shard++) {
                var spare = new Spare(node.id(), shard);
                boolean may = (node.pinned() == null || Objects.equals(node.pinned(), shard))
                        && !holds(shard, node.id())
                        && !failed.contains(spare)
                        && privacy.allows(node.id(), shard)
                        && shardBytes.get(shard) <= node.memoryBytes() - taken
                        && (idle || holders.get(shard).size() < 2);
                boolean isHeld = node.held().contains(shard);
                int byCopies = best == null
                        ? -1
                        : Integer.compare(
                                holders.get(shard).size(),
                                holders.get(best.shard()).size());
                if (may && (byCopies < 0 || byCopies == 0 && isHeld && !isBestHeld)) {
                    best = spare;
                    isBestHeld = isHeld;
                }
            }
        }
        return best;
    }

    private ShardHolders replaced(int shard, List<NodeId> nodes) {
        var all = new ArrayList<>(holders);
        all.set(shard, nodes);
        return new ShardHolders(all);
    }

    private static List<NodeId> appended(List<NodeId> nodes, NodeId node) {
        var more = new ArrayList<>(nodes);
        more.add(node);
        return more;
    }
}
