package shoal.verticles.machine;

import io.vertx.core.Future;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.stream.Stream;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.Right;
import shoal.core.member.InvitationCode;
import shoal.core.models.SwarmModel;
import shoal.engine.vision.ProjectorNames;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileDraft;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.Machine;
import shoal.verticles.launcher.OwnTracker;
import shoal.verticles.link.LinkVerticle;
import shoal.verticles.machine.settings.MachineSettings;
import shoal.verticles.membership.Administrator;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/** The machine of {@code shoal up} also seeds the models, and keeps the swarm reachable. */
public final class OwnerMembership extends RosterMembership {
    /** Each one stands in every invitation, and a machine registers at eight at most. */
    public static final int MAX_NAMED_RELAYS = 3;

    /** The coordinator gets this long to place layers here, before the rest of an arriving model is fetched. */
    private static final Duration LAYERS_FIRST = Duration.ofSeconds(3);

    private final Seeds seeds;
    private final OwnerReach reach;

    /**
     * The charter's models.
     *
     * @param folder with their files
     * @param projectors the name of a model's projector in it, by the model's name
     * @param arriving those that are not in that folder yet
     * @param arrived is called with each of these and its file once that is whole
     * @param restore mends a damaged model from where it came; it gets a thread of its own
     */
    public record Seeds(
            Path folder,
            Map<String, String> projectors,
            List<DownloadingModel> arriving,
            BiConsumer<DownloadingModel, Path> arrived,
            BiConsumer<Path, Metainfo> restore) {
        public Seeds {
            arriving = List.copyOf(arriving);
        }
    }

    public OwnerMembership(
            Environment environment,
            MachineSettings settings,
            LocalSwarmRecords book,
            Seeds seeds,
            boolean mayAskRouter)
            throws IOException {
        super(environment, settings, book, settings.ownersPort());
        this.seeds = seeds;
        reach = new OwnerReach(environment, settings, book, this, mayAskRouter);
        List<Endpoint> inside = settings.addresses(port());
        new Administrator(book).amend(charter -> charter.withAddresses(inside));
    }

    @Override
    ProfileDraft ofMachine(ProfileDraft common) {
        Profile own = settings.profile();
        return common.bootstrap(List.of())
                .seed(seeds.folder())
                .links(Stream.concat(links(_ -> true), own.torrent().links().stream())
                        .toList())
                .model(own.coordinator().model(), own.coordinator().mmproj(), privateNodes());
    }

    @Override
    ProfileDraft ofCoordinator(ProfileDraft common, SwarmModel model) {
        return common.bootstrap(List.of(here()))
                .links(links(model.file()::equals).toList())
                .model(
                        model.file(),
                        seeds.projectors().getOrDefault(model.file(), ProjectorNames.NONE),
                        privateNodes());
    }

    private Set<NodeId> privateNodes() {
        return book.roster().charter().isPrivate()
                ? Set.of(book.machine())
                : settings.profile().coordinator().privateNodeIds();
    }

    @Override
    AddressWatch.Listener reach() {
        return reach;
    }

    @Override
    public InvitationCode invite(boolean isForOtherHome, Inviter inviter) throws IOException {
        return reach.invite(isForOtherHome, inviter);
    }

    @Override
    public void connected(Machine starting) {
        super.connected(starting);
        CommandBus bus = starting.running().bus();
        bus.answerLocally(BusAddresses.MODEL_LINK, this::linkOf);
        bus.listen(
                BusAddresses.FILE_DAMAGED,
                news -> Thread.ofPlatform()
                        .daemon()
                        .name("restore")
                        .start(() -> seeds.restore().accept(news.path(), news.file())));
    }

    @Override
    public void started(Machine started) throws IOException {
        requireMembership();
        Machine.Running node = started.running();
        for (DownloadingModel file : arriving()) {
            var completion = new LinkVerticle.Completion(
                    LAYERS_FIRST, whole -> seeds.arrived().accept(file, whole.path()));
            node.deploy(new LinkVerticle(node.bus(), List.of(file.link()), completion));
        }
        super.started(started);
    }

    /** The hybrid torrent of a file that this process seeds, by the file's name. It may be called from any thread. */
    private Future<TorrentLink> linkOf(String name) {
        Machine.Running now = machine().running();
        ModelFileStore files = now.store();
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
                        .ask(BusAddresses.LINK_OF, file.metainfo().infoHash().hash()));
    }

    private Stream<String> links(Predicate<String> ofModel) {
        return arriving().stream()
                .filter(file -> ofModel.test(file.name()))
                .map(file -> file.link().toMagnet());
    }

    /** Hands over a line about the tracker, if there is one, and later on any thread one with each file's magnet link. */
    public void tellTracker(Consumer<String> lines) {
        if (machine().tracker() instanceof OwnTracker own) {
            lines.accept(own.describe());
            machine().tellLinks(link -> lines.accept(link.label() + "  " + link.toMagnet()));
        }
    }

    /** The models that were not whole at the start. */
    public List<DownloadingModel> arriving() {
        return seeds.arriving();
    }

    /** How many bytes of one of them are here. */
    public long verifiedBytes(DownloadingModel file) {
        return machine()
                .running()
                .store()
                .find(file.root())
                .map(StoredFile::heldBytes)
                .orElse(0L);
    }

    public boolean listensEverywhere() {
        return settings.profile().quic().isAnyAddress();
    }

    /** Waits for the router, and returns a clause on what it did; empty if it was not asked. */
    public String router() throws IOException {
        return reach.review();
    }

    /** Why each of the named relays that cannot be used fails. It blocks until all have been tried. */
    public List<String> relayTroubles() {
        PeerNetwork peers = machine().running().peers();
        return namedRelays()
                .map(relay -> BlockingWait.await(peers.awaitRelay(relay)
                        .map("")
                        .otherwise(failure ->
                                "The relay " + relay + " cannot be used, and is tried again: " + failure.getMessage())))
                .filter(trouble -> !trouble.isEmpty())
                .toList();
    }

    /** Follows the roster. Returns only by a failure, or if another administrator removes this machine. */
    public void follow() throws IOException, InterruptedException {
        while (true) {
            requireMembership();
            awaitChange();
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
}
