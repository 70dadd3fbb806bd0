package shoal.verticles.launcher;

import io.vertx.core.Future;
import io.vertx.core.VerticleBase;
import io.vertx.core.Vertx;
import io.vertx.core.net.NetClient;
import io.vertx.core.net.NetClientOptions;
import java.time.Duration;
import java.util.HashSet;
import java.util.Set;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.config.Profile;
import shoal.verticles.peer.DialFailure;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;

/**
 * Finds an event bus that cannot be reached. Its machine joins all the same, by connections that it opens itself, and then hears no
 * command. So members ask each other over QUIC to dial back. If that fails they send envelopes by QUIC. One event loop.
 */
public final class BusReach extends VerticleBase {
    static final Duration DIAL_TIMEOUT = Duration.ofSeconds(4);
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(15);
    private static final Logger LOG = LoggerFactory.getLogger(BusReach.class);

    private final PeerNetwork endpoint;
    private final Profile.Cluster cluster;
    private final Role role;
    private final Endpoint bus;
    private final Consumer<PeerConnection> bypass;
    private final Set<NodeId> asked = new HashSet<>();

    /**
     * @param bus where others should reach this process's bus
     * @param bypass turns to QUIC for a peer
     */
    BusReach(PeerNetwork endpoint, Profile.Cluster cluster, Role role, Endpoint bus, Consumer<PeerConnection> bypass) {
        this.bypass = bypass;
        this.endpoint = endpoint;
        this.cluster = cluster;
        this.role = role;
        this.bus = bus;
    }

    @Override
    public Future<?> start() {
        endpoint.onStream(StreamKind.REACH, stream -> stream.onFrame(frame -> answer(stream, frame)));
        if (cluster.secretFile() != null) { // Without a secret the whole bus is on loopback.
            endpoint.onPeer(this::check);
        }
        return Future.succeededFuture();
    }

    private void check(PeerConnection peer) {
        boolean amongNodes = role == Role.NODE && peer.role() == Role.NODE;
        if (amongNodes
                || peer.role() == Role.CLIENT
                || !peer.cluster().equals(cluster.name())
                || !asked.add(peer.id())) {
            return;
        }
        askToDial(peer, bus)
                .onSuccess(answer -> {
                    if (!answer.failure().isEmpty()) {
                        bypass.accept(peer);
                    }
                })
                .onFailure(failure -> LOG.debug("{} did not dial back: {}", peer, failure.getMessage()));
    }

    private void answer(FrameStream stream, Frame frame) {
        PeerConnection peer = stream.peer();
        if (!(frame instanceof ConnectionFrame.DialBack(Endpoint address))) {
            stream.refuse(ErrorCode.UNSUPPORTED, "DIAL_BACK is taken here, not " + frame.type());
            return;
        }
        // A holder of the secret can name any address to the bus anyway. A stranger must not probe ports through us.
        if (cluster.secretFile() == null) {
            stream.refuse(ErrorCode.NOT_ALLOWED, "only a cluster with a secret dials back.");
            return;
        }
        dial(vertx, address).onSuccess(failure -> {
            if (!failure.isEmpty() && peer.role() != Role.CLIENT) {
                bypass.accept(peer);
            }
            stream.send(new ConnectionFrame.DialedBack(failure, bus)).onSuccess(_ -> stream.end());
        });
    }

    public static String remedy(String where) {
        return "Set cluster.busPort " + where
                + " and open that port, or correct cluster.host; behind a router, forward the port and pass --advertise-addr.";
    }

    /** Fails if the peer has no secret, or no event bus. */
    public static Future<ConnectionFrame.DialedBack> askToDial(PeerConnection peer, Endpoint address) {
        return peer.ask(StreamKind.REACH, new ConnectionFrame.DialBack(address), ASK_TIMEOUT)
                .map(ConnectionFrame.DialedBack.class::cast);
    }

    /** Opens a connection and closes it. Completes with the cause of a failure, or with an empty text. */
    public static Future<String> dial(Vertx vertx, Endpoint address) {
        NetClient client =
                vertx.createNetClient(new NetClientOptions().setConnectTimeout((int) DIAL_TIMEOUT.toMillis()));
        return client.connect(address.port(), address.host())
                .map("")
                .otherwise(BusReach::cause)
                .onComplete(_ -> client.close());
    }

    private static String cause(Throwable failure) {
        return switch (DialFailure.of(failure)) {
            case TIMED_OUT -> "no answer in " + DIAL_TIMEOUT.toSeconds() + " s";
            case REFUSED -> "connection refused";
            case UNREACHABLE -> "unreachable";
        };
    }
}
