package shoal.bridge.vision;

import java.util.Arrays;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.host.HostEncoder.Rows;
import shoal.bridge.kernel.host.HostWeights;

/** A matrix with its bias, and the ranges to which its input and output are clamped. */
record Linear(
        HostWeights matrix,
        float @Nullable [] bias,
        @Nullable Limits input,
        @Nullable Limits output) {
    record Limits(float min, float max) {
        Rows clamp(Rows rows) {
            float[] values = rows.values();
            for (int i = 0, size = rows.size(); i < size; i++) {
                values[i] = Math.max(min, Math.min(max, values[i]));
            }
            return rows;
        }
    }

    Rows apply(Rows in) {
        Rows out = (input == null ? in : input.clamp(in.copy(in.width()))).times(matrix);
        if (output != null) {
            output.clamp(out);
        }
        for (int row = 0; bias != null && row < out.count(); row++) {
            addTo(out, row, bias, 1);
        }
        return out;
    }

    static void addTo(Rows rows, int row, float[] vector, float factor) {
        float[] values = rows.values();
        int start = row * vector.length;
        for (int i = 0; i < vector.length; i++) {
            values[start + i] += factor * vector[i];
        }
    }

    /** The query's, key's or value's part of a fused matrix. */
    Linear third(int index) {
        int rows = matrix.rows() / 3;
        long bytes = rows * matrix.rowBytes();
        return new Linear(
                new HostWeights(
                        matrix.type(), rows, matrix.columns(), matrix.bytes().asSlice(index * bytes, bytes)),
                bias == null ? null : Arrays.copyOfRange(bias, index * rows, (index + 1) * rows),
                input,
                output);
    }
}
