package shoal.verticles.cli.model;

import java.io.IOException;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.CancellationException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import shoal.bridge.generate.Drafter;
import shoal.bridge.generate.Generation;
import shoal.bridge.generate.GenerationRequest;
import shoal.bridge.generate.LocalGenerator;
import shoal.bridge.model.text.jinja.TemplateException;
import shoal.bridge.model.text.reply.ChatFormat;
import shoal.bridge.model.text.reply.Continuation;
import shoal.bridge.model.text.reply.ReplyDecoder;
import shoal.bridge.model.text.reply.ToolSignatures;
import shoal.bridge.vision.PictureInput;
import shoal.bridge.vision.PicturePrompt;
import shoal.bridge.vision.ProjectorConfig;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Sampling;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.Output;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.cli.files.LinkOptions;
import shoal.verticles.cli.files.Models;
import shoal.verticles.launcher.Signals;
import shoal.verticles.launcher.TemplateFile;
import tools.jackson.databind.json.JsonMapper;

/** A conversation in the terminal, with a model file in this process. */
@Command(
        name = "chat",
        description = "Talk with a model in the terminal. Ctrl-C stops a reply, Ctrl-D or /quit ends.",
        mixinStandardHelpOptions = true)
public final class ChatCommand implements Callable<Integer> {
    private static final String HELP = """
            /help            this
            /image FILE      show a picture with the next message
            /reset           forget the conversation
            /undo            forget the last question and its answer
            /again           answer the last question once more, with another seed
            /history         show the conversation
            /system TEXT     set what the model is told before all, and reset
            /quit            end (Ctrl-D does so too)
            A line that ends with \\ goes on in the next one. Three quotes \"""
            begin and end a message of several lines. The arrows call back and edit
            what was typed, the tabulator completes commands. Ctrl-C stops a reply.""";

    private static final List<String> COMMANDS =
            List.of("/help", "/image", "/reset", "/undo", "/again", "/history", "/system", "/quit");

    @ArgGroup(multiplicity = "1")
    @SuppressWarnings("NullAway.Init")
    private Named named;

    /** The model is a positional argument, or an option as in the other commands. */
    static final class Named {
        @Parameters(paramLabel = "MODEL", description = Models.HELP)
        private @Nullable String plain;

        @Option(names = "--model", paramLabel = "MODEL", description = "The same.")
        private @Nullable String option;

        String model() {
            return plain != null ? plain : Objects.requireNonNull(option);
        }
    }

    @Option(
            names = {"--chat-template", "--template"},
            paramLabel = "FILE",
            description = "A Jinja chat template, instead of the model's own.")
    private @Nullable Path template;

    @Option(names = "--system", paramLabel = "TEXT", description = "What the model is told before all.")
    private @Nullable String system;

    @Option(
            names = "--tokens",
            defaultValue = "2048",
            paramLabel = "N",
            description = "How many tokens a reply has at most (default: ${DEFAULT-VALUE}).")
    private int tokens;

    @Option(names = "--stop", paramLabel = "TEXT", description = "End a reply before this text; may be given again.")
    private @Nullable List<String> stop;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private SamplingOptions samplingOptions;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private DraftOptions draftOptions;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private ComputeOptions computeOptions;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private ProjectorOptions projectorOptions;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private LinkOptions linkOptions;

    @Mixin
    @SuppressWarnings("NullAway.Init")
    private PrefixOptions prefixOptions;

    @Option(
            names = "--picture-tokens",
            paramLabel = "N",
            description = "Most tokens of one picture; fewer are faster (default: the projector's limit).")
    private int pictureTokens;

    @Option(names = "--json", description = "Print one JSON object for each reply, and nothing else.")
    private boolean json;

    private ModelPreset preset = ModelPreset.NONE;
    private final AtomicBoolean interrupted = new AtomicBoolean();
    private final PrintStream out = Terminal.forModelText();

