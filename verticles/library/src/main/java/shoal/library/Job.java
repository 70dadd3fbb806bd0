package shoal.library;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import shoal.codec.text.reply.ReplyEvent;
import shoal.library.ShoalException.Reason;

/**
 * Carries the events of one piece of work from a backend's thread to the caller's. The backend never waits for the caller, and no code of
 * the caller runs on the backend's threads.
 */
final class Job {
    sealed interface Event {}

    record Piece(ReplyEvent event) implements Event {}

    /** @param cutOff whether the reply reached its limit of tokens */
    record Ended(boolean cutOff, Answer.Usage usage, String model) implements Event {
        /** The end of work that is no reply. */
        static final Ended DONE = new Ended(false, new Answer.Usage(0, 0, 0), "");
    }

    private final BlockingQueue<Event> events = new LinkedBlockingQueue<>();
    private final CompletableFuture<Throwable> failure = new CompletableFuture<>();

    void send(Event event) {
        events.add(event);
    }

    /** Ends the job for both sides. The first failure counts. */
    void fail(Throwable cause) {
        if (failure.complete(cause)) {
            events.add(Ended.DONE); // This wakes the caller, which looks at the failure first.
        }
    }

    void fail(Reason reason, String message) {
        fail(new ShoalException(reason, message));
    }

    boolean hasFailed() {
        return failure.isDone();
    }

    /** Runs the action on the thread that fails the job, or at once if it has failed. */
    void onFailure(Runnable action) {
        failure.thenRun(action);
    }

    /** Waits for the next event. */
    Event next() {
        check();
        try {
            Event event = events.take();
            check();
            return event;
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw interrupted();
        }
    }

    /** Throws the job's failure anew, so that the stack trace shows the caller. */
    void check() {
        if (Thread.currentThread().isInterrupted()) {
            throw interrupted();
        }
        if (failure.isDone()) {
            Throwable cause = failure.join();
            throw cause instanceof ShoalException known
                    ? new ShoalException(known.reason(), String.valueOf(known.getMessage()), known.getCause())
                    : new ShoalException(Reason.FAILED, "the call has failed: " + cause, cause);
        }
    }

    private ShoalException interrupted() {
        var cancelled = new ShoalException(Reason.CANCELLED, "the thread was interrupted, so the call is cancelled");
        fail(cancelled);
        return cancelled;
    }
}
