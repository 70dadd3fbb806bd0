package shoal.bridge.kernel.host;

import java.util.Arrays;
import shoal.bridge.kernel.Int8Page;
import shoal.bridge.kernel.ReductionOrder;

/** An online softmax over some positions, with the weighted sums of their values. A position's share is 2^(score - reference). */
final class PartialSoftmax {
    /** The sums of shares, by position mod 16. */
    final float[] totals = new float[ReductionOrder.LANES];

    final float[] sums = new float[Int8Page.LARGEST_HEAD];
    float reference;
    private int size;

    void clear(int headSize) {
        size = headSize;
        reference = Float.NEGATIVE_INFINITY;
        Arrays.fill(totals, 0);
        Arrays.fill(sums, 0, size, 0);
    }

    void raiseReference(float to) {
        float factor = PowerOfTwo.of(reference - to);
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
        float factor = PowerOfTwo.of(part.reference - reference);
        for (int i = 0; i < totals.length; i++) {
            totals[i] = Math.fma(part.totals[i], factor, totals[i]);
        }
        addValues(part.sums, factor);
    }

    /** Adding 0 drops the sign of a zero, which would tell whether a kernel has passed over unseen positions or added their zeros. */
    void finish(float[] out, int at) {
        float inverse = 1 / ReductionOrder.tree(totals, 0);
        for (int c = 0; c < size; c++) {
            out[at + c] = Math.fma(sums[c], inverse, 0f);
        }
    }
}
