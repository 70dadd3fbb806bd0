package shoal.verticles.cli.model;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.IntSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;
import shoal.codec.base.Bounds;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.reply.ChatFormat;
import shoal.codec.text.reply.Continuation;
import shoal.codec.text.reply.ReplyDecoder;
import shoal.codec.text.reply.ToolChoice;
import shoal.codec.text.reply.ToolSignatures;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Sampling;
import shoal.engine.generate.Drafter;
import shoal.engine.generate.Generation;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.vision.PictureInput;
import shoal.engine.vision.PicturePrompt;
import shoal.engine.vision.ProjectorConfig;
import shoal.verticles.cli.common.ExitCodes;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.cli.files.LinkOptions;
import shoal.verticles.cli.files.Models;
import shoal.verticles.cli.machine.ModelApiClient;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.ModelfileCodec;
import shoal.verticles.machine.settings.TemplateFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** A conversation in the terminal, with a running swarm or with a model file in this process. */
@Command(
        name = "chat",
        description =
                "Talk with the swarm, or with a MODEL in this process. Ctrl-C stops a reply, Ctrl-D or /bye ends.",
        mixinStandardHelpOptions = true)
public final class ChatCommand implements Callable<Integer> {
    @Spec
    @SuppressWarnings("NullAway.Init")
    private CommandSpec spec;

    @ArgGroup
    private Named named = new Named();

    @Option(
            names = "--at",
            paramLabel = "URL",
            description = "The address of a swarm's page. MODEL is then one of its models.")
    private @Nullable String at;

    @Mixin
    private final SwarmRequest swarm;

    /** The model is a positional argument, or an option as in the other commands. */
    static final class Named {
        @Parameters(paramLabel = "MODEL", description = Models.HELP)
        private @Nullable String plain;

        @Option(names = "--model", paramLabel = "MODEL", description = "The same.")
        private @Nullable String option;

        boolean isGiven() {
            return plain != null || option != null;
        }

        String model() {
            return plain != null ? plain : Objects.requireNonNull(option);
        }
    }

    @Option(
            names = {"--chat-template", "--template"},
            paramLabel = "FILE",
            description = "A Jinja chat template, instead of the model's own.")
    private @Nullable Path template;

    @Mixin
    private final ChatSettings settings;

    @Option(
            names = "--tokens",
            defaultValue = "2048",
            paramLabel = "N",
            description = "How many tokens a reply has at most (default: ${DEFAULT-VALUE}).")
    private int tokens;

    @Mixin
    private final StopOption stop = new StopOption();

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

    private ModelPreset preset = ModelPreset.NONE;
    private final AtomicBoolean interrupted = new AtomicBoolean();

    private final Environment environment;

