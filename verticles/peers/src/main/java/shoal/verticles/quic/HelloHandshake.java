package shoal.verticles.quic;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.net.QuicConnection;
import io.vertx.core.net.QuicStream;
import io.vertx.core.net.SocketAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.stream.Collectors;
import javax.net.ssl.SSLPeerUnverifiedException;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Bounds;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.Introduction;
import shoal.codec.wire.PeerInfo;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.peer.AddressScopes;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerRefusedException;

/**
 * Exchanges hello and welcome, the first frames of a connection. Afterwards each side knows the other's identity, and that both belong
 * to one cluster. It runs on the endpoint's event loop.
 */
final class HelloHandshake {

    private static final Duration HELLO_TIMEOUT = Duration.ofSeconds(10);

    /** A peer that is refused has so long to read why. */
    private static final Duration FAREWELL = Duration.ofSeconds(1);

    private static final Logger LOG = LoggerFactory.getLogger(HelloHandshake.class);

    private final QuicEndpoint endpoint;
    private final QuicEndpoint.Settings settings;
    private final PeerAccessGate gate;
    private final Vertx vertx;

    HelloHandshake(QuicEndpoint endpoint, QuicEndpoint.Settings settings, PeerAccessGate gate) {
        this.gate = gate;
        this.endpoint = endpoint;
        this.settings = settings;
        vertx = endpoint.vertx();
    }

    // ------------------------------------------------------------------------------------ the side that dials

    /** Says hello, and completes once the peer has said welcome. */
    Future<QuicPeer> greet(QuicConnection connection, Endpoint target, boolean guest, ContextInternal loop) {
        Promise<QuicPeer> connected = loop.promise();
        NodeId id = peerId(connection);
        if (id == null) {
            connected.tryFail(new PeerRefusedException(ErrorCode.LOST, target + " showed no certificate."));
            connection.close();
            return connected.future();
        }
        long timer = vertx.setTimer(HELLO_TIMEOUT.toMillis(), _ -> {
            connected.tryFail(new PeerRefusedException(ErrorCode.LOST, target + " does not say welcome."));
            connection.close();
        });
        connected.future().onComplete(_ -> vertx.cancelTimer(timer));
        // A peer that refuses says so. One that closes has had to make room, so another attempt may succeed.
        connection.closeHandler(_ -> connected.tryFail(
                new PeerRefusedException(ErrorCode.LOST, target + " closed the connection during the hello.")));
        Endpoint remote = remote(connection);
        // A swarm that has started since this endpoint did may have made the local secret.
        Future<?> prepared = AddressScopes.isLoopback(remote) ? gate.prepare(loop) : Future.succeededFuture();
        prepared.compose(_ -> connection.openStream())
                .onFailure(failure -> connected.tryFail(new PeerRefusedException(
                        ErrorCode.LOST, target + " takes no hello: " + QuicEndpoint.rootMessage(failure) + ".")))
                .onSuccess(stream -> {
                    stream.exceptionHandler(failure -> LOG.debug("the hello to {}: {}", target, failure.toString()));
                    var decoder = new FrameDecoder(StreamKind.CONTROL);
                    stream.handler(bytes -> {
                        try {
                            decoder.feed(
                                    ByteBuffer.wrap(bytes.getBytes()),
                                    frame -> welcomed(connection, stream, id, target, guest, frame, connected));
                        } catch (MalformedException malformed) {
                            connected.tryFail(new PeerRefusedException(
                                    ErrorCode.MALFORMED, target + ": " + malformed.getMessage()));
                            connection.close();
                        }
                    });
                    ClusterSecret secret = gate.secretFor(remote);
                    Hash256 proof = secret == null ? Hash256.ZERO : secret.proof(endpoint.nodeId(), id);
                    var hello = new ConnectionFrame.Hello(
                            settings.software(),
                            role(connection),
                            settings.cluster(),
                            endpoint.advertised(),
                            proof,
                            introduction(connection, guest));
                    stream.write(opening(StreamKind.CONTROL, hello));
                });
        return connected.future();
    }

