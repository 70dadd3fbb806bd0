package shoal.verticles.api.generation;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.eventbus.MessageConsumer;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.TraceContext;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.KeepAlive;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.http.RequestSpans;
import shoal.verticles.api.http.Warnings;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import tools.jackson.databind.node.ObjectNode;

/** One request, from the start of its generations to the last byte of the answer. One event loop. */
final class Run {
    /** What all runs share. */
    record Shared(Vertx vertx, CommandBus bus, KeptStreams streams, ApiMetrics metrics, Duration keepAlive) {}

    private final Shared shared;
    private final String id;
    private final long createdSeconds;
    private final AnswerForm form;
    private final boolean streamed;
    private final Warnings warnings;
    /** Null for an answer that another coordinator began. */
    private final @Nullable RoutingContext request;

    private final EventLog log;
    private final List<Choice> choices = new ArrayList<>();
    private final AnswerReceipts receipts;
    private final List<MessageConsumer<?>> consumers = new ArrayList<>();
    private final List<Runnable> earlyNews = new ArrayList<>();
    private @Nullable Answer answer;
    private @Nullable KeepAlive keepAlive;
    private int endedChoices;
    private boolean wantsReceipts;
    private boolean lacksNodes;
    private boolean hasSent;
    private boolean over;

    Run(
            Shared shared,
            String id,
            long createdSeconds,
            AnswerForm form,
            boolean streamed,
            Warnings warnings,
            @Nullable RoutingContext request) {
        this.shared = shared;
        this.id = id;
        this.createdSeconds = createdSeconds;
        this.form = form;
        this.streamed = streamed;
        this.warnings = warnings;
        this.request = request;
        log = new EventLog(form.framing());
        receipts = new AnswerReceipts(log::add);
        consumers.add(shared.bus().listen(Addresses.WAITING, news -> waits(news.reason())));
        shared.metrics().begun();
    }

    /** Starts the generations in turn. The answer begins when all are accepted, so that a stream too gets a refusal's status code. */
    Future<Void> start(GenerationRequest wanted, String user, boolean receipt) {
        wantsReceipts = receipt;
        Promise<Void> started = Promise.promise();
        startNext(wanted, user, started);
        return started.future().onFailure(_ -> cancel());
    }

    private void startNext(GenerationRequest wanted, String user, Promise<Void> started) {
        int index = choices.size();
        if (over || index == wanted.prompts().size()) {
            if (over) {
                cancel();
            } else {
                begin();
            }
            started.complete();
            return;
        }
        TraceContext trace = request == null ? null : RequestSpans.context(request);
        // The order in which several choices interleave cannot be replayed.
        String journal = wanted.prompts().size() > 1 ? null : journal(trace);
        listen(index);
        shared.bus()
                .ask(
                        Addresses.START_GENERATION,
                        wanted.start(index, generation(index), user, journal, wantsReceipts, trace))
                .onFailure(started::fail)
                .onSuccess(reply -> {
                    switch (reply) {
                        case Local.GenerationNews.Broken refusal -> started.fail(failure(refusal));
                        case Local.PromptTooLong overflow ->
                            started.fail(ApiException.tooLong(
                                    wanted.prompts().get(index) instanceof Local.Prompt.Chat ? "messages" : "prompt",
                                    overflow,
                                    wanted.truncation() != null));
                        case Local.GenerationAccepted accepted -> {
                            accepted(accepted);
                            startNext(wanted, user, started);
                        }
                    }
                });
    }

    /** What a standby needs to resume the answer, in the same trace. Returns null for an answer that cannot be resumed. */
    private @Nullable String journal(@Nullable TraceContext trace) {
        if (form.journal() == null) {
            return null;
        }
        ObjectNode journal = form.journal().deepCopy().put("created", createdSeconds);
        return (trace == null ? journal : journal.put(TraceContext.HEADER, trace.traceparent())).toString();
    }

    void inherit(Local.GenerationAccepted accepted) {
        listen(0);
        accepted(accepted);
        begin();
    }

    private String generation(int index) {
        return index == 0 ? id : id + "-" + index;
    }

    private void listen(int index) {
        consumers.add(shared.bus().listen(Addresses.generation(generation(index)), news -> heard(index, news)));
    }

