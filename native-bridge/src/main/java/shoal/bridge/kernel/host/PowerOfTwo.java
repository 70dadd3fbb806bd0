package shoal.bridge.kernel.host;

import shoal.bridge.kernel.Exponential;

/** 2^x within 1e-4, for the softmax of {@link Int8Attention}. That is far finer than a weight's 8 bits. */
public final class PowerOfTwo {
    /** Smaller powers count as this one. They are too small to matter, and denormal numbers are slow. */
    public static final float LOWEST = -64;

    /** Adding it leaves a float's exponent field in the lowest bits. */
    public static final float TO_EXPONENT = Exponential.ROUND + 127;

    public static final float C3 = 0.05500893f;
    public static final float C2 = 0.24221097f;
    public static final float C1 = 0.69328293f;

    private PowerOfTwo() {}

    static float of(float x) {
        float power = x < LOWEST ? LOWEST : x;
        float rounded = power + TO_EXPONENT;
        float r = power - (rounded - TO_EXPONENT);
        return Math.fma(Math.fma(Math.fma(C3, r, C2), r, C1), r, 1f)
                * Float.intBitsToFloat(Float.floatToRawIntBits(rounded) << 23);
    }
}
