package shoal.verticles.membership;

import io.vertx.core.Future;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import shoal.codec.base.NodeId;
import shoal.core.member.ControlPlane;
import shoal.core.member.Member;
import shoal.core.member.Roster;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** Chooses who is told a machine's news. If each member of a large swarm told all others, one change would cost the square of its size. */
public final class GossipTargets {
    private GossipTargets() {}

    /**
     * The members that keep no records of the DHT: in a large swarm, all but the controllers. Otherwise each lookup would open twenty
     * connections.
     */
    public static Set<NodeId> dhtClients(LocalSwarmRecords book, Set<NodeId> connected) {
        List<Member> members = book.roster().members();
        if (!book.roster().isLarge()) {
            return Set.of();
        }
        ControlPlane plane = controlPlane(book, connected);
        return members.stream()
                .map(Member::id)
                .filter(id -> !plane.includes(id))
                .collect(Collectors.toSet());
    }

    /** Each member keeps a connection to each controller. */
    private static ControlPlane controlPlane(LocalSwarmRecords book, Set<NodeId> connected) {
        return ControlPlane.of(book.roster(), id -> !connected.contains(id) && !id.equals(book.machine()));
    }

    /**
     * A removal must not wait for one controller, which may be dead without anybody knowing yet. So each administrator and each controller
     * tells it to all that are connected. Removals are rare, and these machines few.
     */
    static Future<List<PeerConnection>> audienceOfRemoval(PeerNetwork peers, LocalSwarmRecords book) {
        return peers.connected()
                .compose(all ->
                        book.isAdministrator() || controlPlane(book, ids(all)).includes(book.machine())
                                ? Future.succeededFuture(all)
                                : audience(peers, book));
    }

    private static Set<NodeId> ids(List<PeerConnection> connections) {
        return connections.stream().map(PeerConnection::id).collect(Collectors.toSet());
    }

    /**
     * The first controller tells all that are connected. Any other member tells that one, and the peers that the roster does not list. News
     * that is lost on this way comes with a member's next call on the controllers.
     */
    public static Future<List<PeerConnection>> audience(PeerNetwork peers, LocalSwarmRecords book) {
        return peers.connected().map(all -> {
            Roster roster = book.roster();
            NodeId first = controlPlane(book, ids(all)).controllers().stream()
                    .findFirst()
                    .orElse(book.machine());
            return !roster.isLarge() || first.equals(book.machine())
                    ? all
                    : all.stream()
                            .filter(peer -> peer.id().equals(first)
                                    || roster.member(peer.id()).isEmpty())
                            .toList();
        });
    }
}