    private void accepted(Local.GenerationAccepted accepted) {
        accepted.warnings().forEach(warnings::add);
        shared.metrics().prompt(accepted.promptTokens());
        choices.add(new Choice(choices.size(), generation(choices.size()), accepted));
    }

    private void begin() {
        var timer = new KeepAlive(shared.vertx(), shared.keepAlive(), this::idle);
        keepAlive = timer;
        Answer begun = form.writer().apply(new Answer.Source(id, createdSeconds, choices, event -> {
            if (streamed) {
                timer.wrote();
                receipts.send(hasSent ? event : warnings.addTo(event));
                hasSent = true;
            }
        }));
        answer = begun;
        if (form.journal() != null) {
            shared.streams().keep(id, log, this::cancel);
        }
        if (streamed && request != null) {
            log.hear(request.response(), -1);
        }
        begun.begin();
        earlyNews.forEach(Runnable::run);
        earlyNews.clear();
    }

    private void idle() {
        if (lacksNodes) {
            return; // This wait may never end, so the client's own timeout decides.
        }
        if (streamed) {
            log.comment("keep-alive");
            Objects.requireNonNull(answer).idle();
        } else {
            Replies.pad(Objects.requireNonNull(request));
        }
    }

    void waits(String reason) {
        lacksNodes = !reason.isEmpty();
        if (lacksNodes) {
            log.comment(reason);
        }
    }

    private static ApiException failure(Local.GenerationNews.Broken broken) {
        return switch (broken.code()) {
            case BUSY -> ApiException.of(429, "rate_limit_exceeded", broken.message());
            case UNSUPPORTED -> ApiException.refused(broken.message()); // Clients would repeat a request after a 502.
            default -> ApiException.of(502, "server_error", broken.message());
        };
    }

    private void heard(int index, Local.GenerationNews news) {
        Answer current = answer;
        if (over) {
            return;
        }
        if (current == null) {
            earlyNews.add(() -> heard(index, news));
            return;
        }
        Choice choice = choices.get(index);
        switch (news) {
            case Local.GenerationNews.PromptScored scores -> choice.scored(scores);
            case Local.GenerationNews.Piece piece -> {
                shared.metrics().token();
                if (!piece.chances().isEmpty()) {
                    current.weighed(piece.chances());
                }
                choice.add(piece, current);
                if (current.hasEnough()) {
                    shared.bus().tell(Addresses.FINISH_GENERATION, new Local.FinishGeneration(generation(index)));
                }
            }
            case Local.GenerationNews.Ended ended -> {
                shared.metrics().generated(ended.tokens(), ended.firstTokenMicros(), ended.totalMicros());
                receipts.ended(index, ended.receipt(), endedChoices + 1 == choices.size());
                choice.end(ended, current);
                if (++endedChoices == choices.size()) {
                    finish(receipts.finish(current.finish()));
                }
            }
            case Local.GenerationNews.Broken broken -> fail(current, failure(broken));
        }
    }

    private void finish(ObjectNode whole) {
        end();
        shared.metrics().answered(200);
        if (streamed) {
            log.end();
            shared.streams().over(id);
        } else {
            Replies.write(Objects.requireNonNull(request), 200, warnings.addTo(whole));
        }
    }

    private void fail(Answer current, ApiException failure) {
        cancel();
        if (request != null && failure.status() >= 500) {
            RequestSpans.of(request).fail(String.valueOf(failure.status())); // A stream has sent status 200 already.
        }
        if (streamed) {
            log.fail(current.broken(failure));
            shared.streams().forget(id);
            shared.metrics().answered(failure.status());
        } else {
            Objects.requireNonNull(request).fail(failure);
        }
    }

    /** The client is gone, which cancels the answer unless it is resumable. */
    void leave() {
        if (form.journal() != null && answer != null && request != null) {
            shared.streams().left(id, request.response());
        } else if (!over) {
            cancel();
        }
    }

    private void cancel() {
        end();
        choices.forEach(choice ->
                shared.bus().tell(Addresses.CANCEL_GENERATION, new Local.CancelGeneration(generation(choice.index()))));
    }

    private void end() {
        if (!over) {
            over = true;
            shared.metrics().over();
            consumers.forEach(MessageConsumer::unregister);
            if (keepAlive != null) {
                keepAlive.stop();
            }
        }
    }
}
