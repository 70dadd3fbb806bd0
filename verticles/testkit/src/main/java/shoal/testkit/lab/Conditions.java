package shoal.testkit.lab;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import shoal.testkit.sim.Stalls;

/**
 * What a link does to packets, each way alike.
 *
 * @param loss chance in 0..1 that a packet is lost
 * @param delayNanos one way, 0..60 s
 * @param jitterNanos the most that a packet comes later still. As on Wi-Fi, those behind it wait, and such a link also {@link Stalls}
 * @param bytesPerSecond that pass; 0 for no limit
 * @param queueBytes that wait for their turn at that rate; what comes beyond them is lost
 */
public record Conditions(double loss, long delayNanos, long jitterNanos, long bytesPerSecond, int queueBytes) {
    public static final Conditions PERFECT = of(0, 0);
    public static final Conditions CUT = of(1, 0);

    /** One machine's way to a near access point. */
    public static final Conditions WIFI = of(0.001, 1).withJitter(Duration.ofMillis(3));

    public Conditions {
        if (!(loss >= 0 && loss <= 1)) {
            throw new IllegalArgumentException("loss is " + loss + ", allowed 0..1");
        }
        if (delayNanos < 0 || delayNanos > 60_000_000_000L) {
            throw new IllegalArgumentException("delay is " + delayNanos + " ns, allowed 0..60 s");
        }
        if (jitterNanos < 0) {
            throw new IllegalArgumentException("jitter is " + jitterNanos + " ns, allowed 0 or more");
        }
        if (bytesPerSecond < 0 || queueBytes < 0) {
            throw new IllegalArgumentException(
                    "rate and queue are " + bytesPerSecond + " and " + queueBytes + ", allowed 0 or more");
        }
    }

    /** No limit of rate. */
    public static Conditions of(double loss, long oneWayMillis) {
        return new Conditions(loss, TimeUnit.MILLISECONDS.toNanos(oneWayMillis), 0, 0, 0);
    }

    public Conditions withJitter(Duration most) {
        return new Conditions(loss, delayNanos, most.toNanos(), bytesPerSecond, queueBytes);
    }

    /** @param queue the longest that a packet waits for its turn */
    public Conditions withRate(long bitsPerSecond, Duration queue) {
        long bytes = bitsPerSecond / Byte.SIZE;
        return new Conditions(
                loss,
                delayNanos,
                jitterNanos,
                bytes,
                Math.clamp(bytes * queue.toMillis() / 1000, 0, Integer.MAX_VALUE));
    }
}
