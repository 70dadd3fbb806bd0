package shoal.verticles.coordinator;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.model.text.Tokenizer;
import shoal.bridge.model.text.reply.ReplyDecoder;
import shoal.bridge.model.text.reply.ReplyEvent;
import shoal.bridge.vision.PictureFeed;
import shoal.codec.base.Bounds;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.pipeline.Journal;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.StreamKind;
import shoal.codec.wire.TokenLogprob;
import shoal.codec.wire.TraceContext;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.Peers;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Takes requests for text: from programs by QUIC, from machines by the event bus, and from verticles of this process. */
final class Requests {
    private static final Logger LOG = LoggerFactory.getLogger(Requests.class);

    /** How often other machines may take over during one answer. */
    private static final int MAX_RECOVERIES = 100;

    /** The fair queue counts all requests by envelope as one user's. */
    private static final String BUS_USER = "bus";

    private final Vertx vertx;
    private final Peers endpoint;
    private final CommandBus bus;
    private final Generations generations;
    private final Supplier<Serving> serving;
    private final Journal journal;
    private final JournalDesk desk;
    private final Pictures pictures;
    private final PresetRequests preset;
    private final Map<String, Told> awaitingPictures = new HashMap<>();
    private final Map<String, Long> byId = new HashMap<>();
    private final Set<String> finishing = new HashSet<>();
    private final Map<String, Told> journalled = new HashMap<>();
    private String waitingReason = "";

    /** The model, and the machines that run it now. */
    record Serving(Model model, Pipeline pipeline) {}

    /** @param serving throws {@link CommandException} while the swarm is not ready */
    Requests(
            Vertx vertx,
            Peers endpoint,
            CommandBus bus,
            Generations generations,
            Supplier<Serving> serving,
            Journal journal,
            JournalDesk desk,
            Pictures pictures,
            ModelPreset preset) {
        this.preset = new PresetRequests(preset);
        this.pictures = pictures;
        this.vertx = vertx;
        this.endpoint = endpoint;
        this.bus = bus;
        this.generations = generations;
        this.serving = serving;
        this.journal = journal;
        this.desk = desk;
    }

    void start() {
        bus.listen(Addresses.WAITING, news -> waitingReason = news.reason());
        endpoint.onStream(StreamKind.GENERATE, this::serve);
        bus.answerLocally(Addresses.GENERATE, this::generate);
        bus.answerLocally(Addresses.START_GENERATION, request -> startGeneration(preset.complete(request)));
        bus.answerLocally(Addresses.TOKENIZE, wish -> {
            Model model = serving.get().model();
            Local.Prompt prompt = preset.complete(wish.prompt());
            if (PictureChat.hasPictures(prompt)) {
                return pictures.read(model, prompt)
                        .map(chat -> model.tokenized(chat.prompt().tokens()));
            }
            return vertx.executeBlocking(
                    () -> model.tokenized(model.encode(prompt, wish.addSpecial(), wish.parseSpecial())));
        });
        bus.listen(Addresses.FINISH_GENERATION, wish -> {
            if (byId.containsKey(wish.id())) {
                finishing.add(wish.id());
            }
        });
        bus.listen(Addresses.CANCEL_GENERATION, cancelled -> {
            Told waiting = awaitingPictures.get(cancelled.id());
            if (waiting != null) {
                waiting.failed(ErrorCode.CANCELLED, ErrorCode.CANCELLED.sentence());
            }
            Long session = byId.get(cancelled.id());
            if (session != null) {
                generations.cancel(session);
            }
        });
    }

    private int context(Model model) {
        return generations.contextLength(model);
    }

    // ------------------------------------------------------------------------------------------- by QUIC

    private void tellPlan(FrameStream stream, Frame.AskPlan wish) {
        Integer sequences = wish.sequences() == Frame.AskPlan.AS_CONFIGURED ? null : wish.sequences();
        bus.ask(Addresses.PLAN, new Local.AskPlan(sequences))
                .map(told -> new Frame.Plan(JsonMapper.shared().writeValueAsString(told.report())))
                .onSuccess(stream::send)
                .onFailure(failure -> stream.refuse(ErrorCode.NOT_READY, String.valueOf(failure.getMessage())));
    }

