package shoal.core.people;

import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.Objects;
import java.util.OptionalLong;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;

/**
 * Slows down the guessing of keys. After a few wrong ones, an address gets one verdict a second. Other addresses notice nothing. Not
 * thread-safe.
 */
public final class Guesses {
    private static final int FREE = 5;
    private static final long PACE_NANOS = Duration.ofSeconds(1).toNanos();
    private static final long LONGEST_WAIT_NANOS = Duration.ofSeconds(10).toNanos();
    private static final long FORGOTTEN_AFTER_NANOS = Duration.ofMinutes(10).toNanos();
    private static final int MAX_ADDRESSES = 4096;

    private final LinkedHashMap<String, Guesser> guessers = new LinkedHashMap<>(16, 0.75f, true);

    private static final class Guesser {
        /** A removed phone that goes on asking guesses nothing. */
        final Set<Hash256> free = new HashSet<>();

        long lastVerdictNanos;

        Guesser(long nowNanos) {
            lastVerdictNanos = nowNanos;
        }
    }

    /** Whether even a right guess of this address must wait its turn, since a quick verdict would give it away. */
    public boolean isSlowed(String address, long nowNanos) {
        return find(address, nowNanos) instanceof Guesser known && known.free.size() >= FREE;
    }

    /** Returns how many nanoseconds the verdict on this guess must wait; empty if so many wait that it gets none. */
    public OptionalLong delay(String address, String guess, long nowNanos) {
        Guesser guesser = Objects.requireNonNullElseGet(find(address, nowNanos), () -> new Guesser(nowNanos));
        guessers.put(address, guesser);
        if (guessers.size() > MAX_ADDRESSES) {
            guessers.pollFirstEntry();
        }
        Hash256 hash = Secrets.hash(guess);
        if (guesser.free.size() < FREE || guesser.free.contains(hash)) {
            guesser.free.add(hash);
            return OptionalLong.of(0);
        }
        long wait = Math.max(0, guesser.lastVerdictNanos - nowNanos) + PACE_NANOS;
        if (wait > LONGEST_WAIT_NANOS) {
            return OptionalLong.empty();
        }
        guesser.lastVerdictNanos = nowNanos + wait;
        return OptionalLong.of(wait);
    }

    private @Nullable Guesser find(String address, long nowNanos) {
        Guesser known = guessers.get(address);
        return known != null && nowNanos - known.lastVerdictNanos < FORGOTTEN_AFTER_NANOS ? known : null;
    }
}
