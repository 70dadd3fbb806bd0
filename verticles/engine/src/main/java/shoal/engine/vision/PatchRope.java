package shoal.engine.vision;

import java.util.function.IntUnaryOperator;
import shoal.bridge.kernel.EncoderDevice;
import shoal.bridge.kernel.host.HostEncoder.Rows;

/** Rotary positions in two dimensions. A head has four quarters: one axis turns two of them against each other, the other axis the others. */
final class PatchRope {
    private final int quarter;
    private final int distance;
    private final Patches patches;
    private final IntUnaryOperator[] axes;
    private final float[] cos;
    private final float[] sin;

    /**
     * @param distance in quarters, between the two that an axis turns: 1 or 2
     * @param axes each patch's position, first for the head's first quarter
     */
    PatchRope(int headSize, double base, int distance, Patches patches, IntUnaryOperator... axes) {
        this.distance = distance;
        this.patches = patches;
        this.axes = axes.clone();
        quarter = headSize / 4;
        cos = new float[Math.max(patches.rows(), patches.columns()) * quarter];
        sin = new float[cos.length];
        for (int i = 0; i < cos.length; i++) {
            int position = i / quarter;
            double angle = position * StrictMath.pow(base, -(double) (i % quarter) / quarter);
            cos[i] = (float) StrictMath.cos(angle);
            sin[i] = (float) StrictMath.sin(angle);
        }
    }

    /** Where in a head the first of an axis's quarters begins. */
    private int start(int axis) {
        return axis * 2 / distance * quarter;
    }

    void turn(Rows rows, int firstPatch) {
        float[] values = rows.values();
        for (int axis = 0; axis < axes.length; axis++) {
            int one = start(axis);
            int other = one + distance * quarter;
            for (int row = 0; row < rows.count(); row++) {
                int angles = axes[axis].applyAsInt(firstPatch + row) * quarter;
                for (int head = row * rows.width(); head < (row + 1) * rows.width(); head += 4 * quarter) {
                    for (int i = 0; i < quarter; i++) {
                        float x = values[head + one + i];
                        float y = values[head + other + i];
                        values[head + one + i] = x * cos[angles + i] - y * sin[angles + i];
                        values[head + other + i] = x * sin[angles + i] + y * cos[angles + i];
                    }
                }
            }
        }
    }

    /** The same turn as a table for all patches. */
    EncoderDevice.Rotation rotation() {
        var table = new EncoderDevice.Rotation(
                new float[patches.count() * 4 * quarter],
                new float[patches.count() * 4 * quarter],
                4 * quarter,
                distance * quarter);
        for (int axis = 0; axis < axes.length; axis++) {
            for (int patch = 0; patch < patches.count(); patch++) {
                int angles = axes[axis].applyAsInt(patch) * quarter;
                for (int i = 0; i < quarter; i++) {
                    int one = patch * table.headSize() + start(axis) + i;
                    table.cos()[one] = cos[angles + i];
                    table.sin()[one] = -sin[angles + i];
                    table.cos()[one + table.distance()] = cos[angles + i];
                    table.sin()[one + table.distance()] = sin[angles + i];
                }
            }
        }
        return table;
    }
}
