package shoal.verticles.demo;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Sampling;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.ModelStatus;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** One swarm grows from one machine to two and four, which compute each layer together. It gives the same answer at each size. */
public final class TogetherDemo {
    private static final List<Integer> MACHINES = List.of(1, 2, 4);
    private static final long READY_SECONDS = 600;

    /** This gives 455 million weights, beside which the way of a token to the coordinator and back hardly counts. */
    private static final int COPIES = 144;

    private static final long WARM_UP_NANOS = TimeUnit.SECONDS.toNanos(20);

    /** With a core to spare, compilers take none from the machines and are soon done. With too few cores, more time would not help. */
    private static final long SHORT_WARM_UP_NANOS = TimeUnit.SECONDS.toNanos(6);

    /** The compilers are done when they take less than a tenth of a core for so long. */
    private static final long CALM_NANOS = TimeUnit.SECONDS.toNanos(1);

    private static final int WARM_UP_TOKENS = 32;

    /** Short answers are repeated for so long, and the median of their rates counts. */
    private static final long TIMED_NANOS = TimeUnit.SECONDS.toNanos(3);

    private final Environment environment;
    private final Options options;
    private final Demo.Tools tools;
    private final DemoSwarm swarm;
    private final Screen screen;
    private final int cores = Runtime.getRuntime().availableProcessors();
    private final int threads = Math.max(1, cores / MACHINES.getLast());
    private final List<Child> machines = new ArrayList<>();
    private final CompletableFuture<JsonNode> swarmReady = new CompletableFuture<>();

    /** @param model null for the bundled one, widened */
    public record Options(@Nullable Path model, Demo.Prompt prompt, int tokens, Sampling sampling, boolean json) {}

    private TogetherDemo(Environment environment, Options options, Demo.Tools tools, DemoSwarm swarm, Screen screen) {
        this.environment = environment;
        this.options = options;
        this.tools = tools;
        this.swarm = swarm;
        this.screen = screen;
    }

    /** Runs the demo; returns the exit code. */
    public static int run(Environment environment, Options options, Demo.Tools tools)
            throws IOException, InterruptedException {
        return DemoSwarm.run(
                environment,
                tools,
                options.json(),
                (swarm, screen) -> new TogetherDemo(environment, options, tools, swarm, screen).play());
    }

    private int play() throws IOException, InterruptedException {
        Path seeds = seed();
        Child rendezvous = swarm.start("rendezvous", "rendezvous", (_, _) -> {}, "--seed-dir", seeds.toString());
        String bootstrap = DemoSwarm.endpoint(swarm.awaitReady(rendezvous)).toString();
        Child coordinator = swarm.start(
                "coordinator",
                "coordinator",
                (_, event) -> {
                    if (event.path("event").asString().equals("swarm_ready")) {
                        swarmReady.complete(event);
                    }
                },
                "--bootstrap",
                bootstrap,
                "--set",
                "api.port=0",
                "--set=coordinator.drafting=false", // Drafts would blur what the group gains.
                "--set", // By itself it would leave out the machines that do not pay.
                "coordinator.groups=always",
                "--set", // Helpers then fetch only their rows.
                "coordinator.spares=false",
                "--set",
                "coordinator.warmUpSeconds=0");
        JsonNode door = swarm.awaitReady(coordinator);
        var group = new GroupWatch(door.path("api").asString());
        var rounds = new ArrayList<TogetherSummary.Round>();
        try (var client = new GenerateClient(environment, null, tools.software())) {
            for (int count : MACHINES) {
                screen.line("");
                screen.heading(TogetherSummary.count(count, "machine"));
                grow(count, bootstrap, coordinator, group);
                rounds.add(answer(client, DemoSwarm.endpoint(door), group));
            }
        }
        var summary = new TogetherSummary(rounds, threads, cores);
        screen.line("");
        summary.lines().forEach(screen::line);
        if (options.json()) {
            environment.println(JsonMapper.shared().writeValueAsString(summary.report()));
        }
        return summary.identical() ? 0 : 1;
    }

    /** Returns the folder with the model. */
    private Path seed() throws IOException {
        Path seeds = swarm.folder().resolve("rendezvous/seed");
        Path model = options.model();
        if (model != null) {
            swarm.unlessEnding(() -> MagnetSeeder.link(model, seeds, "--together"));
        }
        screen.line("Shoal: one answer from 1, 2 and 4 machines that compute each layer together");
        screen.line("A machine is a process with " + TogetherSummary.count(threads, "thread") + " on this computer.");
        if (model != null) {
            screen.line("The model is " + model.getFileName() + ".");
        } else {
            long weights = swarm.unlessEnding(() -> WidenedModel.write(
                    swarm.bundled("stories-q8_0.gguf"),
                    COPIES,
                    Files.createDirectories(seeds).resolve("stories-wide.gguf")));
            screen.line(String.format(
                    Locale.ROOT,
                    "The model is the bundled one, widened to %.0f million weights by copying neurons.",
                    weights / 1e6));
        }
        return seeds;
    }

