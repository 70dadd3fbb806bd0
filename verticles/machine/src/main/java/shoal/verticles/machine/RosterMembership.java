package shoal.verticles.machine;

import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.time.Duration;
import java.time.InstantSource;
import java.util.EnumSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.gguf.SplitSet;
import shoal.codec.wire.FileEntry;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.core.lifecycle.ModelState;
import shoal.core.member.InvitationCode;
import shoal.core.member.Roster;
import shoal.core.models.SwarmModel;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.api.ApiVerticle;
import shoal.verticles.api.entrance.Entrance;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileDraft;
import shoal.verticles.coordinator.model.ModelOrigin;
import shoal.verticles.dht.SavedRoutingTable;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.inferencestage.NodeMemoryBudget;
import shoal.verticles.launcher.CoordinatorConfig;
import shoal.verticles.launcher.Machine;
import shoal.verticles.launcher.Membership;
import shoal.verticles.launcher.Part;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.machine.settings.OwnAddresses;
import shoal.verticles.machine.settings.SettingScope;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.MembershipVerticle;
import shoal.verticles.models.ModelStorageVerticle;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.Reply;
import shoal.verticles.peer.AddressScopes;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.service.UpgradeNote;
import shoal.verticles.store.ModelFileStore;

/** What the machines of {@code up} and {@code join} have in common: a roster decides their parts, their relays and their coordinators. */
public abstract sealed class RosterMembership implements Membership permits OwnerMembership, InvitedMembership {
    private static final int MEMBER_RELAYS = 3;

    final Environment environment;
    final MachineSettings settings;
    final LocalSwarmRecords book;
    final Departure departure = new Departure();
    private volatile @Nullable Drain drain;
    private final Profile chosen;
    private final int port;
    private final Semaphore changes = new Semaphore(0);
    private final CompletableFuture<Boolean> toldStart = new CompletableFuture<>();
    private volatile @Nullable Machine machine;
    private volatile @Nullable AddressWatch addresses;
    private @Nullable SwarmView view;
    private volatile Consumer<String> pipelineListener = _ -> {};

    RosterMembership(Environment environment, MachineSettings settings, LocalSwarmRecords book, int port) {
        this.environment = environment;
        this.settings = settings;
        this.book = book;
        this.port = port;
        chosen = settings.profile();
        book.onChange(changes::release);
    }

    /** Adds what only the owner's machine has, or only a member's. */
    abstract ProfileDraft ofMachine(ProfileDraft common);

    /** The same for the coordinator of a model. */
    abstract ProfileDraft ofCoordinator(ProfileDraft common, SwarmModel model);

    /** Keeps the machine reachable when its address changes. */
    abstract AddressWatch.Listener reach();

    /** Signs an invitation with the addresses that the machine has at that moment. */
    public interface Inviter {
        InvitationCode invite() throws IOException;
    }

    /** It may block for seconds. @throws IOException if the invitation is for another home, which has no way here */
    public InvitationCode invite(boolean isForOtherHome, Inviter inviter) throws IOException {
        if (isForOtherHome
                && namedRelays().findAny().isEmpty()
                && settings.addresses(port).stream().noneMatch(AddressScopes::isPublic)) {
            throw new IOException(
                    "another home cannot reach this machine, and only the owner's asks the router. Invite there.");
        }
        return inviter.invite();
    }

    /** The machine that has this membership. It has yet to be started. */
    public Machine newMachine() throws IOException {
        var made = new Machine(environment, ofMachine(draft(chosen, Role.NODE)).profile(), this, settings.software());
        made.failure().thenRun(changes::release);
        machine = made;
        return made;
    }

    private ProfileDraft draft(Profile base, Role role) throws IOException {
        return new ProfileDraft(base, role)
                .listen(port, settings.addresses(port))
                .cluster(book.roster().charter().cluster(), mayHaveBus())
                .relays(namedRelays().toList(), chosen.relay().serve());
    }

    @Override
    public Role role() {
        return Role.NODE;
    }

