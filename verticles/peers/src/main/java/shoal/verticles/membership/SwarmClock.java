package shoal.verticles.membership;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.temporal.ChronoUnit;
import java.util.Objects;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The owner's time. DHT records carry wall time, so a member whose clock is wrong would else neither find the others nor be found. */
final class SwarmClock implements InstantSource {
    private static final Logger LOG = LoggerFactory.getLogger(SwarmClock.class);

    /** A smaller difference may be the time that the news travelled, and does no harm. */
    private static final Duration TOLERANCE = Duration.ofMinutes(2);

    private final Path note;
    private volatile Duration offset = Duration.ZERO;

    /** How far this machine's clock was ahead when a coordinator was last heard, by this process or an earlier one. */
    private volatile long aheadSeconds;

    SwarmClock(Path store) {
        note = store.resolve("clock-ahead");
        try {
            aheadSeconds = Math.max(0, Integer.parseInt(Files.readString(note).strip()));
        } catch (IOException | NumberFormatException unknown) {
            aheadSeconds = 0;
        }
    }

    /**
     * The time for a change's stamp. One from the future would win over what others do later, so a clock that was ahead is taken to be
     * so still. It may have been set since, which is why nothing else goes by that.
     */
    long stampMillis() {
        return offset.isZero() ? millis() - 1000 * aheadSeconds : millis();
    }

    @Override
    public Instant instant() {
        return Instant.now().plus(offset);
    }

    /** It blocks if the difference has changed. */
    void follow(long epochSeconds) {
        Instant told = Instant.ofEpochSecond(epochSeconds);
        if (Duration.between(instant(), told).abs().compareTo(TOLERANCE) > 0) {
            offset = Duration.between(Instant.now(), told);
            LOG.warn(
                    "this machine's clock says {}, the swarm's {}; Shoal goes by the swarm's",
                    Instant.now().truncatedTo(ChronoUnit.SECONDS),
                    told);
        }
        remember(Math.max(0, -offset.toSeconds()));
    }

    private void remember(long seconds) {
        if (seconds != aheadSeconds) {
            aheadSeconds = seconds;
            try {
                Files.createDirectories(Objects.requireNonNull(note.getParent()));
                Files.writeString(note, Long.toString(seconds));
            } catch (IOException full) {
                LOG.debug("the clock's error was not noted: {}", full.getMessage());
            }
        }
    }
}
