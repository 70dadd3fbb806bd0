package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import shoal.codec.base.ByteSize;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.ModelLoad;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.order.RequestList;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Lists the models that are in memory, or are waited for, and their requests. */
@Command(
        name = "ps",
        description = "List the loaded models, where they run, and their requests.",
        mixinStandardHelpOptions = true)
public final class PsCommand extends ModelsCommand {

    PsCommand(Environment environment) {
        super(environment);
    }

    @Override
    void run(ModelApiClient swarm) throws IOException, InterruptedException {
        JsonNode reply = swarm.page().get("loads");
        JsonNode requests = requests(swarm);
        reply.path("models").forEach(model -> addRequests(model.asObject(), requests));
        if (json) {
            reply.path("models").forEach(environment::println);
            return;
        }
        List<ModelLoad> all = ModelLoad.read(reply);
        TerminalSize screen = TerminalSize.now(environment);
        String models = all.isEmpty() ? "No model is loaded. shoal run MODEL loads one." : table(all, screen);
        environment.println(models);
        if (requests.path("total").asInt(0) > 0 || all.stream().anyMatch(model -> model.requests() > 0)) {
            // The typed command, an empty line and the next prompt take three.
            int rows = screen.rows() - 3 - (int) models.lines().count();
            String list = RequestText.list(requests, new TerminalSize(rows, screen.columns()));
            if (!list.isEmpty()) {
                environment.println("\n" + list);
            }
        }
    }

    /** The models are worth listing even if the requests cannot be. */
    private JsonNode requests(ModelApiClient swarm) throws InterruptedException {
        try {
            return swarm.requests();
        } catch (IOException refused) {
            ModelApiClient.note(environment, "No requests are listed: " + refused.getMessage());
            return OrderCodec.json(RequestList.EMPTY);
        }
    }

    /** A model's own count lacks the requests that are not admitted yet, and a member's list those of other machines. */
    private static void addRequests(ObjectNode model, JsonNode requests) {
        Predicate<JsonNode> isOwn = each -> each.path("model").equals(model.path("name"));
        requests.path("requests").valueStream().filter(isOwn).forEach(model.putArray("open_requests")::add);
        requests.path("more").valueStream().filter(isOwn).forEach(model.putArray("more_requests")::add);
        int listed = model.path("open_requests").size()
                + model.path("more_requests")
                        .valueStream()
                        .mapToInt(sum -> sum.path("running").asInt()
                                + sum.path("waiting").asInt())
                        .sum();
        if (model.path("state").asString().equals("loaded")) {
            model.put("requests", Math.max(listed, model.path("requests").asInt()));
        }
    }

    /** A plus joins the machines of the placed pipeline. Those of replicas follow after commas. */
    private static String machines(ModelLoad model) {
        String placed = model.machines().stream()
                .filter(name -> !model.replicas().contains(name))
                .collect(Collectors.joining(" + "));
        return Stream.concat(Stream.of(placed), model.replicas().stream())
                .filter(names -> !names.isEmpty())
                .collect(Collectors.joining(", "));
    }

    private static String table(List<ModelLoad> all, TerminalSize screen) {
        var rows = new ArrayList<>(List.of(List.of("NAME", "SIZE", "RUNS ON", "STATE")));
        var reasons = new StringBuilder();
        for (ModelLoad model : all) {
            if (model.loadedAs() != null) {
                continue;
            }
            String others = all.stream()
                    .filter(other -> model.name().equals(other.loadedAs()))
                    .map(ModelLoad::name)
                    .collect(Collectors.joining(", "));
            if (!others.isEmpty()) {
                reasons.append('\n')
                        .append(screen.wrap(ErrorLine.printable(model.name() + " also answers as " + others + ".")));
            }
            rows.add(List.of(model.name(), ByteSize.text(model.size()), machines(model), state(model)));
            if (Set.of("waiting", "loading").contains(model.state())
                    || !model.neededMachines().isEmpty()) {
                reasons.append('\n').append(screen.wrap(ErrorLine.printable(model.reason() + ".")));
            }
        }
        return Columns.of(screen, rows) + reasons;
    }

    private static String state(ModelLoad model) {
        if (!model.neededMachines().isEmpty()) {
            return "needs " + String.join(" or ", model.neededMachines());
        }
        if (model.requests() > 0) {
            return (model.state().equals("leaving") ? "leaves after " : "") + RequestText.requests(model.requests());
        }
        if (!model.state().equals("loaded")) {
            return model.state();
        }
        return model.expiresIn() instanceof Long seconds ? "leaves in " + RequestText.time(seconds) : "stays";
    }
}
