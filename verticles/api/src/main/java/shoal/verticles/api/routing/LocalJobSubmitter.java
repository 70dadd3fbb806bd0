package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.eventbus.MessageConsumer;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.GenerationFrame;
import shoal.core.lifecycle.ModelCard;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.StatusMessage;

/**
 * Submits jobs to this process's coordinators, whichever machine their clients talk to, and counts their tokens.
 * One event loop.
 */
public final class LocalJobSubmitter {
    private final CommandBus bus;
    private final ApiMetrics metrics;
    private final Set<Job> jobs = new HashSet<>();
    private final Map<Integer, JobMessage.Waiting> waiting = new HashMap<>();
    /** By their models' files, as they last said. */
    private final Map<String, CommandBus> known = new HashMap<>();

    public LocalJobSubmitter(CommandBus bus, ApiMetrics metrics) {
        this.bus = bus;
        this.metrics = metrics;
        bus.listenToAll(
                BusAddresses.COORDINATES, (from, file) -> know(bus.ofCoordinator(from), file.isEmpty() ? null : file));
        // The HTTP server starts last, so a coordinator may have found its model before.
        bus.coordinators()
                .forEach(each -> each.ask(BusAddresses.SWARM_STATE, new StatusMessage.AskSwarm(false))
                        .onSuccess(state -> {
                            if (state.model() != null) {
                                know(each, state.model());
                            }
                        }));
        bus.listenToAll(BusAddresses.WAITING, (from, news) -> {
            waiting.compute(from, (_, _) -> news.reason().isEmpty() ? null : news);
            List.copyOf(jobs).stream().filter(job -> job.coordinator == from).forEach(job -> job.heard.accept(news));
        });
    }

    /** The files of the models that they have found. */
    public List<String> models() {
        return List.copyOf(known.keySet());
    }

    CommandBus require(ModelCard model) {
        if (of(model.file()) instanceof CommandBus coordinator) {
            return coordinator;
        }
        throw ApiException.notReady("the model '" + model.name() + "' is not coordinated here any more; ask again");
    }

    Future<GenerationFrame.StateReport> duty(String file) {
        return of(file) instanceof CommandBus coordinator
                ? coordinator.ask(BusAddresses.DUTY, new GenerationFrame.AskState())
                : Future.failedFuture("it is not coordinated here");
    }

    private void know(CommandBus coordinator, @Nullable String file) {
        known.values().removeIf(each -> each.coordinator() == coordinator.coordinator());
        if (file != null) {
            known.put(file, coordinator);
        }
    }

    /** The coordinator of this model, or null. */
    public @Nullable CommandBus of(String file) {
        return known.get(file);
    }

    /** The same, or else one that has not found its model yet. */
    public @Nullable CommandBus orSearching(String file) {
        return of(file) instanceof CommandBus found
                ? found
                : bus.coordinators().stream()
                        .filter(each ->
                                known.values().stream().noneMatch(other -> other.coordinator() == each.coordinator()))
                        .findFirst()
                        .orElse(null);
    }

    /** The reason for which a coordinator's requests wait; empty if they do not. */
    public String waitingReason(CommandBus coordinator) {
        JobMessage.Waiting news = waiting.get(coordinator.coordinator());
        return news == null ? "" : news.reason();
    }

    /**
     * @param footprint of the job's request; null if it has none
     * @param heard gets the job's admission, then its news; at any time, why the swarm waits
     */
    JobAttempt start(
            @Nullable CommandBus coordinator,
            JobMessage.Job wish,
            @Nullable RequestFootprint footprint,
            Consumer<JobMessage> heard) {
        var job = new Job(coordinator == null ? -1 : coordinator.coordinator(), wish, heard);
        jobs.add(job);
        if (coordinator == null) {
            job.replied(new JobMessage.GenerationEvent.Failed(
                    ErrorCode.NOT_READY, "this machine does not coordinate that model."));
            return job;
        }
        if (!waitingReason(coordinator).isEmpty()) {
            heard.accept(waiting.get(job.coordinator));
        }
        Future<? extends JobMessage> reply = switch (wish) {
            case JobMessage.StartGeneration generation -> coordinator.ask(BusAddresses.START_GENERATION, generation);
            case JobMessage.Embed embedding -> coordinator.ask(BusAddresses.EMBED, embedding);
        };
        if (footprint != null) {
            footprint.holdDuring(reply);
        }
        reply.onComplete((admission, failure) -> job.replied(failure == null ? admission : refusal(failure)));
        return job;
    }

    private static JobMessage refusal(Throwable failure) {
        String why = String.valueOf(failure.getMessage());
        return !(failure instanceof CommandBus.LocalFailure refused) || refused.code() == ErrorCode.NOT_READY
                ? new JobMessage.GenerationEvent.Failed(ErrorCode.NOT_READY, why)
                : new JobMessage.BadRequest(why);
    }

    private final class Job implements JobAttempt {
        private final int coordinator;
        private final JobMessage.Job wish;
        private final Consumer<JobMessage> heard;
        private final MessageConsumer<?> consumer;

        /** News can overtake the admission. Null once that has come. */
        private @Nullable List<JobMessage> early = new ArrayList<>();

        Job(int coordinator, JobMessage.Job wish, Consumer<JobMessage> heard) {
            this.coordinator = coordinator;
            this.wish = wish;
            this.heard = heard;
            consumer = bus.listen(BusAddresses.generation(wish.id()), this::hear);
        }

        void replied(JobMessage admission) {
            List<JobMessage> before = Objects.requireNonNull(early);
            early = null;
            if (jobs.contains(this)) {
                hear(admission);
                before.forEach(this::hear);
            } else if (admission instanceof JobMessage.GenerationAccepted) {
                cancel(); // The first one may have come before the coordinator knew the job.
            }
        }

        private void hear(JobMessage news) {
            if (early != null) {
                early.add(news);
                return;
            }
            if (!jobs.contains(this)) {
                return;
            }
            switch (news) {
                case JobMessage.GenerationAccepted accepted -> metrics.prompt(accepted.promptTokens());
                case JobMessage.GenerationEvent.Token _ -> metrics.token();
                case JobMessage.GenerationEvent.Ended end ->
                    metrics.generated(end.tokens(), end.firstTokenMicros(), end.totalMicros());
                default -> {}
            }
            if (isLast(news)) {
                end();
            }
            heard.accept(news);
        }

        @Override
        public void finish() {
            bus.tell(BusAddresses.FINISH_GENERATION, new JobMessage.FinishGeneration(wish.id()));
        }

        @Override
        public void stop() {
            if (end()) {
                cancel();
            }
        }

        @Override
        public void discard() {
            if (end()) {
                bus.tell(BusAddresses.CANCEL_GENERATION, new JobMessage.CancelGeneration(wish.id(), true));
            }
        }

        private void cancel() {
            bus.tell(BusAddresses.CANCEL_GENERATION, new JobMessage.CancelGeneration(wish.id(), false));
        }

        private boolean end() {
            consumer.unregister();
            return jobs.remove(this);
        }
    }

    /** Whether nothing is heard of a job after this. */
    static boolean isLast(JobMessage news) {
        return news instanceof JobMessage.GenerationEvent.Ended
                || news instanceof JobMessage.EmbedOutcome
                || news instanceof JobMessage.BadRequest;
    }
}