    private void welcomed(
            QuicConnection connection,
            QuicStream stream,
            NodeId id,
            Endpoint target,
            boolean guest,
            Frame frame,
            Promise<QuicPeer> connected) {
        switch (frame) {
            case DhtFrame.Ping() -> {} // The transport has already noted that the peer is alive.
            case ConnectionFrame.PathOffer _, ConnectionFrame.PunchAt _ -> {
                if (connected.future().succeeded()) {
                    connected.future().result().heard(frame);
                }
            }
            case ConnectionFrame.Welcome welcome -> {
                if (connected.future().isComplete()) { // A peer is admitted only once.
                    throw new MalformedException("a welcome without a hello");
                }
                var said = new QuicPeer.Said(
                        welcome.role(),
                        welcome.cluster(),
                        reachable(welcome.endpoints(), id, connection, target.host()),
                        welcome.secretProof(),
                        welcome.introduction(),
                        welcome.software());
                PeerAccessGate.Pass pass;
                try {
                    pass = gate.judge(id, said, remote(connection), guest);
                } catch (PeerRefusedException refused) {
                    connected.tryFail(new PeerRefusedException(
                            refused.code(),
                            target
                                    + (refused.code() == ErrorCode.SECRET
                                            ? " does not know the secret in cluster.secretFile. Start it with the same file."
                                            : " is no member of this swarm.")));
                    connection.close();
                    return;
                }
                var peer = new QuicPeer(endpoint, connection, id, said, pass, target, true, guest);
                if (peer.isOfOtherVersion() && !endpoint.upgrades().admits(peer)) {
                    connected.tryFail(new PeerRefusedException(
                            ErrorCode.VERSION,
                            target + ": " + endpoint.upgrades().sentence(peer)));
                    connection.close();
                    return;
                }
                peer.welcome(welcome);
                peer.control(stream);
                endpoint.established(peer);
                connected.tryComplete(peer);
            }
            case ConnectionFrame.Refused(ErrorCode code, String message) -> {
                connected.tryFail(new PeerRefusedException(code, target + ": " + message));
                connection.close();
            }
            default -> {
                connected.tryFail(new PeerRefusedException(
                        ErrorCode.MALFORMED, target + " answered a hello with " + frame.type()));
                connection.close();
            }
        }
    }

    // ------------------------------------------------------------------------------------ the side that is dialled

    /** Waits for the peer's hello, and answers it. A refusal is final: nothing after it is read. */
    void readHello(QuicConnection connection, NodeId id, QuicStream stream, Buffer rest, @Nullable QuicPeer[] holder) {
        var decoder = new FrameDecoder(StreamKind.CONTROL);
        var hasGreeted = new AtomicBoolean();
        Context loop = vertx.getOrCreateContext();
        Handler<Buffer> read = bytes -> refusing(
                connection,
                stream,
                () -> decoder.feed(ByteBuffer.wrap(bytes.getBytes()), frame -> {
                    if (holder[0] != null) {
                        holder[0].heard(frame);
                    } else if (frame instanceof ConnectionFrame.Hello hello && !hasGreeted.getAndSet(true)) {
                        QuicPeer peer = admit(connection, id, hello);
                        Runnable answer = () -> holder[0] = welcome(peer, stream);
                        Future<?> bus = needsBus(peer) ? endpoint.openBus() : Future.succeededFuture();
                        if (bus.isComplete()) {
                            answer.run();
                        } else {
                            // A peer that gives up meanwhile must not be counted as connected.
                            var isGone = new AtomicBoolean();
                            stream.closeHandler(_ -> isGone.set(true));
                            bus.onComplete(_ -> loop.runOnContext(_ -> {
                                if (!isGone.get()) {
                                    refusing(connection, stream, answer);
                                }
                            }));
                        }
                    }
                }));
        stream.handler(read);
        if (rest.length() > 0) {
            read.handle(rest);
        }
    }

    private void refusing(QuicConnection connection, QuicStream stream, Runnable step) {
        try {
            step.run();
        } catch (MalformedException malformed) {
            refuse(connection, stream, ErrorCode.MALFORMED, String.valueOf(malformed.getMessage()));
        } catch (PeerRefusedException refused) {
            refuse(connection, stream, refused.code(), String.valueOf(refused.getMessage()));
        }
    }

    /** @throws PeerRefusedException whose message names this side's software or cluster only to a peer that the gate lets in */
    private QuicPeer admit(QuicConnection connection, NodeId id, ConnectionFrame.Hello hello) {
        boolean guest = hello.introduction().isGuest();
        Endpoint remote = remote(connection);
        var said = new QuicPeer.Said(
                hello.role(),
                hello.cluster(),
                reachable(hello.endpoints(), id, connection, remote.host()),
                hello.secretProof(),
                hello.introduction(),
                hello.software());
        PeerAccessGate.Pass pass = gate.judge(id, said, remote, guest);
        if (!guest
                && !hello.cluster().isEmpty()
                && !settings.cluster().isEmpty()
                && !hello.cluster().equals(settings.cluster())) {
            throw new PeerRefusedException(
                    ErrorCode.CLUSTER,
                    "this " + settings.role().text() + " serves cluster '" + settings.cluster() + "', not '"
                            + hello.cluster() + "'. Change cluster.name, or pass --cluster.");
        }
        var peer = new QuicPeer(endpoint, connection, id, said, pass, remote, false, guest);
        if (peer.isOfOtherVersion() && !endpoint.upgrades().admits(peer)) {
            throw new PeerRefusedException(
                    ErrorCode.VERSION, endpoint.upgrades().sentence(peer));
        }
        return peer;
    }

    private boolean mayJoinBus(QuicPeer peer) {
        return !peer.isGuest()
                && !peer.isOfOtherVersion()
                && peer.right().includes(Right.COORDINATE)
                && peer.cluster().equals(settings.cluster());
    }

    /** A member takes its commands by QUIC. */
    private boolean needsBus(QuicPeer peer) {
        return mayJoinBus(peer)
                && peer.info().wantsBus()
                && !peer.said().introduction().membership().hasRemaining();
    }

