package shoal.verticles.quic;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.NodeId;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.OtherVersionException;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/**
 * The connections with other versions of Shoal, which speak {@link Protocol#UPGRADE}. They carry what {@code shoal upgrade} and {@code
 * shoal restart} need, and refuse all else. No verticle counts them among its peers. What passes here must never change, and {@code
 * UpgradeChannelTest} has its bytes. It runs on the endpoint's event loop.
 */
final class UpgradeChannel {
    private static final Set<String> ORDERS = Set.of("programs", "program", "program-part", "drain", "started");
    private static final int MAX_SOFTWARE_CHARACTERS = 30;

    private final NodeId self;
    private final String software;
    private final Map<NodeId, QuicPeer> connections = new HashMap<>();
    private @Nullable Context owner;
    private PeerNetwork.@Nullable OtherVersions listener;

    UpgradeChannel(NodeId self, String software) {
        this.self = self;
        this.software = software;
    }

    void listen(Context context, PeerNetwork.OtherVersions next) {
        owner = context;
        listener = next;
        connections.values().forEach(this::tell);
    }

    /** A role, a guest or a client has nothing to upgrade from here, so its hello is refused. */
    boolean admits(QuicPeer peer) {
        return !peer.isGuest() && peer.isTrusted() && (peer.id().equals(self) || isMember(peer));
    }

    private static boolean isMember(QuicPeer peer) {
        return peer.said().introduction().membership().hasRemaining();
    }

    void established(QuicPeer peer) {
        if (!peer.id().equals(self) && peer.isReachable()) { // A command has its machine's key, and no address.
            connections.put(peer.id(), peer);
            tell(peer);
        }
    }

    private void tell(QuicPeer peer) {
        if (owner != null && listener instanceof PeerNetwork.OtherVersions told) {
            owner.runOnContext(_ -> told.met(peer));
        }
    }

    /** Also when the machine has come back with this version. */
    void forget(NodeId machine) {
        connections.remove(machine);
    }

    void lost(QuicPeer peer) {
        connections.remove(peer.id(), peer);
    }

    /** Spares a member that is asked again and again a handshake each time. */
    @Nullable QuicPeer openTo(NodeId machine) {
        QuicPeer open = connections.get(machine);
        if (open != null) {
            open.used();
        }
        return open;
    }

    /** What a caller that has dialled gets. */
    Future<PeerConnection> requireSameVersion(QuicPeer peer) {
        return peer.isOfOtherVersion()
                ? Future.failedFuture(new OtherVersionException(peer, sentence(peer)))
                : Future.succeededFuture(peer);
    }

    /** Null if the stream is to be refused with the {@link #sentence}. */
    StreamAcceptors.@Nullable Acceptor acceptor(QuicPeer peer, StreamKind kind) {
        if (kind != StreamKind.MEMBERS && kind != StreamKind.DHT
                || owner == null
                || !(listener instanceof PeerNetwork.OtherVersions told)) {
            return null;
        }
        return new StreamAcceptors.Acceptor(
                owner,
                null,
                stream -> stream.onFrame(frame -> {
                    if (frame instanceof MembershipFrame.Order order && carries(order)) {
                        told.order(stream, order);
                    } else if (ownAnswer(peer, frame) instanceof Frame answer) {
                        stream.send(answer).onSuccess(_ -> stream.end());
                    } else {
                        stream.refuse(ErrorCode.VERSION, sentence(peer));
                    }
                }));
    }

    /** By these the other machine knows that this one is on, so that it replaces none of its copies, and shows the sentence in its status. */
    private @Nullable Frame ownAnswer(QuicPeer peer, Frame question) {
        if (orderIn(question).equals("warnings")) {
            return new MembershipFrame.Order(
                    JsonMapper.shared().writeValueAsString(Map.of("texts", List.of(sentence(peer)))));
        }
        return question instanceof DhtFrame.Ping ? new DhtFrame.Pong() : null;
    }

    static boolean carries(Frame frame) {
        return ORDERS.contains(orderIn(frame));
    }

    private static String orderIn(Frame frame) {
        try {
            return frame instanceof MembershipFrame.Order(String json)
                    ? JsonMapper.shared().readTree(json).path("order").asString("")
                    : "";
        } catch (JacksonException damaged) {
            return "";
        }
    }

    /** It reads rightly on either side. A stranger is not told this side's version. */
    String sentence(QuicPeer peer) {
        String versions = peer.isTrusted() && !peer.software().isEmpty()
                ? name(peer.software()) + " cannot work with " + name(software)
                : "the two sides have different versions of Shoal";
        if (peer.id().equals(self)) {
            return versions + ", so call the newer shoal, and run: shoal restart";
        }
        return versions
                + (admits(peer) ? ", so on the older machine, run: shoal upgrade" : ", so install the same on both.");
    }

    private static String name(String software) {
        return Bounds.printable(Bounds.abridge(software, MAX_SOFTWARE_CHARACTERS))
                .replaceFirst("^shoal", "Shoal");
    }
}
