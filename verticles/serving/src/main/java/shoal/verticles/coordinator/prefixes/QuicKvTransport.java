package shoal.verticles.coordinator.prefixes;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.util.ArrayDeque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import shoal.bridge.kernel.SumOrder;
import shoal.codec.base.Bounds;
import shoal.codec.base.NodeId;
import shoal.codec.prefix.KvMessage;
import shoal.codec.prefix.PrefixMessage;
import shoal.codec.serving.EngineInput;
import shoal.codec.serving.KvTransport;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Feature;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ProtocolExtension;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** Carries the engines' requests about KV pages to the nodes, one QUIC stream each. One event loop. */
public final class QuicKvTransport {
    private final PeerNetwork peers;
    private final Profile profile;
    private final CoordinatorDriver driver;
    private final Predicate<NodeId> barred;
    private final Context context;
    private Map<NodeId, PeerConnection> connected = Map.of();

    public QuicKvTransport(PeerNetwork peers, Profile profile, CoordinatorDriver driver, Predicate<NodeId> barred) {
        this.peers = peers;
        this.profile = profile;
        this.driver = driver;
        this.barred = barred;
        context = peers.vertx().getOrCreateContext();
        peers.onPeer(_ -> refresh());
        peers.onPeerLost(_ -> refresh());
        refresh();
    }

    private void refresh() {
        peers.connectedAndOwn()
                .onSuccess(all -> context.runOnContext(_ -> connected =
                        all.stream().collect(Collectors.toMap(PeerConnection::id, peer -> peer, (_, later) -> later))));
    }

    public KvTransport open() {
        return new Network();
    }

    /** Has all nodes delete their files of the model. */
    public void purge() {
        var purge = new PrefixMessage.Purge(driver.knownModel().manifest().modelRoot());
        connected.values().stream()
                .filter(node -> node.is(Role.NODE))
                .forEach(node -> open().ask(node.id(), purge.toFrame()));
    }

    private final class Network implements KvTransport {
        private final Map<Long, Future<FrameStream>> streams = new HashMap<>();
        private final ArrayDeque<KvTransport.Reply> replies = new ArrayDeque<>();
        private long questions;

        @Override
        public List<NodeId> lenders() {
            return connected.values().stream()
                    .filter(node -> node.is(Role.NODE)
                            && node.isTrusted()
                            && node.cluster().equals(profile.cluster().name()))
                    .map(PeerConnection::id)
                    .filter(node -> !barred.test(node) && profile.coordinator().trusts(node))
                    .toList();
        }

        @Override
        public boolean isRecent(NodeId node) {
            return connected.get(node) instanceof PeerConnection peer && peer.has(ProtocolExtension.KV);
        }

        @Override
        public boolean keepsAnyLayers(NodeId node) {
            return connected.get(node) instanceof PeerConnection peer
                    && peer.right().includes(Right.COORDINATE);
        }

        @Override
        public String cpuOrder() {
            return SumOrder.NAME;
        }

        @Override
        public long ask(NodeId node, Frame.Prefix question) {
            long number = ++questions;
            Future<FrameStream> opened = peers.connect(node)
                    .compose(peer -> peer.has(Feature.PREFIXES)
                            ? peer.open(StreamKind.PREFIX)
                            : Future.failedFuture(peer + " is too old to keep prefixes"));
            streams.put(number, opened);
            opened.compose(stream -> stream.onFrame(frame -> hear(number, frame))
                            .onClose(() -> fail(number, stream.peer() + " closed the stream without an answer"))
                            .send(question)
                            .onSuccess(_ -> stream.end()))
                    .onFailure(failure -> fail(number, String.valueOf(failure.getMessage())));
            return number;
        }

        private void fail(long number, String why) {
            hear(number, new Frame.Refused(ErrorCode.LOST, Bounds.abridge(why, Frame.MAX_MESSAGE_CHARACTERS)));
        }

        /** A node sends no {@link KvMessage} but word of its progress, so any other frame is its answer. */
        private void hear(long number, Frame frame) {
            context.runOnContext(_ -> {
                if ((KvMessage.isIn(frame) ? streams.get(number) : streams.remove(number)) != null) {
                    replies.add(new KvTransport.Reply(number, frame));
                    driver.feedNow(new EngineInput.Tick());
                }
            });
        }

        @Override
        public void cancel(long question) {
            if (streams.remove(question) instanceof Future<FrameStream> opened) {
                opened.onSuccess(FrameStream::reset);
            }
        }

        @Override
        public Queue<KvTransport.Reply> replies() {
            return replies;
        }
    }
}
