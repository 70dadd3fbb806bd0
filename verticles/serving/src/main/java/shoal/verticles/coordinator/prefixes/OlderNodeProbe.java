package shoal.verticles.coordinator.prefixes;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.prefix.PageHashes;
import shoal.codec.prefix.PrefixMessage;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ProtocolExtension;
import shoal.codec.wire.StreamKind;
import shoal.verticles.coordinator.model.NodeArithmetics.OlderNode;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/**
 * Learns the type of KV cache of a node of Shoal 0.6 or earlier, which tells it only in its answer to a lookup of prefixes. It asks once
 * for each connection, since the type changes only with a restart. One event loop.
 */
public final class OlderNodeProbe {
    /** A failover may wait for the answer. */
    private static final Duration PATIENCE = Duration.ofSeconds(5);

    private static final PrefixMessage LOOKUP = new PrefixMessage.Find(new PrefixMessage.Subject(
            Hash256.ZERO,
            Arithmetic.ANY,
            PageHashes.of(new int[PageHashes.PAGE_POSITIONS], PageHashes.PAGE_POSITIONS)));

    private record Asked(PeerConnection peer, Future<String> cache) {}

    private final PeerNetwork peers;
    private final Context context;
    private final Map<NodeId, Asked> asked = new HashMap<>();

    public OlderNodeProbe(PeerNetwork peers) {
        this.peers = peers;
        context = peers.vertx().getOrCreateContext();
        peers.onPeerLost(peer -> context.runOnContext(_ -> asked.values().removeIf(each -> each.peer == peer)));
    }

    /** Completes on the event loop, with nothing for a node that names all of its arithmetic. Fails if the node cannot be reached. */
    public Future<Optional<OlderNode>> ask(NodeId node) {
        return here(peers.connect(node))
                .compose(peer -> peer.has(ProtocolExtension.ARITHMETIC)
                        ? Future.succeededFuture(Optional.empty())
                        : cacheOf(peer)
                                .otherwiseEmpty()
                                .map(cache -> Optional.of(new OlderNode(cache, peer.has(ProtocolExtension.KV)))));
    }

    private Future<String> cacheOf(PeerConnection peer) {
        if (asked.get(peer.id()) instanceof Asked known && known.peer == peer && !known.cache.failed()) {
            return known.cache;
        }
        Future<String> cache = peer.has(Feature.PREFIXES)
                ? here(lookUp(peer, PATIENCE))
                : Future.failedFuture(peer + " is too old to keep prefixes");
        asked.put(peer.id(), new Asked(peer, cache));
        return cache;
    }

    static Future<String> lookUp(PeerConnection peer, Duration patience) {
        Future<FrameStream> opening = peer.open(StreamKind.PREFIX);
        return opening.compose(stream -> {
                    Promise<Frame> answer = Promise.promise();
                    return stream.onFrame(answer::tryComplete)
                            .onClose(() -> answer.tryFail(peer + " closed the stream without an answer"))
                            .send(LOOKUP.toFrame())
                            .onSuccess(_ -> stream.end())
                            .compose(_ -> answer.future());
                })
                .timeout(patience.toMillis(), TimeUnit.MILLISECONDS)
                .onFailure(_ -> opening.onSuccess(FrameStream::reset))
                .compose(frame -> PrefixMessage.of(frame) instanceof PrefixMessage.Found found
                        ? Future.succeededFuture(found.cache())
                        : Future.failedFuture(peer + " has not answered a lookup"));
    }

    private <T> Future<T> here(Future<T> elsewhere) {
        Promise<T> done = Promise.promise();
        elsewhere.onComplete(result -> context.runOnContext(_ -> done.handle(result)));
        return done.future();
    }
}
