package shoal.verticles.cli.swarm;

import java.time.Duration;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;
import shoal.verticles.config.Amounts;
import shoal.verticles.config.ProfileException;

/** How long a command that ends the machine lets its answers finish. */
final class WaitOptions {
    static final Duration USUAL = Duration.ofMinutes(2);

    private static final Duration LONGEST = Duration.ofDays(1);

    @Option(
            names = "--wait",
            paramLabel = "TIME",
            description = "How long answers may take to finish, such as 30s or 1h (default: 2m).")
    private @Nullable String time;

    @Option(names = "--now", description = "Do not wait for answers.")
    private boolean now;

    Duration limit() {
        if (time == null) {
            return now ? Duration.ZERO : USUAL;
        }
        if (now) {
            throw new ProfileException("--now does not go with --wait. Leave one of them out.");
        }
        if (Amounts.seconds(time) instanceof Long seconds && seconds >= 0 && seconds <= LONGEST.toSeconds()) {
            return Duration.ofSeconds(seconds);
        }
        throw new ProfileException("--wait is '" + time + "'. Give a time of up to a day, such as 30s, 10m or 1h.");
    }
}
