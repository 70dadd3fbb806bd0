package shoal.verticles.coordinator.requests;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.OptionalInt;
import java.util.concurrent.Callable;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.NodeId;
import shoal.codec.base.PictureSpan;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Progress;
import shoal.core.failover.Journal;
import shoal.core.models.ModelList;
import shoal.core.models.PromptProgress;
import shoal.core.scheduling.Scheduler;
import shoal.core.serving.Coordinator;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;
import shoal.core.serving.Users;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.LifecycleMessage;
import shoal.verticles.bus.ResponseTiming;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.audits.Audits;
import shoal.verticles.coordinator.images.ImageChat;
import shoal.verticles.coordinator.images.ImageInputPipeline;
import shoal.verticles.coordinator.model.EmbeddingPreprocessor;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.driver.FairWorkerQueue;
import shoal.verticles.environment.LogSettings;

/** Takes the jobs of the HTTP APIs: it turns conversations, images and texts to embed into requests of tokens. One event loop. */
public final class RequestPreprocessor {
    private static final Logger LOG = LoggerFactory.getLogger(LogSettings.REQUESTS);

    /** A prompt that is prefilled sooner needs no word. */
    private static final long WORD_MILLIS = 1500;

    /** So much text takes about a tenth of a second to tokenize. */
    private static final int LONG_PROMPT_CHARS = 1 << 19;

    private final Vertx vertx;
    private final Profile profile;
    private final CommandBus bus;
    private final CoordinatorDriver driver;
    private final EngineDriver engine;
    private final Audits audits;
    private final ImageInputPipeline pictures;
    private final ModelVariants variants;
    private final Supplier<String> waitingReason;

    /** By the ids of their jobs. */
    private final Map<String, Running> running = new HashMap<>();

    /** The jobs that generate, by their requests. One timer serves them all, since most of a crowd has no progress to tell. */
    private final Map<Long, Generating> generating = new HashMap<>();

    private long progressTimer;
    private final FairWorkerQueue tokenizing = new FairWorkerQueue(1);

    /** @param images null if it has none */
    private record Generating(String job, long sinceNanos, ImageInputPipeline.@Nullable Held images) {}

    /** @param response null for an embedding */
    private record Running(long request, @Nullable OutputProcessor response) {}

    public RequestPreprocessor(
            Vertx vertx,
            Profile profile,
            CommandBus bus,
            CoordinatorDriver driver,
            EngineDriver engine,
            Audits audits,
            ImageInputPipeline pictures,
            ModelPreset preset,
            Supplier<String> waitingReason) {
        this.vertx = vertx;
        this.profile = profile;
        this.bus = bus;
        this.driver = driver;
        this.engine = engine;
        this.audits = audits;
        this.pictures = pictures;
        variants = new ModelVariants(vertx, preset, profile.coordinator().chatTemplate() != null);
        this.waitingReason = waitingReason;
    }

    public void start() {
        bus.answerLocally(BusAddresses.START_GENERATION, job -> {
            bus.tell(BusAddresses.BUSY, new LifecycleMessage.Busy());
            return admit(
                    withPreset(job, variants.preset(job.variant())), List.of(), new ResponseTiming(System.nanoTime()));
        });
        bus.answerLocally(BusAddresses.EMBED, this::embed);
        bus.answerLocally(BusAddresses.TOKENIZE, this::tokenize);
        bus.answerLocally(BusAddresses.JOURNAL, wish -> {
            Journal.Answer answer = inJournal(wish.answer(), wish.user());
            return Future.succeededFuture(new JobMessage.InJournal(answer == null ? null : answer.begun()));
        });
        bus.listen(BusAddresses.FINISH_GENERATION, wish -> {
            if (running.get(wish.id()) instanceof Running(long _, OutputProcessor response) && response != null) {
                response.finish();
            }
        });
        bus.listen(BusAddresses.CANCEL_GENERATION, wish -> {
            if (running.remove(wish.id()) instanceof Running job) {
                if (wish.discards()) {
                    engine.discard(job.request());
                } else {
                    engine.cancel(job.request());
                }
            }
        });
    }

