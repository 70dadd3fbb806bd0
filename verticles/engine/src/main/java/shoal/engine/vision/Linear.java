package shoal.engine.vision;

import java.util.Arrays;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.EncoderRows;
import shoal.bridge.kernel.host.HostEncoder.Rows;
import shoal.bridge.kernel.host.HostWeights;

/** A matrix with its bias, and the ranges to which its input and output are clamped. */
record Linear(
        HostWeights matrix,
        float @Nullable [] bias,
        @Nullable Limits input,
        @Nullable Limits output) {
    record Limits(float min, float max) {}

    EncoderRows apply(EncoderRows in) {
        EncoderRows bounded = input == null ? in : in.copy(in.width()).clamp(input.min, input.max);
        EncoderRows out = bounded.times(matrix, matrix.bytes());
        out = output == null ? out : out.clamp(output.min, output.max);
        return bias == null ? out : out.add(bias);
    }

    Rows apply(Rows in) {
        return CpuRows.of(apply(new CpuRows(in)));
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
