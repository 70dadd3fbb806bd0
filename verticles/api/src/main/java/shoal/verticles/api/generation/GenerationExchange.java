package shoal.verticles.api.generation;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.IntFunction;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.TraceContext;
import shoal.core.lifecycle.ModelCard;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.serving.RequestFeature;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.KeepAliveTimer;
import shoal.verticles.api.http.RequestSpans;
import shoal.verticles.api.http.RequestWarnings;
import shoal.verticles.api.routing.DetachedClient;
import shoal.verticles.api.routing.JobFailoverDriver;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.api.routing.WaitingClient;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.node.ObjectNode;

/** One HTTP exchange, from the start of its generations to the last byte of the response. One event loop. */
final class GenerationExchange {
    /** What all runs share. */
    record Shared(Vertx vertx, ModelRouter models, ResumableStreams streams, ApiMetrics metrics, Duration keepAlive) {}

    /** The field of a journalled form that tells which name of the coordinator's weights was asked. */
    static final String MODEL_FILE = "model_file";

    private final Shared shared;
    private final String id;
    private final long createdSeconds;
    private final ModelCard model;
    private final GenerationRequest wanted;
    private final ResponseOptions form;
    private final boolean streamed;
    private final RequestWarnings warnings;

    /** Null for an answer that another machine began. */
    private final @Nullable WaitingClient requester;

    /** Null unless the requester is an HTTP client. */
    private final @Nullable RoutingContext request;

    private final StreamEventLog log;
    private final Promise<Void> started = Promise.promise();
    private final Promise<Void> done = Promise.promise();
    private final List<JobFailoverDriver> generations = new ArrayList<>();
    private final List<CompletionChoice> choices = new ArrayList<>();
    private final SignedReceiptWriter receipts;
    private final List<Runnable> earlyNews = new ArrayList<>();
    private IntFunction<JobMessage.Client> clients = _ -> {
        throw new IllegalStateException("it has not started");
    };
    private @Nullable ResponseWriter answer;
    private @Nullable KeepAliveTimer keepAlive;
    private int endedChoices;

    /** Why no answer can go on until a node joins; else empty. */
    private String waitingReason = "";

    /** What the stream was last told to wait for, while machines take over. */
    private @Nullable RequestStatus awaited;

    private boolean hasSent;
    private boolean over;

    GenerationExchange(
            Shared shared,
            String id,
            long createdSeconds,
            ModelCard model,
            TranslatedRequest translation,
            RequestWarnings warnings,
            @Nullable WaitingClient requester,
            @Nullable RoutingContext request) {
        this.requester = requester;
        this.shared = shared;
        this.id = id;
        this.createdSeconds = createdSeconds;
        this.model = model;
        this.warnings = warnings;
        this.request = request;
        wanted = translation.request();
        form = translation.form();
        streamed = wanted.stream();
        log = new StreamEventLog(
                form.framing(), requester instanceof DetachedClient absent ? absent : null, form.journal() != null);
        receipts = new SignedReceiptWriter(log::add);
        shared.metrics().begun();
    }

    /** Starts the generations in turn. The answer begins when all are accepted, so that a stream too gets a refusal's status code. */
    Future<Void> start(String user, boolean receipt, boolean unstored, @Nullable TraceContext trace) {
        if (request != null) {
            request.response().closeHandler(_ -> leave());
        } else if (requester != null) {
            requester.onEnd(_ -> leave());
        }
        String journal = journal(unstored, trace);
        clients = index -> new JobMessage.Client(generation(index), user, journal, streamed, receipt, unstored, trace);
        startNext();
        return started.future().onFailure(_ -> cancel());
    }

    private void startNext() {
        int index = choices.size();
        if (index == wanted.prompts().size()) {
            begin();
            started.tryComplete();
        } else {
            generations.add(shared.models()
                    .own(
                            requester,
                            model,
                            wanted.start(index, clients.apply(index)),
                            news -> heard(index, news),
                            this::awaits));
        }
    }

    /** What another machine needs to write the answer, in the same trace. Returns null for an answer that none will be asked for. */
    private @Nullable String journal(boolean unstored, @Nullable TraceContext trace) {
        if (form.journal() == null
                || wanted.prompts().size() > 1
                        && !RequestFeature.combine(RequestFeature.SEVERAL_CHOICES, RequestFeature.RESUMABLE)) {
            return null;
        }
        ObjectNode journal = form.journal()
                .deepCopy()
                .put("created", createdSeconds)
                .put(MODEL_FILE, model.file())
                .put("store", !unstored);
        return (trace == null ? journal : journal.put(TraceContext.HEADER, trace.traceparent())).toString();
    }

    private String generation(int index) {
        return index == 0 ? id : id + "-" + index;
    }

    private void begin() {
        var timer = new KeepAliveTimer(shared.vertx(), shared.keepAlive(), this::idle);
        keepAlive = timer;
        ResponseWriter begun = form.writer().apply(new ResponseWriter.Source(id, createdSeconds, choices, event -> {
            if (streamed) {
                timer.wrote();
                receipts.send(hasSent ? event : warnings.addTo(event));
                hasSent = true;
            }
        }));
        answer = begun;
        if (form.journal() != null) {
            shared.streams().keep(id, clients.apply(0).user(), log, this::cancel);
            if (requester != null) {
                requester.footprint().holdDuring(done.future()); // The answer may outlive its client.
            }
        }
        if (streamed && request != null) {
            log.hear(request.response(), -1);
        }
        begun.begin();
        if (!waitingReason.isEmpty()) {
            log.awaits(forNode(waitingReason));
        }
        earlyNews.forEach(Runnable::run);
        earlyNews.clear();
    }

