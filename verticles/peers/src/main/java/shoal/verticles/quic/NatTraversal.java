package shoal.verticles.quic;

import io.netty.buffer.ByteBuf;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.net.QuicConnection;
import java.net.Inet4Address;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.function.LongConsumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.AddressScope;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.core.relay.Mark;
import shoal.core.relay.Route;

/**
 * Joins the parts below QUIC that get packets through routers: the underlay, links, relays and tunnels. It gives each {@link NatDatagramCodec}
 * to its part, and knows this process's addresses. On the endpoint's event loop.
 */
final class NatTraversal {
    private static final Logger LOG = LoggerFactory.getLogger(NatTraversal.class);

    private final QuicEndpoint endpoint;
    private final ContextInternal loop;
    private final Hash256 salt;
    private final boolean isMember;
    private final Mark mark;
    private final UdpPacketRouter underlay;
    private final UdpOverTcpTunnels tunnels;
    private final MigratingPaths links;
    private final Dialler dialler;
    private final RelayRegistrations relays;
    private @Nullable RelayServer server;
    private List<InetAddress> interfaces = List.of();
    private LongConsumer onCheck = _ -> {};
    private boolean onLoopback;
    private boolean closed;
    private @Nullable LastSender lastSender;

    private record LastSender(InetSocketAddress address, Route route) {}

    NatTraversal(QuicEndpoint endpoint, ContextInternal loop, QuicEndpoint.Settings settings, HelloHandshake greeting) {
        this.endpoint = endpoint;
        this.loop = loop;
        salt = settings.bind() == null ? DatagramMac.newKey() : Hash256.ZERO;
        isMember = settings.bind() != null && settings.admission() != null;
        mark = Mark.of(endpoint.nodeId(), salt);
        underlay = new UdpPacketRouter(loop, this::received);
        tunnels = new UdpOverTcpTunnels(loop, underlay);
        links = new MigratingPaths(this, settings.bind() != null);
        dialler = new Dialler(this, loop, greeting);
        relays = new RelayRegistrations(this, dialler);
    }

    /** The socket is bound. */
    void opened() {
        onLoopback = underlay.local().getAddress().isLoopbackAddress();
        readInterfaces();
    }

    private void received(ByteBuf datagram, InetSocketAddress sender) {
        byte type = datagram.getByte(0);
        switch (type) {
            case NatDatagramCodec.DIRECT -> {
                Mark to = NatDatagramCodec.mark(datagram);
                boolean toDialler = (NatDatagramCodec.link(datagram) & 1) == 0;
                if ((toDialler || to.equals(mark)) && !Ip.isAlias(sender)) {
                    links.received(datagram, routeFrom(sender), null);
                }
            }
            case NatDatagramCodec.SEND, NatDatagramCodec.BIND -> {
                if (server != null && type == NatDatagramCodec.SEND) {
                    server.pass(datagram, sender);
                } else if (server != null) {
                    server.bind(datagram, sender);
                }
            }
            case NatDatagramCodec.DELIVER, NatDatagramCodec.UNKNOWN, NatDatagramCodec.BOUND ->
                fromRelay(type, datagram);
            case NatDatagramCodec.CHECK -> underlay.onLoop(() -> onCheck.accept(NatDatagramCodec.ticket(datagram)));
            default -> {} // noise
        }
    }

    /** Datagrams come in bursts from one sender, and writing its address as text for each would cost more than the copy. */
    private Route routeFrom(InetSocketAddress sender) {
        LastSender last = lastSender;
        if (last == null || !last.address().equals(sender)) {
            last = new LastSender(sender, new Route.Direct(Ip.endpoint(sender)));
            lastSender = last;
        }
        return last.route();
    }

    private void fromRelay(byte type, ByteBuf datagram) {
        RelaySession session = relays.holderOf(NatDatagramCodec.ticket(datagram));
        if (session == null) {
            return;
        }
        if (type == NatDatagramCodec.DELIVER) {
            links.received(datagram, session.route(), NatDatagramCodec.mark(datagram));
        } else if (type == NatDatagramCodec.UNKNOWN) {
            links.unknown(datagram);
        } else {
            underlay.onLoop(() -> session.bound(datagram));
        }
    }

    void onCheck(LongConsumer listener) {
        onCheck = listener;
    }

    RelayServer serve(RelayPolicy policy) {
        if (server != null) {
            throw new IllegalStateException("the endpoint is a relay already");
        }
        server = new RelayServer(this, policy);
        return server;
    }

    /** The relays that may lead to a process. */
    List<Route.Relayed> routesTo(Mark peer) {
        var routes = new ArrayList<Route.Relayed>();
        if (server != null && server.knows(peer)) {
            routes.add(server.route());
        }
        relays.live().forEach(session -> routes.add(session.route()));
        return routes;
    }

