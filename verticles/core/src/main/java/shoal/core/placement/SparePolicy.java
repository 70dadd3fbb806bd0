package shoal.core.placement;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/**
 * The part of a model's plan that says what the nodes beside the primary hold: the stages of the {@link Layout}'s replicas, and spares on
 * the nodes that are left. It changes nothing, and is quick enough to be asked after each event, since a failover cannot wait for a search.
 *
 * @param nodes those that work
 * @param copies of each stage that a large swarm wants, with the one that computes it. In a small swarm each node is a spare
 */
record SparePolicy(Layout layout, LayerInventory inventory, List<Node> nodes, boolean isLarge, int copies) {
    /** An idle node takes the place of a spare if it is so many times as fast. */
    private static final double CLEARLY_FASTER = 1.05;

    enum Role {
        PRIMARY,
        REPLICA,
        IDLE
    }

    /**
     * @param speed by its probes, since only these compare idle nodes too
     * @param kind one node of each kind gets layers, so that its speed becomes known
     */
    record Node(Member member, Role role, double speed, String kind) {
        NodeId id() {
            return member.id();
        }
    }

    /** Transfers go first to what shortens a failover, so the replicas with other cuts wait for the primary's spares. */
    List<Holding> missingStages(Predicate<NodeId> mayLoad) {
        Set<NodeId> ready = nodes.stream()
                .filter(node -> node.role == Role.REPLICA && node.member.memoryBytes() > 0)
                .map(Node::id)
                .filter(mayLoad)
                .collect(Collectors.toSet());
        var next = new ArrayList<Holding>();
        boolean sparesComeFirst = inventory.isMakingSpares();
        for (Holding stage : layout.holdings()) {
            boolean isSpare = inventory.cut().contains(stage.layers());
            if (ready.contains(stage.node()) && (isSpare || !sparesComeFirst) && inventory.lacks(stage)) {
                next.add(stage);
                sparesComeFirst |= isSpare;
            }
        }
        return next;
    }

    /** @param isPaused whether only the first spares may be loaded for now */
    List<Holding> missingSpares(Predicate<NodeId> mayLoad, boolean isPaused) {
        List<Node> free = nodes.stream()
                .filter(node -> node.role != Role.REPLICA && mayLoad.test(node.id()))
                .sorted(Comparator.comparingDouble(node -> -node.speed))
                .toList();
        var next = new ArrayList<Holding>();
        if (isPaused || !isLarge) {
            return missing(next, free.stream(), isPaused ? ReplicationFactor.AT_ONCE : Integer.MAX_VALUE, _ -> true);
        }
        Predicate<NodeId> isFast = fastEnough();
        next.addAll(missing(
                next,
                free.stream().filter(node -> isFast.test(node.id()) && inventory.keepsBits(node.id())),
                copies,
                isFast));
        next.addAll(missing(next, free.stream(), copies, _ -> true));
        Set<String> measured = kindsOf(inventory.planned(next)::holdsAny);
        next.addAll(missing(
                next,
                free.stream()
                        .filter(node -> node.member.pinned() != null
                                || node.member.memoryBytes() > 0 && measured.add(node.kind)),
                Integer.MAX_VALUE,
                _ -> true));
        return next;
    }

    /** @param counts which of the present spares count */
    private List<Holding> missing(List<Holding> chosen, Stream<Node> among, int enough, Predicate<NodeId> counts) {
        Map<NodeId, LayerRange> reserves = inventory.reserves(chosen);
        return inventory
                .sparePlanner()
                .missing(
                        new ShardHolders(inventory.planned(chosen).holders().stream()
                                .map(all -> all.stream().filter(counts).toList())
                                .toList()),
                        reserves.values(),
                        among.map(Node::member)
                                .filter(node -> !reserves.containsKey(node.id()))
                                .sorted(Comparator.comparing(node -> !inventory.keepsBits(node.id())))
                                .toList(),
                        inventory.failed(),
                        enough);
    }

    /** The spares of a large swarm that neither safety nor the demand calls for. */
    List<Holding> surplus(Function<NodeId, List<Holding>> holdings) {
        Predicate<NodeId> isFast = fastEnough();
        Set<NodeId> needed = inventory.standing().holders().stream()
                .flatMap(holders -> holders.stream()
                        .sorted(Comparator.comparing((NodeId node) -> !inventory.keepsBits(node))
                                .thenComparing(node -> !isFast.test(node)))
                        .limit(copies))
                .collect(Collectors.toSet());
        Set<String> measured = kindsOf(needed::contains);
        var surplus = new ArrayList<Holding>();
        for (Node node : nodes) {
            List<Holding> spares = holdings.apply(node.id()).stream()
                    .filter(each -> inventory.cut().contains(each.layers()))
                    .toList();
            if (node.member.pinned() == null
                    && node.role != Role.REPLICA
                    && !needed.contains(node.id())
                    && !(spares.stream().anyMatch(inventory::holds) && measured.add(node.kind))) {
                surplus.addAll(spares);
            }
        }
        return surplus;
    }

    private Set<String> kindsOf(Predicate<NodeId> some) {
        return nodes.stream()
                .filter(node -> some.test(node.id()))
                .map(Node::kind)
                .collect(Collectors.toCollection(HashSet::new));
    }

    /** The nodes that are about as fast as the best that a large swarm could have as its few spares. */
    private Predicate<NodeId> fastEnough() {
        long computing =
                nodes.stream().filter(node -> node.role == Role.PRIMARY).count();
        double least = nodes.stream()
                .filter(node ->
                        node.member.memoryBytes() > 0 && node.role != Role.PRIMARY && inventory.keepsBits(node.id()))
                .map(Node::speed)
                .sorted(Comparator.reverseOrder())
                .limit((copies - 1L) * computing)
                .reduce((_, slower) -> slower)
                .orElse(0.0);
        return nodes.stream()
                .filter(node -> node.role == Role.PRIMARY || CLEARLY_FASTER * node.speed >= least)
                .map(Node::id)
                .collect(Collectors.toSet())::contains;
    }
}
