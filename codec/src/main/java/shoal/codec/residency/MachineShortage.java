package shoal.codec.residency;

import java.util.Collection;
import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/**
 * A coordinator's word that the nodes which work cannot hold its model. It travels as {@link Runner#candidates}:
 * first the coordinator, then those nodes. Older versions read that list only of a coordinator that is ready.
 */
public record MachineShortage(List<NodeId> working) {
    /** Null unless it is stuck for that cause. */
    public static @Nullable MachineShortage of(Runner runner) {
        List<NodeId> told = runner.candidates();
        return runner.state() == Runner.State.STUCK && !told.isEmpty()
                ? new MachineShortage(told.subList(1, told.size()))
                : null;
    }

    /** The candidates of a coordinator in this state. */
    public static List<NodeId> toList(
            NodeId self, Runner.State state, boolean waitsForNodes, Collection<NodeId> working) {
        return state == Runner.State.STUCK && waitsForNodes
                ? Stream.concat(Stream.of(self), working.stream().sorted()).toList()
                : List.of();
    }
}
