package shoal.bench.serving;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bench.report.FatJar;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Testbed;

/** The rendezvous, the nodes and the coordinator that the serving benches measure, as processes of a {@link Testbed}. */
final class ServingRoles implements AutoCloseable {
    /** Others may have the cores. */
    private static final Duration PATIENCE = Duration.ofMinutes(10);

    private final Testbed testbed;
    private final ServingCommand.Settings settings;
    private final Shape shape;
    private final @Nullable Homes homes;

    /** Swarms of one name on one machine would find each other. */
    private final String cluster = "bench-" + UUID.randomUUID();

    private final Map<String, Run> nodes = new LinkedHashMap<>();
    private final String bootstrap;
    private final Run coordinator;
    private int started;

    /**
     * What there is of each stage.
     *
     * @param stages that share the layers
     * @param nodes for each of them: the first computes
     * @param ready whether the others have the layers ready, and not only when they are needed
     * @param split whether the model is cut into a shard for each stage
     * @param pinned whether each node keeps to one shard
     */
    record Shape(int stages, int nodes, boolean ready, boolean split, boolean pinned) {

        /** A node for each stage, and no spare. */
        static Shape of(int stages) {
            return new Shape(stages, 1, true, true, true);
        }

        int count() {
            return stages * nodes;
        }
    }

    /**
     * Starts all and waits until a token has passed every stage.
     *
     * @param settings say which model, unsplit; it is cut for the nodes that compute
     * @param homes puts the node of the last stage far from all others; null for none
     * @param keys for the coordinator's profile
     */
    ServingRoles(ServingCommand.Settings settings, Shape shape, @Nullable Homes homes, List<String> keys)
            throws IOException {
        this.settings = settings;
        this.shape = shape;
        this.homes = homes;
        testbed = Testbed.ofProcesses(Files.createTempDirectory("shoal-bench-serving-"), FatJar.withFlags("-Xmx1g"))
                .asScratch(settings.logs())
                .withPatience(PATIENCE);
        try {
            bootstrap = "--bootstrap="
                    + start("rendezvous", "rendezvous", List.of("--seed-dir=" + seeds()))
                            .awaitReady();
            // Random weights repeat themselves, so drafts would pass for speed.
            var options = new ArrayList<>(List.of(
                    bootstrap,
                    "--set=coordinator.nodes=" + shape.count(),
                    "--set=coordinator.spares=" + shape.ready(),
                    "--set=coordinator.drafting=false"));
            keys.forEach(key -> options.add("--set=" + key));
            coordinator = start("coordinator", "coordinator", options);
            addNodes(IntStream.range(0, shape.count())
                    .map(i -> i % shape.stages())
                    .boxed()
                    .toList());
            coordinator.awaitEvent("swarm_ready");
        } catch (IOException | RuntimeException failure) {
            close();
            throw failure;
        }
    }

    /** One node has all layers of the unsplit model, and the others join it as its helpers. The caller warms them up. */
    static ServingRoles unsplit(ServingCommand.Settings settings, int nodes) throws IOException {
        var swarm = new ServingRoles(
                settings,
                new Shape(1, 1, true, false, false),
                null,
                List.of("coordinator.groups=" + (nodes > 1 ? "always" : "never"), "coordinator.warmUpSeconds=0"));
        try {
            swarm.addNodes(Collections.nCopies(nodes - 1, 0));
            return swarm;
        } catch (IOException | RuntimeException failure) {
            swarm.close();
            throw failure;
        }
    }

    private Path seeds() throws IOException {
        Path seeds = Files.createDirectories(testbed.directory().resolve("seeds"));
        if (shape.split()) {
            testbed.on("rendezvous")
                    .start("split", model().toAbsolutePath().toString(), "--shards=" + shape.stages(), "--out=" + seeds)
                    .awaitSuccessHoweverLong();
        } else {
            Files.createSymbolicLink(seeds.resolve("model.gguf"), model().toRealPath());
        }
        return seeds;
    }

    private Run start(String name, String role, List<String> options) throws IOException {
        var all = new ArrayList<>(options);
        all.add("--cluster=" + cluster);
        all.addAll(homes == null ? List.of("--port=0") : homes.options(name.equals("node" + (shape.stages() - 1))));
        return testbed.on(name).role(role, all.toArray(String[]::new));
    }

    /** Starts a node for each of these stages, one after another; returns when all are up. */
    void addNodes(List<Integer> stages) throws IOException {
        for (int stage : stages) {
            var options = new ArrayList<>(List.of(
                    bootstrap, "--threads=" + settings.threads(), "--set=compute.kernels=" + settings.kernels()));
            if (shape.pinned()) { // A small model would be placed on one node, where it is faster.
                options.add("--shard-id=" + stage);
            }
            Run node = start("node" + started++, "node", options);
            nodes.put(node.awaitEvent("ready").path("id").asString(), node);
        }
    }

    /** The coordinator, for requests in Ollama's API. */
    DailyServer server() {
        return new DailyServer(coordinator, URI.create(api()).getPort());
    }

    /** Kills the node with this id. */
    void kill(String id) throws IOException {
        if (!(nodes.remove(id) instanceof Run node)) {
            throw new IOException("no node has the id " + id);
        }
        node.kill();
    }

    List<Process> nodes() {
        return nodes.values().stream().map(node -> node.process).toList();
    }

    /** Processor time that the compilers of all processes have taken so far; NaN if the system does not tell. */
    double compilingSeconds() {
        return testbed.running().stream()
                .map(run -> run.process)
                .filter(Process::isAlive)
                .mapToDouble(role ->
                        ComputeTime.seconds(role.pid(), "C1 Compiler") + ComputeTime.seconds(role.pid(), "C2 Compiler"))
                .sum();
    }

    Path model() {
        return settings.model();
    }

    /** Base URL of the API. */
    String api() {
        return coordinator.awaitEvent("ready").path("api").asString();
    }

    @Override
    public void close() {
        testbed.close();
    }
}
