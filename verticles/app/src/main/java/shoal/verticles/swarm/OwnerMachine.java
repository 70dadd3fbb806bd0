package shoal.verticles.swarm;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.vision.ProjectorNames;
import shoal.codec.base.Endpoint;
import shoal.codec.member.Roster;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.client.Blocking;
import shoal.verticles.identity.Identity;
import shoal.verticles.launcher.OwnTracker;
import shoal.verticles.launcher.RoleProcess;
import shoal.verticles.link.LinkVerticle;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.membership.SwarmOwner;
import shoal.verticles.peer.Peers;
import shoal.verticles.store.ShardStore;
import shoal.verticles.store.StoredFile;

/** What {@code shoal up} runs: a rendezvous, a node, and a coordinator for each model. */
public final class OwnerMachine implements AutoCloseable {
    /** Each one stands in every invitation, and a role registers at eight at most. */
    public static final int MAX_NAMED_RELAYS = 3;

    /** The coordinator gets this long to place layers here, before the rest of an arriving model is fetched. */
    private static final Duration LAYERS_FIRST = Duration.ofSeconds(3);

    private final MachineSettings settings;
    private final SwarmBook book;
    private final MachineRoles roles;
    private final CompletableFuture<Boolean> started = new CompletableFuture<>();
    private final BiConsumer<Path, Metainfo> restore;
    private @Nullable OwnerReach reach;
    private @Nullable AddressWatch addresses;
    private @Nullable RoleProcess rendezvous;

    private @Nullable SwarmView view;
    private @Nullable ShardStore nodeStore;
    private List<ArrivingFile> arriving = List.of();

    /** @param restore mends a damaged model from where it came; it gets a thread of its own */
    public OwnerMachine(MachineSettings settings, SwarmBook book, BiConsumer<Path, Metainfo> restore) {
        this.restore = restore;
        this.settings = settings;
        this.book = book;
        roles = new MachineRoles(settings, book);
    }

    /**
     * @param seeds the folder with the files of the charter's models
     * @param projectors the name of a model's projector in it, by the model's name
     * @param presets by the models' names; the charter of a private swarm has only part of them
     * @param coming the charter's models that are not in that folder yet
     * @param arrived is called with each of these and its file once that is whole
     * @param mapsPort whether to ask the router for a port
     */
    public void start(
            Path seeds,
            Map<String, String> projectors,
            Map<String, ModelPreset> presets,
            List<ArrivingFile> coming,
            BiConsumer<ArrivingFile, Path> arrived,
            boolean mapsPort)
            throws IOException, InterruptedException {
        startRendezvous(seeds, mapsPort);
        List<String> lookIn = Stream.concat(Stream.of(seeds.toString()), settings.profile().store().lookIn().stream())
                .toList();
        List<String> links = Stream.concat(
                        coming.stream().map(file -> file.link().toMagnet()),
                        settings.profile().torrent().links().stream())
                .toList();
        int drainSeconds = settings.profile().cluster().drainSeconds();
        RoleProcess.Running node = roles.startNode(
                        reader -> reader.option("MODEL", "store.lookIn", lookIn)
                                .option("MODEL", "torrent.links", links)
                                .set("cluster.drainSeconds=" + drainSeconds),
                        this::restoreDamaged)
                .running();
        nodeStore = node.store();
        arriving = List.copyOf(coming);
        Roster roster = book.roster();
        List<String> ownIds = ownIds(roster.charter().models().size());
        for (String model : roster.charter().models()) {
            roles.startCoordinator(model, presets.getOrDefault(model, ModelPreset.NONE), reader -> {
                reader.option("--mmproj", "coordinator.mmproj", projectors.getOrDefault(model, ProjectorNames.NONE));
                reader.option("--tracker", "torrent.trackers", trackersOfPage());
                reader.option(
                        "MODEL",
                        "torrent.links",
                        coming.stream()
                                .filter(file -> file.name().equals(model))
                                .map(file -> file.link().toMagnet())
                                .toList());
                if (roster.successors().findAny().isPresent()) {
                    reader.set("coordinator.standby=true"); // A member may be in the middle of answers.
                }
                if (roster.charter().isPrivate()) {
                    reader.option("--private", "coordinator.privateNodes", ownIds);
                }
            });
        }
        for (ArrivingFile file : coming) {
            var completion = new LinkVerticle.Completion(LAYERS_FIRST, whole -> arrived.accept(file, whole.path()));
            node.deploy(new LinkVerticle(node.bus(), List.of(file.link()), completion));
        }
        view = new SwarmView(node, book, page());
        node.deploy(new OrderDesk(node, book, view, new Departure(), started));
    }

