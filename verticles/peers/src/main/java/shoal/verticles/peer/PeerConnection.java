package shoal.verticles.peer;

import io.vertx.core.Future;
import java.time.Duration;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.PeerInfo;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;

/** A connection with a peer, after the handshake. The peer's id and right are proven; the rest is its own word. */
public interface PeerConnection {
    NodeId id();

    /** The one role that it names. A machine has more: ask {@link #is}. */
    Role role();

    /** Whether it has this role. A coordinator also needs the right: {@link #isCoordinatorOf}. */
    default boolean is(Role role) {
        return role() == role
                || switch (role) {
                    case NODE, COORDINATOR -> info().isMachine(Right.COMPUTE);
                    case RENDEZVOUS -> info().isRendezvous();
                    case CLIENT -> false;
                };
    }

    String cluster();

    PeerInfo info();

    /** In a cluster without memberships, every admitted peer has {@link Right#COORDINATE}. */
    Right right();

    /** Whether the peer has proven the secret or a membership, or {@link #isLocal}. */
    boolean isTrusted();

    /**
     * Whether it is a process of this machine. It comes from loopback, and has proven the cluster's secret or the user's local one;
     * only a cluster without a secret and without invitations takes the address for enough.
     */
    boolean isLocal();

    /** Whether it may act as a coordinator of the cluster. */
    default boolean isCoordinatorOf(String cluster) {
        return isTrusted()
                && right().includes(Right.COORDINATE)
                && is(Role.COORDINATOR)
                && cluster().equals(cluster);
    }

    /**
     * The address that packets come from. A peer behind a relay or a tunnel has an alias in 240.0.0.0/8 here. One behind a forwarder
     * has a loopback address, so no right may depend on this.
     */
    Endpoint remote();

    /** How packets get to the peer at present. It may change while the connection lasts. */
    NetworkPath way();

    /** Whether its packets take a line that others need too, which loopback is not. */
    default boolean crossesNetwork() {
        return !way().isDirect() || !AddressScopes.isLoopback(remote());
    }

    /** The host at which the peer's own machine answers; null where a relay or a known router stands between. */
    @Nullable String machineHost();

    /** {@link TrafficCounters#NONE} for a connection that can only ever be direct. */
    TrafficCounters traffic();

    /** Whether it takes connections, and so can be told to others. */
    boolean isReachable();

    /** Where others reach it. @throws IllegalStateException if it isn't {@link #isReachable} */
    Contact contact();

    /** What the peer said in answer to our hello; null on a connection that the peer made. */
    ConnectionFrame.@Nullable Welcome welcome();

    boolean isOpen();

    /** Opens a stream that the current context owns. Fails if the peer lacks the right to serve this kind. */
    Future<FrameStream> open(StreamKind kind);

    /**
     * One question on a stream of its own, and its one answer. Fails with {@link PeerRefusedException} if the peer refuses,
     * vanishes, or does not answer in time.
     */
    Future<Frame> ask(StreamKind kind, Frame question, Duration timeout);

    /** Closes the connection and all its streams. */
    Future<Void> close();

    /** What it calls its program, such as {@code shoal 1.2.0}; empty for this process. */
    default String software() {
        return "";
    }
}
