package shoal.verticles.launcher;

import io.vertx.core.Deployable;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.wire.Overlays;
import shoal.engine.model.Stage;
import shoal.verticles.audit.AuditVerticle;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StageMessage;
import shoal.verticles.command.CommandVerticle;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.gpu.GpuState;
import shoal.verticles.group.GroupHost;
import shoal.verticles.group.GroupVerticle;
import shoal.verticles.holders.HoldersVerticle;
import shoal.verticles.inferencestage.InferenceStageVerticle;
import shoal.verticles.inferencestage.StageRegistry;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.power.Battery;
import shoal.verticles.power.CourtesyVerticle;
import shoal.verticles.prefix.KvCacheRetention;
import shoal.verticles.prefix.PrefixVerticle;
import shoal.verticles.prefix.RemotePrefillVerticle;
import shoal.verticles.projector.ProjectorVerticle;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.shardloader.ShardLoaderVerticle;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.StoredFile;

/** A machine's kernels, and the verticles that compute with them. They can be replaced while the rest of the machine runs. It blocks. */
final class ComputePart {
    private static final Logger LOG = LoggerFactory.getLogger(Machine.class);

    /** They are named in an envelope, whose size is bounded. */
    private static final int MOST_MODELS_WITH_PREFIXES = 64;

    private final Machine machine;
    private final Machine.Probes probes;
    private final KvCacheRetention caches;
    private final List<String> deployments = new ArrayList<>();

    /** What each coordinator's draft model takes of the memory, which new stages must hear again. */
    private final Map<Integer, Long> draftBytes = new ConcurrentHashMap<>();

    private volatile StageRegistry stages;
    private volatile GpuState gpu;
    private volatile boolean hasStarted;
    private volatile CompletableFuture<CommandVerticle.Offer> offer = new CompletableFuture<>();

    ComputePart(Machine machine, Machine.Probes probes, ModelFileStore files) {
        this.machine = machine;
        this.probes = probes;
        stages = open(machine.profile());
        gpu = findGpu(machine.profile());
        caches = new KvCacheRetention(
                machine.environment(),
                machine.profile(),
                machine.membership().records(),
                files,
                () -> stages.loaded(),
                shard -> stages.findOpen(shard.piecesRoot(), shard.layers()) instanceof Stage stage
                        ? stage.contextLength()
                        : 0);
    }

    private StageRegistry open(Profile profile) {
        return new StageRegistry(profile.compute(), profile.store().directoryPath(), probes.kernels());
    }

    private GpuState findGpu(Profile profile) {
        return GpuState.of(machine.environment().variables(), profile.compute(), stages.kernelsName());
    }

    GpuState gpu() {
        return gpu;
    }

    StageRegistry stages() {
        return stages;
    }

    /** Completes once the verticles run, and no replacement is under way. */
    CompletionStage<CommandVerticle.Offer> offer() {
        return offer;
    }

    /** A node that is pinned to a shard and has its file is ready before any peer knows of it. */
    void loadPinnedShard(ModelFileStore files) throws IOException {
        Integer pinned = machine.profile().shard().id();
        if (pinned == null) {
            return;
        }
        String name = "shard-" + pinned + ".gguf";
        files.adoption()
                .scan(
                        files.shardsDirectory(),
                        (path, failure) -> LOG.warn("{} is passed over: {}", path, failure.getMessage()));
        for (StoredFile file : files.list()) {
            if (file.isWhole() && file.metainfo().name().equals(name)) {
                stages.open(new StageMessage.OpenStage(
                        file.path(),
                        file.piecesRoot(),
                        file.metainfo().infoHash().hash(),
                        StageRegistry.layersOf(file.path()),
                        pinned,
                        null,
                        null,
                        Overlays.NONE,
                        List.of(),
                        false));
                files.hold(file.piecesRoot(), "layers " + StageRegistry.layersOf(file.path()));
                LOG.info("[SHARD] ✓✓✓ SHARD {} LOADED BEFORE JOINING NETWORK ✓✓✓", pinned);
                LOG.info("[SHARD]   Path: {}", file.path());
                return;
            }
        }
    }

    void start() throws IOException {
        hasStarted = true;
        machine.running()
                .bus()
                .listenToAll(
                        BusAddresses.DRAFT_BYTES,
                        (coordinator, bytes) -> draftBytes.compute(coordinator, (_, _) -> bytes == 0 ? null : bytes));
        Machine.Running running = machine.running();
        running.deploy(caches.verticle(running.peers(), running.bus()));
        deploy(machine.profile());
    }

