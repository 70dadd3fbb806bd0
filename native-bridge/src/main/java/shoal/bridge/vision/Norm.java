package shoal.bridge.vision;

import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.host.HostEncoder.Rows;

/** Normalises each run of as many values as it has weights: LayerNorm if it has a bias, else RMSNorm. */
record Norm(float[] weights, float @Nullable [] bias, float epsilon) {
    /** Leaves its input as it is. */
    Rows apply(Rows in) {
        Rows out = in.copy(in.width());
        float[] values = out.values();
        int size = weights.length;
        for (int start = 0; start < out.size(); start += size) {
            if (bias != null) {
                float mean = out.sum(start, size) / size;
                for (int i = 0; i < size; i++) {
                    values[start + i] -= mean;
                }
            }
            float scale = (float) (1 / Math.sqrt(out.sumOfSquares(start, size) / size + epsilon));
            for (int i = 0; i < size; i++) {
                values[start + i] *= scale * weights[i];
            }
            if (bias != null) {
                Linear.addTo(out, start / size, bias, 1);
            }
        }
        return out;
    }
}
