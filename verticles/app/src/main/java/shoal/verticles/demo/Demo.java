package shoal.verticles.demo;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Sampling;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Splits a model or seeds it by a magnet link, starts one rendezvous, N nodes and one coordinator as processes of their own on loopback, lets them find each
 * other, fetch, load and generate, and compares the answer with what one process gives. Ends everything it started.
 */
public final class Demo {
    private static final JsonMapper JSON = JsonMapper.builder().build();
    private static final long READY_SECONDS = 300;

    private final Environment environment;
    private final Options options;
    private final Tools tools;
    private final Screen screen;
    private final DemoSwarm swarm;
    private final CompletableFuture<JsonNode> swarmReady = new CompletableFuture<>();
    private final Map<String, JsonNode> progress = new ConcurrentHashMap<>();
    private final boolean[] stepsSeen = new boolean[20];
    private volatile @Nullable JsonNode placement;
    private volatile @Nullable Victim victim;
    private @Nullable MagnetSeeder seeder;
    private volatile @Nullable Arrived atFirstToken;
    private volatile boolean talking;
    private int pieces;
    private volatile int expectedTokens;

    /** A stage that was killed in the middle of the answer. */
    static final class Victim {
        final Child child;
        final String layers;
        private final long killedNanos = System.nanoTime();
        long goneMillis;

        Victim(Child child, String layers) {
            this.child = child;
            this.layers = layers;
        }
    }

    /**
     * What the model is asked.
     *
     * @param text what the model continues; for a question, the output of the chat template
     * @param shown what the screen shows before the answer
     */
    public record Prompt(String text, String shown) {}

    /** What the user asked for. */
    public record Options(
            int nodes,
            int shards,
            @Nullable Path model,
            Prompt prompt,
            int tokens,
            Sampling sampling,
            boolean kill,
            boolean keep,
            boolean json,
            boolean magnet) {}

    /** What one process gives for the same request. */
    public record Reference(List<Integer> tokens, String text) {}

    /** What the demo needs of the rest of the program. */
    public interface Tools {
        /** Returns the command that starts this program. A process that computes may need C2. */
        List<String> command(boolean computes);

        /** Returns the same with the flags of a long-lived node. A group's cipher is slow without C2. */
        List<String> timedCommand();

        /** Splits the model into shards and a vocabulary file in the directory. */
        void split(Path model, int shards, Path directory) throws IOException;

        /** The magnet link of a file that this peer seeds. */
        String link(Path file, Endpoint peer) throws IOException;

        /** Generates in this process. */
        Reference generate(Path model, String prompt, int tokens, Sampling sampling) throws IOException;

        String software();
    }

    private Demo(Environment environment, Options options, Tools tools, Screen screen, DemoSwarm swarm) {
        this.environment = environment;
        this.options = options;
        this.tools = tools;
        this.screen = screen;
        this.swarm = swarm;
    }

    /** Runs the demo; returns the exit code. */
    public static int run(Environment environment, Options options, Tools tools)
            throws IOException, InterruptedException {
        return DemoSwarm.run(
                environment,
                tools,
                options.json(),
                (swarm, screen) -> new Demo(environment, options, tools, screen, swarm).play());
    }

