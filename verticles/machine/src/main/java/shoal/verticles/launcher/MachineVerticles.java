package shoal.verticles.launcher;

import io.vertx.core.Deployable;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.kernel.Kernels;
import shoal.codec.command.Result;
import shoal.codec.metainfo.TorrentLink;
import shoal.codec.wire.Role;
import shoal.verticles.api.ApiVerticle;
import shoal.verticles.audit.AuditVerticle;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.command.CommandVerticle;
import shoal.verticles.config.Links;
import shoal.verticles.config.Profile;
import shoal.verticles.dht.DhtVerticle;
import shoal.verticles.dht.SavedRoutingTable;
import shoal.verticles.environment.Environment;
import shoal.verticles.fileserver.FileServerVerticle;
import shoal.verticles.guard.HeartbeatVerticle;
import shoal.verticles.holders.HoldersVerticle;
import shoal.verticles.identity.ServerKeys;
import shoal.verticles.inferencestage.StageRegistry;
import shoal.verticles.link.LinkVerticle;
import shoal.verticles.machine.settings.ApiKey;
import shoal.verticles.membership.GossipTargets;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.peer.PeerAuthorizer;
import shoal.verticles.piecefetcher.PieceFetcherVerticle;
import shoal.verticles.pieceserver.PieceServerVerticle;
import shoal.verticles.power.AwakeVerticle;
import shoal.verticles.power.SleepLock;
import shoal.verticles.prefix.RemotePrefillVerticle;
import shoal.verticles.push.PushVerticle;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.scrub.ScrubVerticle;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.swarmstate.ClusterStateVerticle;
import shoal.verticles.torrent.TorrentVerticle;
import shoal.verticles.wake.WakeVerticle;

/** Lists the verticles of a machine's parts, in the order of their start. Those that come and go belong to {@link ComputePart} and {@link LocalCoordinators}. */
final class MachineVerticles {
    private static final Logger LOG = LoggerFactory.getLogger(MachineVerticles.class);

    private final Machine machine;
    private final Environment environment;
    private final Profile profile;
    private final Membership membership;
    private final Role role;
    private final QuicEndpoint quic;
    private final CommandBus bus;
    private final ModelFileStore files;
    private final @Nullable ComputePart compute;
    private final @Nullable OwnTracker tracker;

    MachineVerticles(Machine machine) {
        this.machine = machine;
        environment = machine.environment();
        profile = machine.profile();
        membership = machine.membership();
        role = membership.role();
        quic = machine.running().peers();
        bus = machine.running().bus();
        files = machine.running().store();
        compute = machine.compute();
        tracker = machine.tracker();
    }

    /** Those that find peers, and that check, hand out and fetch files. */
    List<Deployable> forFiles(SavedRoutingTable table) throws IOException {
        var all = new ArrayList<Deployable>();
        all.add(new ScrubVerticle(bus, files.integrity(), this::isIdle, ScrubVerticle.INTERVAL)
                .yieldingUnless(time -> compute == null || compute.stages().isQuietFor(time)));
        all.add(new WakeVerticle(quic, bus, profile, role));
        Role announced = membership.admission() instanceof PeerAuthorizer admission ? admission.role(role) : role;
        all.add(new DhtVerticle(
                        quic,
                        bus,
                        profile.bootstrapEndpoints(),
                        profile.cluster().name(),
                        announced,
                        membership.clock())
                .withClients(connected -> membership.records() instanceof LocalSwarmRecords book
                        ? GossipTargets.dhtClients(book, connected)
                        : Set.of())
                .remembering(table));
        if (machine.has(Part.SEEDER)) {
            all.add(new PieceServerVerticle(quic, files, bus, profile));
            if (profile.upload().httpPort() instanceof Integer port) {
                all.add(new FileServerVerticle(
                        files, bus, profile.upload(), profile.upload().httpHost(), port));
            }
        }
        if (machine.has(Part.RENDEZVOUS)) { // Even without push.allow, it names the key that would need it.
            all.add(new PushVerticle(quic, files, bus, profile));
        }
        all.addAll(fetching());
        return all;
    }

