package shoal.verticles.swarm;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Semaphore;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.vision.ProjectorNames;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.member.Charter;
import shoal.codec.member.Member;
import shoal.codec.member.Roster;
import shoal.codec.wire.Right;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.client.Blocking;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.identity.Identity;
import shoal.verticles.launcher.LocalSwarm;
import shoal.verticles.launcher.RoleProcess;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.membership.SwarmOwner;
import shoal.verticles.peer.Peers;

/**
 * The roles that one machine runs for its swarm. The owner's has a rendezvous, a node and a coordinator for each model. A member's has a
 * node, and coordinators for as long as the roster makes it the standby.
 */
public final class SwarmMachine implements AutoCloseable {
    /** Each one stands in every invitation, and a role registers at eight at most. */
    public static final int MAX_NAMED_RELAYS = 3;

    private static final String COORDINATOR_STORE = "coordinator";
    private static final int MEMBER_RELAYS = 3;
    private static final int MEASURED_TOKENS = 48;

    private final MachineSettings settings;
    private final SwarmBook book;
    private final Profile shared;
    private final LocalSwarm roles;
    private final Map<String, RoleProcess> coordinators = new LinkedHashMap<>();
    private final Semaphore changes = new Semaphore(0);
    private @Nullable RoleProcess rendezvous;
    private @Nullable RoleProcess node;
    private long standsByBytes;
    private volatile @Nullable String api;
    private volatile Consumer<String> pipelineListener = _ -> {};
    private CompletableFuture<String> router = CompletableFuture.completedFuture("");
    private final Departure left = new Departure();

    public SwarmMachine(MachineSettings settings, SwarmBook book) {
        this.settings = settings;
        this.book = book;
        shared = settings.profile();
        roles = new LocalSwarm(settings.store(), settings.software(), book);
        book.onChange(changes::release);
        roles.onFailure(changes::release);
    }

    /**
     * Starts the owner's roles.
     *
     * @param seeds the folder with the files of the charter's models
     * @param projectors the name of a model's projector in it, by the model's name
     * @param mapsPort whether to ask the router for a port
     */
    public void startAsOwner(Path seeds, Map<String, String> projectors, boolean mapsPort)
            throws IOException, InterruptedException {
        int port = settings.rendezvousPort();
        List<Endpoint> addresses = settings.addresses(port);
        new SwarmOwner(book).amend(charter -> charter.withAddresses(addresses));
        rendezvous = start(
                Role.RENDEZVOUS,
                "rendezvous",
                port,
                reader -> reader.option("MODEL", "store.seedDirectory", seeds.toString()));
        Peers outward = rendezvous.running().peers();
        Executor ownThread =
                task -> Thread.ofPlatform().daemon().name("home network").start(task);
        if (mapsPort) {
            router = CompletableFuture.supplyAsync(
                    () -> HomeNetwork.openPort(settings, port, outside -> opened(outward, outside, addresses)),
                    ownThread);
        }
        ownThread.execute(() -> HomeNetwork.announce(settings, book, port));
        RoleProcess started = start(
                Role.NODE,
                "node",
                settings.nodePort(book.machine()),
                reader -> reader.option(
                        "MODEL",
                        "store.lookIn",
                        Stream.concat(Stream.of(seeds.toString()), shared.store().lookIn().stream())
                                .toList()));
        Roster roster = book.roster();
        var own = new ArrayList<>(List.of(book.machine().toHex()));
        for (int i = 0; i < roster.charter().models().size(); i++) { // The first coordinator forwards to the others.
            own.add(Identity.loadOrCreate(
                            settings.store().resolve(COORDINATOR_STORE + i).resolve("identity.pem"))
                    .nodeId()
                    .toHex());
        }
        for (String model : roster.charter().models()) {
            startCoordinator(model, reader -> {
                reader.option("--mmproj", "coordinator.mmproj", projectors.getOrDefault(model, ProjectorNames.NONE));
                if (roster.standby().isPresent()) {
                    reader.set("coordinator.standby=true"); // The standby may be in the middle of answers.
                }
                if (roster.charter().isPrivate()) {
                    reader.option("--private", "coordinator.privateNodes", own);
                }
            });
        }
        api = coordinators.values().iterator().next().api();
        takeOrders(started);
    }

