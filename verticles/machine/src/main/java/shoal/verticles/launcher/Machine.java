package shoal.verticles.launcher;

import io.vertx.core.Deployable;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.hash.BlockHashers;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.verticles.api.ApiVerticle;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.QuicCommandTransport;
import shoal.verticles.bus.StartupMilestone;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.Variable;
import shoal.verticles.dht.SavedRoutingTable;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.Lifetime;
import shoal.verticles.gpu.GpuAdminHandler;
import shoal.verticles.gpu.GpuState;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.machine.settings.OwnAddresses;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.quic.EventLoopWatch;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.service.PidFile;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.TorrentMetadataCache;
import shoal.verticles.trace.Tracer;

/**
 * One machine of a swarm, which is all that {@code up}, {@code join} or a role runs. Its {@link Membership} says which {@link Part}s it has.
 * It takes nothing from the process, so a JVM can have several.
 */
public final class Machine implements AutoCloseable, GpuAdminHandler.Kernels {
    private static final Logger LOG = LoggerFactory.getLogger(Machine.class);
    private static final Duration STEP = Duration.ofSeconds(60);
    private static final int TERMINATED = 143;
    private static final Duration DRAIN = Duration.ofSeconds(2);

    private final Environment environment;
    private final Membership membership;
    private final Set<Part> parts;
    private final String software;
    private final Probes probes;
    private final CompletableFuture<String> failure = new CompletableFuture<>();
    private final CompletableFuture<String> served = new CompletableFuture<>();
    private final CompletableFuture<Boolean> startEnded = new CompletableFuture<>();
    private final Object changing = new Object();
    private volatile Profile profile;
    private @Nullable ModelFileStore store;
    private volatile @Nullable ComputePart compute;
    private @Nullable ProcessBus processBus;
    private volatile @Nullable LocalCoordinators coordinators;
    private Lifetime.Hook atExit = () -> true;
    private Supplier<Future<?>> busOpener = Future::succeededFuture;
    private volatile @Nullable Running running;
    private volatile Tracer tracer = Tracer.OFF;
    private volatile boolean inHaste;
    private volatile @Nullable String api;
    private volatile @Nullable OwnTracker tracker;

    /** What further verticles of this machine need. */
    public record Running(QuicEndpoint peers, CommandBus bus, ModelFileStore store) {
        /** Returns the deployment's id. */
        public String deploy(Deployable verticle) {
            return await(peers.vertx().deployVerticle(verticle));
        }

        void undeploy(String deployment) {
            await(peers.vertx().undeploy(deployment));
        }

        /** The wait ends with the machine too, whose event loops then complete nothing. */
        <T> T await(Future<T> step) {
            return bus.await(step.timeout(STEP.toSeconds(), TimeUnit.SECONDS));
        }
    }

    /** Lets a test or a bench stand between the stages and their network, or their kernels. */
    record Probes(UnaryOperator<PeerNetwork> peers, UnaryOperator<Kernels> kernels) {
        static final Probes NONE = new Probes(UnaryOperator.identity(), UnaryOperator.identity());
    }

    public Machine(Environment environment, Profile profile, Membership membership, String software) {
        this(environment, profile, membership, software, Probes.NONE);
    }

    Machine(Environment environment, Profile profile, Membership membership, String software, Probes probes) {
        this.environment = environment;
        this.profile = profile;
        this.membership = membership;
        this.software = software;
        this.probes = probes;
        parts = membership.parts();
    }

    // ------------------------------------------------------------------------------------------------ the start

    /** Returns when the machine is up. It must be closed also if that fails. */
    public void start() throws IOException, InterruptedException {
        try {
            startInOrder();
        } finally {
            startEnded.complete(true);
        }
    }

    private void startInOrder() throws IOException, InterruptedException {
        atExit = environment.lifetime().atExit("drain", this::exit);
        environment.lifetime().atKill(this::crash);
        SavedRoutingTable table = knownPeers();
        profile.links(); // A wrong link is refused before anything starts.
        var addresses = new OwnAddresses(profile);
        Path secretFile = profile.cluster().secretFile() instanceof String file ? Path.of(file) : null;
        var configured = new Membership.Entry(
                secretFile == null ? null : ClusterSecret.read(secretFile), secretFile, null, Membership.Bus.NONE);
        Identity identity = Identity.loadOrCreate(
                Files.createDirectories(profile.store().directoryPath()).resolve("identity.pem"));
        if (membership.role() != Role.RENDEZVOUS) {
            tracer = Tracer.open(profile, membership.role(), identity.nodeId(), software, environment.variables());
        }
        openStoreAndKernels();
        Membership.Entry entry = membership.enter(this, configured, identity, table);
        Running now = connect(identity, entry, addresses);
        membership.connected(this);
        leaveNote(now, entry.secretFile());
        startParts(now, table);
        LOG.info(
                "{} {} of cluster '{}' listens on {} (QUIC)",
                membership.role().text(),
                identity.nodeId().toShortHex(),
                profile.cluster().name(),
                now.peers().bound());
        membership.started(this);
    }

