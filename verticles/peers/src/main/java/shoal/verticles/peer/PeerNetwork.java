package shoal.verticles.peer;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.util.List;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.StreamKind;
import shoal.verticles.identity.Identity;

/**
 * Connects to a peer by its id, and takes the streams that peers open. Addresses are hints, and the transport chooses the path.
 * Methods may be called from any thread, and futures complete on the caller's context.
 */
public interface PeerNetwork {
    int MAX_RELAYS = 8;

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

    /** Replaces the addresses that later hellos tell. Port 0 stands for the bound one, and an empty list for the bound address. */
    void advertise(List<Endpoint> addresses);

    /**
     * Replaces the relays that this process registers at, up to {@link #MAX_RELAYS}. One that fails is tried again with a back-off,
     * and at once when it is named again. This process's own address among them does no harm.
     */
    void useRelays(List<Endpoint> relays);

    /**
     * Gives the present registration at one of the relays in use, or waits for the attempt that {@link #useRelays} began. Fails with
     * a {@link PeerRefusedException} that says why there is none.
     */
    Future<RelayRegistration> awaitRelay(Endpoint relay);

    /**
     * Returns the open connection to the peer, or makes one. All addresses that it was last known at and all relays are tried side by
     * side, once for all callers. The own id leads to this process's own handlers, without a packet.
     */
    Future<PeerConnection> connect(NodeId id);

    /** As {@link #connect(NodeId)}, with addresses to try. */
    Future<PeerConnection> connect(Contact contact);

    /** Connects to any peer at the address, or to the peer that it {@link Endpoint#peer names}. */
    Future<PeerConnection> connect(Endpoint target);

    /**
     * Makes a connection of its own to a peer that may belong to no common cluster, such as a relay. Neither side is refused for a
     * missing secret or membership; it then has {@link Right#GUEST}. The caller may ask it for pieces all the same. Only the caller knows
     * the connection, and closes it.
     */
    Future<PeerConnection> connectAsGuest(Endpoint target);

    /** The same to the peer whose node id begins with 10 to 32 given bytes, on all hints and relays side by side. */
    Future<PeerConnection> connectAsGuest(byte[] idPrefix, List<Endpoint> hints);

    /** Remembers a peer's addresses for {@link #connect(NodeId)}. */
    void introduce(Contact contact);

    /** The open connections, one for each other peer, without those of guests. */
    Future<List<PeerConnection>> connected();

    /** The same, and last the connection to this process itself. */
    default Future<List<PeerConnection>> connectedAndOwn() {
        return connected()
                .compose(others -> connect(nodeId())
                        .map(own ->
                                Stream.concat(others.stream(), Stream.of(own)).toList()));
    }

    /**
     * Gives the streams of a kind to the handler, on the current context, until its verticle is undeployed. One such handler a kind.
     */
    void onStream(StreamKind kind, Consumer<FrameStream> handler);

    /**
     * The same for those streams of the kind that begin with a certain frame. Any number of these go before the handler of the rest. The
     * handler must set {@link FrameStream#onFrame} at once, and gets that first frame too.
     *
     * @param first may be called on any thread
     */
    void onStream(StreamKind kind, Predicate<Frame> first, Consumer<FrameStream> handler);

    /** Tells of each new connection, on the current context. */
    void onPeer(Consumer<PeerConnection> listener);

    /** Tells of each connection that is gone, on the current context. */
    void onPeerLost(Consumer<PeerConnection> listener);

    /** Hears of the peers that run another version of Shoal. To {@link #connect} with one fails with {@link OtherVersionException}. */
    interface OtherVersions {
        /** A member's machine has connected. */
        void met(PeerConnection machine);

        /** One of the orders that an upgrade needs. */
        void order(FrameStream stream, MembershipFrame.Order order);
    }

    /** Sets the one listener, which is called on the current context. */
    void onOtherVersions(OtherVersions listener);

    /** Asks the {@link PeerAuthorizer} about every connected member again, and closes the connections that it now refuses. */
    Future<Void> readmit();
}
