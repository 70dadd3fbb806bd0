package shoal.verticles.launcher;

import io.vertx.core.Deployable;
import io.vertx.core.Future;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.hash.BlockHashers;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Role;
import shoal.verticles.api.ApiVerticle;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.EnvelopeStreams;
import shoal.verticles.bus.Local;
import shoal.verticles.bus.Milestone;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.dht.SavedTable;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.Lifetime;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.inferencestage.StageHost;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.Peers;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.store.KnownTorrents;
import shoal.verticles.store.ShardStore;
import shoal.verticles.store.StoredFile;
import shoal.verticles.trace.Tracer;

/**
 * One process of the swarm, from start to end: a role, or a machine of a swarm with invitations. A machine is a node that also seeds if
 * it owns the swarm, and coordinates if it may. Order: identity and store, a shard that is here already, hello to a bootstrap, the
 * cluster's bus, QUIC, the verticles of the role.
 */
public final class RoleProcess {
    private static final Logger LOG = LoggerFactory.getLogger(RoleProcess.class);
    private static final Duration STEP = Duration.ofSeconds(60);

    private static final int TERMINATED = 143;
    private static final Duration DRAIN = Duration.ofSeconds(2);

    private final Environment environment;
    private final Profile profile;
    private final Role role;
    private final String software;
    private final boolean events;
    private final Parts parts;
    private final CompletableFuture<Boolean> ready = new CompletableFuture<>();
    private final CompletableFuture<Boolean> end = new CompletableFuture<>();

    private final CompletableFuture<String> served = new CompletableFuture<>();
    private @Nullable ShardStore store;
    private volatile @Nullable StageHost host;
    private @Nullable ProcessBus processBus;
    private volatile @Nullable OwnCoordinators coordinators;
    private Lifetime.Hook atExit = () -> true;
    private Runnable busOpener = () -> {};
    private volatile @Nullable Running running;
    private Consumer<CommandBus> beforeVerticles = _ -> {};
    private UnaryOperator<Peers> aroundComputing = UnaryOperator.identity();
    private UnaryOperator<Kernels> aroundKernels = UnaryOperator.identity();
    private Consumer<RoleProcess> beforeApi = _ -> {};
    private volatile Tracer tracer = Tracer.OFF;
    private volatile boolean inHaste;
    private volatile @Nullable String lostDevice;
    private volatile @Nullable String api;
    private volatile @Nullable OwnTracker tracker;

    /** What further verticles of this process need. */
    public record Running(QuicEndpoint peers, CommandBus bus, Profile profile, ShardStore store) {
        /** Returns the deployment's id. */
        public String deploy(Deployable verticle) {
            return await(peers.vertx().deployVerticle(verticle));
        }

        void undeploy(String deployment) {
            await(peers.vertx().undeploy(deployment));
        }
    }

    /** @param events whether to tell on standard output what happens, one JSON object a line */
    public RoleProcess(Environment environment, Profile profile, Role role, String software, boolean events) {
        this(environment, profile, new Parts.OfRole(role), software, events);
    }

    /**
     * A machine, which {@link #begin} starts.
     *
     * @param beforeApi starts the loading of models, before the first request can come
     * @param listener gets the bus before anything happens on it
     */
    public static RoleProcess ofMachine(
            Environment environment,
            Profile profile,
            String software,
            SwarmBook book,
            Consumer<RoleProcess> beforeApi,
            Consumer<CommandBus> listener) {
        var machine = new RoleProcess(environment, profile, new Parts.OfMachine(book), software, false);
        machine.beforeApi = beforeApi;
        machine.beforeVerticles = listener;
        return machine;
    }

    private RoleProcess(Environment environment, Profile profile, Parts parts, String software, boolean events) {
        this.environment = environment;
        this.parts = parts;
        this.profile = profile;
        role = parts.role();
        this.software = software;
        this.events = events;
    }