    private void tellSampling(FrameStream stream) {
        try {
            stream.send(new Frame.SamplingDefaults(serving.get().model().recommended()));
        } catch (CommandException notReady) {
            stream.refuse(ErrorCode.NOT_READY, String.valueOf(notReady.getMessage()));
        }
    }

    private void serve(FrameStream stream) {
        var receipt = new AtomicBoolean();
        stream.onFrame(frame -> {
            if (frame instanceof Frame.WantReceipt) {
                receipt.set(true);
                return;
            }
            if (frame instanceof Frame.AskSampling) {
                tellSampling(stream);
                return;
            }
            if (frame instanceof Frame.AskWaiting) {
                stream.send(new Frame.Waiting(Bounds.abridge(waitingReason, Frame.MAX_TEXT_BYTES / 3)))
                        .onSuccess(_ -> stream.end());
                return;
            }
            if (frame instanceof Frame.AskPlan wish) {
                tellPlan(stream, wish);
                return;
            }
            if (!(frame instanceof Frame.Generate request)) {
                stream.refuse(
                        ErrorCode.UNSUPPORTED,
                        "a coordinator takes GENERATE, ASK_PLAN and ASK_SAMPLING here, not " + frame.type());
                return;
            }
            long begun = System.nanoTime();
            Serving now;
            try {
                now = serving.get();
            } catch (CommandException notReady) {
                stream.refuse(ErrorCode.NOT_READY, String.valueOf(notReady.getMessage()));
                return;
            }
            Model model = now.model();
            vertx.executeBlocking(() ->
                            model.tokens(request.prompt(), request.maxTokens(), request.sampling(), context(model)))
                    .onFailure(failure -> stream.refuse(ErrorCode.CONTEXT, String.valueOf(failure.getMessage())))
                    .onSuccess(prompt -> {
                        stream.send(new Frame.GenerationStarted(
                                prompt, now.pipeline().entries()));
                        long id = generations.run(
                                model,
                                now.pipeline(),
                                prompt,
                                request.maxTokens(),
                                request.sampling(),
                                MAX_RECOVERIES,
                                stream.peer().id().toHex(),
                                new StreamedAnswer(stream, model, request.stop(), begun, receipt.get()));
                        stream.onClose(() -> generations.cancel(id));
                    });
        });
    }

    // ------------------------------------------------------------------------------------- by the event bus

    /** GENERATE: the whole answer in one reply. */
    private Future<Result.Generated> generate(Command.Generate request) {
        if (!waitingReason.isEmpty()) {
            throw new CommandException(waitingReason);
        }
        Serving now = serving.get();
        Model model = now.model();
        return vertx.executeBlocking(
                        () -> model.tokens(request.prompt(), request.maxTokens(), request.sampling(), context(model)))
                .compose(prompt -> {
                    var whole = new WholeAnswer(model, prompt);
                    generations.run(
                            model,
                            now.pipeline(),
                            prompt,
                            request.maxTokens(),
                            request.sampling(),
                            MAX_RECOVERIES,
                            BUS_USER,
                            whole);
                    return whole.answered();
                });
    }

    // ------------------------------------------------------------------------------------ within the process

    /** Completes with one of the answers that {@link Addresses#START_GENERATION} lists. */
    private Future<Local.Admission> startGeneration(Local.StartGeneration request) {
        return admit(request, List.of(), serving.get(), new AnswerClock(System.nanoTime()));
    }

    private Future<Local.Admission> admit(
            Local.StartGeneration request, List<Local.Warning> warnings, Serving now, AnswerClock clock) {
        return PictureChat.hasPictures(request.prompt())
                ? pictures.read(now.model(), request.prompt())
                        .compose(chat -> start(request, warnings, chat, now, clock))
                : start(request, warnings, null, now, clock);
    }

