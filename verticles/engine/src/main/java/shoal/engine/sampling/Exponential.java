package shoal.engine.sampling;

import java.util.stream.IntStream;

/**
 * e^x for x ≤ 0 in plain double arithmetic: the same bits on every machine, and many times as fast as StrictMath, which counts over
 * a whole vocabulary. x is split into k·ln 2 / 256 + r with |r| ≤ ln 2 / 512. A table has the powers of two, and e^r is its Taylor
 * polynomial of degree 4, whose rest is below 2^-53; the result is within a few units in the last place.
 */
final class Exponential {
    private static final int STEP_BITS = 8;
    private static final int STEPS = 1 << STEP_BITS;
    private static final double STEPS_PER_UNIT = 1.4426950408889634 * STEPS;
    private static final double STEP_HIGH = 6.93147180369123816490e-01 / STEPS; // It has 32 bits: k times it is exact.
    private static final double STEP_LOW = 1.90821492927058770002e-10 / STEPS;
    private static final double SMALLEST = -708; // Below this the result is 0, which changes no sum here.

    /** Adding it leaves the nearest integer in the lowest bits. */
    private static final double ROUND = 0x1.8p52;

    /** The bits of 2^(i / 256). */
    private static final long[] POWERS = IntStream.range(0, STEPS)
            .mapToLong(i -> Double.doubleToRawLongBits(StrictMath.pow(2, (double) i / STEPS)))
            .toArray();

    private Exponential() {}

    static double of(double x) {
        if (x < SMALLEST) {
            return 0;
        }
        double rounded = x * STEPS_PER_UNIT + ROUND;
        long bits = Double.doubleToRawLongBits(rounded);
        double k = rounded - ROUND;
        double r = x - k * STEP_HIGH - k * STEP_LOW;
        double square = r * r;
        double p = 1 + (r + square * (0.5 + r * (1.0 / 6) + square * (1.0 / 24)));
        return p * Double.longBitsToDouble(POWERS[(int) bits & (STEPS - 1)] + (bits >> STEP_BITS << 52));
    }
}
