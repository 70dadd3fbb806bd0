package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.StringJoiner;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.ByteSize;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.GenerationFrame;
import shoal.core.placement.PlacementPlanner;
import shoal.verticles.cli.common.Version;
import shoal.verticles.cli.files.Models;
import shoal.verticles.cli.files.SecretOption;
import shoal.verticles.cli.machine.Capacities;
import shoal.verticles.cli.machine.CoordinatorHttp;
import shoal.verticles.cli.machine.SwarmHttpClient;
import shoal.verticles.cli.model.ContextOptions;
import shoal.verticles.client.SwarmProbe;
import shoal.verticles.config.JsonFault;
import shoal.verticles.environment.Environment;
import shoal.verticles.forecast.ModelRequirements;
import shoal.verticles.forecast.SwarmCapacity;
import shoal.verticles.hub.ModelPreview;
import shoal.verticles.identity.ClusterSecret;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Tells which node would compute what, how fast that would be, and what each node is worth. */
@Command(
        name = "plan",
        description =
                "Say which machines compute which layers, and how fast that is: for this machine's swarm, another (--at), a MODEL before it is downloaded, or hypothetical machines (MODEL --nodes FILE).",
        mixinStandardHelpOptions = true)
public final class PlanCommand implements Callable<Integer> {
    @Mixin
    private final CoordinatorHttp door;

    @Mixin
    private final ContextOptions context = new ContextOptions();

    @Option(
            names = "--bootstrap",
            paramLabel = "HOST:PORT",
            description = "A machine of a running swarm, asked by QUIC: its coordinators are found through it. "
                    + "One plan for each model that they serve.")
    private List<String> bootstrap = List.of();

    @Mixin
    private final SecretOption secretOption = new SecretOption();

    @Parameters(
            index = "0",
            arity = "0..1",
            paramLabel = "MODEL",
            description = Models.HELP + " The vocabulary file of a split model will do.")
    private @Nullable String model;

    @Option(names = "--nodes", paramLabel = "FILE", description = "Machines as JSON; see docs/operate/PLACEMENT.md.")
    private @Nullable Path nodes;

    @Option(
            names = "--sequences",
            paramLabel = "N",
            description = "For how many sequences at once; 0 for so many that the slowest node alone decides.")
    private @Nullable Integer sequences;

    @Option(
            names = "--details",
            description = "Show the time of each stage, the memory, the other choices, and what each machine adds.")
    private boolean details;

    @Option(names = "--json", description = "Print one JSON object for each plan, each on a line.")
    private boolean json;

    private final Environment environment;

