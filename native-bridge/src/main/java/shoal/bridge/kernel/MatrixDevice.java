package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.GgmlType;

/** A GPU that keeps single matrices and multiplies the host's activations with them. This class is thread-safe. */
public interface MatrixDevice extends AutoCloseable {
    /** Copies a matrix to the device, where it stays until this is closed. Returns null if there is no room for it. */
    @Nullable Matrix upload(GgmlType type, int rows, int columns, MemorySegment bytes);

    /** A matrix on the device. */
    interface Matrix {
        /**
         * out[t * stride + column + r] = row r of the matrix times row t of in, for the first rows of both.
         *
         * @throws StageLostException if the device is gone
         */
        void multiply(int rows, float[] in, int tokens, float[] out, int stride, int column);
    }

    @Override
    void close();
}
