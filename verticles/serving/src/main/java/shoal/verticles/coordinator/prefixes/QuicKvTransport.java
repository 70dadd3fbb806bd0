package shoal.verticles.coordinator.prefixes;

import io.vertx.core.Context;
import io.vertx.core.Future;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import shoal.codec.base.Bounds;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.prefix.KvMessage;
import shoal.core.prefix.PrefixMessage;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** Carries the engines' requests about KV pages to the nodes, one QUIC stream each. One event loop. */
public final class QuicKvTransport {
    private record Question(long engine, long number) {}

    private final PeerNetwork peers;
    private final Profile profile;
    private final CoordinatorDriver driver;
    private final Predicate<NodeId> barred;
    private final Context context;
    private final Map<Question, Future<FrameStream>> streams = new HashMap<>();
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

    /** Has all nodes delete their files of the model. */
    public void purge() {
        Frame purge = new PrefixMessage.Purge(driver.knownModel().manifest().modelRoot()).toFrame();
        connected.values().stream()
                .filter(node -> node.is(Role.NODE))
                .forEach(node -> node.ask(StreamKind.PREFIX, purge, Duration.ofMinutes(1)));
    }

    /** As {@link shoal.core.serving.Surroundings#lenders}. */
    public List<NodeId> lenders() {
        return connected.values().stream()
                .filter(node -> node.is(Role.NODE)
                        && node.isTrusted()
                        && node.cluster().equals(profile.cluster().name()))
                .map(PeerConnection::id)
                .filter(node -> !barred.test(node) && profile.coordinator().trusts(node))
                .toList();
    }

    public boolean keepsAnyLayers(NodeId node) {
        return connected.get(node) instanceof PeerConnection peer
                && peer.right().includes(Right.COORDINATE);
    }

    public void ask(EngineEffect.AskKv wish) {
        var question = new Question(wish.engine(), wish.question());
        Future<FrameStream> opened = peers.connect(wish.node()).compose(peer -> peer.open(StreamKind.PREFIX));
        streams.put(question, opened);
        opened.compose(stream -> stream.onFrame(frame -> hear(question, frame))
                        .onClose(() -> fail(question, stream.peer() + " closed the stream without an answer"))
                        .send(wish.frame())
                        .onSuccess(_ -> stream.end()))
                .onFailure(failure -> fail(question, String.valueOf(failure.getMessage())));
    }

    private void fail(Question question, String why) {
        hear(question, new ConnectionFrame.Refused(ErrorCode.LOST, Bounds.abridge(why, Frame.MAX_MESSAGE_CHARACTERS)));
    }

    /** A node sends no {@link KvMessage} but word of its progress, so any other frame is its answer. */
    private void hear(Question question, Frame frame) {
        context.runOnContext(_ -> {
            if ((KvMessage.isIn(frame) ? streams.get(question) : streams.remove(question)) != null) {
                driver.feedNow(new EngineInput.KvReply(question.engine, question.number, frame));
            }
        });
    }

    public void cancel(EngineEffect.CancelKv wish) {
        if (streams.remove(new Question(wish.engine(), wish.question())) instanceof Future<FrameStream> opened) {
            opened.onSuccess(FrameStream::reset);
        }
    }
}
