package shoal.verticles.machine;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.vision.ProjectorNames;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.models.SwarmModel;
import shoal.codec.wire.Right;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.client.Blocking;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.inferencestage.StageHost;
import shoal.verticles.launcher.OwnTracker;
import shoal.verticles.launcher.RoleProcess;
import shoal.verticles.link.LinkVerticle;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.models.ModelsVerticle;
import shoal.verticles.peer.Peers;
import shoal.verticles.store.StoredFile;

/** What {@code shoal up} runs: a machine that seeds the models, computes, and coordinates each of them. */
public final class OwnerMachine implements AutoCloseable {
    /** Each one stands in every invitation, and a machine registers at eight at most. */
    public static final int MAX_NAMED_RELAYS = 3;

    /** The coordinator gets this long to place layers here, before the rest of an arriving model is fetched. */
    private static final Duration LAYERS_FIRST = Duration.ofSeconds(3);

    private final Environment environment;
    private final MachineSettings settings;
    private final SwarmBook book;
    private final MachineProcess machine;
    private final CompletableFuture<Boolean> started = new CompletableFuture<>();
    private final BiConsumer<Path, Metainfo> restore;
    private @Nullable OwnerReach reach;
    private @Nullable AddressWatch addresses;

    private @Nullable SwarmView view;

    private List<ArrivingFile> arriving = List.of();

    /** @param restore mends a damaged model from where it came; it gets a thread of its own */
    public OwnerMachine(
            Environment environment, MachineSettings settings, SwarmBook book, BiConsumer<Path, Metainfo> restore)
            throws IOException {
        this.environment = environment;
        this.restore = restore;
        this.settings = settings;
        this.book = book;
        machine = new MachineProcess(environment, settings, book);
    }

    /**
     * @param seeds the folder with the files of the charter's models
     * @param projectors the name of a model's projector in it, by the model's name
     * @param coming the charter's models that are not in that folder yet
     * @param arrived is called with each of these and its file once that is whole
     * @param mapsPort whether to ask the router for a port
     */
    public void start(
            Path seeds,
            Map<String, String> projectors,
            List<ArrivingFile> coming,
            BiConsumer<ArrivingFile, Path> arrived,
            boolean mapsPort)
            throws IOException, InterruptedException {
        reach = new OwnerReach(environment, settings, book, machine, mapsPort);
        var watch = new AddressWatch(settings, machine.withPage(reach));
        addresses = watch;
        List<Endpoint> inside = settings.addresses(machine.port());
        new Administrator(book).amend(charter -> charter.withAddresses(inside));
        arriving = List.copyOf(coming);
        BiConsumer<SwarmModel, ProfileReader> coordinations = (model, reader) -> {
            reader.set("bootstrap=" + machine.here())
                    .option(
                            "--mmproj",
                            "coordinator.mmproj",
                            projectors.getOrDefault(model.file(), ProjectorNames.NONE))
                    .option(
                            "MODEL",
                            "torrent.links",
                            links(model.file()::equals).toList());
            keepPrivate(reader);
            SettingScope.apply(book.roster().charter(), reader); // Another administrator may have changed them.
        };
        Profile own = settings.profile();
        RoleProcess.Running node = machine.start(
                        reader -> {
                            reader.set("bootstrap=")
                                    .option("MODEL", "store.seedDirectory", seeds.toString())
                                    .option(
                                            "MODEL",
                                            "store.lookIn",
                                            Stream.concat(Stream.of(seeds.toString()), own.store().lookIn().stream())
                                                    .toList())
                                    .option(
                                            "MODEL",
                                            "torrent.links",
                                            Stream.concat(links(_ -> true), own.torrent().links().stream())
                                                    .toList());
                            keepPrivate(reader);
                        },
                        coordinations,
                        this::restoreDamaged)
                .running();
        requireMembership();
        watch.start();
        for (ArrivingFile file : coming) {
            var completion = new LinkVerticle.Completion(LAYERS_FIRST, whole -> arrived.accept(file, whole.path()));
            node.deploy(new LinkVerticle(node.bus(), List.of(file.link()), completion));
        }
        node.deploy(new ModelsVerticle(
                environment,
                node.peers(),
                node.bus(),
                node.profile(),
                node.store(),
                book,
                StageHost.memoryBytes(node.profile().compute())));
        view = new SwarmView(node, book, page(), settings.software());
        node.deploy(new OrderDesk(environment, node, book, view, new Departure(), started));
    }

    private Stream<String> links(Predicate<String> ofModel) {
        return arriving.stream()
                .filter(file -> ofModel.test(file.name()))
                .map(file -> file.link().toMagnet());
    }

    private void keepPrivate(ProfileReader reader) {
        if (book.roster().charter().isPrivate()) {
            reader.option(
                    "--private",
                    "coordinator.privateNodes",
                    List.of(book.machine().toHex()));
        }
    }

    private void restoreDamaged(CommandBus bus) {
        bus.listen(
                Addresses.FILE_DAMAGED,
                news -> Thread.ofPlatform()
                        .daemon()
                        .name("restore")
                        .start(() -> restore.accept(news.path(), news.file())));
    }

    /** Hands over a line about the tracker, if there is one, and later on any thread one with each file's magnet link. */
    public void tellTracker(Consumer<String> lines) {
        if (machine.started().tracker() instanceof OwnTracker own) {
            lines.accept(own.describe());
            machine.started().tellLinks(link -> lines.accept(link.label() + "  " + link.toMagnet()));
        }
    }

    /** The models that were not whole at the start. */
    public List<ArrivingFile> arriving() {
        return arriving;
    }

    /** How many bytes of one of them are here. */
    public long verifiedBytes(ArrivingFile file) {
        return machine.started()
                .running()
                .store()
                .find(file.root())
                .map(StoredFile::heldBytes)
                .orElse(0L);
    }

    public String page() {
        return Objects.requireNonNull(machine.page());
    }

    /** Where a node with a profile joins from this machine. */
    public Endpoint bootstrap() {
        return machine.here();
    }

    public boolean listensEverywhere() {
        return settings.profile().quic().isAnyAddress();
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
        Peers peers = machine.started().running().peers();
        return machine.namedRelays()
                .map(relay -> Blocking.await(peers.awaitRelay(relay)
                        .map("")
                        .otherwise(failure ->
                                "The relay " + relay + " cannot be used, and is tried again: " + failure.getMessage())))
                .filter(trouble -> !trouble.isEmpty())
                .toList();
    }

    /** Calls the listener when a pipeline stands anew, or requests begin to wait. */
    public void onPipeline(Runnable listener) {
        machine.onPipeline(_ -> listener.run());
    }

    /** Returns only by a failure, or if another administrator removes this machine. */
    public void run() throws IOException, InterruptedException {
        while (true) {
            requireMembership();
            machine.awaitChange(Duration.ofDays(1));
        }
    }

    private void requireMembership() throws IOException {
        if (book.right() == Right.GUEST) {
            book.end();
            throw new IOException(
                    "an administrator of \"" + book.roster().charter().name()
                            + "\" has removed this machine. It can join again with a new invitation.");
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
        machine.close();
    }
}
