package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.eventbus.MessageConsumer;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ErrorCode;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;

/** Gives jobs to this process's coordinator, whichever machine their clients talk to, and counts their tokens. One event loop. */
public final class OwnCoordinator {
    private final CommandBus bus;
    private final ApiMetrics metrics;
    private final Set<Job> jobs = new HashSet<>();
    private Local.Waiting waiting = new Local.Waiting("", false);

    public OwnCoordinator(CommandBus bus, ApiMetrics metrics) {
        this.bus = bus;
        this.metrics = metrics;
        bus.listen(Addresses.WAITING, news -> {
            waiting = news;
            List.copyOf(jobs).forEach(job -> job.heard.accept(news));
        });
    }

    /** @param heard gets the job's admission, then its news; at any time, why the swarm waits */
    Attempt start(Local.Job wish, Consumer<Local> heard) {
        var job = new Job(wish, heard);
        jobs.add(job);
        if (!waiting.reason().isEmpty()) {
            heard.accept(waiting);
        }
        Future<? extends Local> reply = switch (wish) {
            case Local.StartGeneration generation -> bus.ask(Addresses.START_GENERATION, generation);
            case Local.Embed embedding -> bus.ask(Addresses.EMBED, embedding);
        };
        reply.onComplete((admission, failure) -> job.replied(failure == null ? admission : refusal(failure)));
        return job;
    }

    private static Local refusal(Throwable failure) {
        String why = String.valueOf(failure.getMessage());
        return !(failure instanceof CommandBus.LocalFailure refused) || refused.code() == ErrorCode.NOT_READY
                ? new Local.GenerationNews.Broken(ErrorCode.NOT_READY, why)
                : new Local.BadRequest(why);
    }

    private final class Job implements Attempt {
        private final Local.Job wish;
        private final Consumer<Local> heard;
        private final MessageConsumer<?> consumer;

        /** News can overtake the admission. Null once that has come. */
        private @Nullable List<Local> early = new ArrayList<>();

        Job(Local.Job wish, Consumer<Local> heard) {
            this.wish = wish;
            this.heard = heard;
            consumer = bus.listen(Addresses.generation(wish.id()), this::hear);
        }

        void replied(Local admission) {
            List<Local> before = Objects.requireNonNull(early);
            early = null;
            if (jobs.contains(this)) {
                hear(admission);
                before.forEach(this::hear);
            } else if (admission instanceof Local.GenerationAccepted) {
                cancel(); // The first one may have come before the coordinator knew the job.
            }
        }

        private void hear(Local news) {
            if (early != null) {
                early.add(news);
                return;
            }
            if (!jobs.contains(this)) {
                return;
            }
            switch (news) {
                case Local.GenerationAccepted accepted -> metrics.prompt(accepted.promptTokens());
                case Local.GenerationNews.Piece _ -> metrics.token();
                case Local.GenerationNews.Ended end ->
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
            bus.tell(Addresses.FINISH_GENERATION, new Local.FinishGeneration(wish.id()));
        }

        @Override
        public void stop() {
            if (end()) {
                cancel();
            }
        }

        private void cancel() {
            bus.tell(Addresses.CANCEL_GENERATION, new Local.CancelGeneration(wish.id()));
        }

        private boolean end() {
            consumer.unregister();
            return jobs.remove(this);
        }
    }

    /** Whether nothing is heard of a job after this. */
    static boolean isLast(Local news) {
        return news instanceof Local.GenerationNews.Ended
                || news instanceof Local.EmbedOutcome
                || news instanceof Local.BadRequest;
    }
}
