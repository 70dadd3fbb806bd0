package shoal.verticles.quic;

import shoal.codec.wire.ConnectionFrame;

import shoal.codec.wire.DhtFrame;

import static io.vertx.core.net.QuicCongestionControlAlgorithm.BBR;

import io.netty.channel.Channel;
import io.netty.channel.ChannelInitializer;
import io.vertx.core.Context;
import io.vertx.core.Deployable;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.ClientAuth;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.internal.VertxInternal;
import io.vertx.core.net.ClientSSLOptions;
import io.vertx.core.net.KeyCertOptions;
import io.vertx.core.net.QuicClientConfig;
import io.vertx.core.net.QuicConfig;
import io.vertx.core.net.QuicConnection;
import io.vertx.core.net.QuicServer;
import io.vertx.core.net.QuicServerConfig;
import io.vertx.core.net.QuicStream;
import io.vertx.core.net.ServerSSLOptions;
import io.vertx.core.net.SocketAddress;
import io.vertx.core.net.TrustOptions;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketException;
import java.net.UnknownHostException;
import java.time.Duration;
import java.time.InstantSource;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Bounds;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.relay.Mark;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.peer.RelayRegistration;

/**
 * This process's QUIC: takes connections, makes them, keeps one to each peer, and hands each stream to the verticle that registered for its
 * kind. Mutual TLS with self-signed certificates; a peer's identity follows from its key. All state lives on one event loop;
 * methods may be called from any thread, and futures complete on the caller's context.
 */
public final class QuicEndpoint implements PeerNetwork {

    /**
     * The system property that chooses CUBIC instead of BBR. Netty's QUIC does not pace, so BBR falls behind where a buffer holds about four
     * datagrams. With 1 % of random loss it is 2.5 times as fast (CongestionTest).
     */
    public static final String CUBIC_PROPERTY = "shoal.quic.cubic";

    private static final Logger LOG = LoggerFactory.getLogger(QuicEndpoint.class);
    private static final Timeouts TIMEOUT =
            new Timeouts(Duration.ofSeconds(10), Duration.ofSeconds(2), Duration.ofSeconds(60), Duration.ofSeconds(30));

    private static final long CONNECTION_WINDOW_BYTES = 64L << 20;
    private static final long STREAM_WINDOW_BYTES = 32L << 20;
    private static final int MAX_STREAMS = 4096;
    /** That others have made, and on which they have rights. {@link UnauthenticatedConnections} bounds the rest. */
    private static final int MAX_TAKEN = 1024;

    /** A frame gets its memory when it is announced, so the guests in the pool can claim no more than 8 MiB. */
    private static final int MAX_GUEST_STREAMS = 8;

    private static final int MAX_GUEST_FRAME_BYTES = 8 * 1024;
    private static final int MAX_ADDRESS_BOOK = 4096;

    /** A status leaves a connection to each member, and each that is kept costs pings. This many cover the controllers and administrators. */
    private static final int MAX_KEPT_UNUSED = 8;

    private final VertxInternal vertx;
    private final Identity identity;
    private final Settings settings;
    private final Timeouts timeout;
    private final int maxTaken;
    private final ContextInternal loop;
    private final StreamAcceptors acceptors = new StreamAcceptors();

    private final Map<NodeId, QuicPeer> peers = new HashMap<>();
    /** Connections under a {@link StaleConnectionCheck}. Callers wait for its verdict, since what they sent into a dead one would vanish unnoticed. */
    private final Map<QuicPeer, Future<?>> doubted = new HashMap<>();

    private final Set<QuicPeer> connections = new HashSet<>();
    private final Set<QuicPeer> fromBeforeSleep = new HashSet<>();
    private final Map<Endpoint, Future<QuicPeer>> dialing = new HashMap<>();
    private final List<Consumer<PeerConnection>> peerListeners = new CopyOnWriteArrayList<>();
    private final List<Consumer<PeerConnection>> lossListeners = new CopyOnWriteArrayList<>();
    private volatile Supplier<List<Endpoint>> busMembers = List::of;
    private volatile Supplier<Future<?>> busOpener = Future::succeededFuture;
    private volatile boolean wantsBus;
    private final LinkedHashMap<NodeId, Contact> addressBook = new LinkedHashMap<>();
    private final PeerAccessGate gate;
    private final HelloHandshake greeting;
    private final NatTraversal routing;
    private final LoopbackPeer own;
    private final UpgradeChannel upgrades;
    private final StrangerLog strangerLog = new StrangerLog(System.nanoTime());
    private final UnauthenticatedConnections strangers;
    private @Nullable QuicServer server;
    private volatile List<Endpoint> told;
    private Endpoint bound;
    private volatile InstantSource wallClock = InstantSource.system();
    private long pings = -1;
    private long awakeAtMillis = System.currentTimeMillis();

