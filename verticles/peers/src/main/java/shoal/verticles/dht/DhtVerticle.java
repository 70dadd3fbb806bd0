package shoal.verticles.dht;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.VerticleBase;
import java.nio.charset.StandardCharsets;
import java.security.SecureRandom;
import java.time.Duration;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Role;
import shoal.codec.wire.SignedRecord;
import shoal.codec.wire.StreamKind;
import shoal.core.dht.Dht;
import shoal.core.dht.DhtKeys;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.StartupMilestone;
import shoal.verticles.driver.StateMachineDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.peer.PeerRefusedException;

/** This process as a node of the DHT. Each question is a stream of its own. */
public final class DhtVerticle extends VerticleBase {
    private static final Logger LOG = LoggerFactory.getLogger(DhtVerticle.class);
    private static final Duration ASK_TIMEOUT = Duration.ofNanos(Dht.REQUEST_TIMEOUT_NANOS);
    private static final long CLOCK_CHECK_MILLIS = 2000;
    private static final long MIN_JUMP_MILLIS = 5000;

    /** Peers give their connections up after this long a silence. */
    private static final Duration MIN_STANDSTILL = Duration.ofSeconds(10);

    private final PeerNetwork endpoint;
    private final CommandBus bus;
    private final List<Endpoint> bootstrap;
    private final String cluster;
    private final Role role;
    private final InstantSource wallClock;
    private final Map<Long, FrameStream> asked = new HashMap<>();
    private final Map<Long, Query> queries = new HashMap<>();
    private final Map<Hash256, List<Promise<Integer>>> announcing = new HashMap<>();
    private @Nullable SavedRoutingTable saved;
    private Function<Set<NodeId>, Set<NodeId>> clientsAmong = _ -> Set.of();
    private Set<NodeId> clients = Set.of();
    private Set<PeerConnection> servers = Set.of();
    private boolean isSaving;
    private boolean failedToSave;
    private List<Endpoint> advertised = List.of();
    private long checkedNanos;
    private volatile int contactCount;
    private boolean announcedCluster;
    private long epochMillisAtZero;
    private long nextRequest = 1;
    private long nextQuery = 1;
    private StateMachineDriver<Dht.Input, Dht.Effect> driver;
    private Dht dht;

    private record Query(Promise<DhtMessage.ProvidersFound> done, Map<NodeId, SignedRecord> records) {}

    @SuppressWarnings("NullAway.Init") // driver and dht are made when the verticle starts
    public DhtVerticle(
            PeerNetwork endpoint,
            CommandBus bus,
            List<Endpoint> bootstrap,
            String cluster,
            Role role,
            InstantSource wallClock) {
        this.wallClock = wallClock;
        this.endpoint = endpoint;
        this.bus = bus;
        this.bootstrap = bootstrap;
        this.cluster = cluster;
        this.role = role;
    }

    /** Joins through the table's contacts too, and keeps the table up to date. Call it before the verticle is deployed. */
    public DhtVerticle remembering(SavedRoutingTable table) {
        saved = table;
        return this;
    }

    /**
     * Call it before the verticle is deployed.
     *
     * @param given takes the connected peers, and names the nodes that are to be asked nothing
     */
    public DhtVerticle withClients(Function<Set<NodeId>, Set<NodeId>> given) {
        clientsAmong = given;
        return this;
    }

    /** How many contacts the routing table held at its last effect; from any thread. */
    public int contactCount() {
        return contactCount;
    }

