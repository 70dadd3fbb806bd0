package shoal.verticles.quic;

import io.netty.channel.Channel;
import io.vertx.core.Context;
import io.vertx.core.Deployable;
import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.internal.ContextInternal;
import io.vertx.core.internal.VertxInternal;
import io.vertx.core.net.QuicConnection;
import java.time.Duration;
import java.time.InstantSource;
import java.util.List;
import java.util.Set;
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
import shoal.codec.base.NodeId;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.DhtFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.StreamKind;
import shoal.core.relay.Mark;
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

    private static final Logger LOG = LoggerFactory.getLogger(QuicEndpoint.class);
    static final Timeouts TIMEOUT =
            new Timeouts(Duration.ofSeconds(10), Duration.ofSeconds(2), Duration.ofSeconds(60), Duration.ofSeconds(30));

    /** That others have made, and on which they have rights. {@link UnauthenticatedConnections} bounds the rest. */
    private static final int MAX_TAKEN = 1024;

    private final VertxInternal vertx;
    private final Identity identity;
    private final Settings settings;
    private final Timeouts timeout;
    private final int maxTaken;
    private final ContextInternal loop;
    private final StreamAcceptors acceptors = new StreamAcceptors();

    private volatile Supplier<List<Endpoint>> busMembers = List::of;
    private volatile Supplier<Future<?>> busOpener = Future::succeededFuture;
    private volatile boolean wantsBus;

    private final PeerAccessGate gate;
    private final HelloHandshake greeting;
    private final NatTraversal routing;
    private final LoopbackPeer own;
    private final UpgradeChannel upgrades;
    private final StrangerLog strangerLog = new StrangerLog(System.nanoTime());
    private final UnauthenticatedConnections strangers;
    private final QuicSockets sockets;
    private final ConnectionTable table;
    private final IncomingStreams incoming;

    private volatile List<Endpoint> told;

    private long pings = -1;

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
        this.sockets = new QuicSockets(this.vertx, settings, timeout.idle(), routing);
        this.table = new ConnectionTable(loop, timeout, routing, upgrades, this::isOwn);
        this.incoming = new IncomingStreams(loop, settings.role(), acceptors, greeting, strangers, upgrades);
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
                .compose(_ -> endpoint.sockets.open(identity, endpoint.strangers, endpoint::accept))
                .onSuccess(_ -> endpoint.pings =
                        endpoint.vertx.setPeriodic(timeout.ping().toMillis(), _ -> endpoint.ping()))
                .map(endpoint)
                .onComplete(opened));
        return opened.future();
    }

    private void ping() {
        table.ping();
        routing.lookForCables();
        strangerLog.summarise(System.nanoTime());
    }

    /** A plain connection follows a new address of this side only after a packet has come from there. */
    void pingNow() {
        table.inUse().forEach(peer -> peer.say(new DhtFrame.Ping()));
    }

    /** Replaces the wall clock, for tests. */
    void useClock(InstantSource clock) {
        table.wallClock = clock;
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
        return here(bound());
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
        return sockets.bound();
    }

    @Override
    public List<Endpoint> advertised() {
        if (settings.bind() == null) {
            return List.of();
        }
        List<Endpoint> addresses = told;
        if (addresses.isEmpty()) {
            return List.of(bound());
        }
        return addresses.stream()
                .map(endpoint -> endpoint.port() == 0 ? new Endpoint(endpoint.host(), bound().port()) : endpoint)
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
                        bound(),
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
        listen(table.peerListeners, listener);
    }

    @Override
    public void onPeerLost(Consumer<PeerConnection> listener) {
        listen(table.lossListeners, listener);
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
                : table.reach(id, table.contactOf(id)).compose(upgrades::requireSameVersion));
    }

    @Override
    public Future<PeerConnection> connect(Contact contact) {
        return onLoop(() -> isOwn(contact.id())
                ? Future.succeededFuture(own)
                : table.reach(contact.id(), contact).compose(upgrades::requireSameVersion));
    }

    /** A command that takes no connections may have the key of the machine that it talks to. */
    private boolean isOwn(NodeId id) {
        return id.equals(nodeId()) && settings.bind() != null;
    }

    @Override
    public void introduce(Contact contact) {
        loop.runOnContext(_ -> table.remember(contact));
    }

    @Override
    public Future<List<PeerConnection>> connected() {
        return onLoop(() -> Future.succeededFuture(table.peers()));
    }

    @Override
    public Future<Void> readmit() {
        return onLoop(() -> {
            for (QuicPeer peer : table.all()) {
                try {
                    if (peer.right() != Right.GUEST
                            && peer.said().introduction().membership().hasRemaining()) {
                        peer.admit(gate.judge(peer.id(), peer.said(), HelloHandshake.remote(peer.connection()), false));
                    }
                } catch (PeerRefusedException refused) {
                    peer.admit(PeerAccessGate.GUEST);
                    ConnectionTable.closed(peer);
                }
            }
            return Future.succeededFuture();
        });
    }

    Set<StreamKind> takenKinds() {
        return acceptors.kinds();
    }

    @Override
    public Future<PeerConnection> connect(Endpoint target) {
        NodeId named = settings.bind() != null && target.equals(here()) ? nodeId() : target.peer();
        return named != null ? connect(named) : onLoop(() -> table.dial(target).compose(upgrades::requireSameVersion));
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
                    prefix.length == Hash256.SIZE_BYTES ? table.contactOf(new NodeId(Hash256.of(prefix))) : null;
            List<Endpoint> all = Stream.concat(hints.stream(), known == null ? Stream.of() : known.endpoints().stream())
                    .distinct()
                    .toList();
            return routing.dialler().reachAsGuest(prefix, all).map(peer -> peer);
        });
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
        connection.streamHandler(stream -> incoming.opened(connection, id, stream, holder));
        connection.closeHandler(_ -> {
            if (link != null) {
                routing.later(link::close);
            }
            if (holder[0] != null) {
                table.lost(holder[0]);
            }
        });
    }

    /** The gate has let a peer in that dialled. @throws PeerRefusedException if too many have rights already */
    void makeRoom(QuicConnection connection, Right right) {
        if (right == Right.GUEST) {
            strangers.welcomed(connection, timeout.guest());
            return;
        }
        long taken = table.all().stream()
                .filter(peer -> !peer.isOutgoing() && peer.right() != Right.GUEST)
                .count();
        if (taken >= maxTaken) {
            throw new PeerRefusedException(
                    ErrorCode.BUSY, "this " + settings.role().text() + " has too many connections. Try again later.");
        }
        strangers.admitted(connection);
    }

    // -------------------------------------------------------------------------------------------------- peers

    /** The hello is done. On the event loop. */
    void established(QuicPeer peer) {
        MigratingPath link = peer.link();
        if (link != null) {
            link.established(peer);
        }
        if (peer.isOutgoing()) {
            peer.connection()
                    .streamHandler(
                            stream -> incoming.opened(peer.connection(), peer.id(), stream, new QuicPeer[] {peer}));
            peer.connection().closeHandler(_ -> table.lost(peer));
        }
        table.add(peer);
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
        return onLoop(() -> ConnectionTable.closed(peer));
    }

    /** Closes all connections and the socket. */
    public Future<Void> close() {
        return onLoop(() -> {
            vertx.cancelTimer(pings);
            table.lossListeners.clear(); // The peers are not gone; we are.
            // Linked connections first, since their last packets need the relays.
            return table.closeAll(peer -> peer.link() != null)
                    .transform(_ -> {
                        routing.close();
                        return table.closeAll(_ -> true);
                    })
                    .transform(_ -> sockets.close());
        });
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