    /**
     * How long it waits for others.
     *
     * @param idle without a packet for so long a connection is lost
     * @param ping between two pings, which see to it that there are packets as long as a connection is of use
     * @param unused a connection on which no stream is open is of use for so long
     * @param guest a peer without rights may stay for so long after its hello
     */
    record Timeouts(Duration idle, Duration ping, Duration unused, Duration guest) {}

    /**
     * What the endpoint says of itself.
     *
     * @param bind address to listen on, port 0 for any; null to take no connections
     * @param advertised where others reach it; empty for the bound address
     * @param cluster name, empty for none
     * @param protocol {@link Protocol#CURRENT}, unless a test plays another version
     * @param admission judges memberships; null in a cluster without invitations
     * @param local is proven to processes of this machine where there is no cluster secret
     */
    public record Settings(
            @Nullable Endpoint bind,
            List<Endpoint> advertised,
            Role role,
            String cluster,
            @Nullable ClusterSecret secret,
            String software,
            String protocol,
            @Nullable PeerAuthorizer admission,
            LocalSecret local) {
        public Settings(
                @Nullable Endpoint bind,
                List<Endpoint> advertised,
                Role role,
                String cluster,
                @Nullable ClusterSecret secret,
                String software,
                String protocol) {
            this(bind, advertised, role, cluster, secret, software, protocol, null, LocalSecret.ofUser());
        }

        /** Of a command, which takes no connections and names no cluster. */
        public static Settings ofClient(
                LocalSecret local,
                @Nullable ClusterSecret secret,
                String software,
                @Nullable PeerAuthorizer admission) {
            return new Settings(null, List.of(), Role.CLIENT, "", secret, software, Protocol.CURRENT, admission, local);
        }
    }

    private QuicEndpoint(Vertx vertx, Identity identity, Settings settings, Timeouts timeout, int maxTaken) {
        this.vertx = (VertxInternal) vertx;
        this.identity = identity;
        this.settings = settings;
        this.timeout = timeout;
        this.maxTaken = maxTaken;
        this.loop = this.vertx.createEventLoopContext();
        this.gate = new PeerAccessGate(identity.nodeId(), settings);
        this.greeting = new HelloHandshake(this, settings, gate);
        this.upgrades = new UpgradeChannel(identity.nodeId(), settings.software());
        this.routing = new NatTraversal(this, loop, settings, greeting);
        this.own = new LoopbackPeer(this, greeting, acceptors, settings.cluster());
        this.strangers = new UnauthenticatedConnections(routing.underlay(), strangerLog);
        this.told = settings.advertised();
        this.bound = settings.bind() == null ? new Endpoint("0.0.0.0", 0) : settings.bind();
    }

    /** Falls silent without a word to any peer. Any thread may call it, and {@link #close} must still follow. */
    public void mute() {
        routing.underlay().mute();
    }

    /** Opens the endpoint. Fails with one line if the port is taken. */
    public static Future<QuicEndpoint> open(Vertx vertx, Identity identity, Settings settings) {
        return open(vertx, identity, settings, TIMEOUT, MAX_TAKEN);
    }

    /** The same. @param sockets is given each socket and tunnel before its first packet */
    public static Future<QuicEndpoint> open(
            Vertx vertx, Identity identity, Settings settings, Consumer<Channel> sockets) {
        return open(vertx, identity, settings, TIMEOUT, MAX_TAKEN, sockets);
    }

    /** @param maxTaken connections that others may have made at once */
    static Future<QuicEndpoint> open(
            Vertx vertx, Identity identity, Settings settings, Timeouts timeout, int maxTaken) {
        return open(vertx, identity, settings, timeout, maxTaken, _ -> {});
    }

