package shoal.verticles.peer;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.util.List;
import java.util.function.Consumer;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.StreamKind;
import shoal.verticles.identity.Identity;

/**
 * Connects to a peer by its id, and takes the streams that peers open. Addresses are hints, and the transport chooses the path.
 * Methods may be called from any thread, and futures complete on the caller's context.
 */
public interface Peers {
    Vertx vertx();

    Identity identity();

    default NodeId nodeId() {
        return identity().nodeId();
    }

    /** Where others reach this process; empty if it takes no connections. */
    List<Endpoint> advertised();

    /** This process as others should know it. */
    default Contact contact() {
        return new Contact(nodeId(), advertised());
    }

    /** Returns the open connection to the peer, or makes one by the addresses that it was last known at. */
    Future<PeerConnection> connect(NodeId id);

    /** As {@link #connect(NodeId)}, with addresses to try. */
    Future<PeerConnection> connect(Contact contact);

    /** Connects to whoever answers at the address, or to the peer that it {@link Endpoint#peer names}. */
    Future<PeerConnection> connect(Endpoint target);

    /**
     * Makes a connection of its own to a peer that may belong to no common cluster, such as a relay. Neither side is refused for
     * a missing secret or membership; it then has {@link Right#GUEST}. Only the caller knows the connection, and closes it.
     */
    Future<PeerConnection> connectAsGuest(Endpoint target);

    /** Remembers a peer's addresses for {@link #connect(NodeId)}. */
    void introduce(Contact contact);

    /** The open connections, one for each peer, without those of guests. */
    Future<List<PeerConnection>> connected();

    /** Gives all streams of a kind to the handler, on the current context. One handler a kind. */
    void onStream(StreamKind kind, Consumer<FrameStream> handler);

    /** Tells of each new connection, on the current context. */
    void onPeer(Consumer<PeerConnection> listener);

    /** Tells of each connection that is gone, on the current context. */
    void onPeerLost(Consumer<PeerConnection> listener);

    /** Asks the {@link Admission} about every connected member again, and closes the connections that it now refuses. */
    Future<Void> readmit();
}
