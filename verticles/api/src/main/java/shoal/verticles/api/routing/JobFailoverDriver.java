package shoal.verticles.api.routing;

import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Progress;
import shoal.core.lifecycle.ModelCard;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.serving.AnswerOwner;
import shoal.core.serving.AnswerOwner.Effect;
import shoal.core.serving.AnswerOwner.Input;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.requests.InFlightRequest;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.ResponseTiming;
import shoal.verticles.driver.StateMachineDriver;

/** Drives an {@link AnswerOwner}, which keeps one job of this machine's client going at whichever coordinator leads. One event loop. */
public final class JobFailoverDriver {
    /** A coordinator takes seconds to start, so the cluster state need not be read at each question. */
    private static final long DISCOVERY_PAUSE_NANOS = 1_000_000_000;

    /** A pause that is shorter needs no explanation, and a longer one needs none more often. */
    private static final long WORD_NANOS = Duration.ofSeconds(2).toNanos();

    private final CoordinatorProxyClient proxy;
    private final LocalJobSubmitter own;
    private final ModelCard model;
    private final JobMessage.Job job;
    private final TokenQuotaMeter.Tab tab;
    private final @Nullable RequestFootprint footprint;
    private final InFlightRequest.Job listed;
    private final Consumer<JobMessage> client;
    private final Consumer<RequestStatus> awaited;
    private final ResponseTiming clock = new ResponseTiming(System.nanoTime());
    private final AnswerOwner<JobMessage> owner;

    /** Null unless another machine has begun the answer. */
    private final JobMessage.@Nullable Resumed inherited;

    private final StateMachineDriver<Input<JobMessage>, Effect<JobMessage>> driver;
    private @Nullable JobAttempt attempt;
    private JobMessage.@Nullable GenerationAccepted accepted;
    private long discoveryNanos = System.nanoTime();
    private boolean hasBegun;
    private boolean hasMoved;
    private boolean cancelled;
    private boolean hasEnded;
    private boolean isCutShort;
    private int tokens;
    private long spokeNanos = System.nanoTime();

    /** @param client gets the first admission, then the news, each token once; at any time, why the swarm waits */
    JobFailoverDriver(
            CoordinatorProxyClient proxy,
            LocalJobSubmitter own,
            ModelCard model,
            JobMessage.Job job,
            TokenQuotaMeter.Tab tab,
            @Nullable RequestFootprint footprint,
            InFlightRequest request,
            Consumer<JobMessage> client,
            Consumer<RequestStatus> awaited) {
        this.awaited = awaited;
        this.proxy = proxy;
        this.own = own;
        this.model = model;
        this.job = job;
        this.tab = tab;
        this.footprint = footprint;
        inherited = job instanceof JobMessage.StartGeneration text ? text.resumed() : null;
        owner = new AnswerOwner<>(inherited == null ? Progress.NONE : inherited.progress());
        if (inherited != null) {
            hasBegun = true;
        }
        this.client = ((Consumer<JobMessage>) tab::hear).andThen(client);
        driver = new StateMachineDriver<>(proxy.vertx(), owner, new Input.Tick<>(), this::carryOut, (_, _) -> {
            cancel();
            client.accept(
                    new JobMessage.GenerationEvent.Failed(ErrorCode.INTERNAL, "this machine failed; its log says why"));
        });
        listed = request.add(job, this::withdraw);
    }

    void begin(NodeId coordinator) {
        // The client hears nothing before it has this object.
        proxy.vertx().runOnContext(_ -> {
            if (!refuseIfOverQuota()) {
                driver.feed(new Input.Begin<>(coordinator));
            }
        });
        // A booking comes in the middle of some job's news, which must be delivered first.
        tab.onLimit(() -> proxy.vertx().runOnContext(_ -> endAtLimit()));
        carryOut(new Effect.Discover<>());
    }

    /** As {@link JobMessage.FinishGeneration}. */
    public void finish() {
        if (attempt != null) {
            attempt.finish();
        }
    }

    public void cancel() {
        cancelled = true;
        tab.close();
        listed.close();
        driver.stop();
        if (attempt != null) {
            attempt.stop();
        }
    }

    /** Ends a job that waits in vain. */
    void refuse(String why) {
        refuse(ErrorCode.NOT_READY, why);
    }

    private void withdraw(ApiException why) {
        if (attempt != null
                && accepted != null
                && job instanceof JobMessage.StartGeneration text
                && text.client().form() != null) {
            attempt.discard();
        }
        refuse(
                why.code().equals(ApiException.CANCELLED) ? ErrorCode.CANCELLED : ErrorCode.NOT_READY,
                String.valueOf(why.getMessage()));
    }

    private void refuse(ErrorCode code, String why) {
        if (!cancelled && !hasEnded) {
            client.accept(new JobMessage.GenerationEvent.Failed(code, why));
            cancel();
        }
    }

    /** Withdraws a job that has delivered nothing, if its person's tokens are used up. */
    private boolean refuseIfOverQuota() {
        if (hasBegun || cancelled || hasEnded || !(tab.refusal() instanceof String why)) {
            return false;
        }
        client.accept(new JobMessage.OverQuota(why));
        cancel();
        return true;
    }

