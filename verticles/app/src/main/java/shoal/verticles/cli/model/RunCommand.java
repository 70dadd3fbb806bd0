package shoal.verticles.cli.model;

import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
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
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ExitCodes;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.machine.Capacities;
import shoal.verticles.cli.machine.GpuOffer;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.cli.machine.ModelApiClient;
import shoal.verticles.cli.machine.SavedChats;
import shoal.verticles.cli.machine.SwarmStoreOption;
import shoal.verticles.document.FileKind;
import shoal.verticles.environment.Environment;
import shoal.verticles.forecast.ModelRecommendation;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** The one command from nothing to an answer: it starts the machine, pulls the model and talks to it, each as far as needed. */
@Command(
        name = "run",
        description = "Talk with one of the swarm's models, which is pulled and loaded as needed. /bye ends.",
        mixinStandardHelpOptions = true)
public final class RunCommand implements Callable<Integer> {

    @Parameters(
            index = "0",
            arity = "0..1",
            paramLabel = "MODEL",
            description =
                    "A name from shoal list or of a saved chat, or what shoal pull takes. Without one, yours are named, and three recommended.")
    private String model = "";

    @Parameters(
            index = "1..*",
            paramLabel = "PROMPT",
            description =
                    "Answer this and end. What a pipe brings comes before it. The path of a picture or a document in it sends that file.")
    private List<String> words = List.of();

    @Option(names = "--tokens", paramLabel = "N", description = "How many tokens a reply has at most.")
    private @Nullable Integer tokens;

    @Mixin
    private final PagesOption pages = new PagesOption();

    @Mixin
    private final ChatSettings settings;

    @Mixin
    private final SwarmStoreOption store;

    private final PrintStream out;

    private final Environment environment;

    RunCommand(Environment environment) {
        this.environment = environment;
        settings = new ChatSettings(environment);
        store = new SwarmStoreOption(environment);
        out = Terminal.forModelText(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (model.isEmpty()) {
            return recommend();
        }
        settings.readOptions();
        boolean isPiped = !Terminal.isInputTyped(environment);
        var chosen = pages.chosen();
        var input = new Attachment("standard input", isPiped ? environment.in() : InputStream.nullInputStream());
        boolean isPicture = input.kind() == FileKind.PICTURE;
        String piped = isPicture || input.bytes.length == 0 ? "" : input.text(environment, chosen);
        String typed = String.join(" ", words);
        String prompt = Stream.of(piped, typed).filter(part -> !part.isBlank()).collect(Collectors.joining("\n\n"));
        ModelApiClient swarm = ModelApiClient.starting(environment, store);
        offerGgml(store.find());
        var chats = new SavedChats(environment);
        SavedChats.Chat saved = ChatSaving.isSaved(chats, swarm, model) ? chats.read(model) : null;
        String name = swarm.obtain(saved == null ? model : saved.model(), store);
        ObjectNode fields = ModelApiClient.about(name).put("keep_alive", settings.keepAlive);
        var conversation = new SwarmConversation(
                environment,
                swarm.page(),
                OllamaDefaults.addTo(fields.deepCopy()).put("max_tokens", tokens),
                settings);
        if (conversation.can("embedding")) {
            return embed(swarm, fields, prompt);
        }
        conversation.pages = chosen;
        if (saved == null) {
            conversation.reset();
        } else {
            settings.system = settings.system == null ? saved.system() : settings.system;
            conversation.restore(model, saved);
        }
        if (!prompt.isEmpty() || isPicture) {
            if (isPicture) {
                conversation.addImage(input);
            }
            // A piped document may name any file, and the user has not chosen to show these.
            conversation.ask(prompt, piped.contains("\n") || input.kind().isPacked() ? typed : prompt);
            return conversation.hasFailed() ? ExitCodes.FAILURE : CommandLine.ExitCode.OK;
        }
        try (var _ = new LoadNotice(environment, swarm.page(), name)) {
            swarm.call(
                    "/api/generate",
                    ModelApiClient.about(name)
                            .put("keep_alive", isPiped || !words.isEmpty() ? settings.keepAlive : null));
        }
        if (!isPiped && words.isEmpty()) {
            new ChatLoop(environment, conversation).converse(_ -> {});
        }
        return CommandLine.ExitCode.OK;
    }

    private void offerGgml(MachineStore machine) throws IOException, InterruptedException {
        var offer = new GpuOffer(environment, machine.path());
        if (offer.isDue() && machine.computes() && offer.makeOnce(offer.savedSettings())) {
            offer.tryNow(machine);
        }
    }

    private int recommend() throws IOException {
        List<String> own = store.findIfAny().map(MachineStore::modelNames).orElse(List.of());
        if (!own.isEmpty()) {
            environment.println(
                    TerminalSize.now(environment).wrap("You have: ", ErrorLine.printable(ModelApiClient.some(own)))
                            + "\n");
        }
        List<ModelRecommendation> picks =
                ModelRecommendation.of(Capacities.survey(environment, store, ModelRecommendation.needs()));
        picks.forEach(pick -> environment.println(pick.text() + "\n"));
        environment.note("Name a model: shoal run "
                + Stream.concat(
                                own.stream().map(ErrorLine::printable),
                                picks.stream().map(ModelRecommendation::name))
                        .findFirst()
                        .orElse("MODEL")
                + picks.stream()
                        .filter(pick -> own.isEmpty())
                        .flatMap(pick -> Stream.ofNullable(pick.sooner()))
                        .map(pick -> "\nOr, to start within minutes: shoal run " + pick.name())
                        .collect(Collectors.joining())
                + "\nOne that you lack is downloaded first. shoal search finds more.");
        return CommandLine.ExitCode.USAGE;
    }

    private int embed(ModelApiClient swarm, ObjectNode fields, String text) throws IOException, InterruptedException {
        if (text.isEmpty()) {
            throw new IOException(
                    model + " does not chat; it turns a text into a vector. Give one: shoal run " + model + " TEXT");
        }
        JsonNode reply = swarm.call("/api/embed", fields.put("input", text));
        if (reply.path("warnings").findValuesAsString("code").contains("truncated")) {
            throw new IOException("the text is longer than the " + reply.path("prompt_eval_count") + " tokens that "
                    + model + " reads. Split it, and run this for each part.");
        }
        JsonNode vector = reply.at("/embeddings/0");
        out.println(settings.json ? fields.objectNode().set("embedding", vector) : vector);
        return CommandLine.ExitCode.OK;
    }
}
