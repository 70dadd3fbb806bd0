package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.LinkedHashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.node.ObjectNode;

/** Gives a model a second name, which shares its weights. */
@Command(
        name = "cp",
        description = "Give a model another name, perhaps with other defaults. It takes no more disk.",
        mixinStandardHelpOptions = true)
public final class CpCommand extends ModelsCommand {
    @Parameters(index = "0", paramLabel = "MODEL", description = "A name from shoal list.")
    private String model = "";

    @Parameters(index = "1", paramLabel = "NAME", description = "What the copy is called.")
    private String name = "";

    @Option(
            names = "--system",
            paramLabel = "TEXT",
            description = "The copy's system prompt, for conversations that have none.")
    private @Nullable String system;

    @Option(
            names = "--parameter",
            paramLabel = "KEY=NUMBER",
            description = "A default of the copy, such as temperature=0.2 or num_ctx=4096.")
    private Map<String, Double> parameters = new LinkedHashMap<>();

    @Option(
            names = "--adapter",
            paramLabel = "FILE",
            description = "A LoRA adapter for the copy: a GGUF file, the folder of PEFT or MLX, or hf.co/OWNER/REPO.")
    private @Nullable String adapter;

    @Option(
            names = "--draft",
            paramLabel = "FILE",
            description = "Gemma 4's draft file, which makes the copy's answers faster.")
    private @Nullable String draft;

    CpCommand(Environment environment) {
        super(environment);
    }

    @Override
    void run(ModelApiClient swarm) throws IOException, InterruptedException {
        String original = swarm.require(model).path("name").asString();
        ObjectNode body = ModelApiClient.about(name).put("from", original).put("system", system);
        if (adapter != null) {
            body.put("adapter", ModelApiClient.forMachine(environment, adapter));
        }
        if (draft != null) {
            body.put("draft", ModelApiClient.forMachine(environment, draft));
        }
        for (Map.Entry<String, Double> each : parameters.entrySet()) {
            if (!each.getKey().equals("num_ctx") && !ModelPreset.takes(each.getKey(), each.getValue())) {
                throw new IOException(
                        "--parameter " + each
                                + " cannot be applied. Check its name and range; there are temperature, top_k, top_p, min_p, repeat_penalty, seed, num_predict, num_ctx and more.");
            }
            body.withObjectProperty("parameters").put(each.getKey(), each.getValue());
        }
        String made = swarm.create(name, body);
        environment.println(json ? swarm.require(name).toString() : made);
    }
}
