package shoal.engine.vision;

import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.EncoderRows;
import shoal.bridge.kernel.host.HostEncoder.Rows;

/** Normalises each run of as many values as it has weights: LayerNorm if it has a bias, else RMSNorm. */
record Norm(float[] weights, float @Nullable [] bias, float epsilon) {
    /** Leaves its input as it is. */
    EncoderRows apply(EncoderRows in) {
        return in.normalise(weights, bias, epsilon);
    }

    Rows apply(Rows in) {
        return CpuRows.of(apply(new CpuRows(in)));
    }
}
