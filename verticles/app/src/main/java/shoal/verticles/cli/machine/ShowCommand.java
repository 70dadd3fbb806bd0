package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.codec.base.ByteSize;
import shoal.verticles.cli.common.Columns;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Describes one of the swarm's models, without loading it. */
@Command(
        name = "show",
        description = "Show a model's size, context, defaults and disks.",
        mixinStandardHelpOptions = true)
public final class ShowCommand extends ModelsCommand {
    @Parameters(paramLabel = "MODEL", description = "A name from shoal list.")
    private String model = "";

    @Option(names = "--template", description = "Print its chat template alone.")
    private boolean template;

    @Option(names = "--modelfile", description = "Print a Modelfile of it, to edit for shoal create.")
    private boolean modelfile;

    @Option(names = "--parameters", description = "Print its parameters alone.")
    private boolean parameters;

    @Option(names = "--system", description = "Print its system prompt alone.")
    private boolean system;

    ShowCommand(Environment environment) {
        super(environment);
    }

    @Override
    void run(ModelApiClient swarm) throws IOException, InterruptedException {
        JsonNode entry = swarm.require(model);
        if (List.of("pulling", "failed").contains(entry.path("state").asString())) {
            throw new IOException(ListCommand.trouble(entry));
        }
        ObjectNode shown = ((ObjectNode) swarm.call(
                        "/api/show", ModelApiClient.about(entry.path("name").asString())))
                .setAll((ObjectNode) entry);
        String part =
                template ? "template" : modelfile ? "modelfile" : parameters ? "parameters" : system ? "system" : null;
        environment.println(
                json
                        ? shown.toString()
                        : part == null
                                ? table(shown, TerminalSize.now(environment))
                                : shown.path(part).asString(""));
    }

    /** @param shown the answer of {@code /api/show}, perhaps with the fields of the model's entry */
    public static String table(JsonNode shown, TerminalSize screen) {
        String family = shown.at("/details/family").asString();
        var rows = new ArrayList<List<String>>();
        BiConsumer<String, String> add = (title, text) -> {
            String label = title;
            for (String line : text.lines().toList()) {
                rows.add(List.of(label, line));
                label = "";
            }
        };
        add.accept("name", shown.path("name").asString());
        JsonNode layers = shown.path("model_info").path(family + ".block_count");
        add.accept("architecture", family + (layers.isNumber() ? ", " + layers + " layers" : ""));
        if (shown.has("size")) {
            add.accept(
                    "weights",
                    ByteSize.text(shown.path("size").asLong(0)) + " in "
                            + shown.at("/details/quantization_level").asString().replaceFirst("/.*", ""));
        }
        add.accept("runs with", shown.path("has_adapter").asBoolean(false) ? "a LoRA adapter" : "");
        add.accept("drafts with", shown.path("has_draft_file").asBoolean(false) ? "its draft file" : "");
        add.accept("context", shown.path("model_info").path(family + ".context_length") + " tokens");
        add.accept("capabilities", joined(shown.path("capabilities"), ", "));
        add.accept("parameters", shown.path("parameters").asString(""));
        add.accept("system", shown.path("system").asString(""));
        add.accept("on disk", String.join("\n", ListCommand.disks(shown)));
        add.accept("state", shown.has("state") ? ListCommand.trouble(shown) : "");
        return Columns.of(screen, rows);
    }
}