    @Override
    public Future<?> start() {
        checkedNanos = StateMachineDriver.nowNanos();
        epochMillisAtZero = readEpochMillisAtZero();
        advertised = endpoint.advertised();
        dht = new Dht(
                endpoint.nodeId(),
                advertised,
                TimeUnit.MILLISECONDS.toSeconds(epochMillisAtZero),
                new SplittableRandom(new SecureRandom().nextLong()),
                endpoint.identity()::sign);
        driver = new StateMachineDriver<>(vertx, dht, new Dht.Tick(), this::carryOut);
        vertx.setPeriodic(CLOCK_CHECK_MILLIS, _ -> {
            followWallClock();
            followAddresses();
            endpoint.connected().onSuccess(this::followServers);
            save();
        });
        followServers(List.of());
        endpoint.onPeer(_ -> endpoint.connected().onSuccess(this::followServers));
        endpoint.onStream(StreamKind.DHT, this::answer);
        bus.answerLocally(BusAddresses.FIND_PROVIDERS, this::findProviders);
        bus.answerLocally(BusAddresses.ANNOUNCE, this::announce);
        bus.listen(BusAddresses.WITHDRAW, gone -> driver.feed(new Dht.Withdraw(gone.key())));
        if (saved != null) {
            saved.contacts().forEach(endpoint::introduce);
            driver.feed(new Dht.Remembered(saved.contacts()));
        }
        driver.feed(new Dht.Bootstrap(bootstrap, true));
        driver.feed(new Dht.Announce(DhtKeys.cluster(cluster), role.text().getBytes(StandardCharsets.UTF_8)));
        return Future.succeededFuture();
    }

    @Override
    public Future<?> stop() {
        driver.stop();
        return Future.succeededFuture();
    }

    private long readEpochMillisAtZero() {
        return wallClock.millis() - TimeUnit.NANOSECONDS.toMillis(StateMachineDriver.nowNanos());
    }

    /** A server on a new connection may have restarted, and few others have what it has lost. */
    private void followServers(List<PeerConnection> connected) {
        Set<NodeId> now =
                clientsAmong.apply(connected.stream().map(PeerConnection::id).collect(Collectors.toSet()));
        if (now.isEmpty() && clients.isEmpty()) {
            return;
        }
        Set<PeerConnection> before = servers;
        clients = now;
        servers = connected.stream()
                .filter(peer -> peer.isReachable() && !now.contains(peer.id()))
                .collect(Collectors.toSet());
        dht.useServers(
                id -> !now.contains(id),
                servers.stream()
                        .filter(peer -> !before.contains(peer))
                        .map(PeerConnection::contact)
                        .toList());
        driver.feed(new Dht.Tick());
    }

    private void followAddresses() {
        if (!endpoint.advertised().equals(advertised)) {
            advertised = endpoint.advertised();
            driver.feed(new Dht.Moved(advertised));
        }
    }

    private void save() {
        SavedRoutingTable before = saved;
        if (before == null || isSaving) {
            return;
        }
        SavedRoutingTable next =
                before.with(dht.contactsToRemember(), TimeUnit.MILLISECONDS.toDays(wallClock.millis()));
        if (next == before) {
            return;
        }
        saved = next;
        isSaving = true;
        driver.feed(new Dht.Remembered(next.contacts()));
        vertx.executeBlocking(() -> {
                    next.write();
                    return next;
                })
                .onComplete(written -> {
                    isSaving = false;
                    if (written.failed() && !failedToSave) {
                        LOG.warn(
                                "{}. A restart may need the bootstrap.",
                                written.cause().getMessage());
                    }
                    failedToSave = written.failed();
                });
    }

    /**
     * Records carry wall time. In a sleep the monotonic clock stands still on some systems. On others it goes on, as it does for a
     * stopped process, and only the late timer tells.
     */
    private void followWallClock() {
        Duration standstill = Duration.ofNanos(StateMachineDriver.nowNanos() - checkedNanos);
        checkedNanos += standstill.toNanos();
        long jump = readEpochMillisAtZero() - epochMillisAtZero;
        if (Math.abs(jump) >= MIN_JUMP_MILLIS) {
            LOG.info("the clock jumped by {} s; this machine announces itself again", Math.round(jump / 1000.0));
            epochMillisAtZero += jump;
        } else if (standstill.compareTo(MIN_STANDSTILL) >= 0) {
            LOG.info("this process stood still for {} s; it announces itself again", standstill.toSeconds());
        } else {
            return;
        }
        driver.feed(new Dht.ClockJumped(TimeUnit.MILLISECONDS.toSeconds(epochMillisAtZero)));
    }

    private void answer(FrameStream stream) {
        long id = nextRequest++;
        stream.onFrame(frame -> {
            if (asked.putIfAbsent(id, stream) == null) {
                PeerConnection peer = stream.peer();
                List<Endpoint> endpoints = peer.isReachable() ? peer.contact().endpoints() : List.of();
                driver.feed(new Dht.Received(peer.id(), endpoints, id, frame));
            }
        });
        stream.onClose(() -> asked.remove(id));
    }