    @Override
    public Integer call() throws IOException {
        if (tokens < 1) {
            throw new IllegalArgumentException("--tokens is " + tokens + ", allowed are 1 or more");
        }
        Bounds.requireRange("--picture-tokens", pictureTokens, 0, ProjectorConfig.MAX_TOKENS);
        prefixOptions.check();
        Sampling asked = samplingOptions.sampling(json);
        String source = template == null ? null : TemplateFile.read(template);
        preset = Models.preset(named.model(), System.getenv());
        tokens = samplingOptions.tokenLimit(tokens, preset);
        try (FoundModel model = Models.find(named.model(), linkOptions);
                var display = new ArrivalDisplay(model);
                LocalModel local = computeOptions.open(model, (_, _) -> tokens);
                var _ = prefixOptions.attach(local, model, null);
                Drafter drafter = draftOptions.open(
                        local, samplingOptions.withRecommended(asked, local.header(), preset), computeOptions, tokens);
                LocalGenerator.Context context = local.generator().openContext()) {
            ChatFormat format;
            try {
                format = ChatPrompt.of(local.header(), source)
                        .format(local.generator().tokenizer());
            } catch (RuntimeException failure) {
                throw LocalModel.inFile(template == null ? model.label() : template, failure);
            }
            var images = new ChatImages(
                    () -> projectorOptions.find(named.model(), model.path()),
                    PictureInput.of(local.header()),
                    computeOptions.threads(),
                    pictureTokens);
            if (projectorOptions.isNamed()) {
                images.projector();
            }
            boolean handled = Signals.on("INT", () -> interrupted.set(true));
            display.cancelWhen(interrupted::get);
            if (!json) {
                System.err.println("/help tells what there is; "
                        + (handled ? "Ctrl-C stops a reply, " : "")
                        + "Ctrl-D or /quit ends.");
            }
            int contextLength = Math.min(local.generator().contextLength(), computeOptions.mostPositions(local));
            Sampling sampling = samplingOptions.withRecommended(asked, local.header(), preset);
            var conversation = new Conversation(
                    local.generator(), context, contextLength, format, sampling, drafter, images, display);
            try (ChatInput in = ChatInput.open(COMMANDS)) {
                display.showIn(in);
                converse(conversation, in);
            }
            if (ChatInput.isTyped()) {
                display.leave();
            } else {
                interrupted.set(false);
                display.finish();
            }
        }
        return CommandLine.ExitCode.OK;
    }

    private void converse(Conversation conversation, ChatInput in) throws IOException {
        conversation.reset();
        while (true) {
            String message = message(in);
            if (message == null) {
                if (!json) {
                    out.println();
                }
                return;
            }
            String word = message.strip().split("(?U)\\s+", 2)[0];
            if (message.isBlank()) {
                continue;
            }
            if (!word.startsWith("/")) {
                conversation.ask(conversation.images.attachTo(message));
                continue;
            }
            switch (word) {
                case "/quit", "/exit" -> {
                    return;
                }
                case "/help" -> System.err.println(HELP);
                case "/image" ->
                    conversation.addImage(
                            message.strip().substring(word.length()).replaceAll("(?U)^\\s+|\\s+$", ""));
                case "/reset" -> conversation.reset();
                case "/undo" -> conversation.undo();
                case "/again" -> conversation.again();
                case "/history" -> conversation.show();
                case "/system" -> {
                    String text = message.strip().substring(word.length()).strip();
                    system = text.isEmpty() ? null : text;
                    conversation.reset();
                }
                default -> System.err.println("There is no " + word + "; /help tells what there is.");
            }
        }
    }

    /** One message of one line or several; null at the end of the input. */
    private @Nullable String message(ChatInput in) throws IOException {
        String line = in.line("> ");
        if (line == null) {
            return null;
        }
        var text = new StringBuilder();
        if (line.strip().startsWith("\"\"\"")) {
            String rest = line.strip().substring(3);
            while (!rest.stripTrailing().endsWith("\"\"\"")) {
                text.append(rest).append('\n');
                String next = in.line("… ");
                if (next == null) {
                    return text.toString().strip();
                }
                rest = next;
            }
            String last = rest.stripTrailing();
            return text.append(last, 0, last.length() - 3).toString().strip();
        }
        while (line.endsWith("\\")) {
            text.append(line, 0, line.length() - 1).append('\n');
            String next = in.line("… ");
            if (next == null) {
                return text.toString();
            }
            line = next;
        }
        return text.append(line).toString();
    }

    /** The messages so far, and the model's state for them. */
    private final class Conversation {
        private final LocalGenerator generator;
        private final LocalGenerator.Context context;
        private final int contextLength;
        private final ChatFormat format;
        private final Sampling sampling;
        private final @Nullable Drafter drafter;
        private final List<Map<String, Object>> messages = new ArrayList<>();
        private final ChatImages images;
        private final ArrivalDisplay display;
        private long seed;

        /** A reply that was stopped before its first token. The next question drops it, or the model would copy the silence. */
        private @Nullable Map<String, Object> stoppedEmpty;

        Conversation(
                LocalGenerator generator,
                LocalGenerator.Context context,
                int contextLength,
                ChatFormat format,
                Sampling sampling,
                @Nullable Drafter drafter,
                ChatImages images,
                ArrivalDisplay display) {
            this.display = display;
            this.images = images;
            this.generator = generator;
            this.context = context;
            this.contextLength = contextLength;
            this.format = format;
            this.sampling = sampling;
            this.drafter = drafter;
            this.seed = sampling.seed();
        }

        void addImage(String file) {
            interrupted.set(false);
            try {
                images.add(file, contextLength, interrupted::get);
            } catch (IOException | MalformedException | CancellationException failure) {
                System.err.println("shoal: " + ErrorLine.of(failure));
            }
        }

