package shoal.verticles.quic;

import io.vertx.core.Future;
import io.vertx.core.internal.ContextInternal;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.peer.AddressScopes;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerRefusedException;

/** Decides what a peer may do by what it has proven: the cluster's secret, a membership, or the local secret of this machine's user. */
final class PeerAccessGate {
    static final Pass GUEST = new Pass(Right.GUEST, false, false);

    private final NodeId self;
    private final QuicEndpoint.Settings settings;

    record Pass(Right right, boolean trusted, boolean local) {}

    PeerAccessGate(NodeId self, QuicEndpoint.Settings settings) {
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
        PeerAuthorizer admission = settings.admission();
        ByteBuffer membership = said.introduction().membership();
        boolean onLoopback = AddressScopes.isLoopback(remote);
        boolean knowsSecret = provenBy(said.secretProof(), peer, remote) != null;
        if (knowsSecret && settings.secret() != null || admission != null && peer.equals(self)) {
            return new Pass(Right.COORDINATE, true, onLoopback);
        }
        // Before the local secret, so that a member on the owner's machine has its own right, and can be removed.
        if (admission != null && membership.hasRemaining()) {
            return new Pass(admission.judge(peer, membership), true, knowsSecret);
        }
        if (settings.secret() != null) {
            throw new PeerRefusedException(
                    ErrorCode.SECRET,
                    "the cluster's secret is missing or another one. Set cluster.secretFile, or pass --secret-file, with a copy of the cluster's file.");
        }
        if (admission == null) {
            return new Pass(Right.COORDINATE, onLoopback, onLoopback);
        }
        if (knowsSecret) {
            return new Pass(Right.COORDINATE, true, true);
        }
        String file = onLoopback ? settings.local().fileInShell() : null;
        throw new PeerRefusedException(
                ErrorCode.NOT_ALLOWED,
                "this swarm takes members only. Ask its owner for an invitation, and type: shoal join CODE"
                        + (file == null
                                ? ""
                                : ". On its own machine, run as its user. A role also needs: --set cluster.secretFile="
                                        + file));
    }

    /** Reads the local secret where it may be needed; a swarm with invitations makes it. */
    Future<?> prepare(ContextInternal loop) {
        LocalSecret local = settings.local();
        if (settings.secret() != null || local.known() != null) {
            return Future.succeededFuture();
        }
        return loop.executeBlockingInternal(settings.admission() == null ? local::find : local::findOrMake);
    }

    /** The secret that counts with a peer at this address. The local one never leaves the machine, even where homes are shared. */
    @Nullable ClusterSecret secretFor(Endpoint remote) {
        return settings.secret() == null && AddressScopes.isLoopback(remote)
                ? settings.local().known()
                : settings.secret();
    }

    /**
     * What a welcome proves: the secret that the hello has proven. A client learns from a local secret's proof that the swarm demands
     * it, so a cluster that does not gives none.
     */
    Hash256 answer(NodeId peer, QuicPeer.Said hello, Endpoint remote) {
        boolean isOpen = settings.secret() == null && settings.admission() == null;
        ClusterSecret secret =
                isOpen && hello.role() == Role.CLIENT ? null : provenBy(hello.secretProof(), peer, remote);
        return secret == null ? Hash256.ZERO : secret.proof(self, peer);
    }

    /** Our secret if the peer has proven to know it, else null. */
    private @Nullable ClusterSecret provenBy(Hash256 proof, NodeId peer, Endpoint remote) {
        ClusterSecret secret = secretFor(remote);
        return secret != null && secret.isProof(proof, peer, self) ? secret : null;
    }
}
