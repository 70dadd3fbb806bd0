package shoal.verticles.cli.swarm;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.Bounds;
import shoal.core.expert.GatekeeperTraining;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.JsonOption;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.machine.CoordinatorHttp;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Shows or trains a running coordinator's gatekeeper. */
@Command(
        name = "gatekeeper",
        description =
                "Show which experts a swarm prefetches for a prompt, or train their clusters from its latest requests.",
        mixinStandardHelpOptions = true)
public final class GatekeeperCommand implements Callable<Integer> {
    @Mixin
    private final CoordinatorHttp door;

    @Parameters(
            index = "0",
            arity = "0..1",
            defaultValue = "show",
            paramLabel = "show|train",
            description = "What to do (default: show).")
    private String action = "";

    @Option(
            names = "--model",
            paramLabel = "NAME",
            defaultValue = "",
            description = "Which model's, where a swarm serves several.")
    private String model = "";

    @Option(
            names = "--clusters",
            paramLabel = "N",
            description = "With train: at most so many clusters (default: by the number of requests).")
    private @Nullable Integer clusters;

    @Mixin
    private final JsonOption jsonOption = new JsonOption();

    private final Environment environment;

    GatekeeperCommand(Environment environment) {
        this.environment = environment;
        door = new CoordinatorHttp(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        boolean trains = action.equals("train");
        if (!trains && !action.equals("show")) {
            throw new IllegalArgumentException("the action is '" + action + "', allowed are show and train");
        }
        ObjectNode body =
                JsonMapper.shared().createObjectNode().put("model", model).put("train", trains);
        if (clusters != null) {
            if (!trains) {
                throw new IllegalArgumentException("--clusters goes with 'gatekeeper train'");
            }
            body.put(
                    "clusters",
                    Bounds.requireRange("--clusters", clusters.intValue(), 1, GatekeeperTraining.MOST_CLUSTERS));
        }
        JsonNode told = door.page().post("gatekeeper", body);
        environment.out().print(jsonOption.isJson() ? told + "\n" : text(told));
        return 0;
    }

    private String text(JsonNode told) {
        int requests = told.path("requests").asInt();
        var text = new StringBuilder(
                told.has("accuracy")
                        ? String.format(
                                Locale.ROOT,
                                "Trained on %,d requests. The words of %.0f %% of the held-out ones named the right cluster.%n",
                                requests,
                                100 * told.path("accuracy").asDouble())
                        : String.format(Locale.ROOT, "The coordinator knows the experts of %,d requests.%n", requests));
        if (told.path("clusters").isEmpty()) {
            return text
                    + "It has no clusters yet: run 'shoal gatekeeper train', or write gatekeeper.rules into its profile.\n";
        }
        var rows = new ArrayList<>(
                List.of(List.of("cluster", "named by", "requests", "experts", "typical (layer:expert)")));
        for (JsonNode cluster : told.path("clusters")) {
            rows.add(List.of(
                    cluster.path("name").asString(),
                    cluster.path("by").asString(),
                    String.valueOf(cluster.path("requests").asInt()),
                    String.valueOf(cluster.path("experts").asInt()),
                    cluster.path("typical")
                            .valueStream()
                            .limit(5)
                            .map(JsonNode::asString)
                            .collect(Collectors.joining(" "))));
        }
        text.append("\n" + Columns.of(TerminalSize.now(environment), rows, "%-16s %-10s %8s %8s  %s") + "\n");
        return text.toString();
    }
}
