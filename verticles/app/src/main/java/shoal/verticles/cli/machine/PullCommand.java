package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.ByteSize;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ModelResolver;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Has the machine fetch models. It goes on with that when this command ends. */
@Command(name = "pull", description = "Add models to the swarm, without loading them.", mixinStandardHelpOptions = true)
public final class PullCommand extends ModelsCommand {
    @Parameters(
            arity = "1..*",
            paramLabel = "MODEL",
            description =
                    "A name from shoal search, hf.co/OWNER/REPO (perhaps with a type such as :Q4_K_M), or a file or folder here.")
    private List<String> models = List.of();

    @Option(names = "--draft", description = "Also add the draft file that is published with a Gemma 4 model.")
    private boolean withDraft;

    PullCommand(Environment environment) {
        super(environment);
    }

    @Override
    void run(ModelApiClient swarm) throws IOException, InterruptedException {
        for (String model : models) {
            JsonNode entry = swarm.pull(model, json);
            if (withDraft && !entry.path("has_draft_file").asBoolean(false)) {
                entry = addDraftFile(environment, swarm, model, entry);
            }
            DraftOffer offer = swarm.offer(model, entry, store);
            if (offer != null && models.contains(offer.name())) {
                offer = null; // Its turn is still to come.
            }
            if (json) {
                ObjectNode end = JsonMapper.shared().createObjectNode().put("status", "success");
                environment.println(
                        offer == null
                                ? end
                                : end.set("draft", JsonMapper.shared().valueToTree(offer)));
            } else {
                environment.println(ErrorLine.printable(
                        "the swarm has " + entry.path("name").asString() + " ("
                                + ByteSize.text(entry.path("size").asLong(0)) + ")"));
                if (offer != null) {
                    environment.println(offer.text());
                }
            }
        }
    }

    private static JsonNode addDraftFile(Environment environment, ModelApiClient swarm, String typed, JsonNode pulled)
            throws IOException, InterruptedException {
        String name = pulled.path("name").asString();
        if (!(DraftOffer.draftFile(environment, typed, pulled) instanceof ModelResolver.DraftFile file)) {
            throw new IOException(
                    "the swarm has " + name
                            + ", but no draft file of Gemma 4 was found with it. If you have one: shoal cp MODEL NAME --draft FILE");
        }
        ModelApiClient.note(environment, "adding " + file.name() + " (" + ByteSize.text(file.size()) + ")");
        String _ =
                swarm.create(name, ModelApiClient.about(name).put("from", name).put("draft", file.name()));
        return swarm.require(name);
    }

    @Override
    ModelApiClient swarm() throws IOException, InterruptedException {
        return ModelApiClient.starting(environment, store);
    }
}