    /**
     * Runs until the process is told to end.
     *
     * @throws IOException if it cannot start, or loses the device that it computes on
     * @param endWithStandardInput whether it ends when standard input closes; the line {@code detach} lifts that
     */
    public void run(boolean endWithStandardInput) throws IOException, InterruptedException {
        if (endWithStandardInput) {
            Thread.ofPlatform().daemon().name("standard input").start(this::watchStandardInput);
        }
        try {
            begin();
            end.get();
            requireRunning();
        } catch (ExecutionException impossible) {
            throw new IllegalStateException(impossible);
        } finally {
            close();
        }
    }

    /** Starts it, and returns when it is up. It must be closed also if that fails. */
    public void begin() throws IOException, InterruptedException {
        atExit = environment.lifetime().atExit("drain", this::stop);
        environment.lifetime().atKill(this::crash);
        start();
    }

    /** Calls the listener when it cannot go on. */
    public void onEnd(Runnable listener) {
        end.thenRun(listener);
    }

    /** @throws IOException if it has lost the device that it computes on */
    public void requireRunning() throws IOException {
        if (lostDevice instanceof String lost) {
            throw new IOException(lost + ". Start this node again");
        }
    }

    public void close() {
        atExit.cancel();
        stop();
    }

    /** Ends as a killed process does for its peers: they get no hand-over, no goodbye and no further packet. */
    private void crash() {
        inHaste = true;
        if (running instanceof Running now) {
            now.peers().mute();
        }
        stop();
    }

    public OwnCoordinators coordinators() {
        return Objects.requireNonNull(coordinators, "it has not started");
    }

    /** Starts a machine's clustered event bus now, and not only when a role comes. */
    public void openBus() {
        busOpener.run();
    }

    /** Tells it to end, as a signal would. */
    public void end() {
        end.complete(true);
    }

    /** Where it answers programs over HTTP once it is ready, or null if it does not. */
    public @Nullable String api() {
        return api;
    }

    /** The tracker of a rendezvous that is ready, or null if it has none. */
    public @Nullable OwnTracker tracker() {
        return tracker;
    }

    /** Hands over the link of each file that is seeded at that tracker, on any thread. */
    public void tellLinks(Consumer<TorrentLink> listener) {
        Running now = running();
        Objects.requireNonNull(tracker)
                .tellLinks(
                        now.peers().vertx(),
                        now.bus(),
                        Objects.requireNonNull(store),
                        KnownTorrents.Variants::hybrid,
                        listener);
    }

    /** Waits until it can be talked to. @throws IOException if that takes longer */
    public void awaitReady(Duration bound) throws IOException, InterruptedException {
        try {
            ready.get(bound.toMillis(), TimeUnit.MILLISECONDS);
        } catch (ExecutionException | TimeoutException late) {
            throw new IOException("the " + role.text() + " was not up within " + bound.toSeconds() + " s", late);
        }
    }

    /** Whether it has layers in memory, which it would hand over before it ends. */
    public boolean holdsLayers() {
        StageHost stages = host;
        return stages != null && !stages.loaded().isEmpty();
    }

    /** The hybrid torrent of a file that this process seeds, by the file's name. It may be called from any thread. */
    private Future<TorrentLink> linkOf(String name) {
        Running now = running();
        ShardStore files = Objects.requireNonNull(store);
        return now.peers()
                .vertx()
                .executeBlocking(
                        () -> files.list().stream()
                                .filter(file ->
                                        file.isWhole() && file.metainfo().name().equals(name))
                                .findFirst()
                                .orElseThrow(() -> new IOException(name + " is not seeded here as one file")),
                        false)
                .compose(file -> now.bus()
                        .ask(Addresses.LINK_OF, file.metainfo().infoHash().hash()));
    }

    public Running running() {
        return Objects.requireNonNull(running, "the role does not run");
    }

    public @Nullable Running runningOrNull() {
        return running;
    }

    /** Lets the caller listen on the bus before the role's verticles start. Call it before {@link #run}. */
    void beforeVerticles(Consumer<CommandBus> listener) {
        beforeVerticles = listener;
    }

    /** Lets a test see what the stage and the projector are sent. Call it before {@link #run}. */
    void aroundComputing(UnaryOperator<Peers> decorator) {
        aroundComputing = decorator;
    }

    /** Lets a test or a bench stand between this role and its kernels. Call it before {@link #run}. */
    void aroundKernels(UnaryOperator<Kernels> decorator) {
        aroundKernels = decorator;
    }

