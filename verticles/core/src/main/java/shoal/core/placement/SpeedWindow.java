package shoal.core.placement;

import static shoal.codec.base.Bounds.requireRange;

import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/**
 * Estimates a machine's speed from many short samples over time. Other load only ever makes a sample slower, so the
 * fastest recent one counts. The number and spread of the samples bound how much higher the true speed may be:
 * {@link Estimate#mayReach}.
 */
public final class SpeedWindow {
    /** Measurements within this time form one sample, for which the fastest stands. */
    static final long SLICE_NANOS = 2_000_000_000L;

    /** The number of samples that count. Older ones are forgotten. */
    static final int SLICES = 16;

    /** Fewer samples than this have no meaningful spread. */
    static final int FEW = 4;

    /** The largest uncertainty with a full window. Noise beyond it means a slow machine. */
    static final double MOST_DOUBT = 3;

    /** The largest uncertainty before the window is full, since a new process also waits for its JIT compiler. */
    private static final double EARLY_DOUBT = 6;

    /** The uncertainty while there are fewer than {@link #FEW} samples. */
    static final double FIRST_DOUBT = 16;

    private static final double LEAST_DOUBT = 1.1;
    private static final double DOUBT_OF_COUNT = 12;

    /** If samples differ by a factor, all of them may have been slowed by this power of it. */
    private static final double DOUBT_OF_DIFFERENCE = 1.5;

    private final double[] speeds = new double[SLICES];
    private int count;
    private int newest = -1;
    private long began;

    /**
     * An estimate of a speed.
     *
     * @param bytesPerSecond the fastest recent sample
     * @param mayReach the upper bound of the true speed, at least {@code bytesPerSecond}
     */
    public record Estimate(long bytesPerSecond, long mayReach) {
        public Estimate {
            requireRange("bytes per second", bytesPerSecond, 1, Long.MAX_VALUE / 1_000_000);
            requireRange("bytes per second that may be", mayReach, bytesPerSecond, Long.MAX_VALUE / 1_000);
        }

        /** Whether it rests on enough samples to tell how far they differ. */
        public boolean hasSpread() {
            return mayReach <= (bytesPerSecond + 1) * EARLY_DOUBT;
        }

        /** Returns an estimate that a machine reported, with its uncertainty capped at the possible maximum. */
        public static Estimate told(long bytesPerSecond, long mayReach) {
            return new Estimate(
                    bytesPerSecond, Math.min(mayReach, doubtful(bytesPerSecond).mayReach()));
        }

        /** Returns the estimate for a single sample, taken under an unknown load. */
        public static Estimate doubtful(long bytesPerSecond) {
            return new Estimate(bytesPerSecond, Math.round(bytesPerSecond * FIRST_DOUBT));
        }
    }

    /**
     * Adds a measurement, which is a lower bound of the speed.
     *
     * @param nowNanos must never decrease
     */
    public void add(double bytesPerSecond, long nowNanos) {
        if (!(bytesPerSecond >= 1) || bytesPerSecond > Long.MAX_VALUE / 1_000_000) {
            return; // a clock that jumped
        }
        if (newest < 0 || nowNanos - began >= SLICE_NANOS) {
            newest = (newest + 1) % SLICES;
            count = Math.min(SLICES, count + 1);
            speeds[newest] = bytesPerSecond;
            began = nowNanos;
        } else {
            speeds[newest] = Math.max(speeds[newest], bytesPerSecond);
        }
    }

    /** Returns the number of recent samples. */
    public int slices() {
        return count;
    }

    /** Returns the estimate from all samples, or null before the first. */
    public @Nullable Estimate estimate() {
        if (count == 0) {
            return null;
        }
        double[] sorted = Arrays.copyOf(speeds, count);
        Arrays.sort(sorted);
        double fastest = sorted[count - 1];
        double slow = sorted[count / 10];
        double differ = Math.pow(fastest / slow, DOUBT_OF_DIFFERENCE);
        double doubt = count < SLICES ? Math.max(differ, 1 + DOUBT_OF_COUNT / count) : differ;
        double clamped =
                count < FEW ? FIRST_DOUBT : Math.clamp(doubt, LEAST_DOUBT, count < SLICES ? EARLY_DOUBT : MOST_DOUBT);
        return new Estimate(Math.round(fastest), Math.round(fastest * clamped));
    }
}