    private SavedRoutingTable knownPeers() {
        List<Endpoint> bootstrap = profile.bootstrapEndpoints();
        SavedRoutingTable table = SavedRoutingTable.read(
                profile.store().directoryPath(), profile.cluster().name(), bootstrap);
        if (bootstrap.isEmpty() && !has(Part.RENDEZVOUS) && table.contacts().isEmpty()) {
            throw new ProfileException(
                    "a " + membership.role().text() + " needs an address to know first. Pass --bootstrap HOST:PORT.");
        }
        return table;
    }

    private void openStoreAndKernels() throws IOException {
        BlockHashers.Choice hashing = BlockHashers.choice();
        LOG.info("[HASH] SHA-256 of blocks by {} ({})", hashing.hasher().name(), hashing.reason());
        ModelFileStore files = ModelFileStore.open(
                profile.store().directoryPath(), profile.store().shardsPath(), hashing.hasher());
        store = files;
        membership.limit(files, profile.store().quotaBytes());
        if (has(Part.COMPUTE)) {
            var opened = new ComputePart(this, probes, files);
            compute = opened;
            opened.loadPinnedShard(files);
        }
    }

    /** Joins the clustered bus if this machine takes part in one, and opens QUIC. */
    private Running connect(Identity identity, Membership.Entry entry, OwnAddresses addresses) throws IOException {
        ConnectionFrame.Welcome welcome = entry.welcome();
        OwnAddresses.Choice own = entry.bus() == Membership.Bus.JOINED ? addresses.choose(welcome) : null;
        var started = new ProcessBus(
                environment,
                profile,
                membership.role(),
                identity.nodeId(),
                entry.secret(),
                own,
                welcome == null ? List.of() : welcome.busMembers());
        processBus = started;
        String stallLog = Variable.SHOAL_STALL_LOG.in(environment.variables());
        if (!stallLog.isEmpty()) {
            EventLoopWatch.start(started.vertx(), environment.path(stallLog));
        }
        CommandBus bus = CommandBus.install(started.vertx());
        QuicEndpoint quic = awaitWithoutBus(QuicEndpoint.open(
                started.vertx(),
                identity,
                quicSettings(entry.secret(), own == null ? addresses.withoutBus(welcome) : own.quic()),
                environment.sockets()));
        var now = new Running(quic, bus, Objects.requireNonNull(store));
        running = now;
        QuicCommandTransport streams = started.carry(now);
        busOpener = () -> started.open(now, streams);
        if (entry.bus() == Membership.Bus.ON_DEMAND) {
            quic.openBusOnDemand(busOpener);
        }
        now.await(RelaySetup.start(quic, profile, has(Part.RENDEZVOUS) ? Role.RENDEZVOUS : membership.role()));
        return now;
    }

    QuicEndpoint.Settings quicSettings(@Nullable ClusterSecret secret, List<Endpoint> advertised) {
        return new QuicEndpoint.Settings(
                profile.quic().bind(),
                advertised,
                membership.role(),
                profile.cluster().name(),
                secret,
                software,
                Protocol.CURRENT,
                membership.admission(),
                environment.localSecret());
    }

    private void leaveNote(Running now, @Nullable Path secretFile) {
        var note = new PidFile(
                ProcessHandle.current().pid(),
                membership.role().text(),
                now.peers().here(),
                secretFile == null ? null : secretFile.toAbsolutePath().toString());
        try {
            note.write(profile.store().directoryPath());
        } catch (IOException full) {
            LOG.warn("{}. {}", full.getMessage(), PidFile.UNWRITTEN);
            leaveNoteLater(now.peers().vertx(), note);
        }
    }

