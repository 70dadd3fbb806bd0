package shoal.core.group;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.ToDoubleBiFunction;
import shoal.codec.base.NodeId;
import shoal.core.placement.LinkTimes;
import shoal.core.placement.PlacementPlanner;
import shoal.core.placement.Privacy;

/**
 * A placed pipeline, and the nodes that could help with its stages.
 *
 * @param stages in the order in which a token passes them
 * @param nodes the stages' leaders among them
 * @param privacy its parts are the stages
 * @param sequences how many run at once, or {@link PlacementPlanner#MANY}
 * @param forced whether all that can help do so, even where that is slower
 */
public record GroupQuestion(
        List<Stage> stages, Map<NodeId, Node> nodes, Network network, Privacy privacy, int sequences, boolean forced) {
    /** With fewer weights between two exchanges, a stage's measured time is mostly overhead, which no helper takes away. */
    private static final long LEAST_BYTES_PER_EXCHANGE = 1 << 20;

    public record Stage(NodeId leader, StageWork work) {
        boolean isTiny() {
            return work.readBytes()
                    < (double) LEAST_BYTES_PER_EXCHANGE * work.exchanges().count();
        }
    }

    /**
     * @param bytesPerSecond its speed, as {@link StageWork#tokenBytes} in a second
     * @param cannotLead why its own stages get no helpers; empty if they may
     * @param cannotHelp why it helps with no stage; empty if it may
     */
    public record Node(
            double bytesPerSecond, long memoryBytes, Host host, int threads, String cannotLead, String cannotHelp) {}

    /** A machine, on which several nodes may run. */
    public record Host(String name, int cores) {}

    /**
     * @param ways as they are, and not rounded to a local network's
     * @param unlinked pairs of nodes that have failed to connect, with the reason
     */
    public record Network(
            NodeId coordinator,
            LinkTimes ways,
            ToDoubleBiFunction<NodeId, NodeId> bitsPerSecond,
            Map<Set<NodeId>, String> unlinked) {
        /** What is assumed between two machines whose link is not measured, and whose adapters tell no speed. */
        public static final double USUAL_BITS_PER_SECOND = 1e9;

        /** What is assumed within one machine. */
        public static final double LOOPBACK_BITS_PER_SECOND = 20e9;
    }

    public GroupQuestion {
        stages = List.copyOf(stages);
        nodes = Map.copyOf(nodes);
    }

    GroupQuestion withFastestLinks() {
        var fastest = new Network(
                network.coordinator(), network.ways(), (_, _) -> Network.LOOPBACK_BITS_PER_SECOND, network.unlinked());
        return new GroupQuestion(stages, nodes, fastest, privacy, sequences, forced);
    }

    GroupQuestion forOneSequence() {
        return new GroupQuestion(stages, nodes, network, privacy, 1, forced);
    }

    Node node(NodeId id) {
        return Objects.requireNonNull(nodes.get(id), "a stage's node is not among the nodes");
    }

    /** Why a stage gets no helpers; empty if it may. */
    String obstacle(int stage) {
        return !forced && stages.get(stage).isTiny()
                ? "its layers are too small to share"
                : node(stages.get(stage).leader()).cannotLead();
    }

    /** Why a node cannot join these members of a stage's group; empty if it can. */
    String obstacle(int stage, List<NodeId> members, NodeId helper) {
        Node node = node(helper);
        if (!node.cannotHelp().isEmpty()) {
            return node.cannotHelp();
        } else if (!privacy.allows(helper, stage)) {
            return "the layers are private";
        } else if (forced) {
            return "";
        }
        int threads = node.threads();
        for (NodeId member : members) {
            String unlinked = network.unlinked().get(Set.of(member, helper));
            if (unlinked != null) {
                return unlinked;
            } else if (network.ways().nanos(member, helper) >= LinkTimes.FAR_NANOS) {
                return "it is not on the same local network";
            }
            threads += node(member).host().equals(node.host()) ? node(member).threads() : 0;
        }
        return threads > Math.max(node.threads(), node.host().cores())
                ? "it shares its machine's cores with another node; give each fewer compute.threads"
                : "";
    }
}