    @Nullable RelayHandle relay(Route route) {
        if (server != null && route.equals(server.route())) {
            return server;
        }
        return route instanceof Route.Direct
                ? null
                : relays.live().stream()
                        .filter(session -> session.route().equals(route))
                        .findFirst()
                        .orElse(null);
    }

    /** The link that carries a connection; null for plain QUIC. */
    @Nullable MigratingPath linkOf(QuicConnection connection) {
        InetSocketAddress remote = Ip.literal(HelloHandshake.remote(connection));
        return remote != null && underlay.carrier(remote) instanceof MigratingPath link ? link : null;
    }

    void relaysChanged() {
        if (!closed) {
            links.all().forEach(MigratingPath::refresh);
            dialler.relaysChanged();
        }
    }

    /** This process has a new address, or a relay sees it at one. */
    void moved() {
        endpoint.pingNow();
        readInterfaces();
        relaysChanged();
    }

    /** Java hears of no cable that is plugged in, so this is called at intervals. */
    void lookForCables() {
        if (!links.all().isEmpty()) {
            readInterfaces();
        }
    }

    private void readInterfaces() {
        InetAddress bound = underlay.local().getAddress();
        if (!bound.isAnyLocalAddress()) {
            interfaces = List.of(bound);
            return;
        }
        loop.executeBlocking(Ip::ofThisMachine, false)
                .onFailure(failure -> LOG.debug("this machine's addresses are unknown: {}", failure.toString()))
                .onSuccess(found -> {
                    if (!found.equals(interfaces)) {
                        interfaces = found;
                        relaysChanged();
                    }
                });
    }

    List<Endpoint> ownAddresses() {
        return interfaces.stream()
                .map(host ->
                        Ip.endpoint(new InetSocketAddress(host, underlay.local().getPort())))
                .toList();
    }

    List<Endpoint> outerAddresses() {
        Stream<Endpoint> observed = relays.live().stream()
                .filter(session -> !session.route().tcp())
                .map(session -> session.status().observed());
        List<Endpoint> own = ownAddresses();
        return probeable(Stream.concat(observed, endpoint.advertised().stream()).toList()).stream()
                .filter(address -> !own.contains(address))
                .limit(Contact.MAX_ENDPOINTS)
                .toList();
    }

    /** Those addresses at which another process can be: no names, groups or aliases, and loopback or link-local ones only beside one of their kind. */
    List<Endpoint> probeable(List<Endpoint> addresses) {
        var kept = new ArrayList<Endpoint>();
        for (Endpoint each : addresses) {
            InetSocketAddress address = Ip.literal(each);
            if (address != null
                    && address.getPort() != 0
                    && !Ip.isAlias(address)
                    && switch (AddressScope.of(address.getAddress().getAddress())) {
                        case LOOPBACK -> onLoopback;
                        case PRIVATE, SHARED, PUBLIC -> !onLoopback;
                        case LINK_LOCAL ->
                            address.getAddress() instanceof Inet4Address
                                    && interfaces.stream().anyMatch(InetAddress::isLinkLocalAddress);
                        case NONE -> false;
                    }) {
                kept.add(Ip.endpoint(address));
            }
        }
        return kept.stream().distinct().toList();
    }

    /** Runs the task on the event loop after what runs there now, unless the endpoint is closed by then. */
    void later(Runnable task) {
        if (!closed && !loop.nettyEventLoop().isShuttingDown()) {
            loop.runOnContext(_ -> runIfOpen(task));
        }
    }

    void after(long millis, Runnable task) {
        if (!closed) {
            loop.setTimer(millis, _ -> runIfOpen(task));
        }
    }

    private void runIfOpen(Runnable task) {
        if (!closed) {
            task.run();
        }
    }

    /** The connections of peers are closed; their last packets needed the relays. */
    void close() {
        closed = true;
        dialler.cancel();
        relays.close();
        links.all().forEach(MigratingPath::close);
        if (server != null) {
            server.close();
        }
    }

    Future<Void> closeSockets() {
        tunnels.close();
        return dialler.close();
    }

    /** Whether it dials on links without any relay too: a swarm's machine may get a cable at any time. */
    boolean prefersLinks() {
        return isMember && underlay.local().getAddress().isAnyLocalAddress();
    }

    boolean isOnLoopback() {
        return onLoopback;
    }

    Vertx vertx() {
        return loop.owner();
    }

    NodeId id() {
        return endpoint.nodeId();
    }

    Mark mark() {
        return mark;
    }

    Hash256 salt() {
        return salt;
    }

    UnauthenticatedConnections strangers() {
        return endpoint.strangers();
    }

    UdpPacketRouter underlay() {
        return underlay;
    }

    UdpOverTcpTunnels tunnels() {
        return tunnels;
    }

    MigratingPaths links() {
        return links;
    }

    Dialler dialler() {
        return dialler;
    }

    RelayRegistrations relays() {
        return relays;
    }
}
