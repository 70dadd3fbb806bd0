package shoal.verticles.launcher;

import io.vertx.core.Deployable;
import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.Endpoint;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.models.ModelList;
import shoal.codec.wire.Role;
import shoal.verticles.api.ApiVerticle;
import shoal.verticles.api.entrance.Entrance;
import shoal.verticles.audit.AuditVerticle;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.command.CommandVerticle;
import shoal.verticles.config.Links;
import shoal.verticles.config.Profile;
import shoal.verticles.dht.DhtVerticle;
import shoal.verticles.dht.SavedTable;
import shoal.verticles.environment.Environment;
import shoal.verticles.fileserver.FileServerVerticle;
import shoal.verticles.group.GroupHost;
import shoal.verticles.group.GroupVerticle;
import shoal.verticles.guard.GuardVerticle;
import shoal.verticles.holders.HoldersVerticle;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.inferencestage.InferenceStageVerticle;
import shoal.verticles.inferencestage.StageHost;
import shoal.verticles.link.LinkVerticle;
import shoal.verticles.membership.SwarmBook;
import shoal.verticles.peer.Peers;
import shoal.verticles.piecefetcher.PieceFetcherVerticle;
import shoal.verticles.pieceserver.PieceServerVerticle;
import shoal.verticles.power.AwakeVerticle;
import shoal.verticles.power.Battery;
import shoal.verticles.power.CourtesyVerticle;
import shoal.verticles.power.SleepLock;
import shoal.verticles.prefix.PrefillVerticle;
import shoal.verticles.prefix.PrefixVerticle;
import shoal.verticles.projector.ProjectorVerticle;
import shoal.verticles.push.PushVerticle;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.scrub.ScrubVerticle;
import shoal.verticles.shardloader.ShardLoaderVerticle;
import shoal.verticles.store.ShardStore;
import shoal.verticles.swarmstate.SwarmStateVerticle;
import shoal.verticles.torrent.TorrentVerticle;
import shoal.verticles.trace.Tracer;
import shoal.verticles.wake.WakeVerticle;

/**
 * Lists the verticles that a role or a machine runs, but for its {@link OwnCoordinators}.
 *
 * @param stages null where nothing is computed: for every role but a node, and for a member that was not invited to compute
 * @param tracker null unless this is a rendezvous or an owner's machine with tracker.enabled
 *
 */