    CompletableFuture<Boolean> ready() {
        return ready;
    }

    /** Completes with the model's name when a coordinator first takes requests. */
    CompletableFuture<String> served() {
        return served;
    }

    private void watchStandardInput() {
        try {
            while (true) {
                int c = environment.in().read();
                if (c < 0) {
                    inHaste = true; // The parent process is gone.
                    environment.lifetime().exit(0);
                }
                if (c == 'd') {
                    return; // detach
                }
            }
        } catch (IOException closed) {
            inHaste = true;
            environment.lifetime().exit(0);
        }
    }

    private void start() throws IOException, InterruptedException {
        List<Endpoint> bootstrap = profile.bootstrapEndpoints();
        SavedTable table = SavedTable.read(
                profile.store().directoryPath(), profile.cluster().name(), bootstrap);
        boolean isFirst = bootstrap.isEmpty() && parts.isRendezvous();
        if (bootstrap.isEmpty() && !isFirst && table.contacts().isEmpty()) {
            throw new ProfileException(
                    "a " + role.text() + " needs an address to know first. Pass --bootstrap HOST:PORT.");
        }
        profile.links(); // A wrong link is refused before anything starts.
        var addresses = new OwnAddresses(profile);
        ClusterSecret secret = secret();
        Path directory = profile.store().directoryPath();
        Files.createDirectories(directory);
        Identity identity = Identity.loadOrCreate(directory.resolve("identity.pem"));
        if (role != Role.RENDEZVOUS) {
            tracer = Tracer.open(profile, role, identity.nodeId(), software, environment.variables());
        }
        BlockHashers.Choice hashing = BlockHashers.choice();
        LOG.info("[HASH] SHA-256 of blocks by {} ({})", hashing.hasher().name(), hashing.reason());
        ShardStore opened = ShardStore.open(directory, profile.store().shardsPath(), hashing.hasher());
        opened.limit(profile.store().quotaBytes());
        if (parts.isMachine() && profile.store().quotaBytes() == 0) {
            opened.keepReserve();
        } else if (!parts.isMachine() && profile.store().quotaBytes() > 0) {
            opened.takeOverUnmarked();
        }
        store = opened;
        if (parts.computes()) {
            host = new StageHost(profile.compute(), directory, aroundKernels);
            loadPinnedShard(opened, host);
        }
        // A member knows its swarm already, and must start while the owner's machine is off.
        Frame.Welcome welcome = isFirst || parts.isMachine()
                ? null
                : Bootstrap.awaitWelcome(
                        bootstrap,
                        table.contacts(),
                        profile.relay().relays(),
                        Duration.ofSeconds(profile.bootstrapTimeoutSeconds()),
                        identity,
                        settings(secret, List.of()));
        Path secretFile = profile.cluster().secretFile() == null
                ? null
                : Path.of(profile.cluster().secretFile());
        if (secret == null
                && !parts.isMachine()
                && welcome != null
                && !welcome.secretProof().equals(Hash256.ZERO)) {
            // A swarm with invitations has admitted this role by the local secret. It must not be a way in for others.
            secret = environment.localSecret().find();
            secretFile = environment.localSecret().file();
        }
        Running now = connect(identity, secret, addresses, welcome);
        QuicEndpoint quic = now.peers();
        CommandBus bus = now.bus();
        try {
            new RunningNote(
                            ProcessHandle.current().pid(),
                            role.text(),
                            quic.here(),
                            secretFile == null
                                    ? null
                                    : secretFile.toAbsolutePath().toString())
                    .write(directory);
        } catch (IOException full) {
            LOG.warn("commands such as shoal status will not find this process: {}", full.getMessage());
        }
        Events told = new Events(environment.out());
        if (events) {
            told.listenTo(bus);
        }
        if (role == Role.NODE && opened.list().isEmpty()) {
            bus.tell(Addresses.MILESTONE, new Local.Reached(Milestone.STARTED_EMPTY, "starts without shard files"));
        }
        bus.listen(Addresses.SWARM_READY, news -> served.complete(news.model()));

        bus.listen(Addresses.DEVICE_LOST, gone -> {
            LOG.error("{}; this node ends, others take over", gone.message());
            inHaste = true; // Without its device the node has nothing to hand over.
            lostDevice = gone.message();
            end.complete(true);
        });
        beforeVerticles.accept(bus);
        if (parts.isMachine() && parts.isRendezvous()) {
            bus.answerLocally(Addresses.MODEL_LINK, this::linkOf);
        }
        // A machine starts also with a certificate that it cannot use, and tells that with its page's address.
        ServerKeys keys =
                new ServerKeys(profile.api()).strict(!parts.isMachine()).follow(quic.vertx());
        OwnTracker own = parts.isRendezvous() && profile.tracker().enabled()
                ? OwnTracker.start(quic.vertx(), profile, keys)
                : null;
        tracker = own;
        var verticles = new RoleVerticles(
                environment, profile, role, software, quic, bus, opened, host, parts, table, own, tracer);
        var coordinating = new OwnCoordinators(environment, now, tracer);
        coordinators = coordinating;
        verticles.all(aroundComputing.apply(quic), aroundKernels).forEach(now::deploy);
        if (role == Role.COORDINATOR) {
            coordinating.start(profile);
        }
        beforeApi.accept(this);
        if (own != null) {
            LOG.info("{}", own.describe());
            tellLinks(link -> LOG.info("[TORRENT] {}  {}", link.label(), link.toMagnet()));
        }
        ApiVerticle server = verticles.api(coordinating, keys);
        if (server != null) {
            now.deploy(server);
            api = server.baseUrl();
        }
        Integer probePort = profile.health().port();
        if (probePort != null) {
            now.deploy(new ProbeServer(bus, role, profile.health().host(), probePort));
        }
        LOG.info(
                "{} {} of cluster '{}' listens on {} (QUIC)",
                role.text(),
                quic.nodeId().toShortHex(),
                profile.cluster().name(),
                quic.bound());
        if (events) {
            var fields = new LinkedHashMap<String, Object>();
            fields.put("role", role.text());
            fields.put("id", quic.nodeId().toHex());
            fields.put("pid", ProcessHandle.current().pid());
            fields.put("quic", quic.advertised().getFirst().toString());
            if (api != null) {
                fields.put("api", api);
            }
            if (own != null) {
                fields.put("tracker", own.addresses().getFirst().toString());
            }
            StageHost stages = host;
            if (stages != null) {
                fields.put("kernels", stages.kernelsName());
            }
            told.emit("ready", fields);
        }
        ready.complete(true);
    }