    @Override
    public Set<Part> parts() {
        Set<Part> parts = EnumSet.of(Part.SEEDER, Part.FETCHER, Part.SWARM_STATE, Part.COURTESY);
        if (book.isOwner()) {
            parts.add(Part.RENDEZVOUS);
        }
        if (book.right().includes(Right.COMPUTE)) {
            parts.add(Part.COMPUTE);
        }
        if (book.right().includes(Right.ASK)) {
            parts.add(Part.API);
        }
        return parts;
    }

    @Override
    public String name() {
        return book.name();
    }

    @Override
    public PeerAuthorizer admission() {
        return book.admission();
    }

    @Override
    public LocalSwarmRecords records() {
        return book;
    }

    @Override
    public InstantSource clock() {
        return book.clock();
    }

    /** Who allows the public for one link has not meant the models that anybody in the swarm pulls later. */
    @Override
    public Predicate<String> published() {
        return name -> book.roster().charter().models().stream()
                .anyMatch(model -> SplitSet.fileNames(model).contains(name)
                        || model.equals(name)
                        || model.equals(SplitSet.joinedName(name))
                        || ProjectorNames.forModel(model).equals(name));
    }

    @Override
    public boolean handsOver() {
        return book.right() != Right.GUEST && !book.isOwner();
    }

    @Override
    public void limit(ModelFileStore store, long quotaBytes) throws IOException {
        store.quota().expectGuard();
        store.quota().limit(quotaBytes);
        if (quotaBytes == 0) {
            store.quota().keepReserve();
        }
    }

    /** A member knows its swarm already, and must start while the owner's machine is off. */
    @Override
    public Entry enter(Machine starting, Entry configured, Identity identity, SavedRoutingTable table) {
        return new Entry(configured.secret(), configured.secretFile(), null, mayHaveBus() ? Bus.ON_DEMAND : Bus.NONE);
    }

    @Override
    public void connected(Machine starting) {
        Machine.Running node = starting.running();
        node.deploy(new MembershipVerticle(node.peers(), node.bus(), book, MembershipVerticle.CALL_INTERVAL));
        follow(node.bus());
    }

    /** The machine starts also with a certificate that it cannot use, and tells that with its page's address. */
    @Override
    public ServerKeys serverKeys(Profile.Api api) throws IOException {
        return new ServerKeys(api).strict(false);
    }

    @Override
    public void beforeRequests(Machine starting, @Nullable ApiVerticle server) {
        Machine.Running node = starting.running();
        node.deploy(new ModelLoadingVerticle(starting, book, this::coordination));
        if (server != null) {
            node.deploy(new ForecastVerticle(node.peers(), node.bus(), book, this::coordination));
            server.withRoster(
                    new Entrance.Machine(
                            book,
                            () -> InetAddress.getByName(
                                    chosen.quic().isLoopback()
                                            ? OwnAddresses.ofMachine()
                                            : new OwnAddresses(starting.profile()).local())),
                    new SwarmSettings(() -> book.roster().charter(), machine().profile()));
        }
    }

    @Override
    public void started(Machine started) throws IOException {
        Machine.Running node = started.running();
        // It has waited for the relays of its profile. Most of the others cannot be reached from here.
        node.peers().useRelays(relays());
        if (settings.opensBus() && mayHaveBus()) {
            started.openBus();
        }
        AddressWatch.Listener reach = reach();
        var watch = new AddressWatch(settings, (own, isNew) -> {
            if (isNew && page() != null) {
                node.bus().ask(BusAddresses.ENTRANCE, false);
            }
            reach.look(own, isNew);
        });
        addresses = watch;
        watch.start();
        node.deploy(new ModelStorageVerticle(
                environment,
                node.peers(),
                node.bus(),
                started.profile(),
                node.store(),
                book,
                () -> NodeMemoryBudget.memoryBytes(started.profile().compute())));
        view = new SwarmView(started, book, page(), settings.software());
        var answers = new Drain(started, view);
        node.deploy(new AdminHandler(started, settings.store(), book, view, departure, answers, this, toldStart));
        drain = answers;
        UpgradeNote.delete(settings.store());
    }

    @Override
    public boolean finishAnswers(Duration limit) {
        return drain instanceof Drain answers && answers.beforeExit(limit);
    }

    @Override
    public void closing() {
        if (addresses instanceof AddressWatch watch) {
            watch.close();
        }
    }

