package shoal.bench.experts;

import io.vertx.core.Context;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bench.report.FatJar;
import shoal.bridge.hash.BlockHashers;
import shoal.codec.base.ByteRange;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Envelope;
import shoal.codec.command.EnvelopeCodec;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.core.holders.HolderTable;
import shoal.core.holders.Source;
import shoal.engine.arch.Architectures;
import shoal.engine.expert.ExpertBuffer;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.verticles.cli.Main;
import shoal.verticles.cli.Relaunch;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.config.ShippedProfile;
import shoal.verticles.environment.Environment;
import shoal.verticles.experts.HolderClient;
import shoal.verticles.identity.Identity;
import shoal.verticles.inferencestage.StageRegistry;
import shoal.verticles.launcher.LocalSwarm;
import shoal.verticles.launcher.Machine;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.service.PidFile;

/** A node in a process of its own that holds a mixture whole on its disk and a share of it in memory, and a client of it in this one. */
final class HolderRig implements AutoCloseable {
    private static final Duration PATIENCE = Duration.ofMinutes(5);
    private static final String CLUSTER = "holders";

    final ModelFile file;
    final ExpertRegistry registry;

    /** How many of each layer's first experts the node has in memory. */
    final int inMemory;

    private final Arena arena = Arena.ofShared();
    private final Vertx vertx =
            Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1).setPreferNativeTransport(true));
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final BlockHasher hasher = BlockHashers.choice().hasher();
    private final Map<List<Object>, ExpertBuffer> buffers = new ConcurrentHashMap<>();
    private final Path model;
    private final Path folder;
    private final LocalSwarm swarm;
    private final StageRegistry host = new StageRegistry(
            new ProfileReader().set("compute.device=cpu").read().compute(), null);
    private final Stage stage;
    private @Nullable Process process;
    private @Nullable Metainfo metainfo;
    private @Nullable Endpoint address;

    /** A client and its one peer. */
    record Link(QuicEndpoint endpoint, HolderClient client, NodeId peer) implements AutoCloseable {
        @Override
        public void close() {
            client.close();
            endpoint.close().await();
        }
    }

    /** Something that is done with one expert. */
    interface Step {
        void take(ExpertId id) throws Exception;
    }

    HolderRig(Path model, Path folder) throws IOException {
        this.model = model;
        this.folder = Files.createTempDirectory(folder, "holder");
        swarm = new LocalSwarm(Environment.ofProcess(), this.folder, "bench");
        file = ModelFile.open(model);
        registry = ExpertRegistry.of(file.header());
        inMemory = Math.min(registry.usedPerToken(), registry.expertsPerLayer() / 2);
        stage = Architectures.open(
                file,
                Architectures.config(file.header()).allLayers(),
                StageSettings.of(host.experts().kernels()));
    }

    void start() throws IOException, InterruptedException {
        Machine.Running rendezvous = swarm.start(
                        Role.RENDEZVOUS,
                        "rendezvous",
                        profile -> profile.set("quic.port=0")
                                .set("cluster.eventBus=false")
                                .set("cluster.name=" + CLUSTER))
                .running();
        Path shards = Files.createDirectories(folder.resolve("node/shards"));
        Files.createSymbolicLink(shards.resolve("mixture.gguf"), model.toAbsolutePath());
        var command = new ArrayList<>(
                List.of(Path.of(System.getProperty("java.home"), "bin", "java").toString()));
        command.addAll(FatJar.onClassPath().map(Relaunch::roleFlags).orElse(Relaunch.FLAGS));
        command.addAll(List.of(
                "-Dshoal.relaunched=true", "-cp", System.getProperty("java.class.path"), Main.class.getName(), "node"));
        command.addAll(List.of(
                "--config",
                ShippedProfile.write("node", folder).toString(),
                "--exit-with-stdin",
                "--cluster",
                CLUSTER));
        command.addAll(List.of("--bootstrap", swarm.bootstrap().toString(), "--hold-experts", "0-" + (inMemory - 1)));
        command.addAll(List.of("--set", "store.directory=" + shards.getParent(), "--set", "cluster.eventBus=false"));
        process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(folder.resolve("log").toFile())
                .start();
        metainfo = rendezvous.store().adoption().adopt(model).metainfo();
        var order = new Command.ShareExperts(
                metainfo.piecesRoot(),
                "mixture.gguf",
                metainfo.length(),
                ExpertShare.NONE,
                false,
                List.of(),
                List.of());
        await("start", () -> Files.readString(folder.resolve("log")).contains("listens on"));
        address = PidFile.read(folder.resolve("node")).orElseThrow().quic();
        NodeId node = rendezvous.peers().connect(address).await().id();
        rendezvous
                .bus()
                .request(
                        node,
                        EnvelopeCodec.write(new Envelope.Request(
                                "hold", rendezvous.peers().nodeId().toHex(), node.toHex(), order)),
                        PATIENCE)
                .await();
    }

    Endpoint address() {
        return Objects.requireNonNull(address);
    }

    /** Returns once the node says that it has its share in memory. */
    Link connect(Endpoint through) throws IOException, InterruptedException {
        QuicEndpoint endpoint = QuicEndpoint.open(
                        vertx,
                        Identity.create(),
                        new QuicEndpoint.Settings(
                                null, List.of(), Role.CLIENT, CLUSTER, null, "bench", Protocol.CURRENT))
                .await();
        PeerConnection peer = endpoint.connect(through).await();
        Context context = vertx.getOrCreateContext();
        var client = new HolderClient(
                context,
                Objects.requireNonNull(metainfo),
                registry,
                hasher,
                host.experts().order());
        context.runOnContext(_ -> client.follow(peer));
        await(
                "load its experts",
                () -> registry.all().stream()
                        .filter(id -> id.expert() < inMemory)
                        .allMatch(id -> client.table()
                                        .computer(
                                                new HolderTable.Wanted(registry.indexOf(id), 1, false, _ -> true),
                                                1,
                                                System.nanoTime())
                                != null));
        return new Link(endpoint, client, peer.id());
    }

    private interface Condition {
        boolean holds() throws IOException;
    }

    private void await(String deed, Condition condition) throws IOException, InterruptedException {
        long until = System.nanoTime() + PATIENCE.toNanos();
        while (!condition.holds()) {
            if (System.nanoTime() > until || !Objects.requireNonNull(process).isAlive()) {
                throw new IOException("the holder did not " + deed + ": "
                        + Files.readAllLines(folder.resolve("log")).reversed().stream()
                                .findFirst()
                                .orElse("it logged nothing"));
            }
            Thread.sleep(50);
        }
    }

    /** Each expert of a layer has a buffer of its own, and layers whose experts have the same sizes share them. */
    ExpertBuffer buffer(ExpertId id) {
        List<ByteRange> ranges = registry.ranges(id);
        return buffers.computeIfAbsent(
                List.of(
                        id.expert() % inMemory,
                        ranges.stream().map(ByteRange::size).toList()),
                _ -> ExpertBuffer.allocate(ranges, arena));
    }

    Source.Tier fetch(Link link, ExpertId id) throws InterruptedException {
        return link.client()
                .fetch(link.peer(), id, buffer(id), PATIENCE.toNanos())
                .tier();
    }

    boolean isRight(ExpertId id) {
        List<TensorInfo> stacks = registry.stacks(id.layer());
        return IntStream.range(0, stacks.size()).allMatch(part -> {
            MemorySegment bytes = buffer(id).part(part);
            return bytes.mismatch(
                            file.tensor(stacks.get(part)).asSlice(id.expert() * bytes.byteSize(), bytes.byteSize()))
                    < 0;
        });
    }

    float[] row() {
        var row = new float[stage.config().hidden()];
        IntStream.range(0, row.length).forEach(i -> row[i] = (float) Math.sin(i));
        return row;
    }

    float[] computeHere(ExpertId id, float[] row) {
        return stage.runExpert(registry.layers().indexOf(id.layer()), id.expert(), row);
    }

    CompletableFuture<float[]> computeThere(Link link, ExpertId id, float[] row) {
        return link.client().run(link.peer(), id, row, PATIENCE.toNanos());
    }

    /** Takes a step for all these experts at once, as a cache's loaders do. */
    void together(List<ExpertId> ids, Step step) throws InterruptedException, ExecutionException {
        for (var done : threads.invokeAll(ids.stream()
                .<Callable<Boolean>>map(id -> () -> {
                    step.take(id);
                    return true;
                })
                .toList())) {
            done.get();
        }
    }

    static double medianMillis(long[] nanos) {
        return Arrays.stream(nanos).sorted().toArray()[nanos.length / 2] / 1e6;
    }

    @Override
    public void close() {
        if (process != null) {
            process.destroyForcibly().onExit().join();
        }
        threads.close();
        swarm.close();
        vertx.close().await();
        stage.close();
        host.close();
        file.close();
        arena.close();
    }
}