    private Future<DhtMessage.ProvidersFound> findProviders(DhtMessage.FindProviders question) {
        Promise<DhtMessage.ProvidersFound> done = Promise.promise();
        long id = nextQuery++;
        queries.put(id, new Query(done, new LinkedHashMap<>()));
        driver.feed(new Dht.FindProviders(question.key(), id));
        return done.future();
    }

    /** Answered when the first round of telling is over; at once while there is no peer to tell. */
    private Future<Integer> announce(DhtMessage.Announce wish) {
        driver.feed(new Dht.Announce(wish.key(), wish.payload()));
        if (dht.contactCount() == 0) {
            return Future.succeededFuture(0);
        }
        Promise<Integer> told = Promise.promise();
        announcing.computeIfAbsent(wish.key(), _ -> new ArrayList<>()).add(told);
        return told.future();
    }

    private void carryOut(Dht.Effect effect) {
        contactCount = dht.contactCount();
        switch (effect) {
            case Dht.Ask(long id, var contact, Frame request) ->
                endpoint.connect(contact)
                        .compose(peer -> peer.ask(StreamKind.DHT, request, ASK_TIMEOUT)
                                .map(frame -> (Dht.Input) new Dht.Answered(id, peer.id(), frame)))
                        .onComplete(done -> driver.feed(done.succeeded() ? done.result() : failed(id, done.cause())));
            case Dht.AskEndpoint(long id, Endpoint target, Frame request) ->
                endpoint.connect(target)
                        .compose(peer -> peer.ask(StreamKind.DHT, request, ASK_TIMEOUT)
                                .map(frame -> (Dht.Input) new Dht.Answered(id, peer.id(), frame)))
                        .onComplete(done -> driver.feed(done.succeeded() ? done.result() : failed(id, done.cause())));
            case Dht.Respond(long id, Frame response) -> {
                FrameStream stream = asked.remove(id);
                if (stream != null) {
                    stream.send(response).onSuccess(_ -> stream.end());
                }
            }
            case Dht.ProvidersFound(long id, Hash256 key, List<SignedRecord> records) -> {
                records.forEach(record -> endpoint.introduce(record.record().provider()));
                Query query = queries.get(id);
                if (query != null) {
                    records.forEach(record ->
                            query.records().put(record.record().provider().id(), record));
                }
            }
            case Dht.QueryDone(long id, int count) -> {
                Query query = queries.remove(id);
                if (query != null) {
                    query.done()
                            .tryComplete(new DhtMessage.ProvidersFound(
                                    List.copyOf(query.records().values())));
                }
            }
            case Dht.NodesFound found -> LOG.debug("closest nodes: {}", found.closest());
            case Dht.Announced(Hash256 key, int holders) -> {
                if (role == Role.NODE && holders > 0 && !announcedCluster && key.equals(DhtKeys.cluster(cluster))) {
                    announcedCluster = true;
                    bus.tell(
                            BusAddresses.MILESTONE,
                            new LifecycleMessage.Reached(
                                    StartupMilestone.DHT_JOINED,
                                    "joined the DHT and announced itself; " + holders + " peers keep the record"));
                }
                List<Promise<Integer>> waiting = announcing.remove(key);
                if (waiting != null) {
                    waiting.forEach(told -> told.tryComplete(holders));
                }
            }
            case Dht.Bootstrapped(int contacts) -> LOG.debug("joined the DHT, {} contacts", contacts);
            case Dht.BootstrapWaiting(int tries, long pause) ->
                LOG.debug("no bootstrap answers yet, try {} failed", tries);
            case Dht.BootstrapFailed(int tries) ->
                LOG.warn(
                        "no bootstrap answered in {} tries: {}. Is it running, and can its UDP port be reached?",
                        tries,
                        bootstrap);
        }
    }

    private static Dht.Input failed(long id, Throwable cause) {
        boolean expected = cause instanceof PeerRefusedException refused && refused.code() == ErrorCode.LOST;
        LOG.debug("a DHT question failed{}: {}", expected ? "" : " unexpectedly", cause.toString());
        return new Dht.Failed(id);
    }
}