        void reset() {
            images.clear();
            messages.clear();
            if (system != null) {
                messages.add(ChatPrompt.message("system", system));
            }
        }

        void undo() {
            if (images.dropPending()) {
                return;
            }
            if (!messages.isEmpty() && role(messages.getLast()).equals("assistant")) {
                messages.removeLast();
            }
            if (!messages.isEmpty() && role(messages.getLast()).equals("user")) {
                messages.removeLast();
            }
        }

        void again() {
            if (messages.isEmpty() || !role(messages.getLast()).equals("assistant")) {
                System.err.println("There is no question yet.");
                return;
            }
            if (!sampling.isRandom() && !interrupted.get()) {
                System.err.println("The answer would be the same: the likeliest tokens are taken. Start chat with"
                        + " --temperature 0.8 or so for others.");
                return;
            }
            messages.removeLast();
            seed++;
            String question = String.valueOf(messages.removeLast().get("content"));
            ask(question);
        }

        void show() {
            messages.forEach(message ->
                    System.err.println(role(message) + ": " + images.shown(String.valueOf(message.get("content")))));
        }

        private static String role(Map<String, Object> message) {
            return String.valueOf(message.get("role"));
        }

        void ask(String question) {
            if (!messages.isEmpty() && messages.getLast() == stoppedEmpty) {
                messages.subList(messages.size() - 2, messages.size()).clear();
            }
            messages.add(ChatPrompt.message("user", question));
            try {
                PicturePrompt prompt = images.prompt(format, preset.complete(messages), generator.tokenizer());
                List<Integer> ids = prompt.tokens();
                int room = contextLength - ids.size();
                if (room < 1) {
                    throw new IllegalArgumentException("the conversation has " + ids.size()
                            + " tokens, but the context length is " + contextLength
                            + "; /reset forgets it, /undo the last question");
                }
                context.show(images.feed(prompt));
                answer(ids, room);
            } catch (TemplateException | IllegalArgumentException | IllegalStateException failure) {
                messages.removeLast(); // The question is dropped, so that the user can rephrase it.
                System.err.println("shoal: " + ErrorLine.printable(String.valueOf(failure.getMessage())));
            }
        }

        private void answer(List<Integer> ids, int room) {
            List<String> stops = stop == null ? preset.stop() : stop;
            ReplyDecoder decoder =
                    format.decoder(ids, Continuation.NONE, ToolSignatures.NONE, stops, sampling.grammar());
            var reply = new ChatReply(json ? null : out);
            var logprobs = new ArrayList<Map<String, Object>>();
            var request = new GenerationRequest(
                    ids.stream().mapToInt(Integer::intValue).toArray(),
                    Math.min(tokens, room),
                    sampling.withSeed(seed),
                    List.of(), // The decoder applies them, since it knows the answer from the thoughts.
                    drafter,
                    false);
            interrupted.set(false);
            display.waiting();
            Generation generation = generator.generate(request, context, new LocalGenerator.Listener() {
                @Override
                public void token(LocalGenerator.Token token) {
                    display.token();
                    reply.add(decoder.next(token.id()));
                    logprobs.add(Logprobs.entry(generator.tokenizer(), token.id(), token.logprob(), token.top()));
                }

                @Override
                public boolean wantsMore() {
                    return !interrupted.get() && decoder.stopText() == null;
                }
            });
            display.waited();
            reply.add(decoder.end());
            messages.add(reply.message());
            Generation.Stop stopped = decoder.stopText() == null ? generation.stop() : Generation.Stop.STOP;
            if (stopped == Generation.Stop.CANCELLED && generation.tokens().isEmpty()) {
                stoppedEmpty = messages.getLast();
            }
            tell(generation, stopped, logprobs, room);
        }

        private void tell(
                Generation generation, Generation.Stop stopped, List<Map<String, Object>> logprobs, int room) {
            if (json) {
                Map<String, Object> reply = new LinkedHashMap<>(messages.getLast());
                reply.put("prompt_tokens", generation.promptTokens().size());
                reply.put("tokens", generation.tokens().size());
                prefixOptions.tell(reply);
                reply.put("stopped", stopped.name().toLowerCase(Locale.ROOT));
                if (sampling.logprobs() > 0) {
                    reply.put("logprobs", logprobs);
                }
                Output.show(out, JsonMapper.shared().writeValueAsString(reply) + System.lineSeparator());
                return;
            }
            out.println();
            switch (stopped) {
                case EOS, STOP -> {}
                case CANCELLED -> System.err.println("(stopped)");
                case LENGTH ->
                    System.err.println(
                            generation.tokens().size() == room
                                    ? "(the context of " + contextLength + " tokens is full; /reset begins anew)"
                                    : "(ended at " + generation.tokens().size() + " tokens; --tokens allows more)");
            }
        }
    }
}
