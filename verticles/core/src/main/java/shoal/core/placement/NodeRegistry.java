package shoal.core.placement;

import java.time.Duration;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BiPredicate;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.member.ControlPlane;

/** The nodes that a coordinator knows, which of them are draining, and which layers they have in memory. */
final class NodeRegistry {
    private final Map<NodeId, Member> members = new LinkedHashMap<>();
    private final Map<NodeId, Set<LayerRange>> loaded = new HashMap<>();
    private final Set<NodeId> leaving = new LinkedHashSet<>();

    /** The machines of a room that is switched on come within this time of each other. */
    private static final long ARRIVAL_GAP_NANOS = Duration.ofSeconds(5).toNanos();

    private static final long LONGEST_ARRIVAL_NANOS = Duration.ofSeconds(45).toNanos();

    /** Nodes of one kind are taken to be equally fast until they are measured. */
    Function<NodeId, String> kinds = _ -> "";

    /** Whether two nodes give the same bits. */
    BiPredicate<NodeId, NodeId> computeAlike = (_, _) -> true;

    /** Whether a replica has requests on a node, or still hands them over. */
    Predicate<NodeId> runsReplica = _ -> false;

    final NodeSpeeds speeds = new NodeSpeeds();

    boolean hasLargeRoster;

    private long arrivingSinceNanos;
    private long arrivingUntilNanos = Long.MIN_VALUE;

    boolean isLarge() {
        return hasLargeRoster || ControlPlane.isLarge(members.size());
    }

    int size() {
        return members.size();
    }

    /** A new node has come. */
    void arrived(long nowNanos) {
        arrivingSinceNanos = nowNanos < arrivingUntilNanos ? arrivingSinceNanos : nowNanos;
        arrivingUntilNanos = nowNanos + ARRIVAL_GAP_NANOS;
    }

    /** Whether more nodes are likely to come in a moment, which would outdate any plan. */
    boolean isGrowing(long nowNanos) {
        return isLarge() && nowNanos < arrivingUntilNanos && nowNanos - arrivingSinceNanos < LONGEST_ARRIVAL_NANOS;
    }

    void put(Member node) {
        members.put(node.id(), node);
        loaded.put(node.id(), new TreeSet<>(node.loaded()));
    }

    void remove(NodeId node) {
        members.remove(node);
        loaded.remove(node);
        leaving.remove(node);
    }

    boolean has(NodeId node) {
        return members.containsKey(node);
    }

    boolean hasAll(List<NodeId> nodes) {
        return members.keySet().containsAll(nodes);
    }

    void leaves(NodeId node, boolean wantsTo) {
        if (wantsTo && has(node)) {
            leaving.add(node);
        } else {
            leaving.remove(node);
        }
    }

    /** Those that want to leave or to rest. */
    Set<NodeId> leaving() {
        return new LinkedHashSet<>(leaving);
    }

    /** Those that take work now. */
    List<Member> working() {
        return members.values().stream()
                .filter(node -> node.unfit().isEmpty() && !leaving.contains(node.id()))
                .toList();
    }

    List<NodeId> ids() {
        return members.keySet().stream().sorted().toList();
    }

    /** The set itself, which loads and unloads keep up to date between a node's reports. */
    Set<LayerRange> loaded(NodeId node) {
        return loaded.getOrDefault(node, new TreeSet<>());
    }

    List<Holding> holdings(NodeId node) {
        return loaded(node).stream().map(layers -> new Holding(node, layers)).toList();
    }

    long memoryBytes(NodeId node) {
        Member known = members.get(node);
        return known == null ? 0 : known.memoryBytes();
    }

    /** Names the nodes that cannot compute the model, as the end of a sentence. */
    String unfit() {
        return members.values().stream()
                .filter(node -> !node.unfit().isEmpty())
                .map(node -> "; " + node.unfit())
                .collect(Collectors.joining());
    }

    /** Whether a node of this route wants to leave. */
    boolean isLeaving(PipelineRoute way) {
        return leaving().stream().anyMatch(way::runsOn);
    }
}
