package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.socket.DatagramPacket;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.relay.RelayBudget;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerConnection;

/** Real endpoints on loopback, with firewalls that a test can open and shut. Each endpoint answers a DHT ping. */
final class Homes implements AutoCloseable {
    static final RelayPolicy UNLIMITED = new RelayPolicy(false, 16, RelayBudget.Limits.NONE);

    /** The discard port, on which no test listens. */
    static final Endpoint NOWHERE = new Endpoint("127.0.0.1", 9);

    final Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(2).setPreferNativeTransport(true));
    private final List<QuicEndpoint> opened = new ArrayList<>();

    /** Drops the datagrams that come to one endpoint and do not pass. */
    static final class Firewall extends ChannelDuplexHandler {
        volatile Predicate<DatagramPacket> passes = _ -> true;

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            if (passes.test((DatagramPacket) message)) {
                context.fireChannelRead(message);
            } else {
                ((DatagramPacket) message).release();
            }
        }
    }

    QuicEndpoint relay() {
        return relay(null, UNLIMITED);
    }

    QuicEndpoint relay(@Nullable ClusterSecret secret, RelayPolicy policy) {
        QuicEndpoint relay = open(Identity.create(), "127.0.0.1", Role.RENDEZVOUS, secret, null);
        if (!isFreeForTcp(relay.bound())) {
            return relay(secret, policy);
        }
        await(relay.serveRelay(policy));
        return relay;
    }

    /** A relay also listens on TCP, where any connection of this machine may hold the number of a free UDP port. */
    private static boolean isFreeForTcp(Endpoint address) {
        try (var _ = new ServerSocket(address.port(), 1, InetAddress.ofLiteral(address.host()))) {
            return true;
        } catch (IOException taken) {
            return false;
        }
    }

    QuicEndpoint node() {
        return open(Identity.create(), "127.0.0.1", Role.NODE, null, null);
    }

    QuicEndpoint open(
            Identity identity,
            @Nullable String host,
            Role role,
            @Nullable ClusterSecret secret,
            @Nullable PeerAuthorizer admission) {
        QuicEndpoint endpoint = await(QuicEndpoint.open(
                vertx,
                identity,
                new QuicEndpoint.Settings(
                        host == null ? null : new Endpoint(host, 0),
                        List.of(),
                        role,
                        "llama",
                        secret,
                        "test",
                        Protocol.CURRENT,
                        admission,
                        LocalSecret.ofUser())));
        opened.add(endpoint);
        endpoint.onStream(
                StreamKind.DHT,
                stream -> stream.onFrame(_ -> {
                    stream.send(new DhtFrame.Pong());
                    stream.end();
                }));
        return endpoint;
    }

    /** Registers the endpoint at the relays, and lets in only what comes from them. */
    static Firewall shutIn(QuicEndpoint endpoint, QuicEndpoint... relays) {
        Firewall firewall = firewall(endpoint);
        firewall.passes = from(relays);
        register(endpoint, relays);
        return firewall;
    }

    static void register(QuicEndpoint endpoint, QuicEndpoint... relays) {
        List<Endpoint> addresses = Stream.of(relays).map(QuicEndpoint::bound).toList();
        endpoint.useRelays(addresses);
        addresses.forEach(relay -> await(endpoint.awaitRelay(relay)));
    }

    static Firewall firewall(QuicEndpoint endpoint) {
        var firewall = new Firewall();
        endpoint.routing().underlay().socket().pipeline().addFirst(firewall);
        return firewall;
    }

    static Predicate<DatagramPacket> from(QuicEndpoint... senders) {
        return packet -> Stream.of(senders)
                .anyMatch(each -> each.bound().port() == packet.sender().getPort());
    }

    static boolean is(byte type, DatagramPacket packet) {
        ByteBuf bytes = packet.content();
        return bytes.isReadable() && bytes.getByte(bytes.readerIndex()) == type;
    }

    static Frame ping(PeerConnection peer) {
        return await(peer.ask(StreamKind.DHT, new DhtFrame.Ping(), Duration.ofSeconds(20)));
    }

    void awaitThat(BooleanSupplier condition) {
        Promise<Void> holds = Promise.promise();
        long timer = vertx.setPeriodic(10, _ -> {
            if (condition.getAsBoolean()) {
                holds.tryComplete();
            }
        });
        try {
            await(holds.future());
        } finally {
            vertx.cancelTimer(timer);
        }
    }

    static <T> T await(Future<T> future) {
        return future.toCompletionStage()
                .toCompletableFuture()
                .orTimeout(30, TimeUnit.SECONDS)
                .join();
    }

    @Override
    public void close() {
        opened.reversed().forEach(endpoint -> await(endpoint.close().otherwiseEmpty()));
        await(vertx.close());
    }
}