    private void idle() {
        if (!waitingReason.isEmpty()) {
            return; // This wait may never end, so the client's own timeout decides.
        }
        if (streamed) {
            log.keepAlive();
            // The events of a resumable stream must get the same numbers on the machine that takes it over.
            if (request != null && form.journal() == null) {
                Objects.requireNonNull(answer).idle();
            }
        } else {
            JsonResponses.pad(Objects.requireNonNull(request));
        }
    }

    private void awaits(RequestStatus what) {
        if (!over
                && (waitingReason.isEmpty() || what.needsMachine())
                && !what.equals(awaited)
                && form.framing() != StreamFraming.JSON_LINES) {
            awaited = what;
            log.awaits(what);
        }
    }

    private static RequestStatus forNode(String reason) {
        return RequestStatus.of(RequestStatus.Kind.RECOVERING, "", List.of(), reason);
    }

    private void waits(String reason) {
        // Only a comment can say why an answer waits.
        if (!reason.isEmpty() && answer == null && (!streamed || form.framing() == StreamFraming.JSON_LINES)) {
            started.tryFail(ApiException.notReady(reason));
        } else if (!reason.isEmpty() && !reason.equals(waitingReason)) {
            log.awaits(forNode(reason));
        }
        waitingReason = reason;
    }

    private ApiException failure(int index, JobMessage refusal) {
        return shared.models().explain(asError(index, refusal), model);
    }

    private ApiException asError(int index, JobMessage refusal) {
        return switch (refusal) {
            case JobMessage.PromptTooLong overflow ->
                ApiException.tooLong(
                        wanted.prompts().get(index) instanceof JobMessage.Prompt.Chat ? "messages" : "prompt",
                        overflow,
                        wanted.truncation() != null);
            case JobMessage.BadRequest(String why) -> ApiException.refused(why);
            case JobMessage.OverQuota(String why) -> ApiException.overQuota(why);
            case JobMessage.GenerationEvent.Failed(ErrorCode code, String why) ->
                switch (code) {
                    case BUSY -> ApiException.busy(why);
                    case UNSUPPORTED -> ApiException.refused(why); // Clients would repeat a request after a 502.
                    case CANCELLED -> ApiException.cancelled(why);
                    case NOT_READY ->
                        ApiException.notReady(shared.models().clusterView().spell(why));
                    default ->
                        ApiException.of(
                                502,
                                "server_error",
                                shared.models().clusterView().spell(why));
                };
            default -> ApiException.of(502, "server_error", "the coordinator has answered another question");
        };
    }

    private void heard(int index, JobMessage news) {
        if (over) {
            return;
        }
        if (news instanceof JobMessage.Waiting waiting) {
            waits(shared.models().clusterView().spell(waiting.reason()));
        } else if (news instanceof JobMessage.GenerationAccepted accepted) {
            accepted.warnings().forEach(warnings::add);
            choices.add(new CompletionChoice(index, generation(index), accepted));
            startNext();
        } else if (index == choices.size()) {
            started.tryFail(failure(index, news));
        } else if (answer == null) {
            earlyNews.add(() -> heard(index, news));
        } else {
            write(answer, choices.get(index), news);
        }
    }

    private void write(ResponseWriter current, CompletionChoice choice, JobMessage news) {
        switch (news) {
            case JobMessage.GenerationEvent.PromptScored scores -> choice.scored(scores);
            case JobMessage.GenerationEvent.Token piece -> {
                if (!piece.logprobs().isEmpty()) {
                    current.weighed(piece.logprobs());
                }
                choice.add(piece, current);
                if (current.hasEnough()) {
                    generations.get(choice.index()).finish();
                }
            }
            case JobMessage.GenerationEvent.Ended ended -> {
                receipts.ended(choice.index(), ended.receipt(), endedChoices + 1 == choices.size());
                choice.end(ended, current);
                if (++endedChoices == choices.size()) {
                    finish(receipts.finish(current.finish()));
                }
            }
            default -> fail(current, failure(choice.index(), news));
        }
    }

    private void finish(ObjectNode whole) {
        end();
        shared.metrics().answered(200);
        if (streamed) {
            log.end();
            shared.streams().over(id);
        } else {
            JsonResponses.write(Objects.requireNonNull(request), 200, warnings.addTo(whole));
        }
    }

    private void fail(ResponseWriter current, ApiException failure) {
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
    private void leave() {
        if (form.journal() != null && answer != null && request != null) {
            shared.streams().left(id, request.response());
        } else if (!over) {
            cancel();
        }
    }

    private void cancel() {
        end();
        generations.forEach(JobFailoverDriver::cancel);
        started.tryComplete();
    }

    private void end() {
        if (!over) {
            over = true;
            done.complete();
            shared.metrics().over();
            if (keepAlive != null) {
                keepAlive.stop();
            }
        }
    }
}
