package shoal.verticles.membership;

import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.verticles.peer.PeerConnection;

/** The machine at the other end of an exchange of records. What it is told, and what it is believed, depends on its right. */
record ExchangePeer(NodeId id, Right right) {
    static ExchangePeer of(PeerConnection peer) {
        return new ExchangePeer(peer.id(), peer.right());
    }
}