    private static Future<QuicEndpoint> open(
            Vertx vertx,
            Identity identity,
            Settings settings,
            Timeouts timeout,
            int maxTaken,
            Consumer<Channel> sockets) {
        String unavailable = NativeQuic.whyUnavailable();
        if (unavailable != null) {
            return Future.failedFuture(new IllegalStateException(
                    "QUIC cannot be used here: " + unavailable + ". What can be: shoal doctor"));
        }
        var endpoint = new QuicEndpoint(vertx, identity, settings, timeout, maxTaken);
        endpoint.routing.underlay().onSocket(sockets);
        Promise<QuicEndpoint> opened = endpoint.vertx.promise();
        endpoint.loop.runOnContext(_ -> endpoint.gate
                .prepare(endpoint.loop)
                .compose(_ -> endpoint.start())
                .onSuccess(_ -> endpoint.pings =
                        endpoint.vertx.setPeriodic(timeout.ping().toMillis(), _ -> endpoint.ping()))
                .map(endpoint)
                .onComplete(opened));
        return opened.future();
    }

    /** A peer that does not acknowledge is gone: the transport gives the connection up when its time is over. */
    private void ping() {
        noticeSleep();
        for (QuicPeer peer : inUse()) {
            // Any packet from the peer does what a ping would. A connection without streams gets every second one.
            long dueNanos = timeout.ping().toNanos() * (peer.openStreams() > 0 ? 3 : 6) / 4;
            if (!(peer.link() instanceof MigratingPath link) || link.silenceNanos() > dueNanos) {
                peer.say(new DhtFrame.Ping());
            }
        }
        routing.lookForCables();
        strangerLog.summarise(System.nanoTime());
    }

    /** A plain connection follows a new address of this side only after a packet has come from there. */
    void pingNow() {
        inUse().forEach(peer -> peer.say(new DhtFrame.Ping()));
    }

    /** The connections that are kept alive. The others end at the idle timeout, unless the peer keeps them. */
    private List<QuicPeer> inUse() {
        long now = System.nanoTime();
        long longest = connections.stream()
                .mapToLong(peer -> peer.unusedNanos(now))
                .filter(nanos -> nanos > 0)
                .sorted()
                .skip(MAX_KEPT_UNUSED)
                .findFirst()
                .orElse(Long.MAX_VALUE);
        long limit =
                Math.min(timeout.unused().toNanos(), Math.max(timeout.idle().toNanos(), longest));
        return connections.stream()
                .filter(peer -> peer.unusedNanos(now) < limit)
                .toList();
    }

    /**
     * Peers give our connections up while this machine sleeps, and what we then send on them is lost without an error. So new streams
     * get new connections. The old ones stay open, because the clock may only have been set forward.
     */
    private void noticeSleep() {
        long now = wallClock.millis();
        if (now - awakeAtMillis > TIMEOUT.idle().toMillis()) {
            fromBeforeSleep.addAll(peers.values());
            peers.clear();
            dialing.values().removeIf(Future::isComplete);
        }
        awakeAtMillis = now;
    }

    /** Replaces the wall clock, for tests. */
    void useClock(InstantSource clock) {
        wallClock = clock;
    }

