package shoal.verticles.coordinator.requests;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.List;
import java.util.OptionalInt;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.command.CommandException;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.reply.ReplyDecoder;
import shoal.codec.text.reply.ReplyEvent;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.StopReason;
import shoal.codec.wire.TokenLogprob;
import shoal.core.audit.Receipt;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Pipeline;
import shoal.core.serving.RequestEvent;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.ResponseTiming;
import shoal.verticles.coordinator.audits.Audits;
import shoal.verticles.coordinator.state.CoordinatorDriver;

/** Turns one request's tokens into its client's output: text, reasoning and tool calls. It ends the request at a stop text. One event loop. */
final class OutputProcessor implements Consumer<RequestEvent> {
    private final long request = EngineDriver.newId();
    private final CoordinatorDriver driver;
    private final Audits audits;
    private final ReplyDecoder decoder;
    private final Set<Integer> endTokens;
    private final OptionalInt alternatives;
    private final ResponseTiming clock;
    private final Consumer<JobMessage.GenerationEvent> client;
    private final Promise<Pipeline> accepted = Promise.promise();
    private int tokens;
    private int cachedTokens;
    private boolean finishes;
    private boolean hasEnough;

    /**
     * @param endTokens ids that end the answer and are not part of it
     * @param alternatives of how many other tokens the log probabilities are told; empty if not even the token's own is
     */
    OutputProcessor(
            CoordinatorDriver driver,
            Audits audits,
            ReplyDecoder decoder,
            Set<Integer> endTokens,
            OptionalInt alternatives,
            ResponseTiming clock,
            Consumer<JobMessage.GenerationEvent> client) {
        this.driver = driver;
        this.audits = audits;
        this.decoder = decoder;
        this.endTokens = endTokens;
        this.alternatives = alternatives;
        this.clock = clock;
        this.client = client;
    }

    /** The id that its request is to have. */
    long request() {
        return request;
    }

    /** Fails with a {@link CommandException} if the engine refuses the request; the client hears nothing then. */
    Future<Pipeline> accepted() {
        return accepted.future();
    }

    /** Reads the tokens that the client has already. */
    void skip(Progress progress) {
        progress.tokens().forEach(token -> decoder.next(token.id()));
        tokens = progress.tokens().size();
        hasEnough = decoder.stopText() != null;
    }

    /** The request's limit, which is the tokens so far if a stop text is among them. */
    int limit(int maxTokens) {
        return hasEnough ? tokens : Math.max(tokens, maxTokens);
    }

    /** Returns whether more tokens are wanted. */
    boolean tell(ChosenToken token, Provenance provenance) {
        clock.token();
        tokens++;
        client.accept(new JobMessage.GenerationEvent.Token(
                decoder.next(token.id()),
                alternatives.isPresent() ? logprobs(token.id(), token.logProbability(), token.top()) : List.of(),
                token,
                provenance,
                cachedTokens));
        hasEnough = decoder.stopText() != null;
        return !hasEnough;
    }

    /** The answer ends at its next token, as at a stop text. */
    void finish() {
        finishes = true;
    }

    @Override
    public void accept(RequestEvent event) {
        switch (event) {
            case RequestEvent.Accepted(Pipeline through) -> accepted.complete(through);
            case RequestEvent.Started() -> client.accept(JobMessage.GenerationEvent.Prefilling.BEGUN);
            case RequestEvent.PromptPrefilled prefilled -> {
                cachedTokens = prefilled.cached();
                if (!prefilled.scores().isEmpty()) {
                    client.accept(new JobMessage.GenerationEvent.PromptScored(prefilled.scores().stream()
                            .map(score -> logprobs(score.token(), score.logProbability(), score.top()))
                            .toList()));
                }
            }
            case RequestEvent.Token next
            when !hasEnough -> {
                if (finishes || endTokens.contains(next.token().id()) || !tell(next.token(), next.provenance())) {
                    hasEnough = true;
                    driver.feedNow(new EngineInput.Enough(request, next.index() + 1));
                }
            }
            case RequestEvent.Finished end -> {
                List<ReplyEvent> rest = decoder.end(end.reason() == StopReason.EOS && !hasEnough);
                Receipt receipt = end.receipt();
                if (receipt == null) {
                    client.accept(ended(end, rest, null));
                } else {
                    audits.sign(receipt)
                            .map(json -> ended(end, rest, json))
                            .otherwise(failure -> new JobMessage.GenerationEvent.Failed(
                                    ErrorCode.INTERNAL, "the receipt could not be made: " + failure.getMessage()))
                            .onSuccess(client::accept);
                }
            }
            case RequestEvent.Failed(ErrorCode code, String message) -> {
                if (!accepted.tryFail(new CommandException(code, message))) {
                    client.accept(new JobMessage.GenerationEvent.Failed(code, message));
                }
            }
            default -> {}
        }
    }

    /** The token itself, then the likeliest ones. */
    private List<JobMessage.Logprob> logprobs(int token, float logProbability, List<TokenLogprob> top) {
        Tokenizer tokenizer = driver.knownModel().tokenizer();
        return Stream.concat(
                        Stream.of(new TokenLogprob(token, logProbability)),
                        top.stream().limit(alternatives.orElse(0)))
                .map(each -> new JobMessage.Logprob(each.token(), tokenizer.bytes(each.token(), true), each.logprob()))
                .toList();
    }

    private JobMessage.GenerationEvent ended(
            RequestEvent.Finished end, List<ReplyEvent> rest, @Nullable String receipt) {
        return new JobMessage.GenerationEvent.Ended(
                rest,
                hasEnough || decoder.stopText() != null ? StopReason.STOP : end.reason(),
                decoder.stopText(),
                tokens,
                cachedTokens,
                clock.firstMicros(),
                clock.totalMicros(),
                end.through().hops().stream()
                        .map(hop -> new JobMessage.StageRun(
                                hop.node().id(), hop.shard().layers(), hop.kernels()))
                        .toList(),
                end.recoveries(),
                end.provenance().isOfOneProcess(),
                receipt);
    }
}