    private Future<Local.Admission> start(
            Local.StartGeneration request,
            List<Local.Warning> warnings,
            @Nullable PictureChat chat,
            Serving now,
            AnswerClock clock) {
        Model model = now.model();
        int context = context(model);
        Sampling sampling = request.chosen().over(model.recommended()).applyTo(request.sampling());
        return vertx.executeBlocking(() -> PreparedRequest.of(model, request.prompt(), chat, sampling, request.stop())
                        .endingAt(request.endTokens(), model))
                .compose(prepared -> {
                    List<Integer> prompt = prepared.prompt();
                    Local.Truncation truncation = request.truncation();
                    if (truncation != null && prompt.size() > Math.min(context - 1, truncation.maxTokens())) {
                        return vertx.executeBlocking(
                                        () -> TruncatedPrompt.of(request, truncation, prompt, chat, model, context))
                                .compose(rest ->
                                        admit(request.truncatedTo(rest.prompt()), List.of(rest.warning()), now, clock));
                    }
                    if (prompt.size() >= context) {
                        return Future.succeededFuture(new Local.PromptTooLong(prompt.size(), context));
                    }
                    int tokens = Math.min(
                            context - prompt.size(),
                            request.maxTokens() == 0 ? Frame.Generate.MAX_TOKENS : request.maxTokens());
                    var accepted = new Local.GenerationAccepted(
                            preset.nameOf(model),
                            model.tokenized(prompt),
                            chat == null
                                    ? warnings
                                    : Stream.concat(warnings.stream(), chat.warnings().stream())
                                            .toList());
                    if (chat != null && !chat.prompt().spans().isEmpty()) {
                        // The journal has no pictures, so a successor could not go on with this answer.
                        var told = new Told(request, prepared.decoder(), now, clock, false);
                        return afterPictures(
                                chat, told, accepted, () -> schedule(serving.get(), prepared, tokens, told));
                    }
                    var told = new Told(request, prepared.decoder(), now, clock, begin(request, prepared, tokens));
                    schedule(now, prepared, tokens, told);
                    return decided(told, accepted);
                });
    }

    private void schedule(Serving now, PreparedRequest prepared, int tokens, Told told) {
        told.pipeline = now.pipeline();
        byId.put(
                told.request.id(),
                generations.run(
                        now.model(),
                        now.pipeline(),
                        prepared.prompt(),
                        tokens,
                        prepared.sampling(),
                        MAX_RECOVERIES,
                        told.request.user(),
                        told));
    }

    /** The scheduler takes the request by a task of this event loop, so it has decided when the next one runs. */
    private Future<Local.Admission> decided(Told told, Local.Admission accepted) {
        Promise<Local.Admission> decided = Promise.promise();
        vertx.runOnContext(_ -> {
            if (told.failure == null) {
                decided.complete(accepted);
            } else {
                byId.remove(told.request.id());
                decided.complete(told.failure);
            }
        });
        return decided.future();
    }

    /** Accepts the request once its pictures are decoded, so that its client is kept alive while the projector runs. */
    private Future<Local.Admission> afterPictures(
            PictureChat chat, Told told, Local.Admission accepted, Runnable schedule) {
        Pictures.Held held = pictures.hold(chat);
        if (held == null) {
            return Future.succeededFuture(new Local.GenerationNews.Broken(
                    ErrorCode.BUSY, "other requests' pictures fill the coordinator's memory. Ask again later"));
        }
        told.held = held;
        awaitingPictures.put(told.request.id(), told);
        held.feed()
                .map(feed -> {
                    if (awaitingPictures.remove(told.request.id()) != null) {
                        schedule.run();
                    }
                    return feed;
                })
                .onFailure(failure -> told.failed(ErrorCode.LOST, String.valueOf(failure.getMessage())));
        return held.decoded().compose(_ -> decided(told, accepted));
    }

    /** @return whether the answer is in the journal, so that a standby can resume it */
    private boolean begin(Local.StartGeneration request, PreparedRequest prepared, int maxTokens) {
        List<Integer> prompt = prepared.prompt();
        String form = request.form();
        // The journal has no scores of a prompt and no end tokens, so a successor could not tell such an answer again.
        if (form == null
                || request.scorePrompt()
                || !request.endTokens().further().isEmpty()
                || !journal.hasRoom(prompt.size(), maxTokens)) {
            return false;
        }
        Sampling sampling = prepared.journalled();
        if (sampling == null) {
            return false;
        }
        desk.write(new Frame.JournalBegun(
                request.id(), form, request.user(), prompt, maxTokens, sampling, request.stop(), request.chances()));
        return true;
    }

    /** An answer must end here: what this coordinator would tell might differ from what another one tells. */
    void giveUp(String id) {
        Told told = journalled.remove(id);
        if (told != null) {
            told.giveUp(
                    "machines took over that compute other bits, while a coordinator that stands by is cut off; ask again");
        }
        Long session = byId.remove(id);
        if (session != null) {
            generations.cancel(session);
        }
    }