    private void endAtLimit() {
        if (!refuseIfOverQuota() && hasBegun && !cancelled && !hasEnded && !isCutShort && !tab.isOldest()) {
            isCutShort = true;
            finish();
        }
    }

    private void carryOut(Effect<JobMessage> effect) {
        switch (effect) {
            case Effect.Start<JobMessage> wish -> start(wish);
            case Effect.Stop<JobMessage> _ -> Objects.requireNonNull(attempt).stop();
            case Effect.Ask<JobMessage>(NodeId coordinator) ->
                proxy.duty(coordinator, model)
                        .onComplete((reply, failure) -> driver.feed(
                                failure == null
                                                && reply.model()
                                                        .toHex()
                                                        .equals(model.facts().digest())
                                        ? replied(coordinator, reply)
                                        : new Input.Replied<>(coordinator, null, "")));
            case Effect.Discover<JobMessage>() -> {
                if (System.nanoTime() - discoveryNanos >= 0) {
                    discoveryNanos = System.nanoTime() + DISCOVERY_PAUSE_NANOS;
                    proxy.coordinators(model).onSuccess(known -> driver.feed(new Input.Known<>(known)));
                }
            }
            // Several jobs may end in one batch, and other machines book tokens too.
            case Effect.Deliver<JobMessage> _ when refuseIfOverQuota() -> {}
            case Effect.End<JobMessage>(JobMessage.Embedded _) when refuseIfOverQuota() -> {}
            case Effect.Deliver<JobMessage>(JobMessage piece) -> {
                hasBegun = true;
                clock.token();
                spokeNanos = System.nanoTime();
                client.accept(piece);
            }
            case Effect.End<JobMessage>(JobMessage last) ->
                end(hasMoved && last instanceof JobMessage.GenerationEvent.Ended whole ? whole.timedBy(clock) : last);
            case Effect.Fail<JobMessage>(String why) ->
                end(new JobMessage.GenerationEvent.Failed(
                        accepted == null ? ErrorCode.NOT_READY : ErrorCode.LOST, why));
        }
    }

    private Input<JobMessage> replied(NodeId coordinator, GenerationFrame.StateReport reply) {
        boolean works = reply.duty().takesRequests() || reply.duty() == CoordinatorState.TAKING_OVER;
        if (works && !reply.reason().isEmpty() && System.nanoTime() - spokeNanos >= WORD_NANOS) {
            spokeNanos = System.nanoTime();
            awaited.accept(RequestStatus.of(RequestStatus.Kind.RECOVERING, "", List.of(), reply.reason()));
        }
        return new Input.Replied<>(coordinator, reply.duty(), reply.reason());
    }

    private void end(JobMessage last) {
        hasEnded = true;
        listed.close();
        driver.stop();
        client.accept(isCutShort && last instanceof JobMessage.GenerationEvent.Ended ended ? ended.atLimit() : last);
    }

    private void start(Effect.Start<JobMessage> wish) {
        int number = wish.attempt();
        hasMoved = number > 1;
        listed.sentTo(wish.coordinator());
        if (hasMoved) {
            client.accept(new JobMessage.Waiting("", false)); // What the last coordinator waited for holds no longer.
        }
        tokens = wish.progress().tokens().size();
        JobMessage.Job next = job.as(
                hasMoved ? job.id() + "#" + number : job.id(),
                accepted == null
                        ? inherited
                        : new JobMessage.Resumed(accepted.prompt().ids(), wish.progress()));
        attempt = proxy.own().equals(wish.coordinator())
                ? own.start(own.of(model.file()), next, footprint, news -> hear(number, news))
                : proxy.start(wish.coordinator(), model.file(), next, news -> hear(number, news));
        if (cancelled) {
            attempt.stop(); // The client has given up at the first news, which came before the attempt was known here.
        }
    }

    private void hear(int number, JobMessage news) {
        if (!owner.isCurrent(number)) {
            return;
        }
        listed.hear(news);
        switch (news) {
            case JobMessage.GenerationAccepted first
            when accepted == null -> {
                accepted = first;
                client.accept(first);
            }
            case JobMessage.GenerationAccepted _ -> {}
            case JobMessage.GenerationEvent.Prefilling prefill
            when prefill.text().isEmpty() -> {}
            case JobMessage.GenerationEvent.Prefilling prefill -> {
                spokeNanos = System.nanoTime();
                awaited.accept(prefill.state());
            }
            case JobMessage.GenerationEvent.Token piece ->
                driver.feed(new Input.Token<>(number, tokens++, piece.token(), piece.provenance(), piece));
            case JobMessage.GenerationEvent.Failed(ErrorCode code, String why)
            when code == ErrorCode.NOT_READY -> driver.feed(new Input.Broken<>(number, why));
            case JobMessage.GenerationEvent.Ended _ -> driver.feed(new Input.Ended<>(number, tokens, news));
            default -> {
                if (LocalJobSubmitter.isLast(news)) {
                    driver.feed(new Input.Ended<>(number, -1, news));
                } else {
                    client.accept(news);
                }
            }
        }
    }
}
