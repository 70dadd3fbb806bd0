package shoal.verticles.cli.model;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.charset.CharacterCodingException;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.verticles.api.ollama.OllamaDefaults;
import shoal.verticles.cli.common.ExitCodes;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.SwarmModels;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.config.TextFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** The one command from nothing to an answer: it starts the machine, pulls the model and talks to it, each as far as needed. */
@Command(
        name = "run",
        description = "Talk with one of the swarm's models, which is pulled and loaded as needed. /bye ends.",
        mixinStandardHelpOptions = true)
public final class RunCommand implements Callable<Integer> {
    private static final int MAX_PIPED_BYTES = 16 << 20;

    @Parameters(index = "0", paramLabel = "MODEL", description = "A name from shoal list, or what shoal pull takes.")
    private String model = "";

    @Parameters(
            index = "1..*",
            paramLabel = "PROMPT",
            description = "Answer this and end. What a pipe brings comes before it.")
    private List<String> words = List.of();

    @Option(names = "--system", paramLabel = "TEXT", description = "What the model is told before all.")
    private @Nullable String system;

    @Option(names = "--tokens", paramLabel = "N", description = "How many tokens a reply has at most.")
    private @Nullable Integer tokens;

    @Option(
            names = {"--keep-alive", "--keepalive"},
            paramLabel = "TIME",
            description = "How long the idle model stays loaded, such as 1h; -1 for ever (default: 5m).")
    private @Nullable String keepAlive;

    @Option(names = "--verbose", description = "Tell the speed of each reply.")
    private boolean verbose;

    @Option(names = "--json", description = "Print one JSON object for each reply, and nothing else.")
    private boolean json;

    @Mixin
    private final SwarmStoreOption store = new SwarmStoreOption();

    private final PrintStream out = Terminal.forModelText();

    @Override
    public Integer call() throws IOException, InterruptedException {
        boolean isPiped = !Terminal.isInputTyped();
        String prompt = Stream.of(isPiped ? piped() : "", String.join(" ", words))
                .filter(part -> !part.isBlank())
                .collect(Collectors.joining("\n\n"));
        SwarmModels swarm = SwarmModels.starting(store);
        String name = swarm.obtain(model, store);
        ObjectNode fields = SwarmModels.about(name).put("keep_alive", keepAlive);
        if (swarm.call("/api/show", SwarmModels.about(name))
                .path("capabilities")
                .valueStream()
                .anyMatch(each -> each.asString().equals("embedding"))) {
            return embed(swarm, fields, prompt);
        }
        var conversation = new SwarmConversation(
                swarm.page(), OllamaDefaults.addTo(fields.deepCopy()).put("max_tokens", tokens), out, json);
        if (verbose) {
            conversation.tellSpeeds();
        }
        if (!prompt.isEmpty()) {
            conversation.reset(system);
            conversation.ask(prompt);
            return conversation.hasFailed() ? ExitCodes.FAILURE : CommandLine.ExitCode.OK;
        }
        try (var _ = new LoadNotice(swarm.page(), name)) {
            swarm.call(
                    "/api/generate",
                    SwarmModels.about(name).put("keep_alive", isPiped || !words.isEmpty() ? keepAlive : null));
        }
        if (!isPiped && words.isEmpty()) {
            var loop = new ChatLoop(out, json, system);
            loop.greet(conversation::stop);
            try (ChatInput in = loop.openInput()) {
                loop.converse(conversation, in);
            }
        }
        return CommandLine.ExitCode.OK;
    }

    private int embed(SwarmModels swarm, ObjectNode fields, String text) throws IOException, InterruptedException {
        if (text.isEmpty()) {
            throw new IOException(
                    model + " does not chat; it turns a text into a vector. Give one: shoal run " + model + " TEXT");
        }
        JsonNode vector = swarm.call("/api/embed", fields.put("input", text)).at("/embeddings/0");
        out.println(json ? fields.objectNode().set("embedding", vector) : vector);
        return CommandLine.ExitCode.OK;
    }

    private static String piped() throws IOException {
        byte[] bytes = System.in.readNBytes(MAX_PIPED_BYTES + 1);
        if (bytes.length > MAX_PIPED_BYTES) {
            throw new IOException("standard input has more than " + (MAX_PIPED_BYTES >> 20)
                    + " MiB, which no model's context holds. Send a part of it.");
        }
        try {
            return TextFile.decode(bytes)
                    .lines()
                    .collect(Collectors.joining("\n"))
                    .stripTrailing();
        } catch (CharacterCodingException otherText) {
            throw new IOException("standard input is no text in UTF-8 or UTF-16. Save it as UTF-8.", otherText);
        }
    }
}
