package shoal.testkit.lab;

import java.util.OptionalLong;
import java.util.SplittableRandom;
import shoal.testkit.sim.Stalls;

/** One direction of a link: it decides when each packet arrives. It has no clock, and any thread may use it. */
public final class Lane {
    /** A queue that takes so long shows that more comes than passes. */
    private static final long FULL_NANOS = 5_000_000;

    private final SplittableRandom random;
    private long freeAtNanos = Long.MIN_VALUE / 2;
    private long heldUntilNanos = Long.MIN_VALUE;
    private boolean wasFull;
    private long idleNanos;
    private long busyBytes;
    private double used;

    /** @param seed of the losses and the jitter */
    public Lane(long seed) {
        random = new SplittableRandom(seed);
    }

    /** When a packet arrives that enters now; empty if it is lost. */
    public synchronized OptionalLong arrival(Conditions link, int size, long nowNanos) {
        long sent = nowNanos;
        if (link.bytesPerSecond() > 0) {
            long queuedNanos = freeAtNanos - nowNanos;
            if (queuedNanos * (link.bytesPerSecond() / 1e9) > link.queueBytes()) {
                return OptionalLong.empty();
            }
            count(queuedNanos, size, link.bytesPerSecond());
            freeAtNanos = Math.max(nowNanos, freeAtNanos) + size * 1_000_000_000L / link.bytesPerSecond();
            sent = freeAtNanos;
        }
        if (random.nextDouble() < link.loss()) {
            return OptionalLong.empty();
        }
        if (link.jitterNanos() > 0) {
            heldUntilNanos = Math.max(heldUntilNanos, Stalls.passesAt(sent) + random.nextLong(link.jitterNanos()));
            sent = heldUntilNanos;
        }
        return OptionalLong.of(sent + link.delayNanos());
    }

    /** @param queuedNanos how long the packet waits for those before it; less than 0 if the lane was idle for so long */
    private void count(long queuedNanos, int size, long bytesPerSecond) {
        wasFull |= queuedNanos > FULL_NANOS;
        if (wasFull) {
            idleNanos += Math.max(0, -queuedNanos);
            busyBytes += size;
            double busy = busyBytes * 1e9 / bytesPerSecond;
            used = busy / (busy + idleNanos);
        }
    }

    synchronized double used() {
        return used;
    }

    synchronized long busyBytes() {
        return busyBytes;
    }
}
