package shoal.bridge.vision;

import java.util.function.IntUnaryOperator;
import shoal.bridge.kernel.host.HostEncoder.Rows;

/** Rotary positions in two dimensions. A head has four quarters: the row turns two of them against each other, the column the others. */
final class PatchRope {
    private final int quarter;
    private final float[] cos;
    private final float[] sin;

    PatchRope(int headSize, double base, int positions) {
        quarter = headSize / 4;
        cos = new float[positions * quarter];
        sin = new float[cos.length];
        for (int i = 0; i < cos.length; i++) {
            int position = i / quarter;
            double angle = position * StrictMath.pow(base, -(double) (i % quarter) / quarter);
            cos[i] = (float) StrictMath.cos(angle);
            sin[i] = (float) StrictMath.sin(angle);
        }
    }

    /** Turns quarter {@code one} of each head against quarter {@code other}, by each patch's position. */
    void turn(Rows rows, int firstPatch, IntUnaryOperator position, int one, int other) {
        float[] values = rows.values();
        for (int row = 0; row < rows.count(); row++) {
            int angles = position.applyAsInt(firstPatch + row) * quarter;
            for (int head = row * rows.width(); head < (row + 1) * rows.width(); head += 4 * quarter) {
                for (int i = 0; i < quarter; i++) {
                    float x = values[head + one * quarter + i];
                    float y = values[head + other * quarter + i];
                    values[head + one * quarter + i] = x * cos[angles + i] - y * sin[angles + i];
                    values[head + other * quarter + i] = x * sin[angles + i] + y * cos[angles + i];
                }
            }
        }
    }
}