    /** Resumes an answer that another coordinator began, after repeating the tokens that it has. */
    void goOn(Journal.Answer answer, Serving now) {
        Frame.JournalBegun begun = answer.begun();
        var accepted = new Local.GenerationAccepted(
                preset.nameOf(now.model()), now.model().tokenized(begun.prompt()));
        bus.ask(Addresses.GENERATION_INHERITED, new Local.GenerationInherited(begun.id(), begun.form(), accepted))
                .onSuccess(_ -> goOnTold(answer, now))
                .onFailure(failure -> {
                    LOG.warn("answer {} cannot be resumed: {}", begun.id(), failure.getMessage());
                    desk.forget(begun.id());
                });
    }

    private void goOnTold(Journal.Answer answer, Serving now) {
        Frame.JournalBegun begun = answer.begun();
        PreparedRequest prepared = PreparedRequest.inherited(now.model(), begun);
        JsonNode form = JsonMapper.shared().readTree(begun.form());
        var request = new Local.StartGeneration(
                begun.id(),
                new Local.Prompt.Text(""),
                begun.maxTokens(),
                prepared.sampling(),
                SamplingValues.NONE,
                begun.stop(),
                Local.EndTokens.OWN,
                null,
                begun.chances(),
                false,
                begun.user(),
                begun.form(),
                true,
                false,
                TraceContext.parse(form.path(TraceContext.HEADER).asString("")));
        var told = new Told(request, prepared.decoder(), now, new AnswerClock(System.nanoTime()), true);
        told.isChat = form.path("chat").asBoolean(false);
        OwnFaults.orFail(told, () -> resume(answer, now, prepared, told));
    }

    private void resume(Journal.Answer answer, Serving now, PreparedRequest prepared, Told told) {
        Frame.JournalBegun begun = answer.begun();
        told.moved(now.pipeline(), answer.isExact() && !generations.hadInexactHelpers());
        var tokens = new ArrayList<>(begun.prompt());
        SamplingState state = SamplingState.START;
        for (Frame.JournalToken token : answer.tokens()) {
            tokens.add(token.token());
            state = token.state();
            if (told.say(token.token(), token.logProbability(), token.top())) {
                told.finished(Frame.StopReason.STOP);
                return;
            }
        }
        Frame.JournalEnded ended = answer.ended();
        if (ended != null || tokens.size() - begun.prompt().size() >= begun.maxTokens()) {
            told.finished(ended == null ? Frame.StopReason.LENGTH : ended.reason());
            return;
        }
        byId.put(
                begun.id(),
                generations.goOn(
                        now.model(),
                        now.pipeline(),
                        tokens,
                        begun.prompt().size(),
                        state,
                        begun.maxTokens(),
                        prepared.sampling(),
                        MAX_RECOVERIES,
                        begun.user(),
                        told));
    }

    /** Tells the pieces as news; ends the generation when a stop text comes. */
    private final class Told implements Generations.Listener {
        private final Local.StartGeneration request;
        private final Tokenizer tokenizer;
        private final ReplyDecoder decoder;
        private final AnswerClock clock;
        private Pipeline pipeline;
        private boolean isChat;
        private boolean exact = true;
        private int recoveries;
        private int tokens;
        private int cachedTokens;
        private SamplingState state = SamplingState.START;
        private final boolean inJournal;
        private boolean atEndToken;
        private boolean over;
        private boolean broken;
        private @Nullable String receipt;
        private Pictures.@Nullable Held held;
        private Local.GenerationNews.@Nullable Broken failure;

        /** @param inJournal whether standby coordinators follow it */
        Told(Local.StartGeneration request, ReplyDecoder decoder, Serving now, AnswerClock clock, boolean inJournal) {
            this.request = request;
            isChat = request.prompt() instanceof Local.Prompt.Chat;
            this.clock = clock;
            this.inJournal = inJournal;
            if (inJournal) {
                journalled.put(request.id(), this);
            }
            pipeline = now.pipeline();
            tokenizer = now.model().tokenizer();
            this.decoder = decoder;
        }

        @Override
        public @Nullable PictureFeed pictures() {
            return held == null ? null : held.feed().result();
        }