    private void grow(int count, String bootstrap, Child coordinator, GroupWatch group)
            throws IOException, InterruptedException {
        while (machines.size() < count) {
            machines.add(swarm.startTimed(
                    "machine-" + (machines.size() + 1),
                    "--bootstrap",
                    bootstrap,
                    "--threads",
                    String.valueOf(threads),
                    "--device", // Only the kernels of the CPU add in the same order everywhere.
                    "cpu"));
        }
        for (Child machine : machines) {
            swarm.awaitReady(machine);
        }
        screen.panel(List.of(count == 1 ? "fetching the model …" : "fetching rows …"));
        swarm.await(swarmReady, READY_SECONDS, "the swarm did not become ready", coordinator);
        if (count > 1) {
            swarm.await(
                    DemoSwarm.inBackground(() -> group.awaitMembers(count)),
                    READY_SECONDS,
                    "the machines formed no group",
                    machines.getFirst());
        }
    }

    private TogetherSummary.Round answer(GenerateClient client, Endpoint coordinator, GroupWatch group)
            throws IOException {
        warmUp(client, coordinator);
        GroupWatch.Group before = group.look();
        long begun = System.nanoTime();
        screen.text(options.prompt().shown());
        GenerateClient.Answer shown = ask(client, coordinator, options.tokens(), screen::text);
        screen.text("\n");
        screen.panel(List.of("timing …"));
        var answers = new ArrayList<>(List.of(shown));
        while (System.nanoTime() - begun < TIMED_NANOS) {
            answers.add(ask(client, coordinator, options.tokens(), _ -> {}));
        }
        GroupWatch.Group after = group.look();
        screen.panel(List.of());

        double[] rates = answers.stream()
                .mapToDouble(GenerateClient.Answer::tokensPerSecond)
                .sorted()
                .toArray();
        double rate = (rates[(rates.length - 1) / 2] + rates[rates.length / 2]) / 2;
        screen.remark(String.format(
                Locale.ROOT,
                "%s, %.1f tokens/s%s",
                TogetherSummary.count(shown.tokens().size(), "token"),
                rate,
                describe(after)));
        return new TogetherSummary.Round(
                machines.size(),
                shown.tokens(),
                shown.text(),
                rate,
                answers.stream().allMatch(each -> each.tokens().equals(shown.tokens())),
                machines.size() - 1 - after.helpersSince(before),
                after.members().stream().map(ModelStatus.Member::share).toList());
    }

    /** Generates until the machines' JIT compilers are mostly done. A group waits for each member that loses its core to one. */
    private void warmUp(GenerateClient client, Endpoint coordinator) {
        screen.panel(List.of("warming up …"));
        long until = System.nanoTime() + (machines.size() * threads == cores ? WARM_UP_NANOS : SHORT_WARM_UP_NANOS);
        boolean calm = false;
        while (!calm && System.nanoTime() - until < 0) {
            double before = compilingNanos();
            long begun = System.nanoTime();
            do {
                double rate = ask(client, coordinator, Math.min(WARM_UP_TOKENS, options.tokens()), _ -> {})
                        .tokensPerSecond();
                screen.panel(List.of(String.format(Locale.ROOT, "warming up … %.1f tokens/s", rate)));
            } while (System.nanoTime() - begun < CALM_NANOS);
            calm = compilingNanos() - before < (System.nanoTime() - begun) / 10.0;
        }
        screen.panel(List.of());
    }

    /** Is NaN where the system does not tell. */
    private double compilingNanos() {
        return machines.stream()
                .map(Child::compilingNanos)
                .mapToDouble(nanos -> nanos.isPresent() ? nanos.getAsLong() : Double.NaN)
                .sum();
    }

    private static String describe(GroupWatch.Group group) {
        return group.members().isEmpty()
                ? ""
                : String.format(
                        Locale.ROOT,
                        "; rows %s %%; %d exchanges of %.0f µs",
                        group.members().stream()
                                .map(member -> String.valueOf(Math.round(100 * member.share())))
                                .collect(Collectors.joining("+")),
                        group.exchanges(),
                        1000 * group.exchangeMillis());
    }

    private GenerateClient.Answer ask(GenerateClient client, Endpoint coordinator, int tokens, Consumer<String> heard) {
        return client.generate(
                List.of(coordinator),
                new GenerationFrame.Generate(options.prompt().text(), tokens, options.sampling()),
                heard);
    }
}