    /** Gives a job what it leaves to the model's preset. The journal has the result, so a successor applies nothing twice. */
    static JobMessage.StartGeneration withPreset(JobMessage.StartGeneration job, ModelPreset preset) {
        return job.prompt() instanceof JobMessage.Prompt.Journalled
                ? job
                : job.asking(
                        withPreset(job.prompt(), preset),
                        job.maxTokens() == 0 ? preset.maxTokens() : job.maxTokens(),
                        job.stop().isEmpty() ? preset.stop() : job.stop(),
                        job.truncation());
    }

    private static JobMessage.Prompt withPreset(JobMessage.Prompt prompt, ModelPreset preset) {
        return prompt instanceof JobMessage.Prompt.Chat chat ? chat.with(preset.complete(chat.messages())) : prompt;
    }

    private Future<JobMessage.Tokenized> tokenize(JobMessage.Tokenize wish) {
        JobMessage.Prompt prompt = withPreset(wish.prompt(), variants.preset(wish.variant()));
        return variants.model(driver.serving(), wish.variant())
                .compose(model -> ImageChat.hasImages(prompt)
                        ? pictures.read(model, wish.variant(), prompt, wish.user())
                                .map(chat -> model.tokenized(chat.prompt().tokens()))
                        : onWorker(
                                laneOf(wish.user(), prompt),
                                () -> model.tokenized(model.encode(prompt, wish.addSpecial(), wish.parseSpecial()))));
    }

    private Future<JobMessage.Admission> admit(
            JobMessage.StartGeneration job, List<JobMessage.Warning> warnings, ResponseTiming clock) {
        return variants.model(driver.serving(), job.variant())
                .compose(model -> ImageChat.hasImages(job.prompt())
                        ? pictures.read(model, job.variant(), job.prompt(), job.user())
                                .compose(chat -> admit(model, job, warnings, clock, chat))
                        : admit(model, job, warnings, clock, null));
    }

    private Future<JobMessage.Admission> admit(
            ServedModel model,
            JobMessage.StartGeneration job,
            List<JobMessage.Warning> warnings,
            ResponseTiming clock,
            @Nullable ImageChat chat) {
        // An answer that began with more memory goes on as far as the stages hold it, and then waits for others.
        int context = job.resumed() != null || job.prompt() instanceof JobMessage.Prompt.Journalled
                ? model.contextLength(profile.compute().contextLength())
                : driver.contextLength(profile);
        return onWorker(laneOf(job.user(), job.prompt()), () -> PreparedRequest.of(model, job, chat))
                .compose(prepared -> {
                    List<Integer> prompt = prepared.prompt();
                    JobMessage.Truncation truncation = job.truncation();
                    if (truncation != null
                            && !prepared.isResumed(job)
                            && prompt.size() > Math.min(context - 1, truncation.maxTokens())) {
                        return onWorker(
                                        laneOf(job.user(), job.prompt()),
                                        () -> TruncatedPrompt.of(job, truncation, prompt, chat, model, context))
                                .compose(rest -> admit(
                                        job.asking(rest.prompt(), job.maxTokens(), job.stop(), null),
                                        List.of(rest.warning()),
                                        clock));
                    }
                    if (prompt.size() >= context) {
                        LOG.info(
                                "a request for {}: {} prompt tokens are refused, since the context is {}",
                                model.name(),
                                prompt.size(),
                                context);
                        return Future.succeededFuture(new JobMessage.PromptTooLong(prompt.size(), context));
                    }
                    var accepted = new JobMessage.GenerationAccepted(
                            ModelList.nameOf(model.name(), variants.preset(job.variant())),
                            model.tokenized(prompt),
                            Stream.of(
                                            warnings,
                                            chat == null ? List.<JobMessage.Warning>of() : chat.warnings(),
                                            shortContext())
                                    .flatMap(List::stream)
                                    .toList());
                    int maxTokens = Math.min(
                            context - prompt.size(),
                            job.maxTokens() == 0 ? GenerationFrame.Generate.MAX_TOKENS : job.maxTokens());
                    return submit(job, prepared, maxTokens, chat, clock, accepted);
                });
    }

    /** All programs of a machine are one user, whose question must not wait behind that user's dozens of books. */
    private static String laneOf(String user, JobMessage.Prompt prompt) {
        return charsOf(prompt) < LONG_PROMPT_CHARS ? user : user + " long";
    }