        @Override
        public Generations.Audience audience() {
            return Generations.Audience.of(request.streamed(), request.receipt());
        }

        @Override
        public GenerationTrace.Origin origin() {
            return new GenerationTrace.Origin(request.trace(), isChat, request.id());
        }

        @Override
        public void receipt(String json) {
            receipt = json;
        }

        @Override
        public boolean wantsScores() {
            return request.scorePrompt();
        }

        @Override
        public void promptRead(int cached, List<Frame.SampledToken> scores) {
            cachedTokens = cached;
            if (request.scorePrompt()) {
                tell(new Local.GenerationNews.PromptScored(scores.stream()
                        .map(score -> told(score.token(), score.logProbability(), score.top()))
                        .toList()));
            }
        }

        @Override
        public void state(SamplingState next) {
            state = next;
        }

        @Override
        public boolean token(int token, float logProbability, List<TokenLogprob> top) {
            if (over) {
                return true;
            }
            atEndToken |= request.endTokens().further().contains(token) || finishing.contains(request.id());
            if (atEndToken) {
                return true;
            }
            if (inJournal) {
                desk.write(new Frame.JournalToken(request.id(), token, logProbability, top, state));
            }
            return say(token, logProbability, top);
        }

        boolean say(int token, float logProbability, List<TokenLogprob> top) {
            clock.token();
            tokens++;
            tell(new Local.GenerationNews.Piece(
                    decoder.next(token), request.chances() ? told(token, logProbability, top) : List.of()));
            return decoder.stopText() != null;
        }

        /** The token itself, then the likeliest ones. */
        private List<Local.TokenChance> told(int token, float logProbability, List<TokenLogprob> top) {
            var chances = new ArrayList<Local.TokenChance>();
            chances.add(new Local.TokenChance(token, tokenizer.bytes(token, true), logProbability));
            top.forEach(other -> chances.add(
                    new Local.TokenChance(other.token(), tokenizer.bytes(other.token(), true), other.logprob())));
            return chances;
        }

        @Override
        public void moved(Pipeline now, boolean isExact) {
            pipeline = now;
            exact &= isExact;
            recoveries++;
        }

        @Override
        public void helpedInexactly() {
            exact = false;
        }

        @Override
        public void finished(Frame.StopReason reason) {
            if (over) {
                return;
            }
            // If this throws, the answer is still open for its failure.
            List<ReplyEvent> rest = decoder.end(reason == Frame.StopReason.EOS);
            end();
            if (inJournal) {
                desk.end(request.id(), reason);
            }
            boolean stopped = decoder.stopText() != null || reason == Frame.StopReason.EOS || atEndToken;
            tell(new Local.GenerationNews.Ended(
                    rest,
                    stopped,
                    decoder.stopText(),
                    tokens,
                    cachedTokens,
                    clock.firstMicros(),
                    clock.totalMicros(),
                    pipeline.runs(),
                    recoveries,
                    exact,
                    receipt));
        }

        @Override
        public void failed(ErrorCode code, String message) {
            if (end()) {
                broken = true;
                if (inJournal) {
                    desk.forget(request.id());
                }
                failure = new Local.GenerationNews.Broken(code, message);
                bus.tell(Addresses.generation(request.id()), failure);
            }
        }

        /** Nothing more of it is told, not even what is only waiting to be. */
        void giveUp(String message) {
            over = true;
            broken = true;
            desk.forget(request.id());
            bus.tell(Addresses.generation(request.id()), new Local.GenerationNews.Broken(ErrorCode.LOST, message));
        }

        private boolean end() {
            boolean isFirst = !over;
            if (isFirst && held != null) {
                awaitingPictures.remove(request.id());
                held.release().run();
            }
            over = true;
            byId.remove(request.id());
            finishing.remove(request.id());
            if (inJournal) {
                desk.whenHeard(() -> journalled.remove(request.id(), this));
            }
            return isFirst;
        }

        /** A journalled token goes to the client once the standbys have it, unless the answer broke meanwhile. */
        private void tell(Local.GenerationNews news) {
            if (inJournal) {
                desk.whenHeard(() -> {
                    if (!broken) {
                        bus.tell(Addresses.generation(request.id()), news);
                    }
                });
            } else {
                bus.tell(Addresses.generation(request.id()), news);
            }
        }
    }
}