    private void leaveNoteLater(Vertx vertx, PidFile note) {
        vertx.timer(1, TimeUnit.SECONDS)
                .onSuccess(_ -> vertx.executeBlocking(() -> {
                            note.write(profile.store().directoryPath());
                            return note;
                        })
                        .onFailure(_ -> leaveNoteLater(vertx, note)));
    }

    private void startParts(Running now, SavedRoutingTable table) throws IOException {
        CommandBus bus = now.bus();
        if (membership.role() == Role.NODE && now.store().list().isEmpty()) {
            bus.tell(
                    BusAddresses.MILESTONE,
                    new LifecycleMessage.Reached(StartupMilestone.STARTED_EMPTY, "starts without shard files"));
        }
        bus.listen(BusAddresses.SWARM_READY, news -> served.complete(news.model()));
        bus.listen(BusAddresses.DEVICE_LOST, gone -> fail(gone.message()));
        ServerKeys keys =
                membership.serverKeys(profile.api()).follow(now.peers().vertx());
        tracker = has(Part.RENDEZVOUS) && profile.tracker().enabled()
                ? OwnTracker.start(now.peers().vertx(), profile, keys)
                : null;
        coordinators = new LocalCoordinators(environment, now, tracer);
        var verticles = new MachineVerticles(this);
        verticles.forFiles(table).forEach(now::deploy);
        if (compute instanceof ComputePart part) {
            part.start();
        } else {
            verticles.withoutCompute(probes.kernels()).forEach(now::deploy);
        }
        verticles.forCoordinators(software).forEach(now::deploy);
        ApiVerticle server = verticles.api(keys);
        membership.beforeRequests(this, server);
        if (tracker instanceof OwnTracker own) {
            LOG.info("{}", own.describe());
            tellLinks(link -> LOG.info("[TORRENT] {}  {}", link.label(), link.toMagnet()));
        }
        if (server != null) {
            now.deploy(now.peers().apart(server));
            api = server.baseUrl();
        }
        if (profile.health().port() instanceof Integer port) {
            now.deploy(new ProbeServer(bus, membership.role(), profile.health().host(), port));
        }
    }

    // ------------------------------------------------------------------------------------------- while it runs

    /**
     * Applies another disk quota, keep-alive, memory, number of threads or device. Answers that are under way go on. It blocks.
     *
     * @throws ProfileException if the kernels cannot be opened so; the machine then goes on as it was
     */
    public void change(UnaryOperator<Profile> change) throws IOException {
        synchronized (changing) {
            Profile next = change.apply(profile);
            if (!next.compute().equals(profile.compute()) && compute instanceof ComputePart part) {
                replace(part, next);
            }
            if (!next.store().equals(profile.store())) {
                membership.limit(running().store(), next.store().quotaBytes());
            }
            if (!next.api().equals(profile.api())) {
                running().bus().tell(BusAddresses.KEEP_ALIVE, next.api().keepAliveSeconds());
            }
            profile = next;
        }
    }

    @Override
    public @Nullable GpuState gpu() {
        return compute instanceof ComputePart part ? part.gpu() : null;
    }

    @Override
    public void reopen() throws IOException {
        synchronized (changing) {
            if (compute instanceof ComputePart part) {
                replace(part, profile);
            }
        }
    }

    private void replace(ComputePart part, Profile next) throws IOException {
        Optional<String> refusal;
        try {
            refusal = part.replace(next);
        } catch (IOException | RuntimeException lost) {
            fail("the kernels were not opened again: " + lost.getMessage());
            throw lost;
        }
        if (refusal.isPresent()) {
            throw new ProfileException(refusal.get());
        }
    }

    /** Its settings at present. */
    public Profile profile() {
        return profile;
    }

    public Environment environment() {
        return environment;
    }

    Membership membership() {
        return membership;
    }

    boolean has(Part part) {
        return parts.contains(part);
    }

    Tracer tracer() {
        return tracer;
    }

    @Nullable ComputePart compute() {
        return compute;
    }

    public Running running() {
        return Objects.requireNonNull(running, "the machine does not run");
    }

    /** Empty before the start and after the end. */
    public Optional<QuicEndpoint> endpoint() {
        return Optional.ofNullable(running).map(Running::peers);
    }

    public LocalCoordinators coordinators() {
        return Objects.requireNonNull(coordinators, "the machine has not started");
    }

    /** Founds a bus of {@link Membership.Bus#ON_DEMAND} now. */
    public Future<?> openBus() {
        return busOpener.get();
    }

    /** Where it answers programs over HTTP, or null if it does not. */
    public @Nullable String api() {
        return api;
    }

