package shoal.verticles.quic;

import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Right;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.peer.Admission;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.peer.Reach;

/** Decides what a peer may do by what it has proven: the cluster's secret, a membership, or that it runs on this machine. */
final class Gate {
    private static final Pass FULL = new Pass(Right.COORDINATE, true);
    private static final Pass GUEST = new Pass(Right.GUEST, false);

    private final NodeId self;
    private final QuicEndpoint.Settings settings;

    record Pass(Right right, boolean trusted) {}

    Gate(NodeId self, QuicEndpoint.Settings settings) {
        this.self = self;
        this.settings = settings;
    }

    /**
     * @param guest whether a peer that proves nothing is let in without rights
     * @throws PeerRefusedException with {@link ErrorCode#SECRET} if the peer lacks the secret, or with what else it lacks
     */
    Pass judge(NodeId peer, QuicPeer.Said said, Endpoint remote, boolean guest) {
        try {
            return judge(peer, said, remote);
        } catch (PeerRefusedException refused) {
            if (guest) {
                return GUEST;
            }
            throw refused;
        }
    }

    private Pass judge(NodeId peer, QuicPeer.Said said, Endpoint remote) {
        Admission admission = settings.admission();
        ByteBuffer membership = said.introduction().membership();
        if (provenBy(said.secretProof(), peer) != null || admission != null && peer.equals(self)) {
            return FULL;
        }
        if (admission != null && membership.hasRemaining()) {
            return new Pass(admission.judge(peer, membership), true);
        }
        if (settings.secret() != null) {
            throw new PeerRefusedException(
                    ErrorCode.SECRET,
                    "the cluster's secret is missing or another one. Set cluster.secretFile, or pass --secret-file, with a copy of the cluster's file.");
        }
        if (Reach.isLoopback(remote)) {
            return FULL;
        }
        if (admission != null) {
            throw new PeerRefusedException(
                    ErrorCode.NOT_ALLOWED,
                    "this swarm takes members only. Ask its owner for an invitation, and type: shoal join CODE");
        }
        return new Pass(Right.COORDINATE, false);
    }

    /** The reading of our secret that the peer has proven to know, or null. */
    @Nullable ClusterSecret provenBy(Hash256 proof, NodeId peer) {
        ClusterSecret secret = settings.secret();
        return secret == null
                ? null
                : secret.readings().stream()
                        .filter(reading -> reading.isProof(proof, peer, self))
                        .findFirst()
                        .orElse(null);
    }
}