    private static long charsOf(@Nullable Object value) {
        return switch (value) {
            case String text -> text.length();
            case JobMessage.Prompt.Text(String text) -> text.length();
            case JobMessage.Prompt.Chat chat ->
                charsOf(chat.messages()) + charsOf(chat.tools()) + charsOf(chat.responseSchema());
            case Map<?, ?> fields -> charsOf(fields.keySet()) + charsOf(fields.values());
            case Collection<?> values ->
                values.stream().mapToLong(RequestPreprocessor::charsOf).sum();
            case null, default -> 0;
        };
    }

    private <T> Future<T> onWorker(String lane, Callable<T> work) {
        return tokenizing.run(lane, () -> vertx.executeBlocking(work));
    }

    private List<JobMessage.Warning> shortContext() {
        String note = driver.shortContext(profile);
        return note.isEmpty() ? List.of() : List.of(new JobMessage.Warning("short_context", note));
    }

    private Future<JobMessage.Admission> submit(
            JobMessage.StartGeneration job,
            PreparedRequest prepared,
            int maxTokens,
            @Nullable ImageChat chat,
            ResponseTiming clock,
            JobMessage.Admission accepted) {
        var response = new OutputProcessor(
                driver,
                audits,
                prepared.decoder(),
                job.endTokens().further(),
                job.logprobs() ? OptionalInt.of(prepared.sampling().logprobs()) : OptionalInt.empty(),
                clock,
                news -> bus.tell(BusAddresses.generation(job.id()), news));
        Progress progress = prepared.progress(job);
        driver.knownModel().check(progress, maxTokens);
        response.skip(progress);
        if (job.prompt() instanceof JobMessage.Prompt.Journalled(JournalFrame.JournalBegun begun)
                && progress.tokens().isEmpty()) {
            Journal.Answer answer = inJournal(begun.id(), job.user());
            if (answer == null) {
                return Future.succeededFuture(new JobMessage.GenerationEvent.Failed(
                        ErrorCode.LOST, "the answer is kept no longer. Ask again."));
            }
            progress = Objects.requireNonNull(driver.state()).progressOf(answer, response::tell);
            if (answer.ended() instanceof JournalFrame.JournalEnded end) {
                response.accept(new RequestEvent.Finished(
                        end.reason(),
                        Objects.requireNonNull(driver.accepting()),
                        progress.provenance(),
                        progress.recoveries(),
                        null));
                return Future.succeededFuture(accepted);
            }
        }
        List<PictureSpan> images = chat == null ? List.of() : chat.prompt().spans();
        ImageInputPipeline.Held held = chat == null || images.isEmpty() ? null : pictures.hold(chat, job.user());
        if (held == null && !images.isEmpty()) {
            return Future.succeededFuture(new JobMessage.GenerationEvent.Failed(
                    ErrorCode.BUSY, "other requests' pictures fill the coordinator's memory. Ask again later"));
        }
        long id = response.request();
        running.put(job.id(), new Running(id, response));
        generating.put(id, new Generating(job.id(), System.nanoTime(), held));
        if (generating.size() == 1) {
            progressTimer = vertx.setPeriodic(WORD_MILLIS, _ -> tellProgress());
        }
        logMiss(job, prepared.prompt());
        engine.submit(
                prepared.request(id, job, response.limit(maxTokens), images, progress), prepared.origin(job), event -> {
                    response.accept(event);
                    if (event instanceof RequestEvent.End) {
                        if (generating.remove(id) != null && generating.isEmpty()) {
                            vertx.cancelTimer(progressTimer);
                        }
                        running.remove(job.id());
                        if (held != null) {
                            held.release().run();
                        }
                    }
                });
        Future<JobMessage.Admission> admission = response.accepted()
                .map(accepted)
                .otherwise(failure -> new JobMessage.GenerationEvent.Failed(
                        CommandException.codeOf(failure), String.valueOf(failure.getMessage())));
        if (held == null) {
            return admission;
        }
        held.rows()
                .onComplete((rows, failure) -> driver.feed(
                        failure == null
                                ? new EngineInput.ImagesEncoded(id, rows)
                                : new EngineInput.Abort(id, ErrorCode.LOST, String.valueOf(failure.getMessage()))));
        // It is accepted once its images are decoded, so that its client is kept alive while the projector runs.
        return held.decoded().compose(_ -> admission);
    }

