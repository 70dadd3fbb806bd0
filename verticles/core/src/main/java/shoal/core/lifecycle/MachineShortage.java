package shoal.core.lifecycle;

import java.util.Collection;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/** A coordinator's word that the nodes which work cannot hold its model. */
public record MachineShortage(List<NodeId> working) {
    /** Null unless it is stuck for that cause. */
    public static @Nullable MachineShortage of(Runner.State state, boolean waitsForNodes, Collection<NodeId> working) {
        return state == Runner.State.STUCK && waitsForNodes
                ? new MachineShortage(working.stream().sorted().toList())
                : null;
    }
}
