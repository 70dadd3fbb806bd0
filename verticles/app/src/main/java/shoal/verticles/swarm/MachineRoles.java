package shoal.verticles.swarm;

import java.io.IOException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.member.Roster;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Role;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.launcher.LocalSwarm;
import shoal.verticles.launcher.RoleProcess;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.Peers;
import shoal.verticles.peer.Reach;
import shoal.verticles.quic.QuicEndpoint;

/** Starts the roles of one machine with what they share: the user's keys, the swarm's cluster, and its relays. */
final class MachineRoles implements AutoCloseable {
    static final String NODE_STORE = "node";

    private static final int MEMBER_RELAYS = 3;

    private final MachineSettings settings;
    private final SwarmBook book;
    private final Profile shared;
    private final LocalSwarm swarm;
    private final Map<RoleProcess, Role> running = new ConcurrentHashMap<>();
    private final Map<String, RoleProcess> coordinators = new LinkedHashMap<>();

    private final Semaphore changes = new Semaphore(0);
    private volatile @Nullable RoleProcess rendezvous;
    private volatile Consumer<String> pipelineListener = _ -> {};

    MachineRoles(MachineSettings settings, SwarmBook book) {
        this.settings = settings;
        this.book = book;
        shared = settings.profile();
        swarm = new LocalSwarm(settings.store(), settings.software(), book);
        book.onChange(changes::release);
        swarm.onFailure(changes::release);
    }

    static String coordinatorStore(int index) {
        return "coordinator" + index;
    }

    RoleProcess startRendezvous(int port, Consumer<ProfileReader> keys) throws IOException, InterruptedException {
        // The node fetches the models that arrive.
        RoleProcess started = start(
                Role.RENDEZVOUS, "rendezvous", port, keys.andThen(reader -> reader.set("torrent.links=")), _ -> {});
        rendezvous = started;
        return started;
    }

    /** @param listener gets the node's bus before the node can be given work */
    RoleProcess startNode(Consumer<ProfileReader> keys, Consumer<CommandBus> listener)
            throws IOException, InterruptedException {
        return start(Role.NODE, NODE_STORE, settings.nodePort(book.machine()), keys, listener);
    }

    void startCoordinator(String model, ModelPreset preset, Consumer<ProfileReader> keys)
            throws IOException, InterruptedException {
        boolean servesUser = book.isOwner() && coordinators.isEmpty();
        Consumer<ProfileReader> own = reader -> {
            reader.option("MODEL", "coordinator.model", model).set("torrent.links=");
            if (!servesUser) {
                reader.set("api.host=127.0.0.1").set("api.port=0"); // Requests are forwarded to it.
            }
        };
        String name = coordinatorStore(coordinators.size());
        swarm.serveWith(name, preset);
        coordinators.put(model, start(Role.COORDINATOR, name, 0, own.andThen(keys), this::follow));
    }

    private void follow(CommandBus coordinator) {
        if (rendezvous != null) {
            coordinator.answerLocally(Addresses.MODEL_LINK, rendezvous::linkOf); // Each role has a bus of its own.
        }
        coordinator.listen(Addresses.SWARM_READY, _ -> pipelineListener.accept(""));
        coordinator.listen(Addresses.WAITING, news -> {
            if (!news.reason().isEmpty()) {
                pipelineListener.accept(news.reason());
            }
        });
    }

    private RoleProcess start(
            Role role, String name, int port, Consumer<ProfileReader> keys, Consumer<CommandBus> listener)
            throws IOException, InterruptedException {
        List<String> told =
                settings.addresses(port).stream().map(Endpoint::toString).toList();
        Consumer<ProfileReader> common = reader -> reader.option(
                        "--listen-addr", "quic.host", shared.quic().host())
                .set("quic.port=" + port)
                .set("torrent.port=" + (running.isEmpty() ? shared.torrent().port() : 0)) // Only one role can have it.
                .option("--advertise-addr", "quic.advertise", told)
                .option("the roster", "cluster.name", book.roster().charter().cluster())
                .set("cluster.eventBus=" + hasBus())
                .option(
                        "--relay",
                        "relay.use",
                        namedRelays().map(Endpoint::toString).toList());
        RoleProcess started =
                swarm.start(role, name, settings.keys().andThen(common).andThen(keys), listener);
        running.put(started, role);
        // A role waits for the relays of its profile when it starts, and most of the others cannot be reached from
        // here.
        started.running().peers().useRelays(relays(role));
        return started;
    }

    /** The bus is for roles on this machine that run from profiles. They come by loopback, which one address of a network does not include. */
    private boolean hasBus() {
        return book.isOwner()
                && shared.cluster().eventBus()
                && (shared.quic().isAnyAddress()
                        || shared.quic().isLoopback()
                        || shared.cluster().secretFile() != null);
    }

    /** By their models' names, in the order in which they started. */
    SequencedMap<String, RoleProcess> coordinators() {
        return new LinkedHashMap<>(coordinators);
    }

    void stopCoordinators() throws InterruptedException {
        for (RoleProcess coordinator : coordinators.values()) {
            running.remove(coordinator);
            swarm.stop(coordinator);
        }
        coordinators.clear();
    }

    Stream<Endpoint> namedRelays() {
        return Stream.concat(book.roster().charter().relays().stream(), shared.relay().relays().stream())
                .distinct()
                .limit(Peers.MAX_RELAYS);
    }

    /** Returns the named relays, the owner's rendezvous, and the members with public addresses. */
    private List<Endpoint> relays(Role role) {
        Roster roster = book.roster();
        Stream<Endpoint> owner = !book.isOwner()
                ? roster.charter().addresses().stream().limit(2)
                : role == Role.RENDEZVOUS ? Stream.of() : Stream.of(bootstrap());
        Stream<Endpoint> members = roster.members().stream()
                .filter(member ->
                        member.reachable() && (role != Role.NODE || !member.id().equals(book.machine())))
                .flatMap(member ->
                        member.addresses().stream().filter(Reach::isPublic).limit(1))
                .limit(MEMBER_RELAYS);
        return Stream.of(namedRelays(), owner, members)
                .flatMap(each -> each)
                .distinct()
                .limit(Peers.MAX_RELAYS)
                .toList();
    }

    /** The owner's rendezvous, as its own machine reaches it. */
    Endpoint bootstrap() {
        return swarm.bootstrap();
    }

    void onPipeline(Consumer<String> listener) {
        pipelineListener = listener;
    }

    /** Waits for the next roster, for so long at most, and applies its relays. @throws IOException if a role fails meanwhile */
    void awaitChange(Duration most) throws IOException, InterruptedException {
        changes.tryAcquire(most.toMillis(), TimeUnit.MILLISECONDS);
        swarm.requireRunning();
        running.forEach((process, role) -> process.running().peers().useRelays(relays(role)));
    }

    /** The endpoints of the roles that run now. Any thread may ask. */
    List<QuicEndpoint> endpoints() {
        return running.keySet().stream()
                .flatMap(process -> Stream.ofNullable(process.runningOrNull()))
                .map(RoleProcess.Running::peers)
                .toList();
    }

    /** The page's address, or null for a role without an HTTP server. */
    static @Nullable String page(RoleProcess role) {
        String api = role.api();
        return api == null ? null : api.substring(0, api.lastIndexOf('/'));
    }

    @Override
    public void close() {
        swarm.close();
    }
}
