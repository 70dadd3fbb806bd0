package shoal.verticles.peer;

import java.nio.ByteBuffer;
import java.util.List;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;

/** Decides by a peer's membership what it may do. It is called on the transport's event loop, so it must not block. */
public interface PeerAuthorizer {
    /** What this process shows in its hello and welcome. */
    ByteBuffer membership();

    /**
     * @param membership what the peer showed; not empty
     * @throws PeerRefusedException if it is not valid for this id in this swarm
     */
    Right judge(NodeId peer, ByteBuffer membership);

    /** The role that it names to peers, of which the older ones know no more than one. */
    default Role role(Role configured) {
        return configured;
    }

    /** What it announces of its other roles. */
    default List<Feature> features() {
        return List.of();
    }
}