    private Future<Void> start() {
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
                this::accept);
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
        String why = isUnknown ? "there is no host by that name" : rootMessage(failure);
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
        transport.setMaxIdleTimeout(timeout.idle());
        if (payloadBytes != UdpTuning.LOOPBACK_PAYLOAD_BYTES && !Boolean.getBoolean(CUBIC_PROPERTY)) {
            transport.setCongestionControlAlgorithm(BBR); // there a lost datagram does not mean a full path
        }
    }

    @Override
    public Vertx vertx() {
        return vertx;
    }

    @Override
    public Identity identity() {
        return identity;
    }

    /** The bound address as this machine itself reaches it. */
    public Endpoint here() {
        return here(bound);
    }

    public static Endpoint here(Endpoint bound) {
        return switch (bound.host()) {
            case "0.0.0.0" -> new Endpoint("127.0.0.1", bound.port());
            case "::" -> new Endpoint("::1", bound.port());
            default -> bound;
        };
    }

    /** Where this process listens. */
    public Endpoint bound() {
        return bound;
    }

    @Override
    public List<Endpoint> advertised() {
        if (settings.bind() == null) {
            return List.of();
        }
        List<Endpoint> addresses = told;
        if (addresses.isEmpty()) {
            return List.of(bound);
        }
        return addresses.stream()
                .map(endpoint -> endpoint.port() == 0 ? new Endpoint(endpoint.host(), bound.port()) : endpoint)
                .toList();
    }

    @Override
    public void advertise(List<Endpoint> addresses) {
        Bounds.requireRange("addresses", addresses.size(), 0, Contact.MAX_ENDPOINTS);
        told = List.copyOf(addresses);
        loop.runOnContext(_ -> routing.moved());
    }

    @Override
    public void useRelays(List<Endpoint> relays) {
        List<Endpoint> distinct = relays.stream().distinct().toList();
        Bounds.requireRange("relays", distinct.size(), 0, MAX_RELAYS);
        loop.runOnContext(_ -> routing.relays().use(distinct));
    }

    @Override
    public Future<RelayRegistration> awaitRelay(Endpoint relay) {
        return onLoop(() -> routing.relays().await(relay));
    }

    /** Begins to relay for others, on this socket and on the TCP port with the same number. Without that port UDP still works. */
    public Future<Void> serveRelay(RelayPolicy policy) {
        return onLoop(() -> {
            acceptors.add(StreamKind.RELAY, new StreamAcceptors.Acceptor(loop, null, routing.serve(policy)::accept));
            return routing.tunnels().listen().recover(failure -> {
                LOG.warn(
                        "TCP {} cannot be used: {}. Machines without UDP cannot use this relay; choose another --port.",
                        bound,
                        rootMessage(failure));
                return Future.succeededFuture();
            });
        });
    }

    /** Finds out what this network allows, with the help of a relay. It takes a few seconds; one check at a time. */
    public Future<NatProbeResult> checkNetwork(Endpoint relay) {
        return onLoop(() -> new NatProbeClient(routing, relay).run());
    }

    NatTraversal routing() {
        return routing;
    }

    UnauthenticatedConnections strangers() {
        return strangers;
    }

    UpgradeChannel upgrades() {
        return upgrades;
    }

    StrangerLog strangerLog() {
        return strangerLog;
    }

    List<Endpoint> busMembers() {
        return busMembers.get();
    }

    /** From now on its hellos ask a machine that starts its event bus on demand to do so. */
    public void askForBus() {
        wantsBus = true;
    }

    boolean wantsBus() {
        return wantsBus;
    }

    /** @param opener is called on the event loop for each peer that could join a bus here; that peer's welcome waits for it */
    public void openBusOnDemand(Supplier<Future<?>> opener) {
        busOpener = opener;
    }

    Future<?> openBus() {
        return busOpener.get();
    }

    /** What {@link ConnectionFrame.Welcome} says of the event bus. */
    public void tellBusMembers(Supplier<List<Endpoint>> members) {
        busMembers = members;
    }

    /**
     * A verticle that is to run on the endpoint's own event loop, so that no frame changes threads on its way from the socket to it or back:
     * waking a thread takes longer than a datagram on loopback. For those through whom each token goes; they must leave the loop soon.
     */
    public Deployable beside(Deployable verticle) {
        return new PinnedVerticle(vertx, loop.nettyEventLoop(), verticle);
    }

    /** The opposite of {@link #beside}, for a verticle whose bursts of work must delay no heartbeat and no token. */
    public Deployable apart(Deployable verticle) {
        var next = vertx.nettyEventLoopGroup().next();
        return new PinnedVerticle(
                vertx,
                next.equals(loop.nettyEventLoop()) ? vertx.nettyEventLoopGroup().next() : next,
                verticle);
    }

    @Override
    public void onStream(StreamKind kind, Consumer<FrameStream> handler) {
        accept(kind, new StreamAcceptors.Acceptor(vertx.getOrCreateContext(), null, handler));
    }

    @Override
    public void onStream(StreamKind kind, Predicate<Frame> first, Consumer<FrameStream> handler) {
        accept(kind, new StreamAcceptors.Acceptor(vertx.getOrCreateContext(), first, handler));
    }

    /** At once, since a task on the loop could run after a stream that the peer opens once the caller has returned. */
    private void accept(StreamKind kind, StreamAcceptors.Acceptor acceptor) {
        acceptors.add(kind, acceptor);
        whenUndeployed(() -> acceptors.remove(kind, acceptor));
    }

    @Override
    public void onPeer(Consumer<PeerConnection> listener) {
        listen(peerListeners, listener);
    }

    @Override
    public void onPeerLost(Consumer<PeerConnection> listener) {
        listen(lossListeners, listener);
    }

    @Override
    public void onOtherVersions(OtherVersions listener) {
        Context owner = vertx.getOrCreateContext();
        loop.runOnContext(_ -> upgrades.listen(owner, listener));
    }

    private void listen(List<Consumer<PeerConnection>> listeners, Consumer<PeerConnection> listener) {
        Context owner = vertx.getOrCreateContext();
        Consumer<PeerConnection> onOwner = peer -> owner.runOnContext(_ -> listener.accept(peer));
        listeners.add(onOwner);
        whenUndeployed(() -> listeners.remove(onOwner));
    }

    private void whenUndeployed(Runnable action) {
        ContextInternal owner = vertx.getOrCreateContext();
        if (owner.isDeployment()) {
            owner.closeFuture().future().onComplete(_ -> action.run());
        }
    }

    @Override
    public Future<PeerConnection> connect(NodeId id) {
        return onLoop(() -> isOwn(id)
                ? Future.succeededFuture(own)
                : reach(id, addressBook.get(id)).compose(upgrades::requireSameVersion));
    }

    @Override
    public Future<PeerConnection> connect(Contact contact) {
        return onLoop(() -> isOwn(contact.id())
                ? Future.succeededFuture(own)
                : reach(contact.id(), contact).compose(upgrades::requireSameVersion));
    }

    /** A command that takes no connections may have the key of the machine that it talks to. */
    private boolean isOwn(NodeId id) {
        return id.equals(nodeId()) && settings.bind() != null;
    }

    private Future<QuicPeer> reach(NodeId id, @Nullable Contact hint) {
        noticeSleep();
        QuicPeer known = peers.get(id);
        if (known != null && known.isOpen()) {
            Future<?> verdict = doubted.get(known);
            return verdict == null || verdict.isComplete()
                    ? Future.succeededFuture(known)
                    : verdict.transform(_ -> reach(id, hint));
        }
        if (upgrades.openTo(id) instanceof QuicPeer other) {
            return Future.succeededFuture(other);
        }
        List<Endpoint> hints = hint == null ? List.of() : hint.endpoints();
        boolean alone = hints.size() == 1
                && hints.getFirst().peer() == null
                && !routing.dialler().isRacing(id)
                && !routing.prefersLinks()
                && routing.routesTo(Mark.of(id, Hash256.ZERO)).isEmpty()
                && !routing.relays().isPending();
        Future<QuicPeer> made =
                alone ? dial(hints.getFirst(), id) : routing.dialler().reach(id, hints);
        return made.recover(failure -> {
            QuicPeer came = peers.get(id); // the peer may have dialled meanwhile
            return came != null && came.isOpen() ? Future.succeededFuture(came) : Future.failedFuture(failure);
        });
    }

    @Override
    public void introduce(Contact contact) {
        loop.runOnContext(_ -> remember(contact));
    }

    private void remember(Contact contact) {
        addressBook.putLast(contact.id(), contact);
        if (addressBook.size() > MAX_ADDRESS_BOOK) {
            addressBook.pollFirstEntry();
        }
    }

    @Override
    public Future<List<PeerConnection>> connected() {
        return onLoop(() -> Future.succeededFuture(List.copyOf(peers.values())));
    }

    @Override
    public Future<Void> readmit() {
        return onLoop(() -> {
            for (QuicPeer peer : List.copyOf(connections)) {
                try {
                    if (peer.right() != Right.GUEST
                            && peer.said().introduction().membership().hasRemaining()) {
                        peer.admit(gate.judge(peer.id(), peer.said(), HelloHandshake.remote(peer.connection()), false));
                    }
                } catch (PeerRefusedException refused) {
                    peer.admit(PeerAccessGate.GUEST);
                    closed(peer);
                }
            }
            return Future.succeededFuture();
        });
    }

    Set<StreamKind> takenKinds() {
        return acceptors.kinds();
    }

    /** With one address and no relay there is nothing to race, and callers that dial the address share the attempt. */
    private Future<QuicPeer> dial(Endpoint target, NodeId id) {
        return dial(target)
                .compose(peer -> peer.id().equals(id)
                        ? Future.succeededFuture(peer)
                        : Future.failedFuture(new PeerRefusedException(
                                ErrorCode.LOST,
                                target + " is " + peer.id().toShortHex() + ", not " + id.toShortHex() + ".")));
    }

    @Override
    public Future<PeerConnection> connect(Endpoint target) {
        NodeId named = settings.bind() != null && target.equals(here()) ? nodeId() : target.peer();
        return named != null ? connect(named) : onLoop(() -> dial(target).compose(upgrades::requireSameVersion));
    }

    @Override
    public Future<PeerConnection> connectAsGuest(Endpoint target) {
        NodeId named = target.peer();
        return named != null
                ? connectAsGuest(named.hash().toBytes(), List.of())
                : onLoop(() -> routing.dialler().dial(target, true).map(peer -> peer));
    }

    @Override
    public Future<PeerConnection> connectAsGuest(byte[] idPrefix, List<Endpoint> hints) {
        byte[] prefix = idPrefix.clone();
        return onLoop(() -> {
            Bounds.requireRange("bytes of a node id", prefix.length, Mark.SIZE_BYTES, Hash256.SIZE_BYTES);
            Contact known =
                    prefix.length == Hash256.SIZE_BYTES ? addressBook.get(new NodeId(Hash256.of(prefix))) : null;
            List<Endpoint> all = Stream.concat(hints.stream(), known == null ? Stream.of() : known.endpoints().stream())
                    .distinct()
                    .toList();
            return routing.dialler().reachAsGuest(prefix, all).map(peer -> peer);
        });
    }

    private Future<QuicPeer> dial(Endpoint target) {
        noticeSleep();
        Future<QuicPeer> pending = dialing.get(target);
        if (pending != null && !(pending.succeeded() && !pending.result().isOpen())) {
            return pending;
        }
        Promise<QuicPeer> connected = loop.promise();
        dialing.put(target, connected.future());
        connected.future().onFailure(_ -> dialing.remove(target, connected.future()));
        routing.dialler().dial(target, false).onComplete(connected);
        return connected.future();
    }

    // ------------------------------------------------------------------------------------ streams that come

    private void accept(QuicConnection connection) {
        NodeId id = HelloHandshake.peerId(connection);
        MigratingPath link = routing.linkOf(connection);
        if (id == null || link != null && !link.claim()) {
            connection.close();
            return;
        }
        var holder = new QuicPeer[1];
        connection.streamHandler(stream -> openedByPeer(connection, id, stream, holder));
        connection.closeHandler(_ -> {
            if (link != null) {
                routing.later(link::close);
            }
            if (holder[0] != null) {
                lost(holder[0]);
            }
        });
    }

    /** The gate has let a peer in that dialled. @throws PeerRefusedException if too many have rights already */
    void makeRoom(QuicConnection connection, Right right) {
        if (right == Right.GUEST) {
            strangers.welcomed(connection, timeout.guest());
            return;
        }
        long taken = connections.stream()
                .filter(peer -> !peer.isOutgoing() && peer.right() != Right.GUEST)
                .count();
        if (taken >= maxTaken) {
            throw new PeerRefusedException(
                    ErrorCode.BUSY, "this " + settings.role().text() + " has too many connections. Try again later.");
        }
        strangers.admitted(connection);
    }

    /** Reads the stream's kind, one byte for all kinds there are, and hands the rest on. */
    private void openedByPeer(QuicConnection connection, NodeId id, QuicStream stream, @Nullable QuicPeer[] holder) {
        stream.pause();
        // A peer may withdraw a stream before its first byte is read, which is no error here.
        stream.exceptionHandler(failure -> LOG.debug("a new stream of {}: {}", id.toShortHex(), failure.toString()));
        if (!strangers.mayOpen(connection)) {
            return;
        }
        stream.handler(first -> {
            if (first.length() == 0) {
                return;
            }
            stream.handler(_ -> {}); // What follows on a stream that is turned down is no kind.
            QuicPeer peer = holder[0];
            Buffer rest = first.slice(1, first.length());
            if (peer == null) {
                if (first.getByte(0) == StreamKind.CONTROL.number() && stream.id() == 0) {
                    greeting.readHello(connection, id, stream, rest, holder);
                } else {
                    stream.reset(0);
                }
                return;
            }
            StreamKind kind;
            try {
                kind = StreamKind.ofNumber(first.getByte(0) & 0xff);
            } catch (MalformedException unknown) {
                peer.blame("opened a stream: " + unknown.getMessage());
                stream.reset(0);
                return;
            }
            handOver(peer, kind, stream, rest);
        });
        stream.resume();
    }

    private ConnectionFrame.@Nullable Refused refusalOf(QuicPeer peer, StreamKind kind) {
        if (!acceptors.kinds().contains(kind)) {
            return new ConnectionFrame.Refused(
                    ErrorCode.UNSUPPORTED, "a " + settings.role().text() + " takes no streams of kind " + kind);
        }
        return peer.right().includes(Right.toOpen(kind))
                ? null
                : new ConnectionFrame.Refused(
                        ErrorCode.NOT_ALLOWED,
                        "this needs the right '" + Right.toOpen(kind).text() + "', and this machine has '"
                                + peer.right().text() + "'. Ask the swarm's owner for another invitation.");
    }

    private void handOver(QuicPeer peer, StreamKind kind, QuicStream stream, Buffer rest) {
        StreamAcceptors.Acceptor acceptor =
                peer.isOfOtherVersion() ? upgrades.acceptor(peer, kind) : acceptors.sole(kind);
        ConnectionFrame.Refused refusal = peer.isOfOtherVersion() && acceptor == null
                ? new ConnectionFrame.Refused(ErrorCode.VERSION, upgrades.sentence(peer))
                : refusalOf(peer, kind);
        if (refusal != null) {
            stream.write(Buffer.buffer(FrameEncoder.toBytes(refusal)));
            stream.end();
            stream.abort(0);
            return;
        }
        boolean isStranger = peer.right() == Right.GUEST;
        if (isStranger && peer.openStreams() >= MAX_GUEST_STREAMS) {
            stream.reset(0);
            stream.abort(0);
            return;
        }
        stream.pause();
        var frames = new QuicFrameStream(peer, kind, stream, acceptor == null ? loop : acceptor.owner());
        if (isStranger) {
            frames.limit(MAX_GUEST_FRAME_BYTES);
        }
        frames.begin(rest);
        if (acceptor == null) {
            frames.offerTo(acceptors);
        } else {
            acceptor.owner().runOnContext(_ -> acceptor.handler().accept(frames));
        }
    }

    // -------------------------------------------------------------------------------------------------- peers

    /** The hello is done. On the event loop. */
    void established(QuicPeer peer) {
        connections.add(peer);
        MigratingPath link = peer.link();
        if (link != null) {
            link.established(peer);
        }
        if (peer.isOutgoing()) {
            peer.connection()
                    .streamHandler(stream -> openedByPeer(peer.connection(), peer.id(), stream, new QuicPeer[] {peer}));
            peer.connection().closeHandler(_ -> lost(peer));
        }
        if (peer.isOfOtherVersion()) {
            upgrades.established(peer);
            return;
        }
        if (peer.isGuest() || isOwn(peer.id())) {
            return;
        }
        upgrades.forget(peer.id());
        QuicPeer before = peers.get(peer.id());
        if (before == null || !before.isOpen()) {
            peers.put(peer.id(), peer);
        } else if (peer.role() != Role.CLIENT) { // A command may have its machine's key.
            replaceIfDead(before, peer);
        }
        if (peer.isReachable()) {
            remember(peer.contact());
        }
        LOG.debug("connected with {}", peer);
        peerListeners.forEach(listener -> listener.accept(peer));
    }

    private void replaceIfDead(QuicPeer earlier, QuicPeer later) {
        Future<?> verdict = new StaleConnectionCheck(loop, earlier, later)
                .isDead()
                .map(isDead -> {
                    if (isDead) {
                        closed(earlier);
                        lost(earlier);
                        if (peers.putIfAbsent(later.id(), later) == null) {
                            peerListeners.forEach(listener -> listener.accept(later));
                        }
                    }
                    return isDead;
                })
                .timeout(StaleConnectionCheck.LONGEST_WAIT_MILLIS, TimeUnit.MILLISECONDS);
        doubted.put(earlier, verdict);
        verdict.onComplete(_ -> doubted.remove(earlier, verdict));
    }

    private void lost(QuicPeer peer) {
        peer.markClosed();
        connections.remove(peer);
        upgrades.lost(peer);
        MigratingPath link = peer.link();
        if (link != null) {
            routing.later(link::close); // the codec has yet to send the close
        }
        if (peers.remove(peer.id(), peer) || fromBeforeSleep.remove(peer) && !peers.containsKey(peer.id())) {
            LOG.debug("lost {}", peer);
            lossListeners.forEach(listener -> listener.accept(peer));
        }
        dialing.values().removeIf(pending -> pending.succeeded() && pending.result() == peer);
    }

    Future<FrameStream> openStream(QuicPeer peer, StreamKind kind, Context owner) {
        Promise<FrameStream> opened = ((ContextInternal) owner).promise();
        // A link's seeder is no member, and need not be: this side dialled it for that, and verifies every piece.
        boolean asksStranger = kind == StreamKind.PIECES && peer.isGuest() && peer.isOutgoing();
        if (!asksStranger && !peer.right().includes(Right.toServe(kind))) {
            opened.fail(new PeerRefusedException(
                    ErrorCode.NOT_ALLOWED,
                    peer + " lacks the right '" + Right.toServe(kind).text() + "'."));
            return opened.future();
        }
        loop.runOnContext(_ -> peer.connection()
                .openStream()
                .onFailure(failure -> opened.tryFail(new PeerRefusedException(
                        ErrorCode.LOST, peer + " takes no stream: " + rootMessage(failure) + ".")))
                .onSuccess(stream -> {
                    stream.pause();
                    stream.write(Buffer.buffer(new byte[] {(byte) kind.number()}));
                    opened.tryComplete(new QuicFrameStream(peer, kind, stream, owner));
                }));
        return opened.future();
    }

    Future<Void> close(QuicPeer peer) {
        return onLoop(() -> closed(peer));
    }

    private static Future<Void> closed(QuicPeer peer) {
        peer.markClosed(); // from now on, whether the other side has heard it or not
        return peer.connection().close();
    }

    /** Closes all connections and the socket. */
    public Future<Void> close() {
        return onLoop(() -> {
            vertx.cancelTimer(pings);
            lossListeners.clear(); // The peers are not gone; we are.
            // Linked connections first, since their last packets need the relays.
            return closeAll(peer -> peer.link() != null)
                    .transform(_ -> {
                        routing.close();
                        return closeAll(_ -> true);
                    })
                    .transform(_ -> server == null ? Future.succeededFuture() : server.close())
                    .transform(_ -> routing.closeSockets());
        });
    }

    private Future<?> closeAll(Predicate<QuicPeer> which) {
        return Future.join(List.copyOf(connections).stream()
                .filter(which)
                .map(QuicEndpoint::closed)
                .toList());
    }

    private <T> Future<T> onLoop(Supplier<Future<T>> task) {
        Promise<T> done = vertx.promise();
        loop.runOnContext(_ -> {
            try {
                task.get().onComplete(done);
            } catch (RuntimeException failure) {
                done.tryFail(failure);
            }
        });
        return done.future();
    }

    static String rootMessage(Throwable failure) {
        Throwable cause = failure;
        while (cause.getCause() != null && cause.getCause() != cause) {
            cause = cause.getCause();
        }
        String message = cause.getMessage();
        if (message == null || message.isBlank()) {
            return cause.getClass().getSimpleName();
        }
        int internals = message.indexOf(": QuicConnectionAddress"); // says nothing to a reader
        return message.substring(0, internals < 0 ? message.length() : internals)
                .replaceFirst("^[a-z]+\\(\\.\\.\\) failed with error\\(-?[0-9]+\\): ", "") // nor does this, of epoll's
                .lines()
                .findFirst()
                .orElse("");
    }
}
