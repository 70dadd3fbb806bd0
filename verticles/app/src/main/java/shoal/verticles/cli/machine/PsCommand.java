package shoal.verticles.cli.machine;

import java.io.IOException;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import shoal.codec.base.ByteSize;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;

/** Lists the models that are in memory, or are waited for. */
@Command(
        name = "ps",
        description = "List the loaded models, where they run, and how long they stay.",
        mixinStandardHelpOptions = true)
public final class PsCommand extends ModelsCommand {

    PsCommand(Environment environment) {
        super(environment);
    }

    @Override
    void run(SwarmModels swarm) throws IOException, InterruptedException {
        JsonNode all = swarm.page().get("loads").path("models");
        if (json) {
            all.forEach(environment::println);
        } else if (all.isEmpty()) {
            environment.println("No model is loaded. shoal run MODEL loads one.");
        } else {
            environment.println(Columns.of(Stream.concat(
                            Stream.of(List.of("NAME", "SIZE", "RUNS ON", "STATE")),
                            all.valueStream()
                                    .map(model -> List.of(
                                            model.path("name").asString(),
                                            ByteSize.text(model.path("size").asLong(0)),
                                            joined(
                                                    model.path("machines"),
                                                    model.path("replicas").isEmpty() ? " + " : ", "),
                                            state(model))))
                    .toList()));
            all.valueStream()
                    .filter(model -> Set.of("waiting", "loading")
                            .contains(model.path("state").asString()))
                    .forEach(model -> Terminal.printWrapped(
                            environment,
                            ErrorLine.printable(model.path("reason").asString() + ".")));
            for (JsonNode model : all) {
                if (model.path("requests").asInt() > 0) {
                    tellPrompts(swarm, model.path("name").asString());
                }
            }
        }
    }

    private void tellPrompts(SwarmModels swarm, String model) throws InterruptedException {
        try {
            for (JsonNode prompt : swarm.page()
                    .get("nodes?model=" + URLEncoder.encode(model, StandardCharsets.UTF_8))
                    .path("prompts")) {
                Terminal.printWrapped(
                        environment,
                        ErrorLine.printable(model + " is " + prompt.path("text").asString("") + "."));
            }
        } catch (IOException _) { // No coordinator answers yet, and the table says so.
        }
    }

    private static String state(JsonNode model) {
        String state = model.path("state").asString();
        int requests = model.path("requests").asInt();
        if (requests > 0) {
            return (state.equals("leaving") ? "leaves after " : "")
                    + requests
                    + (requests == 1 ? " request" : " requests");
        }
        if (!state.equals("loaded")) {
            return state;
        }
        long seconds = model.path("expires_in").asLong(0);
        return model.path("expires_in").isNull()
                ? "stays"
                : "leaves in "
                        + (seconds < 100
                                ? seconds + " s"
                                : seconds < 6000
                                        ? Math.ceilDiv(seconds, 60) + " min"
                                        : Math.ceilDiv(seconds, 3600) + " h");
    }
}
