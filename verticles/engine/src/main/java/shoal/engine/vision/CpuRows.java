package shoal.engine.vision;

import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.EncoderRows;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.host.HostEncoder.Rows;
import shoal.bridge.kernel.host.HostWeights;

/** A chunk's rows, which the CPU computes at once. */
record CpuRows(Rows rows) implements EncoderRows {
    static Rows of(EncoderRows any) {
        return ((CpuRows) any).rows;
    }

    static void addTo(Rows rows, int row, float[] vector, float factor) {
        float[] values = rows.values();
        int start = row * vector.length;
        for (int i = 0; i < vector.length; i++) {
            values[start + i] += factor * vector[i];
        }
    }

    @Override
    public int width() {
        return rows.width();
    }

    @Override
    public EncoderRows copy(int width) {
        return new CpuRows(rows.copy(width));
    }

    @Override
    public EncoderRows times(PreparedWeights matrix, MemorySegment bytes) {
        return new CpuRows(rows.times((HostWeights) matrix));
    }

    @Override
    public EncoderRows normalise(float[] weights, float @Nullable [] bias, float epsilon) {
        Rows out = rows.copy(width());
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
                addTo(out, start / size, bias, 1);
            }
        }
        return new CpuRows(out);
    }

    @Override
    public EncoderRows pool(int pooled, float factor, float[] bias, float[] scale) {
        int width = width();
        Rows tokens = rows.fresh(rows.count() / pooled);
        float[] patches = rows.values();
        float[] means = tokens.values();
        for (int token = 0; token < tokens.count(); token++) {
            for (int c = 0; c < width; c++) {
                float sum = 0;
                for (int patch = 0; patch < pooled; patch++) {
                    sum += patches[(token * pooled + patch) * width + c];
                }
                means[token * width + c] = (sum * factor - bias[c]) * scale[c];
            }
        }
        return new CpuRows(tokens);
    }

    @Override
    public EncoderRows add(EncoderRows other) {
        rows.add(of(other));
        return this;
    }

    @Override
    public EncoderRows add(float[] bias) {
        for (int row = 0; row < rows.count(); row++) {
            addTo(rows, row, bias, 1);
        }
        return this;
    }

    @Override
    public EncoderRows clamp(float min, float max) {
        float[] values = rows.values();
        for (int i = 0, size = rows.size(); i < size; i++) {
            values[i] = Math.max(min, Math.min(max, values[i]));
        }
        return this;
    }

    @Override
    public EncoderRows gelu() {
        rows.gelu();
        return this;
    }

    @Override
    public EncoderRows gate(EncoderRows up) {
        rows.gate(of(up));
        return this;
    }
}