    private void tellProgress() {
        for (Generating each : generating.values()) {
            if (each.images != null
                    && each.images.progress().get() instanceof ImageInputPipeline.Looking(NodeId node, int percent)) {
                bus.tell(
                        BusAddresses.generation(each.job),
                        new JobMessage.GenerationEvent.Prefilling(
                                "looking at a picture, " + percent + " %", percent, List.of(node.toShortHex()), true));
            }
        }
        if (driver.engine() instanceof Engine leading) {
            for (PromptProgress prompt : leading.prompts()) {
                if (generating.get(prompt.request()) instanceof Generating(String job, long sinceNanos, var _)
                        && System.nanoTime() - sinceNanos >= WORD_MILLIS * 1_000_000) {
                    bus.tell(BusAddresses.generation(job), new JobMessage.GenerationEvent.Prefilling(prompt));
                }
            }
        }
    }

    private void logMiss(JobMessage.StartGeneration job, List<Integer> prompt) {
        if (driver.engine() instanceof Engine leading
                && leading.divergence(job.user(), prompt) instanceof Scheduler.Divergence miss) {
            ServedModel model = driver.knownModel();
            vertx.executeBlocking(
                            () -> job.prompt() instanceof JobMessage.Prompt.Chat chat
                                    ? ", in or before message "
                                            + (1
                                                    + new ChatTruncationPoints(chat.messages())
                                                            .firstBeyond(
                                                                    model.text(prompt.subList(0, miss.position()))))
                                            + " of " + chat.messages().size()
                                    : "",
                            false)
                    .onSuccess(where -> LOG.info(
                            "a prompt of {} tokens differs from a cached one of {} at token {}{}",
                            prompt.size(),
                            miss.earlierTokens(),
                            miss.position(),
                            where));
        }
    }

    private Journal.@Nullable Answer inJournal(String id, String user) {
        Coordinator state = driver.state();
        Journal.Answer answer = state == null ? null : state.resumable(id);
        return answer != null && Users.mayRead(user, answer.begun().user()) ? answer : null;
    }

    private Future<JobMessage.EmbedOutcome> embed(JobMessage.Embed job) {
        ServedModel model = driver.serving();
        if (!waitingReason.get().isEmpty()) {
            return Future.succeededFuture(new JobMessage.GenerationEvent.Failed(ErrorCode.LOST, waitingReason.get()));
        }
        EmbeddingPreprocessor embedder = Objects.requireNonNull(model.embedder(), "the model does not embed");
        int width = embedder.pooling().width();
        if (job.dimensions() > width) {
            throw new CommandException(
                    "dimensions is " + job.dimensions() + ", allowed are 1.." + width + " with " + model.name());
        }
        int limit = driver.contextLength(profile);
        long id = EngineDriver.newId();
        running.put(job.id(), new Running(id, null));
        return onWorker(job.user(), () -> embedder.tokens(job, model, limit))
                .compose(tokenized -> {
                    List<int[]> texts = tokenized.texts();
                    Promise<JobMessage.EmbedOutcome> outcome = Promise.promise();
                    if (texts.getLast().length > limit) {
                        outcome.complete(new JobMessage.PromptTooLong(texts.getLast().length, limit));
                    } else if (!running.containsKey(job.id())) {
                        outcome.complete(new JobMessage.GenerationEvent.Failed(
                                ErrorCode.CANCELLED, ErrorCode.CANCELLED.sentence()));
                    } else {
                        engine.submit(Request.embedding(id, job.user(), texts), null, event -> {
                            if (event instanceof RequestEvent.Embedded(List<float[]> vectors)) {
                                outcome.complete(new JobMessage.Embedded(
                                        vectors,
                                        texts.stream()
                                                .mapToInt(text -> text.length)
                                                .sum(),
                                        tokenized.warnings()));
                            } else if (event instanceof RequestEvent.Failed(ErrorCode code, String message)) {
                                outcome.tryComplete(new JobMessage.GenerationEvent.Failed(code, message));
                            }
                        });
                    }
                    return outcome.future();
                })
                .andThen(_ -> running.remove(job.id()));
    }
}
