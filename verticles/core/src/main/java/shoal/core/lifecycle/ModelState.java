package shoal.core.lifecycle;

import java.time.Duration;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/**
 * A model that is in memory or is waited for, as people are told.
 *
 * @param reason why requests wait; empty if they do not
 * @param expiresIn null if it stays
 * @param nodes those that compute it, replicas included
 * @param replicas those of the nodes that compute only for a replica
 * @param advances whether a coordinator is loading it, and has met no trouble
 */
public record ModelState(
        String file,
        Phase phase,
        String reason,
        @Nullable Duration expiresIn,
        int running,
        List<NodeId> nodes,
        List<NodeId> replicas,
        boolean advances) {
    public ModelState(
            String file,
            Phase phase,
            String reason,
            @Nullable Duration expiresIn,
            int running,
            List<NodeId> nodes,
            List<NodeId> replicas) {
        this(file, phase, reason, expiresIn, running, nodes, replicas, false);
    }

    public enum Phase {
        WAITING,
        LOADING,
        LOADED,
        LEAVING
    }
}