record RoleVerticles(
        Environment environment,
        Profile profile,
        Role role,
        String software,
        QuicEndpoint quic,
        CommandBus bus,
        ShardStore files,
        @Nullable StageHost stages,
        Parts parts,
        SavedTable table,
        @Nullable OwnTracker tracker,
        Tracer tracer) {
    private static final Logger LOG = LoggerFactory.getLogger(RoleVerticles.class);

    /** Returns them in the order in which they start. @param computing the network as the stage and the projector see it */
    List<Deployable> all(Peers computing, UnaryOperator<Kernels> aroundKernels) throws IOException {
        List<Endpoint> bootstrap = profile.bootstrapEndpoints();
        var all = new ArrayList<Deployable>();
        all.add(new ScrubVerticle(
                        bus, files.integrity(), stages == null ? () -> true : stages::isIdle, ScrubVerticle.INTERVAL)
                .yieldingUnless(stages == null ? _ -> true : stages::isQuietFor));
        all.add(new WakeVerticle(quic, bus, profile, role));
        if (role == Role.COORDINATOR || stages != null) {
            all.add(new AuditVerticle(quic, bus, profile, files, aroundKernels));
        }
        all.add(new DhtVerticle(quic, bus, bootstrap, profile.cluster().name(), parts.announcedRole(), parts.clock())
                .remembering(table));
        if (role != Role.COORDINATOR) {
            all.add(new PieceServerVerticle(quic, files, bus, profile));
        }
        Integer httpPort = profile.upload().httpPort();
        if (httpPort != null && role != Role.COORDINATOR) {
            all.add(new FileServerVerticle(
                    files, bus, profile.upload(), profile.upload().httpHost(), httpPort));
        }
        if (parts.isRendezvous()) {
            // Even without push.allow, it names the key that would need it.
            all.add(new PushVerticle(quic, files, bus, profile));
        }
        all.addAll(fetching());
        all.add(new PrefillVerticle(quic, bus, profile, stages == null ? null : stages.order()));
        if (role != Role.COORDINATOR) {
            all.add(quic.beside(
                    new HoldersVerticle(quic, bus, profile, files, stages == null ? null : stages.experts())));
        }
        if (stages != null) {
            stages.guardBy(files.integrity()::findOverwritten);
            all.add(new PrefixVerticle(environment, computing, bus, profile, files));
            all.add(quic.beside(new InferenceStageVerticle(computing, bus, profile, stages).tracedBy(tracer)));
            all.add(new ShardLoaderVerticle(environment, quic, bus, profile, files, stages.experts()));
            all.add(new GroupVerticle(
                    quic, bus, profile, files, new GroupHost(stages.kernels(), stages::findOpen, stages::helped)));
            all.add(new ProjectorVerticle(computing, bus, profile, files));
        }
        if (parts.isMachine()) {
            all.add(new AwakeVerticle(bus, stages == null ? () -> false : () -> !stages.isIdle(), SleepLock::take));
        }
        BooleanSupplier inUse = () -> false;
        if (parts.isMachine() && stages != null && profile.compute().givesWay()) {
            var courtesy = new CourtesyVerticle(
                    environment, quic.nodeId(), bus, files, profile.compute().threadCount(), () -> !stages.isIdle());
            all.add(courtesy);
            inUse = courtesy::isInUse;
        }
        if (parts.isMachine() || role == Role.COORDINATOR) {
            all.add(new SwarmStateVerticle(quic, bus, profile, stages == null ? 0 : stages.memoryBytes()));
        }
        all.add(new CommandVerticle(quic, bus, profile, role, files, machine(inUse), software));
        if (role == Role.COORDINATOR || stages != null) {
            all.add(new GuardVerticle(quic, bus, profile, role));
        }

        return all;
    }

    /** Returns the verticles that fetch files and that talk to torrent clients. */
    private List<Deployable> fetching() throws IOException {

        List<TorrentLink> links = profile.links();
        var all = new ArrayList<Deployable>();
        if (role != Role.RENDEZVOUS || !links.isEmpty()) {
            all.add(new PieceFetcherVerticle(environment, quic, files, bus, profile, profile.bootstrapEndpoints())
                    .alsoFrom(links));
        }
        if (!links.isEmpty() || profile.torrent().isPublic() || tracker != null) {
            all.add(new TorrentVerticle(
                            environment, files, bus, profile, tracker == null ? List.of() : tracker.forSeeder())
                    .publishingOnly(parts.published())
                    .generatingWith(new SwarmGenerator(quic, bus, profile)));
        }
        if (!links.isEmpty() && role != Role.COORDINATOR) {
            all.add(new LinkVerticle(
                    bus, links, role == Role.RENDEZVOUS ? new LinkVerticle.Completion(Duration.ZERO, _ -> {}) : null));
        }
        for (TorrentLink link : links) {
            if (!profile.torrent().isPublic() && !link.trackers().isEmpty() && Links.needsPublic(link)) {
                LOG.warn("{} is looked for in the cluster alone. {}", link, Links.publicRemedy(link));
            }
        }
        return all;
    }

    /** The HTTP server of a coordinator, or of a machine that may ask; it starts last. */
    @Nullable ApiVerticle api(OwnCoordinators own, ServerKeys keys) {
        return !parts.servesApi() || !profile.api().enabled()
                ? null
                : new ApiVerticle(environment, quic, bus, profile, apiKey())
                        .withRoster(parts.isMachine())
                        .copyingFrom(
                                files,
                                () -> parts instanceof Parts.OfMachine(SwarmBook book)
                                        ? book.models().list()
                                        : new ModelList(List.of()))
                        .serving(parts instanceof Parts.OfMachine(SwarmBook book) ? book.people() : null)
                        .inMachine(
                                tracker == null ? null : tracker.addresses().getFirst(),
                                tracker == null ? () -> 0 : tracker.securePort(),
                                () -> own.all().stream()
                                        .findFirst()
                                        .map(Coordination::profile)
                                        .orElse(profile))
                        .reachedWith(
                                keys,
                                parts instanceof Parts.OfMachine(SwarmBook book)
                                        ? new Entrance.Machine(book, this::address)
                                        : null)
                        .tracedBy(tracer);
    }

    private InetAddress address() throws IOException {
        return InetAddress.getByName(
                profile.quic().isLoopback() ? OwnAddresses.ofMachine() : new OwnAddresses(profile).local());
    }

    private CommandVerticle.Machine machine(BooleanSupplier inUse) {
        String name = parts.name();
        return stages == null
                ? new CommandVerticle.Machine(
                        name,
                        StageHost.machineMemoryBytes(),
                        "none",
                        List.of(),
                        List::of,
                        List.of(),
                        () -> null,
                        () -> false,
                        inUse)
                : new CommandVerticle.Machine(
                        name,
                        stages.memoryBytes(),
                        stages.kernelsName(),
                        stages.devices(),
                        stages::speeds,
                        StageHost.architectures(),
                        stages::paging,
                        profile.compute().sparesBattery() ? new Battery()::isDischarging : () -> false,
                        inUse);
    }

    private @Nullable String apiKey() {
        if (profile.api().keyFile() == null && !profile.api().isLoopback()) {
            LOG.warn(
                    "any client that reaches {}:{} may use the model. Set api.keyFile to require a key.",
                    profile.api().host(),
                    profile.api().port());
        }
        return ApiKey.read(profile.api());
    }
}
