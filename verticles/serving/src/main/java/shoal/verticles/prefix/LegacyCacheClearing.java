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
import shoal.codec.prefix.PrefixMessage;
import shoal.codec.wire.Feature;
import shoal.codec.wire.ProtocolExtension;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/**
 * Has the nodes that get no record of clearings, which are earlier versions and roles, delete whole models' caches. A member that is off
 * is told when it returns, unless this process has ended by then. Thread-safe.
 */
final class LegacyCacheClearing {
    private static final Duration TIMEOUT = Duration.ofMinutes(1);

    private final PeerNetwork peers;
    private final @Nullable LocalSwarmRecords book;
    private final Map<NodeId, Set<Hash256>> owed = new ConcurrentHashMap<>();

    LegacyCacheClearing(PeerNetwork peers, @Nullable LocalSwarmRecords book) {
        this.peers = peers;
        this.book = book;
    }

    /** It also repeats the orders that have failed. */
    void purge(List<Hash256> models) {
        if (book != null && book.right() == Right.COORDINATE) {
            book.roster().members().forEach(member -> owe(member.id(), models));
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
                && peer.has(Feature.PREFIXES)
                && !(peer.has(ProtocolExtension.KV) && peer.has(Feature.RECORDS))) {
            models.forEach(model -> peer.ask(StreamKind.PREFIX, new PrefixMessage.Purge(model).toFrame(), TIMEOUT)
                    .onFailure(_ -> owe(peer.id(), List.of(model))));
        }
    }
}