    private int play() throws IOException, InterruptedException {
        long begun = System.nanoTime();
        Path model = options.model() == null ? swarm.bundled("stories-q8_0.gguf") : options.model();
        Path seeds = Files.createDirectories(swarm.folder().resolve("rendezvous/seed"));
        var coordinating =
                new ArrayList<>(List.of("--set", "api.port=0", "--set", "coordinator.nodes=" + options.nodes()));
        if (options.magnet()) {
            coordinating.addAll(List.of("--model", seed(model)));
        } else {
            split(model, seeds);
        }

        Child rendezvous = start("rendezvous", "rendezvous", "--seed-dir", seeds.toString());
        Endpoint bootstrap = DemoSwarm.endpoint(swarm.awaitReady(rendezvous));
        coordinating.addAll(List.of("--bootstrap", bootstrap.toString()));
        var nodes = new ArrayList<Child>();
        Child coordinator = start("coordinator", "coordinator", coordinating.toArray(String[]::new));
        for (int i = 0; i < options.nodes(); i++) {
            // The demo compares bits, and only the kernels of the CPU add in the same order everywhere.
            nodes.add(start("node-" + (i + 1), "node", "--bootstrap", bootstrap.toString(), "--device", "cpu"));
        }
        var reference = DemoSwarm.inBackground(
                () -> tools.generate(model, options.prompt().text(), options.tokens(), options.sampling()));
        reference.whenComplete((_, failure) -> {
            if (failure != null) {
                swarm.fail(failure); // If a single process refuses the request, the swarm would too.
            }
        });
        for (Child node : nodes) {
            swarm.awaitReady(node);
        }
        JsonNode coordinatorReady = swarm.awaitReady(coordinator);
        swarm.await(swarmReady, READY_SECONDS, "the swarm did not become ready", coordinator);
        Reference alone = swarm.await(reference, READY_SECONDS, "one process gave no answer to compare with", null);
        expectedTokens = alone.tokens().size();
        talking = true;
        screen.settle();
        screen.line("");
        GenerateClient.Answer answer;
        try (var client = new GenerateClient(environment, null, tools.software())) {
            screen.text(options.prompt().shown());
            answer = client.generate(
                    List.of(DemoSwarm.endpoint(coordinatorReady)),
                    new GenerationFrame.Generate(options.prompt().text(), options.tokens(), options.sampling()),
                    this::hear);
            screen.text("\n\n");
        }
        boolean identical =
                alone.tokens().equals(answer.tokens()) && alone.text().equals(answer.text());
        var summary = new Summary(answer, identical, processes(), bytes(), victim, atFirstToken);
        summary.lines().forEach(screen::line);
        screen.line(String.format(Locale.ROOT, "%.1f s in all", (System.nanoTime() - begun) / 1e9));
        if (options.json()) {
            environment.println(JSON.writeValueAsString(
                    summary.report(options.keep() ? coordinatorReady.path("api").asString() : null)));
        }
        if (options.kill() && victim == null) {
            screen.line(
                    "shoal: the answer was over before a stage was killed; ask for more --tokens or another --prompt");
            return 1;
        }
        if (!identical) {
            screen.line("shoal: the swarm's answer differs from one process's: " + alone.text());
            return 1;
        }
        if (options.keep()) {
            swarm.keep();
            screen.line("The swarm stays. Ask it: shoal generate --at " + DemoSwarm.endpoint(coordinatorReady)
                    + " --prompt TEXT, or over HTTP at "
                    + coordinatorReady.path("api").asString() + "   End it: shoal demo --stop");
        }
        return 0;
    }

    private void split(Path model, Path seeds) throws InterruptedException {
        var splitting = DemoSwarm.inBackground(() -> {
            tools.split(model, options.shards(), seeds);
            return seeds;
        });
        screen.line(String.format(
                Locale.ROOT,
                "Shoal: %s in %d shards on %d nodes, %d processes in all",
                model.getFileName(),
                options.shards(),
                options.nodes(),
                options.nodes() + 2));
        swarm.await(splitting, DemoSwarm.START_SECONDS, "the model was not split", null);
    }

    /** Starts the seeder, and returns its magnet link. */
    private String seed(Path model) throws IOException, InterruptedException {
        var only = new MagnetSeeder(
                model, swarm.folder().resolve(MagnetSeeder.NAME).resolve("seed"));
        seeder = only;
        screen.line(String.format(
                Locale.ROOT,
                "Shoal: %s from a magnet link on %d nodes; only a seeder has it, and sends %s a second",
                model.getFileName(),
                options.nodes(),
                Summary.kib(only.rate())));
        Child seeding = start(MagnetSeeder.NAME, "rendezvous", only.options());
        String link = tools.link(only.file(), DemoSwarm.endpoint(swarm.awaitReady(seeding)));
        screen.line(link);
        return link;
    }

    private Arrived arrived(long size) {
        var nodes = new TreeMap<String, Long>();
        progress.forEach((key, event) -> {
            if (key.startsWith("node")) {
                nodes.put(
                        key.substring(0, key.indexOf(' ')),
                        event.path("verified").asLong());
            }
        });
        Map<String, Long> bytes = bytes();
        return new Arrived(size, nodes, bytes.getOrDefault("rendezvous", 0L), bytes.getOrDefault("peers", 0L));
    }

