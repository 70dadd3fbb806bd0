package shoal.verticles.inferencestage;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.device.KernelCache;

/**
 * Caches how fast a machine computes while no other program has its processor. It lies in the account's cache, so all commands and
 * the running machine go by one figure.
 *
 * @param isEstimate whether the processor was busy, so that the figure is scaled up from one thread's
 */
record IdleSpeedCache(long bytesPerSecond, boolean isEstimate, Instant at) {
    /** An upgrade or new hardware may change the speed without changing the key. */
    private static final Duration LIFE = Duration.ofDays(7);

    private static final Pattern LINE = Pattern.compile("([1-9]\\d{0,14}) (true|false) (\\d{1,11})\n");

    static @Nullable IdleSpeedCache read(KernelCache cache, String key, Instant now) {
        Matcher line =
                LINE.matcher(cache.find(key) instanceof byte[] kept ? new String(kept, StandardCharsets.UTF_8) : "");
        if (!line.matches()) {
            return null;
        }
        Instant at = Instant.ofEpochSecond(Long.parseLong(line.group(3)));
        return Duration.between(at, now).abs().compareTo(LIFE) > 0
                ? null
                : new IdleSpeedCache(Long.parseLong(line.group(1)), Boolean.parseBoolean(line.group(2)), at);
    }

    void write(KernelCache cache, String key) {
        cache.keep(
                key,
                (bytesPerSecond + " " + isEstimate + " " + at.getEpochSecond() + "\n")
                        .getBytes(StandardCharsets.UTF_8));
    }

    /** Only a measurement replaces a figure. Other load lowers a measurement, so the best one stays. */
    IdleSpeedCache after(@Nullable IdleSpeedCache known) {
        return known == null || !isEstimate && (known.isEstimate || bytesPerSecond > known.bytesPerSecond)
                ? this
                : known;
    }
}
