package shoal.verticles.cli.machine;

import java.io.IOException;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Ends running and waiting requests. */
@Command(
        name = "cancel",
        description = "End a request, or all of a model or of a person.",
        mixinStandardHelpOptions = true)
public final class CancelCommand extends ModelsCommand {
    @Parameters(paramLabel = "ID", arity = "0..1", description = "A request's id from shoal ps.")
    private @Nullable String id;

    @Option(names = "--model", paramLabel = "MODEL", description = "All requests for this model.")
    private @Nullable String model;

    @Option(names = "--from", paramLabel = "WHO", description = "All of this person or machine, as shoal ps names it.")
    private @Nullable String who;

    CancelCommand(Environment environment) {
        super(environment);
    }

    @Override
    void run(ModelApiClient swarm) throws IOException, InterruptedException {
        ObjectNode which = JsonMapper.shared()
                .createObjectNode()
                .put("id", id)
                .put(
                        "model",
                        model == null ? null : swarm.require(model).path("name").asString())
                .put("who", who)
                .removeNulls();
        if (which.isEmpty()) {
            throw new IOException("say which requests: an id from shoal ps, --model MODEL or --from WHO.");
        }
        JsonNode reply = swarm.cancel(which);
        if (reply.path("cancelled").asInt() == 0 && (id != null || who != null)) {
            throw new IOException(("no such request is open. shoal ps lists them"
                            + (id == null ? ". " : ", and --model MODEL ends all of a model. ")
                            + RequestText.gaps(reply))
                    .strip());
        }
        if (json) {
            environment.println(reply);
        } else {
            Terminal.printWrapped(environment, RequestText.cancelled(reply));
        }
    }
}
