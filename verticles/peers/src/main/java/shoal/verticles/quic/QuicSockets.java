package shoal.verticles.quic;

import static io.vertx.core.net.QuicCongestionControlAlgorithm.BBR;

import io.netty.channel.Channel;
import io.netty.channel.ChannelInitializer;
import io.vertx.core.Future;
import io.vertx.core.http.ClientAuth;
import io.vertx.core.internal.VertxInternal;
import io.vertx.core.net.ClientSSLOptions;
import io.vertx.core.net.KeyCertOptions;
import io.vertx.core.net.QuicClientConfig;
import io.vertx.core.net.QuicConfig;
import io.vertx.core.net.QuicConnection;
import io.vertx.core.net.QuicServer;
import io.vertx.core.net.QuicServerConfig;
import io.vertx.core.net.ServerSSLOptions;
import io.vertx.core.net.SocketAddress;
import io.vertx.core.net.TrustOptions;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketException;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.Protocol;
import shoal.verticles.identity.Identity;

/** An endpoint's QUIC client and server: their TLS and transport settings, and the UDP port that they share. */
public final class QuicSockets {
    /**
     * The system property that chooses CUBIC instead of BBR. Netty's QUIC does not pace, so BBR falls behind where a buffer holds about four
     * datagrams. With 1 % of random loss it is 2.5 times as fast (CongestionTest).
     */
    public static final String CUBIC_PROPERTY = "shoal.quic.cubic";

    private static final long CONNECTION_WINDOW_BYTES = 64L << 20;

    private static final long STREAM_WINDOW_BYTES = 32L << 20;

    private static final int MAX_STREAMS = 4096;

    private final VertxInternal vertx;
    private final QuicEndpoint.Settings settings;
    private final Duration idle;
    private final NatTraversal routing;
    private @Nullable QuicServer server;
    private Endpoint bound;

    QuicSockets(VertxInternal vertx, QuicEndpoint.Settings settings, Duration idle, NatTraversal routing) {
        this.vertx = vertx;
        this.settings = settings;
        this.idle = idle;
        this.routing = routing;
        this.bound = settings.bind() == null ? new Endpoint("0.0.0.0", 0) : settings.bind();
    }

    Endpoint bound() {
        return bound;
    }

    Future<Void> close() {
        return (server == null ? Future.succeededFuture() : server.close()).transform(_ -> routing.closeSockets());
    }

    /** Binds the sockets. */
    Future<Void> open(Identity identity, UnauthenticatedConnections strangers, Consumer<QuicConnection> accepted) {
        KeyCertOptions keys = KeyCertOptions.wrap(new HandshakeKey(identity));
        TrustOptions trust = TrustOptions.wrap(new SelfSignedTrustManager());
        List<String> protocols = List.of(settings.protocol(), Protocol.UPGRADE);
        var clientConfig = new QuicClientConfig();
        int payloadBytes = payloadBytes();
        tune(clientConfig.getTransportConfig(), payloadBytes);
        clientConfig.setConnectTimeout(Duration.ofSeconds(5));
        var ssl = new ClientSSLOptions()
                .setHostnameVerificationAlgorithm("")
                .setKeyCertOptions(keys)
                .setTrustOptions(trust)
                .setApplicationLayerProtocols(protocols);
        var client = new UdpTuning.Client(vertx, clientConfig, ssl, payloadBytes, routing.underlay());
        var tellsOfSocket = new ChannelInitializer<>() {
            @Override
            protected void initChannel(Channel socket) {
                routing.underlay().opened(socket);
            }
        };
        routing.dialler().use(client, new UdpTuning.Client(vertx, clientConfig, ssl, payloadBytes, tellsOfSocket));
        Endpoint bind = settings.bind();
        if (bind == null) {
            return client.bind(SocketAddress.inetSocketAddress(0, "0.0.0.0"))
                    .onSuccess(_ -> routing.opened())
                    .mapEmpty();
        }
        var serverConfig = new QuicServerConfig();
        tune(serverConfig.getTransportConfig(), payloadBytes);
        serverConfig.setReuseAddress(false); // else a second process would silently share the port
        QuicServer created = new UdpTuning.Server(
                vertx,
                serverConfig,
                new ServerSSLOptions()
                        .setKeyCertOptions(keys)
                        .setTrustOptions(trust)
                        .setClientAuth(ClientAuth.REQUIRED)
                        .setApplicationLayerProtocols(protocols),
                client,
                routing.underlay(),
                strangers,
                accepted::accept);
        server = created;
        return created.listen(bind.port(), bind.host())
                .recover(failure -> Future.failedFuture(new IllegalStateException(unusable(bind, failure), failure)))
                .map(address -> {
                    bound = new Endpoint(bind.host(), address.port());
                    routing.opened();
                    return null;
                });
    }

    /** The host was looked up just before, so that nothing is waited for here. */
    private static String unusable(Endpoint bind, Throwable failure) {
        boolean isUnknown = new InetSocketAddress(bind.host(), bind.port()).isUnresolved();
        String why = isUnknown ? "there is no host by that name" : QuicEndpoint.rootMessage(failure);
        boolean isElsewhere = isUnknown || !canBindAnyPort(bind);
        return "UDP " + bind + " cannot be used: " + why
                + (isElsewhere
                        ? ". Name an address of this machine with --listen-addr, or 0.0.0.0 for all."
                        : ". Choose another with --port, or 0 for any free one.");
    }

    /** Tells a foreign address from a taken port. Java has one exception for both, worded in the user's language. */
    private static boolean canBindAnyPort(Endpoint bind) {
        try (var _ = new DatagramSocket(new InetSocketAddress(bind.host(), 0))) {
            return true;
        } catch (SocketException foreign) {
            return false;
        }
    }

    /** An endpoint on loopback alone speaks with no other machine; all others keep to what any network carries. */
    private int payloadBytes() {
        Endpoint bind = settings.bind();
        try {
            return bind != null && InetAddress.getByName(bind.host()).isLoopbackAddress()
                    ? UdpTuning.LOOPBACK_PAYLOAD_BYTES
                    : UdpTuning.NETWORK_PAYLOAD_BYTES;
        } catch (UnknownHostException unknown) {
            return UdpTuning.NETWORK_PAYLOAD_BYTES;
        }
    }

    private void tune(QuicConfig transport, int payloadBytes) {
        transport.setInitialMaxData(CONNECTION_WINDOW_BYTES);
        transport.setInitialMaxStreamDataBidiLocal(STREAM_WINDOW_BYTES);
        transport.setInitialMaxStreamDataBidiRemote(STREAM_WINDOW_BYTES);
        transport.setInitialMaxStreamsBidi(MAX_STREAMS);
        transport.setMaxIdleTimeout(idle);
        if (payloadBytes != UdpTuning.LOOPBACK_PAYLOAD_BYTES && !Boolean.getBoolean(CUBIC_PROPERTY)) {
            transport.setCongestionControlAlgorithm(BBR); // there a lost datagram does not mean a full path
        }
    }
}
