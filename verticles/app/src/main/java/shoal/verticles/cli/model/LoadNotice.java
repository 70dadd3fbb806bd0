package shoal.verticles.cli.model;

import java.io.IOException;
import java.time.Duration;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.machine.SwarmHttpClient;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.ModelLoad;

/** Says why a request waits, for its model or in mid-answer: on a terminal in a line that goes again, and else on standard error. */
final class LoadNotice implements AutoCloseable {
    private static final Duration INTERVAL = Duration.ofMillis(700);

    /** A log gets a line when the wait begins, and then no more often than this. */
    private static final Duration LOG_INTERVAL = Duration.ofSeconds(20);

    private final Environment environment;
    private final Thread asking;
    private @Nullable ProgressDisplay line;
    private String said = "";
    private long loggedNanos = System.nanoTime() - LOG_INTERVAL.toNanos();
    private boolean isInLine;
    private volatile boolean ended;

    LoadNotice(Environment environment, SwarmHttpClient page, String model) {
        this.environment = environment;
        asking = Thread.ofPlatform().daemon().name("load notice").start(() -> follow(page, model));
    }

    private void follow(SwarmHttpClient page, String model) {
        try {
            while (!ended) {
                Thread.sleep(INTERVAL);
                loads(
                        model,
                        ModelLoad.read(page.get("loads")).stream()
                                .filter(each -> each.name().equals(model))
                                .map(ModelLoad::reason)
                                .findFirst()
                                .orElse(""));
            }
        } catch (IOException | InterruptedException over) {
            end(); // A role has no such route, and any other failure is the request's to report.
        }
    }

    /** The line has no room for the model's name, which the user has just typed. */
    private synchronized void loads(String model, String reason) {
        if (!ended) {
            show(
                    TerminalSize.isTerminal(environment)
                            ? reason.replaceFirst("^" + Pattern.quote(model) + " is loading: ", "")
                            : reason);
        }
    }

    /** Shows what the stream waits for, which is newer than anything about the load. */
    synchronized void awaits(String reason) {
        ended = true;
        if (isInLine && TerminalSize.isTerminal(environment)) {
            environment.out().println();
            isInLine = false;
        }
        show(reason);
    }

    private void show(String reason) {
        if (reason.equals(said)) {
            return;
        }
        said = reason;
        if (TerminalSize.isTerminal(environment)) {
            line = line == null ? new ProgressDisplay(environment) : line;
            line.show(reason);
        } else if (!reason.isEmpty() && System.nanoTime() - loggedNanos >= LOG_INTERVAL.toNanos()) {
            loggedNanos = System.nanoTime();
            environment.note("(" + ErrorLine.printable(reason) + ")");
        }
    }

    /** The answer goes on, or has begun. */
    synchronized void end() {
        show("");
        if (line != null) {
            line.close();
        }
        line = null;
        ended = true;
    }

    /** The terminal's line now has words of the answer, which a notice must not overwrite. */
    synchronized void wrote() {
        isInLine = true;
    }

    @Override
    public void close() {
        end();
        asking.interrupt();
    }
}
