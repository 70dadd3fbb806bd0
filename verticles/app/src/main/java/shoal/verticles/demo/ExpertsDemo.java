package shoal.verticles.demo;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertShare;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Sampling;
import shoal.core.expert.ExpertSlots;
import shoal.engine.model.ModelFile;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.MissingNode;

/**
 * One node runs a mixture with half of its experts in memory and a quarter on its disk, while three others and the rendezvous hold
 * the rest. A holder is killed on the way, and the text is compared with that of one process that has all experts.
 */
public final class ExpertsDemo {
    private static final String BUNDLED = "stories-moe-q4_0.gguf";
    private static final long READY_SECONDS = 600;

    private final Environment environment;
    private final Options options;
    private final Demo.Tools tools;
    private final DemoSwarm swarm;
    private final Screen screen;
    private final ExpertsPanel panel;
    private final Map<Child, Holder> holders = new ConcurrentHashMap<>();
    private final CompletableFuture<JsonNode> swarmReady = new CompletableFuture<>();
    private final StringBuilder text = new StringBuilder();
    private JsonNode news = MissingNode.getInstance();
    private @Nullable Child victim;
    private boolean talking;
    private int pieces;

    /** @param model null for the bundled mixture */
    public record Options(@Nullable Path model, Demo.Prompt prompt, int tokens, Sampling sampling, boolean json) {}

    /** @param experts how many it is to have in memory */
    private record Holder(String share, long experts, CompletableFuture<Boolean> filled) {}

    private ExpertsDemo(Environment environment, Options options, Demo.Tools tools, DemoSwarm swarm, Screen screen) {
        this.environment = environment;
        this.options = options;
        this.tools = tools;
        this.swarm = swarm;
        this.screen = screen;
        panel = new ExpertsPanel(screen.isTerminal());
    }

    /** Runs the demo; returns the exit code. */
    public static int run(Environment environment, Options options, Demo.Tools tools)
            throws IOException, InterruptedException {
        return DemoSwarm.run(
                environment,
                tools,
                options.json(),
                (swarm, screen) -> new ExpertsDemo(environment, options, tools, swarm, screen).play());
    }

    private int play() throws IOException, InterruptedException {
        Path model = options.model() == null ? swarm.bundled(BUNDLED) : options.model();
        ExpertRegistry experts = expertsOf(model);
        long limit = Math.max(ExpertSlots.leastBytes(experts), experts.totalBytes() / 2);
        screen.line(String.format(
                Locale.ROOT,
                "Shoal: %s, %d layers of %d experts%nThey take %s, and the runner has memory for %s",
                model.getFileName(),
                experts.layers().size(),
                experts.expertsPerLayer(),
                Summary.kib(experts.totalBytes()),
                Summary.kib(limit)));
        var reference = DemoSwarm.inBackground(
                () -> tools.generate(model, options.prompt().text(), options.tokens(), options.sampling()));
        Child coordinator = startAll(model, experts, limit);
        Demo.Reference alone =
                swarm.await(reference, READY_SECONDS, "one process gave no answer to compare with", null);
        swarm.await(swarmReady, READY_SECONDS, "the swarm did not become ready", coordinator);
        for (Map.Entry<Child, Holder> holder : holders.entrySet()) {
            swarm.await(
                    holder.getValue().filled(),
                    READY_SECONDS,
                    holder.getKey().name() + " did not get its experts",
                    holder.getKey());
        }
        GenerateClient.Answer answer =
                ask(swarm.awaitReady(coordinator), alone.tokens().size());
        boolean identical =
                alone.tokens().equals(answer.tokens()) && alone.text().equals(answer.text());
        conclude(answer, identical);
        if (!identical) {
            screen.line("shoal: the swarm's answer differs from one process's: " + alone.text());
        }
        return identical ? 0 : 1;
    }

    private static ExpertRegistry expertsOf(Path model) throws IOException {
        try (ModelFile file = ModelFile.open(model)) {
            ExpertRegistry experts = ExpertRegistry.of(file.header());
            if (experts.isEmpty() || experts.expertsPerLayer() < 4) {
                throw new IOException(model.getFileName()
                        + " is no mixture of four experts or more. Name one with --model, or leave that option out.");
            }
            return experts;
        }
    }