    PlanCommand(Environment environment) {
        this.environment = environment;
        door = new CoordinatorHttp(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        Integer wish = sequences;
        if (wish != null && (wish < 0 || wish > GenerationFrame.AskPlan.MAX_SEQUENCES)) {
            throw new IOException(
                    "--sequences is " + wish + ", allowed are 0.." + GenerationFrame.AskPlan.MAX_SEQUENCES + ".");
        }
        String name = model;
        Path machines = nodes;
        boolean imagined = name != null || machines != null;
        if (context.areGiven() && !imagined) {
            throw new IOException(
                    "--context and --cache-type go with MODEL; a running swarm plans by its coordinator's compute.contextLength and compute.cache.");
        }
        if (bootstrap.size() == 1 && bootstrap.getFirst().contains("://") && !door.isNamed()) {
            door.name(bootstrap.getFirst());
            bootstrap = List.of();
        }
        List<JsonNode> plans;
        if (bootstrap.isEmpty() && !imagined && door.find().orElse(null) instanceof SwarmHttpClient page) {
            plans = List.of(page.get(wish == null ? "plan" : "plan?sequences=" + wish));
        } else if (!door.isNamed() && !bootstrap.isEmpty() && !imagined) {
            plans = ofSwarm(wish);
        } else if (!door.isNamed() && bootstrap.isEmpty() && name != null) {
            plans = List.of(JsonMapper.shared()
                    .valueToTree(
                            machines == null
                                    ? predict(name, wish == null ? 1 : wish)
                                    : ImaginedSwarm.read(machines)
                                            .plan(preview(name), wish == null ? 0 : wish, context)));
        } else {
            throw new IOException((imagined || door.isNamed() ? "" : "no swarm runs here; ")
                    + "name a running swarm with --at URL or --bootstrap HOST:PORT, or a model, as in "
                    + "shoal plan qwen3:8b.");
        }
        var out = new PrintStream(environment.out(), true, StandardCharsets.UTF_8);
        for (JsonNode plan : plans) {
            if (json) {
                out.println(JsonMapper.shared().writeValueAsString(plan));
            } else if (details) {
                print(PlanText.withNames(plan), out);
            } else {
                out.println(PlanText.of(environment, PlanText.withNames(plan)));
            }
        }
        return CommandLine.ExitCode.OK;
    }

    private ModelPreview preview(String name) throws IOException {
        return Models.preview(name, environment, door.store().findIfAny().orElse(null));
    }

    private Map<String, Object> predict(String name, int wish) throws IOException {
        ModelPreview preview = preview(name);
        ModelRequirements needs = context.needs(preview.header());
        SwarmCapacity swarm = Capacities.survey(environment, door.store(), List.of(needs));
        try {
            return ImaginedSwarm.of(swarm, preview.header(), needs).plan(preview, wish, context);
        } catch (PlacementPlanner.NoPlacementException tooLarge) {
            if (tooLarge.missingBytes() == 0) {
                throw tooLarge;
            }
            throw new IOException(
                    preview.fileName() + " needs " + ByteSize.text(tooLarge.missingBytes())
                            + " more memory. Add a machine with 'shoal invite', or find a smaller model with 'shoal search'.",
                    tooLarge);
        }
    }

    /** Asks the swarm from outside, with a temporary key. */
    private List<JsonNode> ofSwarm(@Nullable Integer wish) throws IOException {
        var first = new ArrayList<Endpoint>();
        for (String address : bootstrap) {
            first.add(Endpoint.parse(address));
        }
        ClusterSecret secret = secretOption.read();
        try (var probe = new SwarmProbe(environment, secret, "shoal " + Version.number(), _ -> null)) {
            var plans = new ArrayList<JsonNode>();
            for (String plan : probe.plans(first, wish)) {
                plans.add(JsonMapper.shared().readTree(plan));
            }
            return plans;
        } catch (JacksonException wrong) {
            throw new IOException("a coordinator told a plan that " + JsonFault.of(wrong));
        }
    }

    private static void print(JsonNode plan, PrintStream out) {
        out.printf(
                Locale.ROOT,
                "%s, %d layers%n",
                plan.path("model").asString(),
                plan.path("layers").asInt());
        for (int i = 0; i < plan.path("stages").size(); i++) {
            JsonNode stage = plan.path("stages").path(i);
            long row = i == 0
                    ? 0
                    : plan.path("memory").path(i).path("input_bytes_per_token").asLong(0);
            out.printf(
                    Locale.ROOT,
                    "  layers %-9s %-18s %9.2f ms  after a way of %.2f ms%s%n",
                    range(stage.path("layers")),
                    name(stage.path("node").asString()),
                    stage.path("ms").asDouble(),
                    stage.path("way_ms").asDouble(),
                    row == 0 ? "" : String.format(Locale.ROOT, ", %,d bytes a token", row));
        }
        out.printf(
                Locale.ROOT,
                "  and back to the coordinator in %.2f ms%n%n",
                plan.path("way_back_ms").asDouble());
        out.printf(
                Locale.ROOT,
                "%.2f ms a token, %.1f tokens/s for one sequence, up to %.1f for many (the slowest node takes %.2f ms)%n",
                plan.path("ms_per_token").asDouble(),
                plan.path("tokens_per_second").asDouble(),
                plan.path("tokens_per_second_of_many").asDouble(),
                plan.path("slowest_ms").asDouble());
        out.println("minimised: " + plan.path("minimised").asString());
        if (!plan.path("exact").asBoolean()) {
            out.println("best of many placements that were tried; there are too many nodes to try all");
        }
        if (!plan.path("measured").asBoolean()) {
            out.println("some nodes have not been measured yet; they are taken for as fast as the one in the middle");
        }
        out.println();
        if (plan.has("mixture")) {
            printMixture(plan.path("mixture"), out);
        }
        if (plan.has("choices")) {
            ChoiceText.print(plan.path("choices"), out);
        }
        out.println(ContextOptions.table(plan.path("memory")));
        for (JsonNode node : plan.path("nodes")) {
            String copies = joined(node.path("copies"));
            out.printf(
                    Locale.ROOT,
                    "  %-18s %s%s%n",
                    name(node.path("node").asString()),
                    role(node, plan.path("choices")),
                    copies.isEmpty() ? "" : "; holds copies of layers " + copies);
        }
    }

    /** A node's "why" is about layers alone, and would call a helper left out. */
    private static String role(JsonNode node, JsonNode choices) {
        String help = ChoiceText.help(choices, node.path("node").asString());
        String why = node.path("why").asString();
        return help.isEmpty() ? why : node.path("computes").asBoolean() ? why + "; " + help : help;
    }

    private static void printMixture(JsonNode mixture, PrintStream out) {
        out.println("a mixture of experts, with the waits for holders and disks:");
        for (String kind : List.of("layers", "experts", "paged")) {
            JsonNode option = mixture.path(kind);
            String label = kind.equals("paged") ? "paged from disk" : "by " + kind;
            if (option.isMissingNode()) {
                out.printf(
                        Locale.ROOT,
                        "  %-16s %s%n",
                        label,
                        switch (kind) {
                            case "layers" -> "the experts do not fit the nodes that may compute layers";
                            case "experts" -> "no other node is needed, or none has room";
                            default -> "not needed";
                        });
                continue;
            }
            out.printf(
                    Locale.ROOT,
                    "  %-16s %9.2f ms a token, %3.0f %% of the experts in memory, %s on %s%s%n",
                    label,
                    option.path("ms_per_token").asDouble(),
                    100 * option.path("experts_in_memory").asDouble(),
                    kind.equals("experts") ? "trunk" : "layers",
                    option.path("nodes")
                            .valueStream()
                            .map(node -> name(node.asString()))
                            .collect(Collectors.joining(", ")),
                    kind.equals(mixture.path("chosen").asString()) ? "  <- chosen" : "");
            option.path("shares")
                    .forEachEntry((node, share) ->
                            out.printf(Locale.ROOT, "    %-18s holds experts %s%n", name(node), share.asString()));
        }
        out.printf(
                Locale.ROOT,
                "  a disk is taken to give %.1f GB/s, and all experts to be used alike%n%n",
                mixture.path("disk_bytes_per_second").asDouble() / 1e9);
    }

    /** Ranges of layers, of which neighbours are told as one. */
    private static String joined(JsonNode ranges) {
        var text = new StringJoiner(", ");
        int first = ranges.at("/0/0").asInt(0);
        for (int i = 0; i < ranges.size(); i++) {
            int last = ranges.path(i).path(1).asInt();
            int next = ranges.path(i + 1).path(0).asInt(-1);
            if (next != last + 1) {
                text.add(first + "-" + last);
                first = next;
            }
        }
        return text.toString();
    }

    static String range(JsonNode layers) {
        return layers.path(0).asInt() + "-" + layers.path(1).asInt();
    }

    /** Shortens a node id. */
    static String name(String node) {
        return node.length() == 64 ? node.substring(0, 8) : node;
    }
}
