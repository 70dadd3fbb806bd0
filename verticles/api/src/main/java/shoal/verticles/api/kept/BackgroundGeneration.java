package shoal.verticles.api.kept;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.reply.ReplyEvent;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Progress;
import shoal.core.kept.AnswerCopyInput;
import shoal.core.kept.AnswerTranscript;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.people.Person;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.ErrorFormat;
import shoal.verticles.api.http.FailureHandler;
import shoal.verticles.api.http.HttpResourceBudget;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.openai.OpenAiRoutes;
import shoal.verticles.api.routing.DetachedClient;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.trace.Span;
import shoal.verticles.trace.Tracer;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.util.RawValue;

/**
 * Generates a kept answer in its client's place. The answer is checked, queued, counted and routed like any other, and keeps its model
 * loaded. One event loop.
 */
final class BackgroundGeneration {
    /** A swarm that has just lost a machine refuses for a while. */
    private static final int MOST_RETRIES = 15;

    private static final long RETRY_MILLIS = 2000;

    /** The limit lies in the question, so that a successor has it too. */
    private static final String MOST_REPEATS = "/metadata/shoal_max_repeats";

    private static final String LOOPED = "repetition";
    private static final List<String> SERVER_FAULTS = List.of("server_error", "service_unavailable");

    /** What all writers share. @param persons finds a user's person, if there is one */
    record Shared(
            Vertx vertx,
            JsonBodyParser bodies,
            HttpResourceBudget budget,
            OpenAiRoutes completions,
            ApiMetrics metrics,
            Tracer tracer,
            Function<String, Optional<Person>> persons) {}

    private final Shared shared;
    private final KeptAnswer answer;
    private final AnswerTranscript transcript;
    private final boolean isTakeover;
    private final Future<?> copied;
    private final Consumer<AnswerCopyInput> replica;
    private @Nullable Generation generation;
    private long retryTimer = -1;
    private int retries;

    /** @param copied as {@link DetachedClient#copied} */
    BackgroundGeneration(
            Shared shared, KeptAnswer answer, boolean isTakeover, Future<?> copied, Consumer<AnswerCopyInput> replica) {
        this.shared = shared;
        this.answer = answer;
        this.isTakeover = isTakeover;
        this.copied = copied;
        this.replica = replica;
        transcript = answer.replica.transcript();
    }

    void start() {
        if (transcript.canGoOn()) {
            Span span = shared.tracer.begin(
                    "POST " + transcript.question().path(), Tracer.Kind.SERVER, null, System.nanoTime());
            generation = new Generation(span);
            generation.start();
        } else {
            finish(ErrorFormat.OPENAI.write(lost()));
        }
    }

    void cancel() {
        shared.vertx.cancelTimer(retryTimer);
        if (generation != null) {
            generation.close(null);
        }
    }

    private static ApiException lost() {
        return ApiException.of(502, "server_error", "the machine that wrote this answer has stopped");
    }

    private void finish(ObjectNode event) {
        if (!transcript.warnings().isEmpty()) {
            event.putRawValue("warnings", new RawValue(transcript.warnings()));
        }
        // A cancelled answer counts as whole, so that it wins over a copy that another machine has gone on with.
        boolean isWhole = !event.has("error") || codeOf(event).equals(ApiException.CANCELLED);
        replica.accept(new AnswerCopyInput.Ended(new AnswerTranscript.End(event.toString(), isWhole)));
    }

    private static String codeOf(JsonNode event) {
        return event.at("/error/code").asString("");
    }

    private static AnswerTranscript.Growth growth(Progress tokens, List<ReplyEvent> events) {
        var thought = new StringBuilder();
        var content = new StringBuilder();
        for (ReplyEvent event : events) {
            if (event instanceof ReplyEvent.Text(String text)) {
                content.append(text);
            } else if (event instanceof ReplyEvent.Thought(String text)) {
                thought.append(text);
            }
        }
        return new AnswerTranscript.Growth(List.of(), tokens, thought.toString(), content.toString(), "");
    }

    /** One attempt at the rest of the answer. */
    private final class Generation extends DetachedClient {
        private final Span span;
        private final ObjectNode last = JsonResponses.object();
        private List<RepetitionDetector> detectors = List.of();

        /** The text that the model's last token has released. It is added with the end, since a successor would release it again. */
        private List<ReplyEvent> rest = List.of();

        /** False if the whole request was handed on, so that only its text comes back. */
        private boolean hearsTokens;

        Generation(Span span) {
            super(
                    answer.user,
                    shared.persons.apply(answer.user).orElse(null),
                    transcript.question().path(),
                    span.context(),
                    shared.budget.open(answer.user));
            this.span = span;
        }