    private void opened(Peers outward, Endpoint outside, List<Endpoint> inside) {
        List<Endpoint> all = Stream.concat(Stream.of(outside), inside.stream()).toList();
        outward.advertise(all);
        try {
            new SwarmOwner(book).amend(charter -> charter.withAddresses(all));
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** Waits for the router, and returns a clause on what it did; empty if it was not asked. */
    public String router() {
        return router.join();
    }

    /**
     * Starts a member's node.
     *
     * @param listener gets its bus before anybody can give it work
     * @param mirrored is told when the machine has the whole models, if it is to fetch them
     */
    public void startAsMember(Consumer<CommandBus> listener, Runnable mirrored)
            throws IOException, InterruptedException {

        RoleProcess started = start(
                Role.NODE,
                "node",
                settings.nodePort(book.machine()),
                reader -> {
                    reader.option("the roster", "bootstrap", firstAddresses(Stream.of(book.owner())));
                    if (book.roster()
                                    .member(book.machine())
                                    .filter(Member::reachable)
                                    .isPresent()
                            && shared.relay().serve() == null) {
                        reader.set("relay.serve=true");
                    }
                    reader.set("cluster.drainSeconds=" + shared.cluster().drainSeconds());
                },
                listener);

        api = started.api();
        started.running()
                .deploy(new ModelMirror(
                        started.running().peers(), started.running().bus(), book, mirrored));
        takeOrders(started);
    }

    /** The standby stands in for the rendezvous too, so it is everybody's second bootstrap. */
    private List<String> firstAddresses(Stream<NodeId> first) {
        Stream<NodeId> standby =
                book.roster().standby().map(Member::id).filter(id -> !id.equals(book.machine())).stream();
        return Stream.concat(first, standby)
                .map(id -> Endpoint.of(id).toString())
                .toList();
    }

    private void takeOrders(RoleProcess started) {
        node = started;
        started.running().deploy(new OrderDesk(started.running(), book, view(), left));
    }

    private void startCoordinator(String model, Consumer<ProfileReader> more) throws IOException, InterruptedException {
        boolean servesUser = book.isOwner() && coordinators.isEmpty();
        coordinators.put(
                model,
                start(
                        Role.COORDINATOR,
                        COORDINATOR_STORE + coordinators.size(),
                        0,
                        reader -> {
                            reader.option("MODEL", "coordinator.model", model);
                            if (!servesUser) {
                                reader.set("api.host=127.0.0.1").set("api.port=0"); // Requests are forwarded to it.
                            }
                            more.accept(reader);
                        },
                        bus -> {
                            bus.listen(Addresses.SWARM_READY, _ -> pipelineListener.accept(""));
                            bus.listen(Addresses.WAITING, news -> {
                                if (!news.reason().isEmpty()) {
                                    pipelineListener.accept(news.reason());
                                }
                            });
                        }));
    }

    private RoleProcess start(Role role, String name, int port, Consumer<ProfileReader> more)
            throws IOException, InterruptedException {
        return start(role, name, port, more, _ -> {});
    }

    private RoleProcess start(
            Role role, String name, int port, Consumer<ProfileReader> more, Consumer<CommandBus> listener)
            throws IOException, InterruptedException {
        List<String> told =
                settings.addresses(port).stream().map(Endpoint::toString).toList();
        RoleProcess started = roles.start(
                role,
                name,
                reader -> {
                    settings.keys().accept(reader);
                    reader.option("--listen-addr", "quic.host", shared.quic().host())
                            .set("quic.port=" + port)
                            .option("--advertise-addr", "quic.advertise", told);
                    reader.option(
                            "the roster",
                            "cluster.name",
                            book.roster().charter().cluster());
                    if (!book.isOwner()) {
                        reader.set("cluster.eventBus=false");
                    }
                    reader.option(
                            "--relay",
                            "relay.use",
                            named().map(Endpoint::toString).toList());
                    more.accept(reader);
                },
                listener);
        started.running().peers().useRelays(relays(role));
        return started;
    }

    private Stream<Endpoint> named() {
        return Stream.concat(book.roster().charter().relays().stream(), shared.relay().relays().stream())
                .distinct()
                .limit(Peers.MAX_RELAYS);
    }

    /** The named relays, the owner's rendezvous, and the members that anybody can reach. */
    private List<Endpoint> relays(Role role) {
        Roster roster = book.roster();
        Stream<Endpoint> owner = !book.isOwner()
                ? roster.charter().addresses().stream().limit(2)
                : role == Role.RENDEZVOUS ? Stream.of() : Stream.of(roles.bootstrap());
        Stream<Endpoint> members = roster.members().stream()
                .filter(member ->
                        member.reachable() && (role != Role.NODE || !member.id().equals(book.machine())))
                .flatMap(member ->
                        member.addresses().stream().filter(Reach::isPublic).limit(1))
                .limit(MEMBER_RELAYS);
        return Stream.of(named(), owner, members)
                .flatMap(each -> each)
                .distinct()
                .limit(Peers.MAX_RELAYS)
                .toList();
    }

    private void followRelays() {
        Optional.ofNullable(rendezvous)
                .ifPresent(process -> process.running().peers().useRelays(relays(Role.RENDEZVOUS)));
        Objects.requireNonNull(node).running().peers().useRelays(relays(Role.NODE));
        coordinators.values().forEach(process -> process.running().peers().useRelays(relays(Role.COORDINATOR)));
    }

    /** Why each of the named relays that cannot be used fails. It blocks until all have been tried. */
    public List<String> relayTroubles() {
        Peers peers = Objects.requireNonNull(rendezvous).running().peers();
        return named().map(relay -> Blocking.await(peers.awaitRelay(relay)
                        .map("")
                        .otherwise(failure ->
                                "The relay " + relay + " cannot be used, and is tried again: " + failure.getMessage())))
                .filter(trouble -> !trouble.isEmpty())
                .toList();
    }

    /** The page's address, or null on a machine that may not ask. */
    public @Nullable String page() {
        String base = api;
        return base == null ? null : base.substring(0, base.lastIndexOf('/'));
    }

    /** Where a node with a profile joins from this machine. */
    public Endpoint bootstrap() {
        return roles.bootstrap();
    }

    public SwarmView view() {
        return new SwarmView(Objects.requireNonNull(node).running(), book, page());
    }

    /**
     * Times a short answer of one of this machine's coordinators, for about a second. It blocks.
     *
     * @return tokens a second; empty for a model that generates nothing, or that another machine coordinates
     */
    public OptionalDouble measure(String model) {
        RoleProcess coordinator = coordinators.get(model);
        if (coordinator == null) {
            return OptionalDouble.empty();
        }
        try {
            CommandBus bus = coordinator.running().bus();
            double first = rate(bus, 1);
            return OptionalDouble.of(rate(bus, (int) Math.clamp(4 * first, 3, MEASURED_TOKENS)));
        } catch (CommandBus.LocalFailure cannot) {
            return OptionalDouble.empty();
        }
    }

    private static double rate(CommandBus bus, int tokens) {
        long begun = System.nanoTime();
        Result.Generated answer = Blocking.await(
                bus.ask(Addresses.GENERATE, new Command.Generate("Once upon a time", tokens, Sampling.GREEDY)));
        return Math.max(1, answer.tokens().size()) * 1e9 / (System.nanoTime() - begun);
    }

    /** Tells what one of this machine's coordinators waits for, or an empty text when it has set up a pipeline. */
    public void onPipeline(Consumer<String> listener) {
        pipelineListener = listener;
    }

    /**
     * Follows the roster until the membership ends.
     *
     * @return whether this machine left by its user's will; else it was removed
     * @throws IOException if a role fails
     */
    public boolean run() throws IOException, InterruptedException {
        while (book.right() != Right.GUEST) {
            roles.requireRunning();
            followRelays();
            if (!book.isOwner()) {
                standBy(book.roster().charter());
            }
            changes.acquire();
        }
        book.end();
        return left.await();
    }

    /** Starts and ends the coordinators. Their size tells a model from another one of the same name. */
    private void standBy(Charter charter) throws IOException, InterruptedException {
        List<String> models = book.right() == Right.COORDINATE ? charter.models() : List.of();
        if (List.copyOf(coordinators.keySet()).equals(models) && standsByBytes == charter.modelBytes()) {
            return;
        }
        standsByBytes = charter.modelBytes();
        for (RoleProcess coordinator : coordinators.values()) {
            roles.stop(coordinator);
        }
        coordinators.clear();
        for (String model : models) {
            startCoordinator(
                    model,
                    reader -> reader.set("coordinator.standby=true")
                            .option(
                                    "the roster",
                                    "bootstrap",
                                    firstAddresses(Stream.of(book.owner(), book.machine()))));
        }
    }

    @Override
    public void close() {
        roles.close();
    }
}
