package shoal.verticles.machine;

import java.io.IOException;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.member.Roster;
import shoal.codec.models.SwarmModel;
import shoal.codec.residency.ResidencyEffect;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.coordinator.model.ModelOrigin;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.Coordination;
import shoal.verticles.launcher.RoleProcess;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.Peers;
import shoal.verticles.peer.Reach;
import shoal.verticles.quic.QuicEndpoint;

/** What the owner's machine and a member's have in common: the one process, its profile, and its relays. */
final class MachineProcess implements AutoCloseable {
    private static final int MEMBER_RELAYS = 3;

    private final Environment environment;
    private final MachineSettings settings;
    private final SwarmBook book;
    private final Profile shared;
    private final int port;
    private final Semaphore changes = new Semaphore(0);
    private volatile @Nullable RoleProcess process;
    private volatile Consumer<String> pipelineListener = _ -> {};

    MachineProcess(Environment environment, MachineSettings settings, SwarmBook book) throws IOException {
        this.environment = environment;
        this.settings = settings;
        this.book = book;
        shared = settings.profile();
        port = book.isOwner() ? settings.ownersPort() : settings.membersPort(book.machine());
        book.onChange(changes::release);
    }

    int port() {
        return port;
    }

    /**
     * @param coordinatorKeys sets those of a coordinator of that model
     * @param listener gets the bus before the machine can be given work
     */
    RoleProcess start(
            Consumer<ProfileReader> keys,
            BiConsumer<SwarmModel, ProfileReader> coordinatorKeys,
            Consumer<CommandBus> listener)
            throws IOException, InterruptedException {
        RoleProcess made = RoleProcess.ofMachine(
                environment,
                profile(Role.NODE, keys),
                settings.software(),
                book,
                started -> {
                    LoadingVerticle.Coordinations coordinations =
                            (model, task) -> coordination(model, task, coordinatorKeys);
                    RoleProcess.Running node = started.running();
                    node.deploy(new LoadingVerticle(started, book, coordinations));
                    if (book.right().includes(Right.ASK)) {
                        node.deploy(new ForecastVerticle(node.peers(), node.bus(), book, coordinations));
                    }
                },
                listener.andThen(this::follow));
        process = made;
        made.onEnd(changes::release);
        made.begin();
        // It has waited for the relays of its profile. Most of the others cannot be reached from here.
        made.running().peers().useRelays(relays());
        if (settings.isSet("cluster.eventBus")) {
            made.openBus();
        }
        return made;
    }

    private Coordination coordination(
            SwarmModel model, ResidencyEffect.Start task, BiConsumer<SwarmModel, ProfileReader> keys)
            throws IOException {
        Profile profile = profile(Role.COORDINATOR, reader -> {
            reader.option("MODEL", "coordinator.model", model.file()).option("MODEL", "torrent.links", List.of());
            keys.accept(model, reader);
        });
        ModelOrigin origin = model.weights() instanceof Frame.FileEntry file
                ? new ModelOrigin(
                        new Frame.FileEntry(file.infoHash(), file.piecesRoot(), model.servedFile(), file.size()),
                        model.projector(),
                        0,
                        model.source(),
                        model.overlays())
                : new ModelOrigin(
                        null,
                        null,
                        book.isOwner() ? 0 : book.roster().charter().modelBytes(),
                        model.source(),
                        Overlays.NONE);
        return new Coordination(
                profile,
                model.preset(),
                origin,
                book.models().all().stream()
                        .filter(SwarmModel::kept)
                        .limit(1)
                        .allMatch(first -> first.file().equals(model.file())),
                model.kept() && !task.replica(),
                book.models()::generators);
    }