    /** Returns the coordinator. */
    private Child startAll(Path model, ExpertRegistry experts, long limit) throws IOException, InterruptedException {
        Path seeds = Files.createDirectories(swarm.folder().resolve("rendezvous/seed"));
        MagnetSeeder.link(model, seeds, "--experts");
        // Over unbounded loopback a small model would be done in a blink.
        String rate = "upload.bytesPerSecond=" + Math.max(1 << 20, experts.totalBytes());
        Child rendezvous =
                swarm.start("rendezvous", "rendezvous", (_, _) -> {}, "--seed-dir", seeds.toString(), "--set", rate);
        String bootstrap = DemoSwarm.endpoint(swarm.awaitReady(rendezvous)).toString();
        int count = experts.expertsPerLayer();
        List<String> shares = List.of("0-" + (count / 2 - 1), count / 2 + "-" + (count - 1), "even");
        for (int i = 0; i < shares.size(); i++) {
            String share = shares.get(i);
            var holder = new Holder(
                    share,
                    (long) experts.layers().size()
                            * ExpertShare.parse(share).among(count).cardinality(),
                    new CompletableFuture<>());
            holders.put(
                    swarm.start(
                            String.valueOf((char) ('A' + i)),
                            "node",
                            (child, event) -> filling(child, holder, event),
                            "--bootstrap",
                            bootstrap,
                            "--hold-experts",
                            share,
                            "--set",
                            rate),
                    holder);
        }
        // Computing an expert at its holder would mostly win here, and leave no paging to see.
        swarm.start(
                "runner",
                "node",
                this::paged,
                "--bootstrap",
                bootstrap,
                "--hold-experts",
                count - count / 4 + "-" + (count - 1),
                "--expert-bytes",
                String.valueOf(limit),
                "--set",
                "compute.remoteExperts=never");
        return swarm.start(
                "coordinator",
                "coordinator",
                this::coordinated,
                "--bootstrap",
                bootstrap,
                "--set",
                "api.port=0",
                "--set",
                "coordinator.nodes=4");
    }

    private void coordinated(Child child, JsonNode event) {
        if (event.path("event").asString().equals("swarm_ready")) {
            swarmReady.complete(event);
        }
    }

    private void filling(Child child, Holder holder, JsonNode event) {
        if (event.path("event").asString().equals("experts") && !holder.filled().isDone()) {
            long here = event.path("map")
                    .valueStream()
                    .flatMapToInt(row -> row.asString().chars())
                    .filter(letter -> letter != '.')
                    .count();
            screen.bar(
                    child.name() + " holds " + holder.share(),
                    Math.min(here, holder.experts()),
                    holder.experts(),
                    "in memory");
            if (here >= holder.experts()) {
                holder.filled().complete(true);
            }
        }
    }

    private synchronized void paged(Child child, JsonNode event) {
        if (event.path("event").asString().equals("experts")) {
            news = event;
            if (talking) {
                screen.panel(image());
            }
        }
    }

    private GenerateClient.Answer ask(JsonNode coordinator, int expectedTokens) {
        screen.settle();
        screen.line("");
        synchronized (this) {
            text.append(options.prompt().shown());
            talking = true;
        }
        try (var client = new GenerateClient(environment, null, tools.software())) {
            return client.generate(
                    List.of(DemoSwarm.endpoint(coordinator)),
                    new GenerationFrame.Generate(options.prompt().text(), options.tokens(), options.sampling()),
                    piece -> hear(piece, expectedTokens));
        }
    }

    private synchronized void hear(String piece, int expectedTokens) {
        text.append(piece);
        if (++pieces == Math.max(1, expectedTokens / 2)) {
            Child busiest = Collections.max(holders.keySet(), Comparator.comparingLong(this::sentBy));
            if (!screen.isTerminal()) {
                image().forEach(screen::line);
            }
            swarm.kill(busiest);
            victim = busiest;
            screen.line("kill -9 " + busiest.pid() + ": " + busiest.name() + ", which holds experts "
                    + Objects.requireNonNull(holders.get(busiest)).share() + ", after " + pieces + " tokens");
        }
        screen.panel(image());
    }

    private long sentBy(Child child) {
        return news.path("by_holder")
                .path(swarm.facts(child).path("id").asString())
                .asLong();
    }

    private Map<String, Long> sources() {
        var sources = new LinkedHashMap<String, Long>();
        sources.put("own disk", news.path("counts").path("own_disk").asLong());
        swarm.children().stream()
                .filter(child -> holders.containsKey(child) || child.name().equals("rendezvous"))
                .forEach(child -> sources.put(child.name(), sentBy(child)));
        return sources;
    }

    private List<String> map() {
        var lines = new ArrayList<>(panel.map(news));
        lines.add(sources().entrySet().stream()
                .map(each -> String.format(
                        Locale.ROOT,
                        "%s %,d%s",
                        each.getKey(),
                        each.getValue(),
                        victim != null && victim.name().equals(each.getKey()) ? " (killed)" : ""))
                .collect(Collectors.joining(", ", "from: ", "")));
        lines.add("");
        return lines;
    }

    private List<String> image() {
        return Stream.concat(map().stream(), ExpertsPanel.tail(text.toString()).stream())
                .toList();
    }

    private synchronized void conclude(GenerateClient.Answer answer, boolean identical) {
        talking = false;
        screen.panel(List.of());
        map().forEach(screen::line);
        screen.line(text + "\n");
        screen.line(String.format(
                Locale.ROOT,
                "%d tokens, %.1f a second; identical to full residency: %s",
                answer.tokens().size(),
                answer.tokensPerSecond(),
                identical ? "yes" : "NO"));
        if (options.json()) {
            environment.println(JsonMapper.shared()
                    .writeValueAsString(Map.of(
                            "identical",
                            identical,
                            "tokens",
                            answer.tokens(),
                            "text",
                            answer.text(),
                            "counts",
                            news.path("counts"),
                            "sources",
                            sources(),
                            "killed",
                            victim == null ? "" : victim.name())));
        }
    }
}