    private CoordinatorConfig coordination(SwarmModel model) throws IOException {
        // Another administrator may have changed the swarm's keys since the start.
        Profile signed = SettingScope.apply(book.roster().charter(), machine().profile());
        Profile profile = ofCoordinator(draft(signed, Role.COORDINATOR), model).profile();
        ModelOrigin origin = model.weights() instanceof FileEntry file
                ? new ModelOrigin(
                        new FileEntry(file.infoHash(), file.piecesRoot(), model.servedFile(), file.size()),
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
        return new CoordinatorConfig(
                profile,
                model.preset(),
                origin,
                book.models().all().stream()
                        .filter(SwarmModel::kept)
                        .limit(1)
                        .allMatch(first -> first.file().equals(model.file())),
                model.kept(),
                book.models()::generators);
    }

    private void follow(CommandBus bus) {
        bus.listenToAll(BusAddresses.SWARM_READY, (_, _) -> pipelineListener.accept(""));
        bus.listenToAll(BusAddresses.WAITING, (_, news) -> {
            if (!news.reason().isEmpty()) {
                pipelineListener.accept(news.reason());
            }
        });
    }

    /** The bus is for roles on this machine that run from profiles. They come by loopback, which one address of a network does not include. */
    private boolean mayHaveBus() {
        return book.isOwner()
                && chosen.cluster().eventBus()
                && (chosen.quic().isAnyAddress()
                        || chosen.quic().isLoopback()
                        || chosen.cluster().secretFile() != null);
    }

    Stream<Endpoint> namedRelays() {
        return Stream.concat(book.roster().charter().relays().stream(), chosen.relay().relays().stream())
                .distinct()
                .limit(PeerNetwork.MAX_RELAYS);
    }

    /** Returns the named relays, the owner's machine, and the members with public addresses. */
    private List<Endpoint> relays() {
        Roster roster = book.roster();
        Stream<Endpoint> owner = roster.charter().addresses().stream().limit(book.isOwner() ? 0 : 2);
        Stream<Endpoint> members = roster.members().stream()
                .filter(member -> member.reachable() && !member.id().equals(book.machine()))
                .flatMap(member -> member.addresses().stream()
                        .filter(AddressScopes::isPublic)
                        .limit(1))
                .limit(MEMBER_RELAYS);
        return Stream.of(namedRelays(), owner, members)
                .flatMap(each -> each)
                .distinct()
                .limit(PeerNetwork.MAX_RELAYS)
                .toList();
    }

    int port() {
        return port;
    }

    /** Where this machine reaches itself, and where a role joins from the same computer. */
    public Endpoint here() {
        return QuicEndpoint.here(new Endpoint(chosen.quic().host(), port));
    }

    /** While this machine coordinates, tells what requests wait for, or an empty text when a pipeline stands. */
    public void onPipeline(Consumer<String> listener) {
        pipelineListener = listener;
    }

    /**
     * Waits for the next roster, and applies its relays.
     *
     * @throws IOException if the machine fails meanwhile
     */
    void awaitChange() throws IOException, InterruptedException {
        changes.acquire();
        if (machine().failure().isDone()) {
            throw new IOException(machine().failure().join());
        }
        machine().endpoint().ifPresent(quic -> quic.useRelays(relays()));
    }

    Machine machine() {
        return Objects.requireNonNull(machine, "there is no machine yet");
    }

    /** Where the page is served. It blocks. */
    public Reply.Pages pages() {
        return view().await(view().pages());
    }

    /** What each model's coordinator reports. It blocks. */
    public List<ModelStatus> models() {
        return view().await(view().clusterState(false).compose(view()::models));
    }

    /** The models that are meant to be in the swarm's memory now. It blocks. */
    public List<ModelState> loads() {
        return view().await(view().clusterState(false)).loads();
    }

    private SwarmView view() {
        return Objects.requireNonNull(view, "the machine has not started");
    }

    /** The page's address for this machine's programs, or null on a machine that may not ask. */
    public @Nullable String page() {
        return machine().api() instanceof String api
                ? "http://"
                        + new Endpoint(chosen.api().hostHere(), URI.create(api).getPort())
                : null;
    }

    /** Lets the command go on that has started this machine in the background. */
    public void hasToldItsStart() {
        toldStart.complete(true);
    }
}