    /** Joins the clustered bus if this process takes part in one, and opens QUIC. */
    private Running connect(
            Identity identity, @Nullable ClusterSecret secret, OwnAddresses addresses, Frame.@Nullable Welcome welcome)
            throws IOException {
        OwnAddresses.Choice own = !parts.isMachine() && addresses.joinsBus(welcome) ? addresses.choose(welcome) : null;
        var started = new ProcessBus(
                environment,
                profile,
                role,
                identity.nodeId(),
                secret,
                own,
                welcome == null ? List.of() : welcome.busMembers());
        processBus = started;
        CommandBus bus = CommandBus.install(started.vertx());
        QuicEndpoint quic = await(QuicEndpoint.open(
                started.vertx(), identity, settings(secret, own == null ? addresses.withoutBus(welcome) : own.quic())));
        var now = new Running(quic, bus, profile, Objects.requireNonNull(store));
        running = now;
        EnvelopeStreams streams = started.carry(now);
        if (parts.isMachine() && profile.cluster().eventBus()) {
            busOpener = () -> started.open(now, streams);
            quic.openBusOnDemand(() -> started.open(now, streams));
        }
        await(RelayStart.start(quic, profile, parts.isRendezvous() ? Role.RENDEZVOUS : role));
        parts.firstVerticles(quic, bus).forEach(now::deploy);
        return now;
    }

    private QuicEndpoint.Settings settings(@Nullable ClusterSecret secret, List<Endpoint> advertised) {
        return new QuicEndpoint.Settings(
                profile.quic().bind(),
                advertised,
                role,
                profile.cluster().name(),
                secret,
                software,
                QuicEndpoint.PROTOCOL,
                parts.admission(),
                environment.localSecret());
    }