    /** Returns the verticles that fetch files and that talk to torrent clients. */
    private List<Deployable> fetching() throws IOException {

        List<TorrentLink> links = profile.links();
        var all = new ArrayList<Deployable>();
        if (machine.has(Part.FETCHER) || !links.isEmpty()) {
            all.add(new PieceFetcherVerticle(environment, quic, files, bus, profile, profile.bootstrapEndpoints())
                    .alsoFrom(links));
        }
        if (!links.isEmpty() || profile.torrent().isPublic() || tracker != null) {
            all.add(new TorrentVerticle(
                            environment, files, bus, profile, tracker == null ? List.of() : tracker.forSeeder())
                    .publishingOnly(membership.published())
                    .generatingWith(new SwarmGenerator(quic, bus, profile)));
        }
        if (!links.isEmpty() && machine.has(Part.SEEDER)) {
            all.add(new LinkVerticle(
                    bus,
                    links,
                    !machine.has(Part.FETCHER) ? new LinkVerticle.Completion(Duration.ZERO, _ -> {}) : null));
        }
        for (TorrentLink link : links) {
            if (!profile.torrent().isPublic() && !link.trackers().isEmpty() && Links.needsPublic(link)) {
                LOG.warn("{} is looked for in the cluster alone. {}", link, Links.publicRemedy(link));
            }
        }
        return all;
    }

    /** A machine that computes no layers still passes prefills on, hands out experts from its disk, or audits. */
    List<Deployable> withoutCompute(UnaryOperator<Kernels> aroundKernels) {
        var all = new ArrayList<Deployable>();
        all.add(new RemotePrefillVerticle(quic, bus, profile, false));
        if (machine.has(Part.SEEDER)) {
            all.add(quic.beside(new HoldersVerticle(quic, bus, profile, files, null)));
        }
        if (machine.has(Part.COORDINATOR)) {
            all.add(new AuditVerticle(quic, bus, profile, files, aroundKernels));
        }
        return all;
    }

    /** Those by which coordinators learn of the machine, and give it work. */
    List<Deployable> forCoordinators(String software) {
        var all = new ArrayList<Deployable>();
        if (machine.has(Part.COURTESY)) {
            all.add(new AwakeVerticle(bus, () -> !isIdle(), () -> SleepLock.take(environment)));
        }
        if (machine.has(Part.SWARM_STATE)) {
            all.add(new ClusterStateVerticle(
                    quic, bus, profile, compute == null ? 0 : compute.stages().memoryBytes()));
        }
        all.add(new CommandVerticle(quic, bus, profile, role, files, offer(), software));
        if (machine.has(Part.COORDINATOR) || machine.has(Part.COMPUTE)) {
            // On the HTTP server's loop, heartbeats would wait behind a crowd.
            all.add(quic.beside(new HeartbeatVerticle(quic, bus, profile, role)));
        }
        return all;
    }

    private boolean isIdle() {
        return compute == null || compute.stages().isIdle();
    }

    private Supplier<CompletionStage<CommandVerticle.Offer>> offer() {
        if (compute != null) {
            return compute::offer;
        }
        var nothing = new CommandVerticle.Offer(
                membership.name(),
                StageRegistry.machineMemoryBytes(),
                "none",
                List.of(),
                List::of,
                () -> Result.KvCacheOffer.NONE,
                () -> null,
                () -> false,
                () -> false);
        return () -> CompletableFuture.completedFuture(nothing);
    }

    /** The HTTP server, or null if the machine has none. */
    @Nullable ApiVerticle api(ServerKeys keys) {
        return !machine.has(Part.API) || !profile.api().enabled()
                ? null
                : new ApiVerticle(environment, quic, bus, profile, apiKey())
                        .inMachine(
                                files,
                                keys,
                                tracker == null ? null : tracker.addresses().getFirst(),
                                tracker == null ? () -> 0 : tracker.securePort(),
                                () -> machine.coordinators().all().stream()
                                        .findFirst()
                                        .map(CoordinatorConfig::profile)
                                        .orElse(profile))
                        .tracedBy(machine.tracer());
    }

    private @Nullable String apiKey() {
        if (profile.api().keyFile() == null && !profile.api().isLoopback()) {
            LOG.warn(
                    "any client that reaches {}:{} may chat with the models. Set api.keyFile to require a key.",
                    profile.api().host(),
                    profile.api().port());
        }
        return ApiKey.read(profile.api());
    }
}