    private QuicPeer welcome(QuicPeer peer, QuicStream stream) {
        QuicConnection connection = peer.connection();
        endpoint.makeRoom(connection, peer.right());
        Endpoint remote = remote(connection);
        ConnectionFrame.Welcome welcome = peer.isGuest() && !peer.isTrusted()
                ? welcomeForStranger(remote)
                : new ConnectionFrame.Welcome(
                        settings.software(),
                        role(connection),
                        settings.cluster(),
                        endpoint.advertised(),
                        observed(remote),
                        mayJoinBus(peer) ? endpoint.busMembers() : List.of(),
                        gate.answer(peer.id(), peer.said(), remote),
                        introduction(connection, false));
        stream.write(Buffer.buffer(FrameEncoder.toBytes(welcome)));
        peer.control(stream);
        endpoint.established(peer);
        return peer;
    }

    /** It names the guest's own address and the streams that a guest may open, and nothing of this machine or its swarm. */
    private ConnectionFrame.Welcome welcomeForStranger(Endpoint remote) {
        Set<StreamKind> kinds = endpoint.takenKinds().stream()
                .filter(kind -> Right.toOpen(kind) == Right.GUEST)
                .collect(Collectors.toSet());
        return new ConnectionFrame.Welcome(
                "",
                role(),
                "",
                List.of(),
                observed(remote),
                List.of(),
                Hash256.ZERO,
                new Introduction(
                        false, Introduction.NONE.membership(), new PeerInfo(kinds, Right.GUEST, false, false)));
    }

    /** A machine of another version must not count on this one as a coordinator. */
    private Role role(QuicConnection connection) {
        return isOfOtherVersion(connection) && role() != Role.CLIENT ? Role.NODE : role();
    }

    Role role() {
        PeerAuthorizer admission = settings.admission();
        return admission == null ? settings.role() : admission.role(settings.role());
    }

    PeerInfo info() {
        PeerAuthorizer admission = settings.admission();
        return new PeerInfo(
                endpoint.takenKinds(),
                admission == null ? Right.GUEST : admission.machineRight(),
                admission != null && admission.isRendezvous(),
                endpoint.wantsBus());
    }

    private Introduction introduction(QuicConnection connection, boolean guest) {
        PeerAuthorizer admission = settings.admission();
        return new Introduction(
                guest,
                admission == null ? Introduction.NONE.membership() : admission.membership(),
                isOfOtherVersion(connection) ? PeerInfo.NONE : info());
    }

    static boolean isOfOtherVersion(QuicConnection connection) {
        return Protocol.UPGRADE.equals(connection.applicationLayerProtocol());
    }

    static Endpoint remote(QuicConnection connection) {
        SocketAddress address = connection.remoteAddress();
        return new Endpoint(address.hostAddress() == null ? address.host() : address.hostAddress(), address.port());
    }

    private void refuse(QuicConnection connection, QuicStream stream, ErrorCode code, String message) {
        endpoint.strangerLog().refused(observed(remote(connection)), StrangerLog.Cause.of(code), message);
        stream.handler(_ -> {});
        stream.write(Buffer.buffer(FrameEncoder.toBytes(
                new ConnectionFrame.Refused(code, Bounds.abridge(message, Frame.MAX_MESSAGE_CHARACTERS)))));
        stream.end();
        endpoint.strangers().refused(connection, FAREWELL);
    }

    /** What stands behind an alias, as far as that is known and is not loopback. */
    private Endpoint observed(Endpoint remote) {
        InetSocketAddress seen = Ip.literal(remote);
        if (seen == null || !Ip.isAlias(seen)) {
            return remote;
        }
        InetSocketAddress origin = endpoint.routing().underlay().origin(seen);
        return origin.getAddress().isLoopbackAddress() ? remote : Ip.endpoint(origin);
    }

    /** Addresses that mean "any" are replaced by the host that packets come from, or by the peer's id where a relay hides that. */
    private List<Endpoint> reachable(List<Endpoint> endpoints, NodeId id, QuicConnection connection, String plainHost) {
        Endpoint remote = remote(connection);
        Endpoint origin = observed(remote);
        InetSocketAddress seen = Ip.literal(origin);
        boolean hidden = seen != null && Ip.isAlias(seen);
        String host = origin.equals(remote) ? plainHost : origin.host();
        return endpoints.stream()
                .filter(told -> told.port() != 0)
                .map(told -> !told.host().equals("0.0.0.0") && !told.host().equals("::")
                        ? told
                        : hidden ? Endpoint.of(id) : new Endpoint(host, told.port()))
                .distinct()
                .toList();
    }

    private static Buffer opening(StreamKind kind, Frame frame) {
        return Buffer.buffer(new byte[] {(byte) kind.number()}).appendBytes(FrameEncoder.toBytes(frame));
    }

    /** The id of the key that the peer proved in the handshake, or null if it showed none. */
    static @Nullable NodeId peerId(QuicConnection connection) {
        try {
            var certificate = (X509Certificate) connection.sslSession().getPeerCertificates()[0];
            return NodeId.ofPublicKey(certificate.getPublicKey().getEncoded());
        } catch (SSLPeerUnverifiedException | RuntimeException none) {
            return null;
        }
    }
}