    private @Nullable ClusterSecret secret() throws IOException {
        String file = profile.cluster().secretFile();
        return file == null ? null : ClusterSecret.read(Path.of(file));
    }

    /** A node that is pinned to a shard and has its file is ready before any peer knows of it. */
    private void loadPinnedShard(ShardStore files, StageHost stages) throws IOException {
        Integer pinned = profile.shard().id();
        if (pinned == null) {
            return;
        }
        String name = "shard-" + pinned + ".gguf";
        files.scan(
                files.shardsDirectory(),
                (path, failure) -> LOG.warn("{} is passed over: {}", path, failure.getMessage()));
        for (StoredFile file : files.list()) {
            if (file.isWhole() && file.metainfo().name().equals(name)) {
                stages.open(new Local.OpenStage(
                        file.path(),
                        file.piecesRoot(),
                        file.metainfo().infoHash().hash(),
                        StageHost.layersOf(file.path()),
                        pinned,
                        null));
                files.hold(file.piecesRoot(), "layers " + StageHost.layersOf(file.path()));
                LOG.info("[SHARD] ✓✓✓ SHARD {} LOADED BEFORE JOINING NETWORK ✓✓✓", pinned);
                LOG.info("[SHARD]   Path: {}", file.path());
                return;
            }
        }
    }

    /**
     * A node hands over what it computes for others before it goes; a second signal ends that. The owner's coordinator, which would see
     * to it, ends at the same time.
     */
    private void handOver(Running now) {
        if (host == null || !parts.handsOver() || inHaste || profile.cluster().drainSeconds() == 0) {
            return;
        }
        environment.lifetime().onSignal("TERM", () -> environment.lifetime().halt(TERMINATED));
        environment.lifetime().onSignal("INT", () -> environment.lifetime().halt(TERMINATED));
        if (holdsLayers()) {
            LOG.info("handing over before it leaves; a second signal ends it at once");
        }
        try {
            if (coordinators != null) {
                coordinators.close(); // They would keep it waiting where no other machine is left.
            }
            now.bus()
                    .ask(Addresses.LEAVE, new Local.Leave())
                    .toCompletionStage()
                    .toCompletableFuture()
                    .orTimeout(profile.cluster().drainSeconds() + DRAIN.toSeconds(), TimeUnit.SECONDS)
                    .join();
        } catch (RuntimeException late) {
            LOG.warn("left without handing over: {}", late.toString());
        }
    }

    /** Closes verticles, connections, the cluster, the tracer and the store, in this order. A step that takes too long is cut off. */
    private synchronized void stop() {
        Running now = running;
        running = null;
        if (now != null) {
            handOver(now);
        }
        ProcessBus started = processBus;
        processBus = null;
        if (started != null) {
            long until = System.nanoTime() + DRAIN.toNanos();
            try {
                // This thread waits for each, because the first ends the event loop that would start the second.
                if (now != null) {
                    await(now.peers().close().otherwiseEmpty(), until - System.nanoTime());
                }
                await(started.close(), until - System.nanoTime());
            } catch (RuntimeException late) {
                LOG.debug("did not leave in order: {}", late.toString());
            }
        }
        tracer.close();
        tracer = Tracer.OFF;
        ShardStore files = store;
        store = null;
        if (files != null) {
            try {
                RunningNote.remove(profile.store().directoryPath());
                files.close();
            } catch (IOException failure) {
                LOG.warn("the store was not closed: {}", failure.getMessage());
            }
        }
    }

    static <T> T await(Future<T> future) {
        return await(future, STEP.toNanos());
    }

    private static <T> T await(Future<T> future, long nanos) {
        CompletableFuture<T> completable = future.toCompletionStage().toCompletableFuture();
        try {
            return completable.orTimeout(nanos, TimeUnit.NANOSECONDS).join();
        } catch (CompletionException failure) {
            if (failure.getCause() instanceof RuntimeException cause) {
                throw cause;
            }
            throw failure;
        }
    }
}