    public @Nullable OwnTracker tracker() {
        return tracker;
    }

    /** Hands over the link of each file that is seeded at that tracker, on any thread. */
    public void tellLinks(Consumer<TorrentLink> listener) {
        Running now = running();
        Objects.requireNonNull(tracker)
                .tellLinks(
                        now.peers().vertx(), now.bus(), now.store(), TorrentMetadataCache.Variants::hybrid, listener);
    }

    /** Whether it has layers in memory, which it would hand over before it ends. */
    public boolean holdsLayers() {
        return compute instanceof ComputePart part && !part.stages().loaded().isEmpty();
    }

    /** Completes with the model's name when a coordinator first takes requests. */
    CompletableFuture<String> served() {
        return served;
    }

    // -------------------------------------------------------------------------------------------------- the end

    private void fail(String why) {
        LOG.error("{}; this node ends, others take over", why);
        hurry(); // Without its kernels the node has nothing to hand over.
        failure.complete(why + ". Start this node again");
    }

    /** Completes with the reason and the remedy if the machine cannot go on. It must then be closed. */
    public CompletableFuture<String> failure() {
        return failure;
    }

    /** From now on the machine would end without a hand-over. */
    public void hurry() {
        inHaste = true;
    }

    @Override
    public void close() {
        atExit.cancel();
        membership.closing();
        stop();
    }

    /** Ends as a killed process does for its peers: they get no hand-over, no goodbye and no further packet. */
    public void crash() {
        hurry();
        endpoint().ifPresent(quic -> {
            quic.mute();
            // The JVM lives on, and nothing would close the parts that are half started.
            startEnded
                    .completeOnTimeout(false, STEP.toSeconds(), TimeUnit.SECONDS)
                    .join();
        });
        close();
    }

    /**
     * A node hands over what it computes for others before it goes; a second signal ends that. The owner's coordinator, which would see
     * to it, ends at the same time.
     */
    private void handOver(Running now) {
        if (compute == null
                || !membership.handsOver()
                || inHaste
                || profile.cluster().drainSeconds() == 0) {
            return;
        }
        haltOnSignal();
        if (holdsLayers()) {
            LOG.info("handing over before it leaves; a second signal ends it at once");
        }
        try {
            if (coordinators != null) {
                coordinators.close(); // They would keep it waiting where no other machine is left.
            }
            now.bus()
                    .ask(BusAddresses.LEAVE, new LifecycleMessage.Leave())
                    .toCompletionStage()
                    .toCompletableFuture()
                    .orTimeout(profile.cluster().drainSeconds() + DRAIN.toSeconds(), TimeUnit.SECONDS)
                    .join();
        } catch (RuntimeException late) {
            LOG.warn("left without handing over: {}", late.toString());
        }
    }

    private void haltOnSignal() {
        environment.lifetime().onSignal("TERM", () -> environment.lifetime().halt(TERMINATED));
        environment.lifetime().onSignal("INT", () -> environment.lifetime().halt(TERMINATED));
    }

    private void exit() {
        haltOnSignal();
        try {
            if (!inHaste
                    && running != null
                    && membership.finishAnswers(
                            Duration.ofSeconds(profile.cluster().drainSeconds()))) {
                hurry();
            }
        } finally {
            stop();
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
            // This thread waits for each, because the first ends the event loop that would start the second.
            if (now != null) {
                awaitEnd(now.peers().close(), until);
            }
            awaitEnd(started.close(), until);
        }
        if (compute instanceof ComputePart part) {
            compute = null;
            part.close();
        }
        tracer.close();
        tracer = Tracer.OFF;
        ModelFileStore files = store;
        store = null;
        if (files != null) {
            try {
                PidFile.remove(profile.store().directoryPath());
                files.close();
            } catch (IOException unclosed) {
                LOG.warn("the store was not closed: {}", unclosed.getMessage());
            }
        }
    }

    private static void awaitEnd(Future<?> closing, long untilNanos) {
        try {
            awaitWithoutBus(closing, untilNanos - System.nanoTime());
        } catch (RuntimeException late) {
            LOG.debug("did not leave in order: {}", late.toString());
        }
    }

    /** For the steps before there is a {@link Running}, whose wait all later ones use. */
    static <T> T awaitWithoutBus(Future<T> future) {
        return awaitWithoutBus(future, STEP.toNanos());
    }

    private static <T> T awaitWithoutBus(Future<T> future, long nanos) {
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
