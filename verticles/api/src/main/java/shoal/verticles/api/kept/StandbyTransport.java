package shoal.verticles.api.kept;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.nio.ByteBuffer;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.Consumer;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ProxyFrame;
import shoal.core.kept.AnswerCopy;
import shoal.core.kept.AnswerReplicationReply;
import shoal.core.kept.AnswerReplicationRequest;
import shoal.verticles.api.routing.ClusterStateView;
import shoal.verticles.client.CoordinatorHttpClient;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** Carries messages about kept answers to the machines that may coordinate, and so may see text. */
record StandbyTransport(PeerNetwork peers, String cluster, ClusterStateView clusterView) {
    /** Calls the listener for each standby that connects. */
    void onConnect(Consumer<NodeId> listener) {
        peers.onPeer(peer -> {
            if (isStandby(peer)) {
                listener.accept(peer.id());
            }
        });
    }

    private boolean isStandby(PeerConnection peer) {
        return peer.isCoordinatorOf(cluster);
    }

    /** The first ones get the copies. Those that run coordinators come first, since every member is connected to them. */
    Future<List<NodeId>> connected() {
        return peers.connected()
                .map(all -> all.stream()
                        .filter(this::isStandby)
                        .map(PeerConnection::id)
                        .distinct()
                        .sorted()
                        .toList())
                .compose(all -> all.size() <= AnswerReplicationRequest.COPIES
                        ? Future.succeededFuture(all)
                        : clusterView
                                .whole(false)
                                .map(swarm -> all.stream()
                                        .sorted(Comparator.comparing(id -> swarm.cards().stream()
                                                .noneMatch(card ->
                                                        card.coordinator().equals(id))))
                                        .toList()))
                .otherwise(List.of());
    }

    /** @param path below {@link KeptAnswerRoutes#PATH} @param givenUp ends the call when it succeeds */
    Future<AnswerReplicationReply> send(
            NodeId machine, String path, String user, AnswerReplicationRequest message, Future<Void> givenUp) {
        byte[] body = message.toBytes();
        if (body.length > ProxyFrame.ProxiedAsk.MAX_BODY_BYTES) {
            return Future.failedFuture("it is too large");
        }
        var ask = new ProxyFrame.ProxiedAsk("POST", KeptAnswerRoutes.PATH + path, "", user, ByteBuffer.wrap(body));
        return CoordinatorHttpClient.ask(peers, machine, ask, givenUp, ProxyFrame.ProxiedAsk.MAX_BODY_BYTES)
                .map(AnswerReplicationJson::read);
    }

    /** Nobody waits for the replies, so a message lasts as long as its connection. */
    void tellAll(String path, String user) {
        Future<Void> never = Promise.<Void>promise().future();
        connected()
                .onSuccess(all -> all.forEach(
                        machine -> send(machine, path, user, new AnswerReplicationRequest.Probe(false), never)));
    }

    /** Sends each a probe, and completes with the replies that come in time. */
    Future<Map<NodeId, AnswerReplicationReply>> askAll(String path, String user) {
        Map<NodeId, AnswerReplicationReply> replies = new TreeMap<>();
        Future<Void> deadline = peers.vertx().timer(AnswerCopy.PROBE.toMillis());
        return connected()
                .compose(all -> Future.join(all.stream()
                        .map(machine -> send(machine, path, user, new AnswerReplicationRequest.Probe(false), deadline)
                                .map(reply -> replies.put(machine, reply)))
                        .toList()))
                .transform(_ -> Future.succeededFuture(replies));
    }
}