    private void deploy(Profile profile) throws IOException {
        Environment environment = machine.environment();
        Machine.Running running = machine.running();
        QuicEndpoint quic = running.peers();
        CommandBus bus = running.bus();
        ModelFileStore files = running.store();
        PeerNetwork probed = probes.peers().apply(quic);
        StageRegistry host = stages;
        host.guardBy(files.integrity()::findOverwritten);
        var all = new ArrayList<Deployable>(List.of(
                quic.beside(new InferenceStageVerticle(probed, bus, profile, host).tracedBy(machine.tracer())),
                new AuditVerticle(quic, bus, profile, files, probes.kernels()),
                new RemotePrefillVerticle(quic, bus, profile, true),
                quic.beside(new HoldersVerticle(quic, bus, profile, files, host.experts())),
                new PrefixVerticle(probed, bus, profile, files, caches.store()),
                new ShardLoaderVerticle(environment, quic, bus, profile, files, host.experts()),
                new GroupVerticle(
                        quic, bus, profile, files, new GroupHost(host.kernels(), host::findOpen, host::helped)),
                new ProjectorVerticle(probed, bus, profile, files, host::encoderDevice)));
        BooleanSupplier inUse = () -> false;
        if (machine.has(Part.COURTESY) && profile.compute().givesWay()) {
            var courtesy = new CourtesyVerticle(
                    environment, quic.nodeId(), bus, files, profile.compute().threadCount(), () -> !host.isIdle());
            all.add(courtesy);
            inUse = courtesy::isInUse;
        }
        all.forEach(verticle -> deployments.add(running.deploy(verticle)));
        draftBytes.forEach(
                (coordinator, bytes) -> bus.ofCoordinator(coordinator).tell(BusAddresses.DRAFT_BYTES, bytes));
        offer.complete(new CommandVerticle.Offer(
                machine.membership().name(),
                host.memoryBytes(),
                host.kernelsName(),
                host.devices(),
                host.speedMeter()::speeds,
                () -> cacheOffer(host),
                host::paging,
                profile.compute().sparesBattery() ? new Battery()::isDischarging : () -> false,
                inUse));
    }

    /** It reads the folders of prefixes, since commands add files there. */
    private Result.KvCacheOffer cacheOffer(StageRegistry host) {
        try {
            return host.cacheOffer(caches.store().modelsInF16().stream()
                    .limit(MOST_MODELS_WITH_PREFIXES)
                    .toList());
        } catch (IOException unreadable) {
            LOG.debug("no prefix can serve: {}", unreadable.toString());
            return host.cacheOffer(List.of());
        }
    }

    /**
     * Drops all layers, and opens the kernels anew. A coordinator takes that for the loss of a stage, so its answers go on. Its next command
     * waits for the new {@link #offer}.
     *
     * @return why the next profile's kernels cannot be opened; those of the machine's present profile are then open again
     */
    Optional<String> replace(Profile next) throws IOException {
        Machine.Running running = machine.running();
        offer = new CompletableFuture<>();
        if (machine.holdsLayers()) {
            LOG.warn(
                    "{}, so this machine loads its layers anew",
                    next.equals(machine.profile()) ? "the GPU is tried" : "a setting has changed");
        }
        // The layers are dropped behind the present micro-batch, however long that takes.
        running.bus().await(running.bus().ask(BusAddresses.UNLOAD_ALL, true));
        while (!deployments.isEmpty()) {
            // This has no deadline either, since an audit or a speed trial may still compute.
            running.bus().await(running.peers().vertx().undeploy(deployments.removeLast()));
        }
        Optional<String> refusal = reopen(next);
        Profile opened = refusal.isEmpty() ? next : machine.profile();
        gpu = findGpu(opened);
        deploy(opened);
        running.bus().tell(BusAddresses.MEMORY_OFFERED, stages.memoryBytes());
        running.bus().broadcast(running.peers().nodeId(), new Command.NodeReady());
        return refusal;
    }

    /** The old kernels are closed before, since a device is measured by its free memory. */
    private Optional<String> reopen(Profile next) {
        try {
            stages = open(next);
            return Optional.empty();
        } catch (RuntimeException refused) {
            stages = open(machine.profile());
            return Optional.of(String.valueOf(refused.getMessage()));
        }
    }

    /** The stage's verticle closes the kernels, unless the start has failed before it. */
    void close() {
        if (!hasStarted) {
            stages.close();
        }
    }
}
