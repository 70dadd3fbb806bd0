package shoal.verticles.peer;

import java.nio.ByteBuffer;
import shoal.codec.base.NodeId;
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

    /** The one role that it names to peers, and in the DHT. */
    default Role role(Role configured) {
        return configured;
    }

    /** As {@link shoal.codec.wire.PeerInfo#machineRight}. */
    default Right machineRight() {
        return Right.GUEST;
    }

    default boolean isRendezvous() {
        return false;
    }
}
