package shoal.verticles.coordinator.requests;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Locale;
import java.util.Objects;
import java.util.OptionalInt;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.command.Command;
import shoal.codec.command.CommandException;
import shoal.codec.command.Result;
import shoal.codec.text.reply.ReplyDecoder;
import shoal.codec.text.reply.ReplyEvent;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.StreamKind;
import shoal.core.serving.Request;
import shoal.core.serving.RequestFeature;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.ResponseTiming;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.audits.Audits;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.peer.FrameStream;
import shoal.verticles.peer.PeerNetwork;
import tools.jackson.databind.json.JsonMapper;

/** Takes the requests whose prompt is a plain text: from programs by QUIC, and from machines as envelopes. One event loop. */
public record PlainPromptHandler(
        Vertx vertx,
        Profile profile,
        CommandBus bus,
        CoordinatorDriver driver,
        EngineDriver engine,
        Audits audits,
        Supplier<String> waitingReason) {
    /** The fair queue counts all requests by envelope as one user's. */
    private static final String BUS_USER = "bus";

    public void start(PeerNetwork endpoint) {
        Consumer<FrameStream> handler = stream -> stream.onFrame(new Exchange(stream)::take);
        if (bus.coordinator() == 0) {
            endpoint.onStream(StreamKind.GENERATE, handler);
        } else {
            endpoint.onStream(
                    StreamKind.GENERATE,
                    first -> first instanceof GenerationFrame.AskState(Hash256 model) && driver.isFor(model),
                    handler);
        }
        bus.answerLocally(BusAddresses.GENERATE, this::generate);
        bus.answerLocally(BusAddresses.DUTY, _ -> Future.succeededFuture(driver.onDuty()));
    }

    private Future<List<Integer>> tokenize(String prompt, int maxTokens, Sampling sampling, Progress progress) {
        ServedModel model = driver.serving();
        int context = progress.recoveries() > 0
                ? model.contextLength(profile.compute().contextLength())
                : driver.contextLength(profile);
        return vertx.executeBlocking(() -> {
            model.check(progress, maxTokens);
            return model.tokens(prompt, maxTokens, model.withBans(sampling), context);
        });
    }

    private OutputProcessor respond(
            List<String> stop, int logprobs, ResponseTiming clock, Consumer<JobMessage.GenerationEvent> client) {
        return new OutputProcessor(
                driver,
                audits,
                ReplyDecoder.verbatim(driver.knownModel().tokenizer(), stop),
                Set.of(),
                logprobs > 0 ? OptionalInt.of(logprobs) : OptionalInt.empty(),
                clock,
                client);
    }

    private static String text(List<ReplyEvent> events) {
        return events.stream().map(event -> ((ReplyEvent.Text) event).text()).collect(Collectors.joining());
    }

    /** GENERATE: the whole answer in one reply. */
    private Future<Result.Generated> generate(Command.Generate wish) {
        if (!waitingReason.get().isEmpty()) {
            throw new CommandException(waitingReason.get());
        }
        return tokenize(wish.prompt(), wish.maxTokens(), wish.sampling(), Progress.NONE)
                .compose(prompt -> {
                    Promise<Result.Generated> whole = Promise.promise();
                    var tokens = new ArrayList<Integer>();
                    var text = new StringBuilder();
                    OutputProcessor response = respond(List.of(), 0, new ResponseTiming(System.nanoTime()), news -> {
                        switch (news) {
                            case JobMessage.GenerationEvent.Token piece -> {
                                tokens.add(piece.token().id());
                                text.append(text(piece.events()));
                            }
                            case JobMessage.GenerationEvent.Ended end ->
                                whole.complete(new Result.Generated(
                                        prompt,
                                        tokens,
                                        text + text(end.events()),
                                        end.reason().name().toLowerCase(Locale.ROOT)));
                            case JobMessage.GenerationEvent.Failed(ErrorCode code, String message) ->
                                whole.tryFail(new CommandException(code, message));
                            case JobMessage.GenerationEvent.PromptScored _,
                                    JobMessage.GenerationEvent.Prefilling _ -> {}
                        }
                    });
                    engine.submit(
                            Request.generation(
                                    response.request(),
                                    BUS_USER,
                                    Request.Audience.WHOLE,
                                    Set.of(RequestFeature.DRAFTS),
                                    prompt,
                                    wish.maxTokens(),
                                    driver.serving().withBans(wish.sampling())),
                            GenerationTrace.Origin.PLAIN,
                            response);
                    return response.accepted().compose(_ -> whole.future());
                });
    }

    /** One stream of a program. */
    private final class Exchange {
        private final FrameStream stream;
        private final Set<RequestFeature> features = EnumSet.of(RequestFeature.DRAFTS);

        /** Null for a client that does not know {@link GenerationFrame.Resume}. */
        private @Nullable Progress progress;

        private GenerationFrame.@Nullable TokenContext context;

        Exchange(FrameStream stream) {
            this.stream = stream;
        }

        void take(Frame frame) {
            try {
                switch (frame) {
                    case GenerationFrame.WantReceipt() -> features.add(RequestFeature.RECEIPT);
                    case GenerationFrame.Resume(Progress had) -> progress = had;
                    case GenerationFrame.Generate wish -> generate(wish);
                    case GenerationFrame.AskState _ -> reply(driver.onDuty());
                    case GenerationFrame.AskWaiting() ->
                        reply(new GenerationFrame.Waiting(
                                Bounds.abridge(waitingReason.get(), Frame.MAX_TEXT_BYTES / 3)));
                    case GenerationFrame.AskSampling() ->
                        reply(new GenerationFrame.SamplingDefaults(
                                driver.serving().recommended()));
                    case GenerationFrame.AskPlan(int sequences) ->
                        bus.ask(
                                        BusAddresses.PLAN,
                                        new StatusMessage.AskPlan(
                                                sequences == GenerationFrame.AskPlan.AS_CONFIGURED ? null : sequences))
                                .map(told -> new GenerationFrame.Plan(
                                        JsonMapper.shared().writeValueAsString(told.report())))
                                .onSuccess(this::reply)
                                .onFailure(failure -> refuse(ErrorCode.NOT_READY, failure));
                    default ->
                        stream.refuse(
                                ErrorCode.UNSUPPORTED,
                                "a coordinator takes requests and questions here, not " + frame.type());
                }
            } catch (CommandException notReady) {
                refuse(notReady.code(), notReady);
            }
        }

        private void reply(Frame last) {
            stream.send(last).onSuccess(_ -> stream.end());
        }

        private void refuse(ErrorCode code, Throwable failure) {
            stream.refuse(code, String.valueOf(failure.getMessage()));
        }

        private void generate(GenerationFrame.Generate wish) {
            var clock = new ResponseTiming(System.nanoTime());
            Progress had = Objects.requireNonNullElse(progress, Progress.NONE);
            tokenize(wish.prompt(), wish.maxTokens(), wish.sampling(), had)
                    .onFailure(failure -> refuse(ErrorCode.CONTEXT, failure))
                    .onSuccess(prompt -> {
                        OutputProcessor response =
                                respond(wish.stop(), wish.sampling().logprobs(), clock, this::tell);
                        response.skip(had);
                        engine.submit(
                                new Request(
                                        response.request(),
                                        stream.peer().id().toHex(),
                                        Request.Audience.STREAM,
                                        features,
                                        prompt,
                                        response.limit(wish.maxTokens()),
                                        driver.serving().withBans(wish.sampling()),
                                        List.of(),
                                        had,
                                        null,
                                        List.of()),
                                GenerationTrace.Origin.PLAIN,
                                response);
                        stream.onClose(() -> engine.cancel(response.request()));
                        response.accepted()
                                .onSuccess(through ->
                                        stream.send(new GenerationFrame.GenerationStarted(prompt, through.entries())))
                                .onFailure(failure -> refuse(CommandException.codeOf(failure), failure));
                    });
        }

        private void tell(JobMessage.GenerationEvent news) {
            switch (news) {
                case JobMessage.GenerationEvent.Token piece -> {
                    ChosenToken token = piece.token();
                    var now = new GenerationFrame.TokenContext(piece.provenance(), token.state());
                    if (progress != null && !now.equals(context)) {
                        context = now;
                        stream.send(now);
                    }
                    List<ByteBuffer> bytes = piece.logprobs().stream()
                            .limit(token.top().isEmpty() ? 0 : Long.MAX_VALUE)
                            .map(each -> ByteBuffer.wrap(
                                    each.bytes(),
                                    0,
                                    Math.min(each.bytes().length, GenerationFrame.GeneratedToken.MAX_TOKEN_BYTES)))
                            .toList();
                    stream.send(new GenerationFrame.GeneratedToken(
                            token.id(), text(piece.events()), token.logProbability(), token.top(), bytes));
                }
                case JobMessage.GenerationEvent.Ended end -> {
                    if (end.receipt() instanceof String receipt) {
                        stream.send(new GenerationFrame.Receipt(receipt));
                    }
                    reply(new GenerationFrame.GenerationDone(
                            end.reason(), text(end.events()), end.firstTokenMicros(), end.totalMicros(), end.exact()));
                }
                case JobMessage.GenerationEvent.Failed(ErrorCode code, String message) -> stream.refuse(code, message);
                case JobMessage.GenerationEvent.PromptScored _, JobMessage.GenerationEvent.Prefilling _ -> {}
            }
        }
    }
}