    ChatCommand(Environment environment) {
        this.environment = environment;
        swarm = new SwarmRequest(environment);
        settings = new ChatSettings(environment);
    }

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (tokens < 1) {
            throw new IllegalArgumentException("--tokens is " + tokens + ", allowed are 1 or more");
        }
        Bounds.requireRange("--picture-tokens", pictureTokens, 0, ProjectorConfig.MAX_TOKENS);
        prefixOptions.check();
        settings.readOptions();
        Sampling asked = samplingOptions.sampling(settings.json);
        if (!asked.grammar().isEmpty()) {
            SwarmRequest.requireNone(
                    spec, Stream.of("--format"), "do not go with a grammar or --json-schema; take one of them");
        }
        if (at != null || !named.isGiven()) {
            return withSwarm(asked);
        }
        SwarmRequest.requireNone(
                spec, Stream.of("--store", "--api-key-file", "--keep-alive"), "go with a swarm; leave MODEL out");
        String source = template == null ? null : TemplateFile.read(template);
        preset = Models.preset(named.model(), environment);
        tokens = samplingOptions.tokenLimit(tokens, preset);
        try (FoundModel model = Models.find(environment, named.model(), linkOptions);
                var display = new ArrivalDisplay(environment, model);
                LocalModel local = computeOptions.open(model, _ -> prefixOptions.allowsInt8(model), (_, _) -> tokens);
                var _ = prefixOptions.attach(local, model, null);
                Drafter drafter = draftOptions.open(local, model, computeOptions, tokens);
                LocalGenerator.Context context = local.generator().openContext()) {
            ChatFormat format;
            try {
                format = ChatPrompt.of(local.header(), source)
                        .format(local.generator().tokenizer());
            } catch (RuntimeException failure) {
                throw LocalModel.inFile(template == null ? model.label() : template, failure);
            }
            var images = new ChatImages(
                    environment,
                    () -> projectorOptions.find(named.model(), model.path()),
                    PictureInput.of(local.header()),
                    local.kernels(),
                    computeOptions.threads(),
                    pictureTokens);
            if (projectorOptions.isNamed()) {
                images.projector();
            }
            display.cancelWhen(interrupted::get);
            // A sibling that is found later takes some of the room.
            IntSupplier contextLength =
                    () -> Math.min(local.generator().contextLength(), computeOptions.mostPositions(local));
            Sampling sampling = samplingOptions.withRecommended(asked, local.header(), preset);
            var conversation = new LocalConversation(
                    local.header(),
                    local.generator(),
                    context,
                    contextLength,
                    format,
                    sampling,
                    drafter,
                    images,
                    display);
            conversation.reset();
            new ChatLoop(environment, conversation).converse(display::showIn);
            if (ChatInput.isTyped(environment)) {
                display.leave();
            } else {
                interrupted.set(false);
                display.finish();
            }
        }
        return CommandLine.ExitCode.OK;
    }

    private int withSwarm(Sampling asked) throws IOException, InterruptedException {
        SwarmRequest.requireNone(
                spec,
                Stream.concat(
                        Stream.of("--chat-template", "--picture-tokens", "--logprobs"),
                        SwarmRequest.localOptions(spec)),
                "go with a MODEL in this process; a swarm computes as it is set up");
        ObjectNode fields =
                stop.addTo(samplingOptions.fields(asked)).put("model", named.isGiven() ? named.model() : "default");
        if (spec.commandLine().getParseResult().hasMatchedOption("--tokens")) {
            fields.put("max_tokens", tokens);
        }
        var conversation =
                new SwarmConversation(environment, swarm.page(at, "name a model: shoal chat MODEL"), fields, settings);
        conversation.reset();
        new ChatLoop(environment, conversation).converse(_ -> {});
        return conversation.hasFailed() && !ChatInput.isTyped(environment)
                ? ExitCodes.FAILURE
                : CommandLine.ExitCode.OK;
    }

    /** Keeps the model's state for the messages so far. */
    private final class LocalConversation extends Conversation {
        private final Gguf header;
        private final LocalGenerator generator;
        private final LocalGenerator.Context context;
        private final IntSupplier mostPositions;
        private final ChatFormat format;
        private final Sampling sampling;
        private final Drafter drafter;

        private final ChatImages images;
        private final ArrivalDisplay display;

        /** How many of the oldest messages the model no longer sees. */
        private int forgotten;

        LocalConversation(
                Gguf header,
                LocalGenerator generator,
                LocalGenerator.Context context,
                IntSupplier mostPositions,
                ChatFormat format,
                Sampling sampling,
                Drafter drafter,
                ChatImages images,
                ArrivalDisplay display) {
            super(environment, ChatCommand.this.settings);
            this.header = header;
            this.display = display;
            this.images = images;
            this.generator = generator;
            this.context = context;
            this.mostPositions = mostPositions;
            this.format = format;
            this.sampling = sampling;
            this.drafter = drafter;
        }

        @Override
        JsonNode describe() {
            String family = String.valueOf(header.text("general.architecture"));
            ObjectNode shown = JsonMapper.shared()
                    .createObjectNode()
                    .put("name", named.model())
                    .put("system", preset.system())
                    .put("template", format.template().source())
                    .put("parameters", "num_ctx " + mostPositions.getAsInt())
                    .put("modelfile", ModelfileCodec.write(named.model(), preset));
            shown.putObject("details").put("family", family);
            shown.putObject("model_info").put(family + ".context_length", mostPositions.getAsInt());
            ArrayNode capabilities = shown.putArray("capabilities").add("completion");
            if (format.thinks()) {
                capabilities.add("thinking");
            }
            return shown;
        }

        @Override
        ModelApiClient swarm() throws IOException {
            throw new IOException("this model runs in no swarm. To save chats and change models, start with: shoal run "
                    + named.model());
        }

        @Override
        void use(String model) {
            throw new IllegalStateException("there is no swarm to name another model");
        }

        @Override
        void stop() {
            interrupted.set(true);
        }

        @Override
        boolean sees() throws IOException {
            return images.projector() != null;
        }

        @Override
        void addImage(Attachment file) throws IOException {
            interrupted.set(false);
            images.add(file, mostPositions.getAsInt(), interrupted::get);
        }

        @Override
        Object withImages(String question) {
            return images.attachTo(question);
        }

        @Override
        boolean dropWaitingImages() {
            return images.dropPending();
        }

        @Override
        String shown(@Nullable Object content) {
            return images.shown(String.valueOf(content));
        }

        @Override
        void reset() {
            images.clear();
            forgotten = 0;
            super.reset();
        }

        @Override
        boolean mayVary() {
            return sampling().isRandom() || interrupted.get();
        }

        private Sampling sampling() {
            ModelPreset set = settings.preset();
            Sampling chosen = set.sampling().applyTo(SamplingOptions.withOthers(sampling, set.otherSampling()));
            return chosen.withSeed(chosen.seed() + variation);
        }

        /** Leaves out the oldest turns until so many tokens hold the rest, or only the question is left. */
        private PicturePrompt prompt(int most) {
            Map<String, Object> variables = settings.variables();
            int first = settings.system == null ? 0 : 1;
            int earlier = messages.size() - first - 1;
            for (forgotten = Math.min(forgotten, earlier); ; forgotten += 2) {
                var seen = new ArrayList<>(messages);
                seen.subList(first, first + forgotten).clear();
                PicturePrompt prompt = images.prompt(format, preset.complete(seen), variables, generator.tokenizer());
                if (prompt.tokens().size() <= most || forgotten >= earlier) {
                    return prompt;
                }
            }
        }

        @Override
        boolean reply() {
            ModelPreset set = settings.preset();
            int limit = set.maxTokens() > 0
                    ? set.maxTokens()
                    : set.parameters().containsKey("num_predict") ? Integer.MAX_VALUE : tokens;
            int contextLength = mostPositions.getAsInt();
            int window = (int)
                    Math.min(contextLength, set.parameters().getOrDefault(ChatSettings.CONTEXT, Double.MAX_VALUE));
            int forgottenBefore = forgotten;
            PicturePrompt prompt = prompt(window - Math.min(limit, window / ANSWER_PART));
            List<Integer> ids = prompt.tokens();
            int room = contextLength - ids.size();
            if (room < 1) {
                forgotten = forgottenBefore;
                throw new IllegalArgumentException(
                        "the message has " + ids.size() + " tokens with the system prompt, but the context length is "
                                + contextLength + "; send a part of it");
            }
            if (forgotten > 0) {
                tellForgetting();
            }
            context.show(images.feed(prompt));
            List<String> stops = !set.stop().isEmpty() ? set.stop() : stop.orElse(preset.stop());
            Sampling chosen = settings.schema instanceof JsonNode schema
                    ? sampling()
                            .withGrammar(format.grammar(
                                    ids,
                                    Continuation.NONE,
                                    null,
                                    ToolChoice.AUTO,
                                    JsonMapper.shared().treeToValue(schema, Object.class)))
                    : sampling();
            ReplyDecoder decoder = format.decoder(ids, Continuation.NONE, ToolSignatures.NONE, stops, chosen.grammar());
            var reply = new ChatReply(environment, settings);
            var logprobs = new ArrayList<Map<String, Object>>();
            var request = new GenerationRequest(
                    ids.stream().mapToInt(Integer::intValue).toArray(),
                    Math.min(limit, room),
                    chosen.withThinking(format.thinkingBudget(
                            chosen.grammar(), ids, Continuation.NONE, ToolSignatures.NONE, settings.variables())),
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
            end(reply, generation, stopped, logprobs, room);
            return stopped == Generation.Stop.CANCELLED && generation.tokens().isEmpty();
        }

        private void end(
                ChatReply reply,
                Generation generation,
                Generation.Stop stopped,
                List<Map<String, Object>> logprobs,
                int room) {
            var told = new LinkedHashMap<String, Object>();
            told.put("prompt_tokens", generation.promptTokens().size());
            told.put("tokens", generation.tokens().size());
            prefixOptions.tell(told);
            told.put("stopped", stopped.name().toLowerCase(Locale.ROOT));
            if (sampling.logprobs() > 0) {
                told.put("logprobs", logprobs);
            }
            reply.end(told);
            if (!settings.json && stopped == Generation.Stop.CANCELLED) {
                tell(environment, "(stopped)");
            } else if (!settings.json && stopped == Generation.Stop.LENGTH) {
                tell(
                        environment,
                        generation.tokens().size() == room
                                ? "(the context of "
                                        + (generation.promptTokens().size() + room)
                                        + " tokens is full; /clear begins anew)"
                                : "(ended at " + generation.tokens().size()
                                        + " tokens; --tokens or /set parameter num_predict allows more)");
            }
        }
    }
}