    private void startRendezvous(Path seeds, boolean mapsPort) throws IOException, InterruptedException {
        int port = settings.rendezvousPort();
        reach = new OwnerReach(settings, book, roles, port, mapsPort);
        var watch = new AddressWatch(settings, reach);
        addresses = watch;
        List<Endpoint> inside = settings.addresses(port);
        new SwarmOwner(book).amend(charter -> charter.withAddresses(inside));
        RoleProcess process =
                roles.startRendezvous(port, reader -> reader.option("MODEL", "store.seedDirectory", seeds.toString()));
        rendezvous = process;
        restoreDamaged(process.running().bus());
        watch.start();
    }

    private void restoreDamaged(CommandBus role) {
        role.listen(
                Addresses.FILE_DAMAGED,
                news -> Thread.ofPlatform()
                        .daemon()
                        .name("restore")
                        .start(() -> restore.accept(news.path(), news.file())));
    }

    /** The page learns these from its coordinator. */
    private List<String> trackersOfPage() {
        OwnTracker own = rendezvous == null ? null : rendezvous.tracker();
        return Stream.concat(
                        Stream.ofNullable(own)
                                .map(tracker -> tracker.addresses().getFirst().toString()),
                        settings.profile().torrent().trackers().stream())
                .toList();
    }

    /** Hands over a line about the tracker, if there is one, and later on any thread one with each file's magnet link. */
    public void tellTracker(Consumer<String> lines) {
        if (rendezvous != null && rendezvous.tracker() instanceof OwnTracker own) {
            lines.accept(own.describe());
            rendezvous.tellLinks(link -> lines.accept(link.label() + "  " + link.toMagnet()));
        }
    }

    /** The node's id, and those of the coordinators, since the first of these forwards text to the others. */
    private List<String> ownIds(int coordinators) throws IOException {
        var ids = new ArrayList<>(List.of(book.machine().toHex()));
        for (int i = 0; i < coordinators; i++) {
            Path key =
                    settings.store().resolve(MachineRoles.coordinatorStore(i)).resolve("identity.pem");
            ids.add(Identity.loadOrCreate(key).nodeId().toHex());
        }
        return ids;
    }

    /** The models that were not whole at the start. */
    public List<ArrivingFile> arriving() {
        return arriving;
    }

    /** How many bytes of one of them are here. */
    public long verifiedBytes(ArrivingFile file) {
        return Objects.requireNonNull(nodeStore, "it has not started")
                .find(file.root())
                .map(StoredFile::heldBytes)
                .orElse(0L);
    }

    public String page() {
        return Objects.requireNonNull(
                MachineRoles.page(roles.coordinators().firstEntry().getValue()));
    }

    /** Where a node with a profile joins from this machine. */
    public Endpoint bootstrap() {
        return roles.bootstrap();
    }

    public SwarmView view() {
        return Objects.requireNonNull(view, "it has not started");
    }

    /** Waits for the router, and returns a clause on what it did; empty if it was not asked. */
    public String router() {
        return Objects.requireNonNull(reach, "it has not started").router();
    }

    /** Why each of the named relays that cannot be used fails. It blocks until all have been tried. */
    public List<String> relayTroubles() {
        Peers peers = Objects.requireNonNull(rendezvous, "it has not started")
                .running()
                .peers();
        return roles.namedRelays()
                .map(relay -> Blocking.await(peers.awaitRelay(relay)
                        .map("")
                        .otherwise(failure ->
                                "The relay " + relay + " cannot be used, and is tried again: " + failure.getMessage())))
                .filter(trouble -> !trouble.isEmpty())
                .toList();
    }

    /** Calls the listener when a pipeline stands anew, or requests begin to wait. */
    public void onPipeline(Runnable listener) {
        roles.onPipeline(_ -> listener.run());
    }

    /** Returns only by the failure of a role. */
    public void run() throws IOException, InterruptedException {
        while (true) {
            roles.awaitChange(Duration.ofDays(1));
        }
    }

    /** Lets the command go on that has started this machine in the background. */
    public void hasToldItsStart() {
        started.complete(true);
    }

    @Override
    public void close() {
        if (addresses != null) {
            addresses.close();
        }
        roles.close();
    }
}