    /** Takes a piece of the answer. With --kill, it kills a stage after a third of the answer. */
    private void hear(String piece) {
        if (seeder != null && atFirstToken == null) {
            atFirstToken = arrived(seeder.size());
        }
        Victim killed = victim;
        if (killed != null && killed.goneMillis == 0) {
            killed.goneMillis = Math.max(1, (System.nanoTime() - killed.killedNanos) / 1_000_000);
            screen.aside(String.format(Locale.ROOT, "goes on after %d ms", killed.goneMillis));
        }
        screen.text(piece);
        pieces++;
        if (options.kill() && killed == null && pieces >= Math.max(1, expectedTokens / 3)) {
            kill();
        }
    }

    private void kill() {
        JsonNode stages = Objects.requireNonNull(placement).path("stages");
        JsonNode stage = stages.get(stages.size() / 2);
        String id = stage.path("node").asString();
        for (Child child : swarm.children()) {
            if (swarm.facts(child).path("id").asString().equals(id)) {
                var killed = new Victim(
                        child,
                        stage.path("layers").get(0).asInt() + "–"
                                + stage.path("layers").get(1).asInt());
                victim = killed;
                swarm.kill(child);
                screen.aside("kill -9 " + child.pid() + ": " + child.name() + ", layers " + killed.layers);
            }
        }
    }

    // --------------------------------------------------------------------------------------------- processes

    private Child start(String name, String role, String... more) throws IOException {
        return swarm.start(name, role, this::heard, more);
    }

    private void heard(Child child, JsonNode event) {
        switch (event.path("event").asString()) {
            case "swarm_ready" -> {
                placement = event;
                swarmReady.complete(event);
            }
            case "step" ->
                step(child, event.path("number").asInt(), event.path("text").asString());
            case "progress" -> {
                String name = event.path("name").asString();
                progress.put(child.name() + " " + name, event);
                if (talking) {
                    return;
                }
                JsonNode bytes = event.path("bytes");
                screen.bar(
                        child.name() + " " + name,
                        event.path("verified").asLong(),
                        event.path("size").asLong(),
                        String.format(
                                Locale.ROOT,
                                "%s %s, peers %s",
                                options.magnet() ? MagnetSeeder.NAME : "rendezvous",
                                Summary.kib(bytes.path("rendezvous").asLong()),
                                Summary.kib(bytes.path("peers").asLong())));
            }
            default -> {}
        }
    }

    private void step(Child child, int number, String text) {
        boolean isNodesOwn = number <= 2 || number >= 6 && number <= 17;
        if (isNodesOwn && !child.name().startsWith("node")) {
            return; // The coordinator fetches its vocabulary file the same way.
        }
        synchronized (stepsSeen) {
            if (number < 1 || number >= stepsSeen.length || stepsSeen[number]) {
                return;
            }
            stepsSeen[number] = true;
        }
        screen.step(String.format(Locale.ROOT, "%2d/19  %-12s ", number, child.name()), text);
    }

    /** Ends all swarms that were kept; returns how many. */
    public static int stop(Environment environment) throws IOException {
        return DemoFolder.stopKept(DemoSwarm.temporary(environment));
    }

    // ------------------------------------------------------------------------------------------ what came of it

    private Map<String, Long> bytes() {
        var sums = new LinkedHashMap<String, Long>();
        for (String source : List.of("rendezvous", "peers", "http", "local")) {
            sums.put(
                    source,
                    progress.values().stream()
                            .mapToLong(event -> event.path("bytes").path(source).asLong())
                            .sum());
        }
        return sums;
    }

    private List<Summary.Member> processes() {
        var layers = new HashMap<String, List<List<Integer>>>();
        for (String kind : List.of("stages", "spares")) {
            Objects.requireNonNull(placement)
                    .path(kind)
                    .forEach(stage -> layers.computeIfAbsent(stage.path("node").asString(), _ -> new ArrayList<>())
                            .add(List.of(
                                    stage.path("layers").get(0).asInt(),
                                    stage.path("layers").get(1).asInt())));
        }
        var processes = new ArrayList<Summary.Member>();
        Victim killed = victim;
        for (Child child : swarm.children()) {
            if (killed != null && killed.child == child) {
                continue;
            }
            JsonNode event = swarm.facts(child);
            String id = event.path("id").asString();
            processes.add(new Summary.Member(
                    id,
                    child.name(),
                    child.pid(),
                    child.name().equals(MagnetSeeder.NAME)
                            ? MagnetSeeder.NAME
                            : event.path("role").asString(),
                    layers.getOrDefault(id, List.of()),
                    event.path("kernels").asString("")));
        }
        return processes;
    }
}
