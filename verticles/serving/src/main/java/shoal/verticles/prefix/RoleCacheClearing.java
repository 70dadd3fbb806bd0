package shoal.verticles.prefix;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.prefix.PrefixMessage;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/**
 * Has the nodes that run from a profile delete whole models' caches, since they get no record of clearings. One that is
 * cut off is told when it returns, unless this process has ended by then. Thread-safe.
 */
final class RoleCacheClearing {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    private final PeerNetwork peers;
    private final @Nullable LocalSwarmRecords book;
    private final Map<NodeId, Set<Hash256>> owed = new ConcurrentHashMap<>();

    RoleCacheClearing(PeerNetwork peers, @Nullable LocalSwarmRecords book) {
        this.peers = peers;
        this.book = book;
    }

    /** It also repeats the orders that have failed. */
    void purge(List<Hash256> models) {
        if (book != null && book.right() == Right.COORDINATE) {
            peers.connected()
                    .onSuccess(all -> all.forEach(peer -> {
                        owe(peer.id(), models);
                        purge(peer);
                    }));
        }
    }

    private void owe(NodeId node, List<Hash256> models) {
        if (!models.isEmpty()) {
            owed.merge(
                    node,
                    Set.copyOf(models),
                    (some, more) -> Stream.concat(some.stream(), more.stream()).collect(Collectors.toSet()));
        }
    }

    void purge(PeerConnection peer) {
        if (peer.is(Role.NODE)
                && owed.remove(peer.id()) instanceof Set<Hash256> models
                && !peer.info().isMachine(Right.FILES)) {
            models.forEach(model -> peer.ask(StreamKind.PREFIX, new PrefixMessage.Purge(model).toFrame(), TIMEOUT)
                    .onFailure(_ -> owe(peer.id(), List.of(model))));
        }
    }
}
