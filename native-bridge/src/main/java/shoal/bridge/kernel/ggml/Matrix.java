package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.codec.gguf.GgmlType;

/** A matrix as the file has it. */
record Matrix(GgmlType type, int rows, int columns, MemorySegment bytes) implements PreparedWeights {
    /** Tables of embeddings stay on the host, since a batch reads only a few rows. */
    float[] row(int index) {
        float[] values = new float[columns];
        ScalarOperations.dequantizer(type).dequantise(bytes, offset(index), columns, values, 0);
        return values;
    }

    long offset(int row) {
        return Math.clamp(row, 0, rows - 1) * type.sizeBytes(columns);
    }
}
