package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;

import io.vertx.core.Future;
import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.Endpoint;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.UdpPath;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.config.ShippedProfile;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerConnection;
import shoal.verticles.peer.PeerNetwork;
import shoal.verticles.pieces.CapturedLog;
import shoal.verticles.service.PidFile;
import tools.jackson.databind.node.JsonNodeFactory;

/** A rendezvous, nodes and a coordinator in this process, with the shipped profiles, over the bundled model as one unsplit file. */
final class SmallSwarm implements AutoCloseable {
    static final Path MODEL =
            Path.of(System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");

    /** A layer and its keys and values take 0.8 MB, and either end 0.3 MB more. */
    static final String ONE_END = "compute.memoryBytes=1290000";

    static final String BOTH_ENDS = "compute.memoryBytes=2390000";
    static final String FIVE_LAYERS = "compute.memoryBytes=4470000";

    final CapturedLog log = new CapturedLog();

    /** Every frame that came to a node's stage or projector, by the node's name. */
    final Map<String, Queue<Frame>> received = new ConcurrentHashMap<>();

    /** Sees each such frame before the node does. */
    volatile Consumer<Frame> onFrame = _ -> {};

    /** Replaces each frame that a stage sends on. */
    volatile UnaryOperator<Frame> onSend = UnaryOperator.identity();

    /** The cache of the one process that {@link #assertAnswers} compares with. */
    CacheType cache = CacheType.INT8;

    private final Map<String, UnaryOperator<Kernels>> aroundKernels = new HashMap<>();

    private final Path directory;
    private final Path model;
    private final String cluster = "cluster.name=small-" + UUID.randomUUID();
    private final Map<String, Machine> machines = new LinkedHashMap<>();
    private final List<UdpPath> paths = new ArrayList<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();

    SmallSwarm(Path directory) throws Exception {
        this(directory, MODEL);
    }

    SmallSwarm(Path directory, Path model) throws Exception {
        this.directory = directory;
        this.model = model;
        Path seeds = Files.createDirectory(directory.resolve("seeds"));
        Files.copy(model, seeds.resolve("stories.gguf"));
        start(Role.RENDEZVOUS, "rendezvous", "store.seedDirectory=" + seeds);
    }

    NodeId id(String name) throws IOException {
        return Identity.loadOrCreate(
                        Files.createDirectories(directory.resolve(name)).resolve("identity.pem"))
                .nodeId();
    }

    /** Starts a node that others reach with this delay each way. */
    void node(String name, int delayMillis, String... keys) throws Exception {
        int port;
        try (var free = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            port = free.getLocalPort();
        }
        paths.add(new UdpPath(new Endpoint("127.0.0.1", port), Conditions.of(0, delayMillis), 1));
        start(
                Role.NODE,
                name,
                Stream.concat(
                                Stream.of(
                                        "quic.port=" + port,
                                        "quic.advertise=" + paths.getLast().entrance()),
                                Stream.of(keys))
                        .toArray(String[]::new));
    }

    void start(Role role, String name, String... keys) throws Exception {
        var reader = new ProfileReader()
                .file(ShippedProfile.write(role.text(), directory))
                .storeDirectory(directory.resolve(name))
                .set("quic.port=0")
                .set("api.port=0")
                .set(cluster)
                .set("cluster.port=19701") // Other tests' buses begin at other ports.
                .set("cluster.drainSeconds=0")
                .set("compute.device=cpu")
                .set("compute.threads=1");
        if (machines.containsKey("rendezvous")) {
            reader.set("bootstrap=" + address("rendezvous"));
        }
        Stream.of(keys).forEach(reader::set);

        Queue<Frame> frames = received.computeIfAbsent(name, _ -> new ConcurrentLinkedQueue<>());
        var probes = new Machine.Probes(
                peers -> recording(replacingSent(peers), frames),
                aroundKernels.getOrDefault(name, UnaryOperator.identity()));
        var machine =
                new Machine(Environment.ofProcess(), reader.read(), new RoleMembership(role, null), "test", probes);
        machines.put(name, machine);
        machine.failure().thenRunAsync(machine::close, threads);
        machine.start();
    }

    @SuppressWarnings("unchecked")
    private PeerNetwork recording(PeerNetwork peers, Queue<Frame> frames) {
        return intercepting(
                PeerNetwork.class,
                peers,
                "onStream",
                onStream -> (Consumer<FrameStream>) stream -> ((Consumer<FrameStream>) onStream)
                        .accept(intercepting(
                                FrameStream.class, stream, "onFrame", onFrame -> (Consumer<Frame>) frame -> {
                                    frames.add(frame);
                                    this.onFrame.accept(frame);
                                    ((Consumer<Frame>) onFrame).accept(frame);
                                })));
    }

    private PeerNetwork replacingSent(PeerNetwork peers) {
        return Interception.intercept(
                PeerNetwork.class,
                peers,
                (method, _, result) -> method.equals("connect")
                        ? ((Future<?>) result).map(peer -> replacingSent((PeerConnection) peer))
                        : result);
    }

    private PeerConnection replacingSent(PeerConnection peer) {
        return Interception.intercept(
                PeerConnection.class,
                peer,
                (method, _, result) -> method.equals("open")
                        ? ((Future<?>) result)
                                .map(stream -> intercepting(
                                        FrameStream.class,
                                        (FrameStream) stream,
                                        "send",
                                        sent -> sent instanceof Frame frame ? onSend.apply(frame) : sent))
                        : result);
    }

    /** The target, with the last argument of one method replaced. */
    private static <T> T intercepting(Class<T> type, T target, String name, UnaryOperator<Object> replace) {
        return type.cast(java.lang.reflect.Proxy.newProxyInstance(
                type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> {
                    if (method.getName().equals(name)) {
                        arguments[arguments.length - 1] = replace.apply(arguments[arguments.length - 1]);
                    }
                    Object result = method.invoke(target, arguments);
                    return result == target ? proxy : result;
                }));
    }

    /** The first decorator that is given for a name counts. */
    void aroundKernels(String name, UnaryOperator<Kernels> decorator) {
        aroundKernels.putIfAbsent(name, decorator);
    }

    /** The body of the coordinator's answer to a GET, or to a POST if there is a body. */
    String http(String path, String body) throws Exception {
        var request = HttpRequest.newBuilder(
                URI.create(machines.get("coordinator").api()).resolve(path));
        if (!body.isEmpty()) {
            request.header("Content-Type", "application/json").POST(HttpRequest.BodyPublishers.ofString(body));
        }
        try (var client = java.net.http.HttpClient.newHttpClient()) {
            return client.send(request.build(), HttpResponse.BodyHandlers.ofString())
                    .body();
        }
    }

    CommandBus bus(String name) {
        return machines.get(name).running().bus();
    }

    /** Ends a role, and waits until its store is free. */
    void stop(String name) throws Exception {
        machines.remove(name).close();
    }

    /** It does not wait. */
    void liftMemoryLimit(String name) {
        threads.submit(() -> {
            machines.get(name)
                    .change(profile ->
                            profile.withSetting("compute.memoryBytes", JsonNodeFactory.instance.numberNode(0)));
            return null;
        });
    }

    void end(String name) {
        threads.execute(machines.remove(name)::close);
    }

    /** Waits for the coordinator to use a pipeline of these nodes. */
    void awaitReady(String... nodes) throws IOException {
        var stages = new ArrayList<String>();
        for (String node : nodes) {
            stages.add("[0-9-]+@" + id(node).toShortHex());
        }
        log.awaitLine("ready: .* on " + String.join(", ", stages) + ", epoch .*");
    }

    /** Asserts that the swarm says what the model says in one process. @param midway runs after a third of the tokens */
    void assertAnswers(int tokens, Sampling sampling, Runnable midway) throws Exception {
        String prompt = "Once upon a time";
        List<Integer> expected;
        try (ModelFile file = ModelFile.open(model);
                Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.providerFor("auto", "cpu"), 1, 0))
                        .kernels();
                var alone = LocalGenerator.open(file, new StageSettings(kernels, 512, cache))) {
            expected = alone.generate(prompt, tokens, sampling, _ -> {}).tokens();
        }
        var heard = new AtomicInteger();
        try (var client = new GenerateClient(Environment.ofProcess(), null, "test")) {
            GenerateClient.Answer answer = client.generate(
                    List.of(address("coordinator")), new GenerationFrame.Generate(prompt, tokens, sampling), _ -> {
                        if (heard.incrementAndGet() == tokens / 3) {
                            midway.run();
                        }
                    });
            assertEquals(expected, answer.tokens());
        }
    }

    Machine.Running running(String name) {
        return machines.get(name).running();
    }

    Endpoint address(String name) throws IOException {
        return PidFile.read(directory.resolve(name)).orElseThrow().quic();
    }

    @Override
    public void close() {
        LocalSwarm.closeTogether(machines.values());
        threads.close();
        paths.forEach(UdpPath::close);
        log.close();
    }
}
