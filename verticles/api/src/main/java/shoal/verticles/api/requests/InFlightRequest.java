package shoal.verticles.api.requests;

import io.vertx.core.Future;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.lifecycle.RequestStatus;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.bus.JobMessage;

/** One request in flight: its progress, and the way to cancel it. It is open while its client waits or one of its jobs runs. One event loop. */
public final class InFlightRequest {
    final String id;
    final String user;
    final String askedFile;

    /** Of the model whose coordinator answers. */
    String servedFile;

    final long begunNanos = System.nanoTime();

    /** The machine that has handed it on; null for a client of this one. */
    final @Nullable NodeId origin;

    @Nullable NodeId coordinator;

    /** Null unless a prompt is being prefilled, which also happens after a failover. */
    JobMessage.GenerationEvent.@Nullable Prefilling prefill;

    int tokens;
    int textsToEmbed;
    boolean lacksMachines;

    /** Another machine has got the whole request, and lists it too. */
    boolean isHandedOn;

    /** Its client can fetch the rest from another machine. */
    boolean isResumable;

    private final Runnable unlist;
    private final Set<Job> jobs = new LinkedHashSet<>();

    /** Fails the response while no job does. Null if there is no response, or it is over. */
    private @Nullable Consumer<ApiException> response;

    private @Nullable ApiException cancellation;
    private Future<?> recorded = Future.succeededFuture();

    InFlightRequest(
            String id, String user, String askedFile, String servedFile, @Nullable NodeId origin, Runnable unlist) {
        this.id = id;
        this.user = user;
        this.askedFile = askedFile;
        this.servedFile = servedFile;
        this.origin = origin;
        this.unlist = unlist;
    }

    public void servedAs(String file) {
        servedFile = file;
    }

    /** Keeps it open until {@link #answered}. @param fail is called if it is cancelled while it has no job */
    public void answers(Consumer<ApiException> fail) {
        response = fail;
    }

    /** The response is over. */
    public void answered() {
        response = null;
        unlistIfOver();
    }

    /** @param end completes once no other machine would go on with the answer */
    public void recordedBy(Future<?> end) {
        recorded = end;
        isResumable = true;
    }

    /** @param withdraw takes the request back from that machine, and fails the response */
    public void handedOn(NodeId to, Consumer<ApiException> withdraw) {
        coordinator = to;
        isHandedOn = true;
        if (cancellation != null) {
            withdraw.accept(cancellation);
        } else if (response != null) {
            response = withdraw.andThen(response);
        }
    }

    /** Adds a job. @param withdraw ends it, and tells its client the reason */
    public Job add(JobMessage.Job job, Consumer<ApiException> withdraw) {
        switch (job) {
            case JobMessage.Embed texts -> textsToEmbed = texts.inputs().size();
            case JobMessage.StartGeneration text ->
                tokens += text.resumed() instanceof JobMessage.Resumed had
                        ? had.progress().tokens().size()
                        : 0;
        }
        isResumable |=
                job instanceof JobMessage.StartGeneration text && text.client().form() != null;
        var added = new Job(withdraw);
        jobs.add(added);
        isHandedOn = false;
        return added;
    }

    /** One generation or embedding of the request. */
    public final class Job {
        private final Consumer<ApiException> withdraw;

        private Job(Consumer<ApiException> withdraw) {
            this.withdraw = withdraw;
        }

        public void sentTo(NodeId machine) {
            coordinator = machine;
            prefill = null;
            lacksMachines = false;
        }

        public void hear(JobMessage news) {
            switch (news) {
                case JobMessage.GenerationEvent.Token _ -> {
                    tokens++;
                    prefill = null;
                }
                case JobMessage.GenerationEvent.Prefilling progress -> prefill = progress;
                case JobMessage.Waiting waiting ->
                    lacksMachines = !waiting.reason().isEmpty();
                default -> {}
            }
        }

        public void close() {
            jobs.remove(this);
            unlistIfOver();
        }
    }

    private void unlistIfOver() {
        if (response == null && jobs.isEmpty()) {
            unlist.run();
        }
    }

    /** What is being computed for a generation; null while it waits. */
    @Nullable RequestStatus work() {
        if (prefill != null) {
            return prefill.state();
        }
        return tokens == 0 ? null : RequestStatus.counting(RequestStatus.Kind.WRITING, tokens, "");
    }

    static String counted(int count, String noun) {
        return String.format(Locale.ROOT, "%,d %s%s", count, noun, count == 1 ? "" : "s");
    }

    /** Completes as {@link #recordedBy} says. A job tells the client itself, since only it knows the form of its stream. */
    Future<?> cancel(ApiException why) {
        cancellation = why;
        unlist.run();
        if (jobs.isEmpty() && response != null) {
            response.accept(why);
        }
        List.copyOf(jobs).forEach(job -> job.withdraw.accept(why));
        return recorded;
    }
}
