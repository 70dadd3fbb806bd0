package shoal.bridge.internal.kernel.host;

import java.util.Arrays;
import shoal.bridge.internal.kernel.Int8Page;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.SumOrder;

/** An online softmax over some positions, with the weighted sums of their values. A position's share is 2^(score - reference). */
final class PartialSoftmax {
    /** Smaller shares count as this one. They are too small to matter, and denormal numbers are slow. */
    private static final float LOWEST_POWER = -64;

    /** Adding it leaves a float's exponent field in the lowest bits. */
    private static final float TO_EXPONENT = Exponential.ROUND + 127;

    /** The sums of shares, by position mod 16. */
    final float[] totals = new float[SumOrder.LANES];

    final float[] sums = new float[Int8Page.LARGEST_HEAD];
    float reference;
    private int size;

    /** 2^x within 1e-4, which is far finer than a weight's 8 bits. */
    static float exp2(float x) {
        float power = x < LOWEST_POWER ? LOWEST_POWER : x;
        float rounded = power + TO_EXPONENT;
        float r = power - (rounded - TO_EXPONENT);
        return Math.fma(Math.fma(Math.fma(0.05500893f, r, 0.24221097f), r, 0.69328293f), r, 1f)
                * Float.intBitsToFloat(Float.floatToRawIntBits(rounded) << 23);
    }

    void clear(int headSize) {
        size = headSize;
        reference = Float.NEGATIVE_INFINITY;
        Arrays.fill(totals, 0);
        Arrays.fill(sums, 0, size, 0);
    }

    void raiseReference(float to) {
        float factor = exp2(reference - to);
        reference = to;
        for (int i = 0; i < totals.length; i++) {
            totals[i] *= factor;
        }
        for (int c = 0; c < size; c++) {
            sums[c] *= factor;
        }
    }

    void addValues(float[] values, float factor) {
        for (int c = 0; c < size; c++) {
            sums[c] = Math.fma(values[c], factor, sums[c]);
        }
    }

    void merge(PartialSoftmax part) {
        if (part.reference > reference) {
            raiseReference(part.reference);
        }
        float factor = exp2(part.reference - reference);
        for (int i = 0; i < totals.length; i++) {
            totals[i] = Math.fma(part.totals[i], factor, totals[i]);
        }
        addValues(part.sums, factor);
    }

    /** Adding 0 drops the sign of a zero, which would tell whether a kernel has passed over unseen positions or added their zeros. */
    void finish(float[] out, int at) {
        float inverse = 1 / SumOrder.tree(totals, 0);
        for (int c = 0; c < size; c++) {
            out[at + c] = Math.fma(sums[c], inverse, 0f);
        }
    }
}