        void start() {
            onEnd(failure -> endSpan(failure.orElse(null) instanceof ApiException refusal ? refusal.status() : 200));
            ByteBuffer question = transcript.question().body();
            Future.succeededFuture()
                    .compose(_ -> {
                        footprint().add(question.remaining(), "its body");
                        return shared.bodies.read(footprint(), Buffer.buffer(Frame.copy(question)));
                    })
                    .compose(body -> {
                        int most = body.at(MOST_REPEATS).asInt(0);
                        if (most > 0) {
                            detectors = List.of(
                                    new RepetitionDetector(transcript.thought(), most),
                                    new RepetitionDetector(transcript.content(), most));
                        }
                        return shared.completions.complete(this, body);
                    })
                    .onFailure(this::fail);
        }

        /** @param status that an HTTP client would have got, which is 200 for a stream that breaks */
        private void endSpan(int status) {
            span.set("http.route", route()).set("http.response.status_code", status);
            if (status >= 500) {
                span.fail(String.valueOf(status));
            } else if (SERVER_FAULTS.contains(codeOf(last))) {
                span.fail(codeOf(last));
            }
            span.end();
        }

        @Override
        public boolean isTakenOver() {
            return isTakeover;
        }

        @Override
        public JobMessage.@Nullable Resumed resumed() {
            return transcript.mark().tokens() == 0
                    ? null
                    : new JobMessage.Resumed(transcript.prompt(), transcript.progress());
        }

        @Override
        public Future<?> copied() {
            return copied;
        }

        @Override
        public void hear(JobMessage news) {
            hearsTokens = true;
            switch (news) {
                case JobMessage.GenerationAccepted accepted ->
                    write(new AnswerTranscript.Growth(accepted.prompt().ids(), Progress.NONE, "", "", ""));
                case JobMessage.GenerationEvent.Token piece ->
                    write(growth(new Progress(List.of(piece.token()), piece.provenance(), 0), piece.events()));
                case JobMessage.GenerationEvent.Ended end -> rest = end.events();
                default -> {}
            }
        }

        private void write(AnswerTranscript.Growth growth) {
            if (!isOver()) {
                replica.accept(new AnswerCopyInput.Wrote(growth));
                if (detectors.stream().anyMatch(RepetitionDetector::loops)) {
                    setReason(LOOPED);
                    finish(last);
                }
            }
        }

        private void setReason(String reason) {
            last.putArray("choices").addObject().put("finish_reason", reason);
        }

        @Override
        public void awaits(RequestStatus state) {
            if (!isOver()) {
                answer.awaits(state);
            }
        }

        @Override
        public void event(JsonNode event) {
            JsonNode choice = event.at("/choices/0");
            if (event.has("warnings") && transcript.warnings().isEmpty()) {
                write(new AnswerTranscript.Growth(
                        List.of(), Progress.NONE, "", "", event.get("warnings").toString()));
            }
            Stream.of("error", "shoal", "usage")
                    .filter(event::hasNonNull)
                    .forEach(field -> last.set(field, event.get(field)));
            if (choice.hasNonNull("finish_reason")) {
                String finish = choice.get("finish_reason").asString();
                boolean looped =
                        finish.equals("length") && detectors.stream().anyMatch(RepetitionDetector::wasCutOffInLoop);
                setReason(looped ? LOOPED : finish);
            }
            if (hearsTokens || choice.isMissingNode() || isOver()) {
                return;
            }
            if (resumed() != null) {
                finish(ErrorFormat.OPENAI.write(lost())); // The other machine has begun the answer anew.
            } else {
                write(AnswerTranscript.Growth.ofText(
                        choice.at("/delta/reasoning_content").asString(""),
                        choice.at("/delta/content").asString(choice.path("text").asString(""))));
            }
        }

        @Override
        public void fail(Throwable failure) {
            ApiException why = FailureHandler.explain(failure);
            shared.metrics.answered(why.status());
            event(ErrorFormat.OPENAI.write(why));
            end(why);
        }

        @Override
        public void end() {
            end(null);
        }

        private void end(@Nullable ApiException refusal) {
            if (isOver()) {
                return;
            }
            close(refusal);
            if (last.has("choices")) {
                replica.accept(new AnswerCopyInput.Wrote(growth(Progress.NONE, rest)));
                finish(last);
            } else if (isTakeover
                    && (codeOf(last).isEmpty()
                            || SERVER_FAULTS.contains(codeOf(last))
                            || codeOf(last).equals(ApiException.BUSY))
                    && ++retries <= MOST_RETRIES) {
                retryTimer = shared.vertx.setTimer(RETRY_MILLIS, _ -> BackgroundGeneration.this.start());
            } else {
                finish(last.has("error") ? last : ErrorFormat.OPENAI.write(lost()));
            }
        }
    }
}
