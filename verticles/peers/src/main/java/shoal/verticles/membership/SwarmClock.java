package shoal.verticles.membership;

import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.time.temporal.ChronoUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The owner's time. DHT records carry wall time, so a member whose clock is wrong would else neither find the others nor be found. */
final class SwarmClock implements InstantSource {
    private static final Logger LOG = LoggerFactory.getLogger(SwarmClock.class);

    /** A smaller difference may be the time that the news travelled, and does no harm. */
    private static final Duration TOLERANCE = Duration.ofMinutes(2);

    private volatile Duration offset = Duration.ZERO;

    @Override
    public Instant instant() {
        return Instant.now().plus(offset);
    }

    void follow(long epochSeconds) {
        Instant told = Instant.ofEpochSecond(epochSeconds);
        if (Duration.between(instant(), told).abs().compareTo(TOLERANCE) > 0) {
            offset = Duration.between(Instant.now(), told);
            LOG.warn(
                    "this machine's clock says {}, the swarm's {}; Shoal goes by the swarm's",
                    Instant.now().truncatedTo(ChronoUnit.SECONDS),
                    told);
        }
    }
}
