package shoal.verticles.cli.model;

import java.io.UncheckedIOException;
import java.util.Locale;
import java.util.concurrent.CancellationException;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.files.FoundModel;
import shoal.verticles.cli.files.ModelArrival;
import shoal.verticles.environment.Environment;
import shoal.verticles.progress.Progress;

/**
 * Tells on standard error how much of a model has arrived. The bar is drawn only while the user waits, never while an answer is printed.
 * For a whole file it does nothing. Safe for several threads.
 */
final class ArrivalDisplay implements ModelArrival.Listener, AutoCloseable {
    private final Environment environment;
    private final @Nullable ModelArrival arrival;
    private final ProgressDisplay bar;
    private @Nullable ChatInput input;
    private boolean waiting;
    private boolean toldFirstToken;

    ArrivalDisplay(Environment environment, FoundModel model) {
        this.environment = environment;
        bar = new ProgressDisplay(environment);
        arrival = model.arrival();
        if (arrival != null) {
            arrival.listen(this);
        }
    }

    /** From now on the chat's prompt shows the share. */
    synchronized void showIn(ChatInput chat) {
        input = chat;
        if (arrival != null) {
            chat.status(status(arrival.verifiedBytes(), arrival.size()));
        }
    }

    /** As {@link ModelArrival#cancelWhen}. */
    void cancelWhen(BooleanSupplier condition) {
        if (arrival != null) {
            arrival.cancelWhen(condition);
        }
    }

    /** The user waits for the model from now on. */
    synchronized void waiting() {
        waiting = arrival != null && !arrival.isWhole();
        if (arrival != null && waiting) {
            progress(arrival.verifiedBytes());
        }
    }

    /** Something else is printed from now on. */
    synchronized void waited() {
        waiting = false;
        bar.endLine();
    }

    /** Call it before each token is printed. */
    synchronized void token() {
        if (arrival == null || !waiting) {
            return;
        }
        waited();
        long here = arrival.verifiedBytes();
        if (!toldFirstToken && here < arrival.size()) {
            environment
                    .err()
                    .printf(
                            Locale.ROOT,
                            "first token with %d %% of the model here (%,.1f of %,.1f MB); the rest arrives meanwhile%n",
                            percent(here, arrival.size()),
                            here / 1e6,
                            arrival.size() / 1e6);
        }
        toldFirstToken = true;
    }

    @Override
    public synchronized void progress(long verifiedBytes) {
        if (arrival != null && waiting) {
            bar.tell(new Progress(ErrorLine.printable(arrival.name()), verifiedBytes, arrival.size()));
        }
        if (arrival != null && input != null) {
            input.status(status(verifiedBytes, arrival.size()));
        }
    }

    @Override
    public synchronized void failed(String reason) {
        if (input != null) {
            input.status("(no source) ");
        }
    }

    private static String status(long here, long size) {
        return here < size ? percent(here, size) + " % " : "";
    }

    private static long percent(long here, long size) {
        return 100 * here / size;
    }

    /** Waits for the rest, so that the next start needs no peer. The answers are whole without it, so a failure is only told. */
    void finish() {
        if (arrival == null || arrival.isWhole()) {
            return;
        }
        bar.remark("The rest of the model is fetched for the next start. Ctrl-C ends that, and keeps what is here.");
        waiting();
        try {
            arrival.awaitWhole();
            progress(arrival.size());
        } catch (UncheckedIOException | CancellationException notWhole) {
            waited();
            environment.note("shoal: the model is not whole yet: " + ErrorLine.of(notWhole));
        }
        waited();
    }

    /** Ends without the rest. */
    void leave() {
        if (arrival != null && !arrival.isWhole()) {
            environment.note(percent(arrival.verifiedBytes(), arrival.size())
                    + " % of the model is in the store; the next start with this link goes on there.");
        }
    }

    /** An error is to begin on a line of its own. */
    @Override
    public void close() {
        waited();
    }
}