    private Profile profile(Role role, Consumer<ProfileReader> keys) throws IOException {
        var reader = environment.profileReader().shipped(role.text());
        settings.keys().accept(reader);
        reader.option("--listen-addr", "quic.host", shared.quic().host())
                .set("quic.port=" + port)
                .option(
                        "--advertise-addr",
                        "quic.advertise",
                        settings.addresses(port).stream()
                                .map(Endpoint::toString)
                                .toList())
                .option("the roster", "cluster.name", book.roster().charter().cluster())
                .set("cluster.eventBus=" + mayHaveBus())
                .option(
                        "--relay",
                        "relay.use",
                        namedRelays().map(Endpoint::toString).toList());
        keys.accept(reader);
        return reader.storeDirectory(settings.files()).read();
    }

    private void follow(CommandBus bus) {
        bus.listenToAll(Addresses.SWARM_READY, (_, _) -> pipelineListener.accept(""));
        bus.listenToAll(Addresses.WAITING, (_, news) -> {
            if (!news.reason().isEmpty()) {
                pipelineListener.accept(news.reason());
            }
        });
    }

    /** The bus is for roles on this machine that run from profiles. They come by loopback, which one address of a network does not include. */
    private boolean mayHaveBus() {
        return book.isOwner()
                && shared.cluster().eventBus()
                && (shared.quic().isAnyAddress()
                        || shared.quic().isLoopback()
                        || shared.cluster().secretFile() != null);
    }

    Stream<Endpoint> namedRelays() {
        return Stream.concat(book.roster().charter().relays().stream(), shared.relay().relays().stream())
                .distinct()
                .limit(Peers.MAX_RELAYS);
    }

    /** Returns the named relays, the owner's machine, and the members with public addresses. */
    private List<Endpoint> relays() {
        Roster roster = book.roster();
        Stream<Endpoint> owner = roster.charter().addresses().stream().limit(book.isOwner() ? 0 : 2);
        Stream<Endpoint> members = roster.members().stream()
                .filter(member -> member.reachable() && !member.id().equals(book.machine()))
                .flatMap(member ->
                        member.addresses().stream().filter(Reach::isPublic).limit(1))
                .limit(MEMBER_RELAYS);
        return Stream.of(namedRelays(), owner, members)
                .flatMap(each -> each)
                .distinct()
                .limit(Peers.MAX_RELAYS)
                .toList();
    }

    /** Where this machine reaches itself. */
    Endpoint here() {
        return QuicEndpoint.here(new Endpoint(shared.quic().host(), port));
    }

    void onPipeline(Consumer<String> listener) {
        pipelineListener = listener;
    }

    /**
     * Waits for the next roster, for so long at most, and applies its relays.
     *
     * @throws IOException if the process fails meanwhile
     */
    void awaitChange(Duration most) throws IOException, InterruptedException {
        changes.tryAcquire(most.toMillis(), TimeUnit.MILLISECONDS);
        started().requireRunning();
        endpoint().ifPresent(quic -> quic.useRelays(relays()));
    }

    RoleProcess started() {
        return Objects.requireNonNull(process, "it has not started");
    }

    /** Empty before the start and after the end. Any thread may ask. */
    Optional<QuicEndpoint> endpoint() {
        return Optional.ofNullable(process).map(RoleProcess::runningOrNull).map(RoleProcess.Running::peers);
    }

    /** As {@link RoleProcess#holdsLayers}. Any thread may ask. */
    boolean holdsLayers() {
        return process instanceof RoleProcess made && made.holdsLayers();
    }

    /** The page's address for this machine's programs, or null on a machine that may not ask. */
    @Nullable String page() {
        String api = started().api();
        return api == null
                ? null
                : "http://"
                        + new Endpoint(shared.api().hostHere(), URI.create(api).getPort());
    }

    /** The same listener, after which the page moves to a new address. */
    AddressWatch.Listener withPage(AddressWatch.Listener reach) {
        return (own, isNew) -> {
            if (isNew && page() != null) {
                started().running().bus().ask(Addresses.ENTRANCE, false);
            }
            reach.look(own, isNew);
        };
    }

    @Override
    public void close() {
        if (process instanceof RoleProcess made) {
            made.close();
        }
    }
}
