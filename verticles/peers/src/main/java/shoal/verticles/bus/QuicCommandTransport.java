package shoal.verticles.bus;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.eventbus.ReplyException;
import io.vertx.core.eventbus.ReplyFailure;
import java.time.Duration;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.MembershipFrame;
import shoal.codec.wire.Right;
import shoal.codec.wire.StreamKind;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/** Carries envelopes over QUIC to and from the peers that the clustered event bus does not reach. One event loop. */
public final class QuicCommandTransport extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(QuicCommandTransport.class);

    /** Requests to a peer that could not be reached fail at once for so long, as they do on the bus for a member that is gone. */
    private static final Duration UNREACHABLE_FOR = Duration.ofSeconds(10);

    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(10);

    private final PeerNetwork peers;
    private final CommandBus bus;
    private final String cluster;
    private final Predicate<NodeId> isBusMember;
    private final Set<NodeId> bypassed = ConcurrentHashMap.newKeySet();
    private final Set<NodeId> unreachable = ConcurrentHashMap.newKeySet();

    /** A node says once that it is up, before it knows any coordinator; so each one is told when it connects. */
    private volatile @Nullable String nodeReady;

    /** @param isBusMember whether a peer is or was a member of this process's clustered bus */
    public QuicCommandTransport(PeerNetwork peers, CommandBus bus, String cluster, Predicate<NodeId> isBusMember) {
        this.peers = peers;
        this.bus = bus;
        this.cluster = cluster;
        this.isBusMember = isBusMember;
    }

    @Override
    public Future<?> start() {
        peers.onStream(StreamKind.COMMAND, stream -> stream.onFrame(frame -> take(stream, frame)));
        peers.onPeer(peer -> {
            unreachable.remove(peer.id());
            greet(peer);
        });
        bus.carryBy(this);
        return Future.succeededFuture();
    }

    /** Stops using the bus with a member whose TCP ports, or ours, are shut. */
    public void bypassBus(PeerConnection peer) {
        if (bypassed.add(peer.id())) {
            greet(peer);
        }
    }

    /** The bus has brought no answer. After a member has slept, Hazelcast may stay split, or merge without the bus's records of it. So a member that answers by QUIC is asked that way from now on. The failed request is not repeated, since it may have arrived. */
    void doubtBus(NodeId peer) {
        if (peer.equals(peers.nodeId())) {
            return;
        }
        var probe = new Envelope.Request(
                UUID.randomUUID().toString(), peers.nodeId().toHex(), peer.toHex(), new Command.Status());
        request(peer, EnvelopeCodec.write(probe), PROBE_TIMEOUT).onSuccess(_ -> {
            if (bypassed.add(peer)) {
                LOG.info("the event bus does not reach {}, so its commands travel by QUIC", peer.toShortHex());
            }
        });
    }

    boolean carries(NodeId peer) {
        return !peer.equals(peers.nodeId()) && (bypassed.contains(peer) || !isBusMember.test(peer));
    }

    /** Fails with a {@link ReplyException}, as a request on the bus does. */
    Future<String> request(NodeId to, String envelope, Duration timeout) {
        if (unreachable.contains(to)) {
            return Future.failedFuture(new ReplyException(ReplyFailure.NO_HANDLERS, "it cannot be reached"));
        }
        return peers.connect(to)
                .onFailure(_ -> {
                    if (unreachable.add(to)) {
                        vertx.setTimer(UNREACHABLE_FOR.toMillis(), _ -> unreachable.remove(to));
                    }
                })
                .compose(peer -> peer.ask(StreamKind.COMMAND, new MembershipFrame.Envelope(envelope), timeout))
                .timeout(timeout.toMillis(), TimeUnit.MILLISECONDS)
                .map(reply -> ((MembershipFrame.Envelope) reply).json())
                .recover(failure -> Future.failedFuture(
                        new ReplyException(ReplyFailure.ERROR, String.valueOf(failure.getMessage()))));
    }

    void broadcast(String envelope) {
        if (EnvelopeCodec.readRequest(envelope).command() instanceof Command.NodeReady) {
            nodeReady = envelope;
        }
        peers.connected().onSuccess(all -> all.forEach(peer -> tell(peer, envelope)));
    }

    private void greet(PeerConnection peer) {
        String envelope = nodeReady;
        if (envelope != null) {
            tell(peer, envelope);
        }
    }

    /** Only coordinators listen to broadcasts. */
    private void tell(PeerConnection peer, String envelope) {
        if (peer.isCoordinatorOf(cluster) && carries(peer.id())) {
            peer.open(StreamKind.COMMAND)
                    .compose(stream -> stream.onFrame(_ -> stream.reset())
                            .send(new MembershipFrame.Envelope(envelope))
                            .compose(_ -> stream.end()))
                    .onFailure(failure -> LOG.debug("{} missed a broadcast: {}", peer, failure.getMessage()));
        }
    }

    private void take(FrameStream stream, Frame frame) {
        PeerConnection peer = stream.peer();
        if (!(frame instanceof MembershipFrame.Envelope(String json))) {
            stream.reset();
        } else if (!peer.isTrusted() || !peer.cluster().equals(cluster)) {
            stream.refuse(
                    ErrorCode.NOT_ALLOWED,
                    "commands are taken from this cluster's members alone. Set cluster.secretFile on both machines.");
        } else if (isBroadcastOf(peer, json)) {
            bus.publishHere(json);
            stream.end();
        } else if (!peer.right().includes(Right.COORDINATE)) {
            stream.refuse(ErrorCode.NOT_ALLOWED, "commands are taken from the swarm's owner and its standby alone.");
        } else {
            if (isBusMember.test(peer.id())) {
                bypassed.add(peer.id()); // It does without the bus, and might miss our broadcasts there.
            }
            bus.requestHere(peers.nodeId(), json)
                    .onSuccess(reply ->
                            stream.send(new MembershipFrame.Envelope(reply)).onSuccess(_ -> stream.end()))
                    .onFailure(failure -> stream.refuse(ErrorCode.NOT_READY, String.valueOf(failure.getMessage())));
        }
    }

    private static boolean isBroadcastOf(PeerConnection peer, String json) {
        try {
            Envelope.Request said = EnvelopeCodec.readRequest(json);
            boolean isNews = said.command() instanceof Command.NodeReady
                    || said.command() instanceof Command.ShardLoaded
                    || said.command() instanceof Command.ShardDamaged
                    || said.command() instanceof Command.ShardProgress;
            return isNews && said.to() == null && said.from().equals(peer.id().toHex());
        } catch (EnvelopeCodec.BadRequestException bad) {
            return false; // The handler of requests names the mistake.
        }
    }
}
