package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;

/**
 * Activations of a picture's encoder. The CPU computes each method at once, and a device makes it a node of a graph. Methods that say
 * "in place" may change these rows, so that only their result can be used.
 */
public interface EncoderRows {
    int width();

    /** The same values in new rows of this width. */
    EncoderRows copy(int width);

    /** @param bytes of the matrix, as its file has them */
    EncoderRows times(PreparedWeights matrix, MemorySegment bytes);

    /** Normalises each run of as many values as there are weights: LayerNorm with a bias, and else RMSNorm. */
    EncoderRows normalise(float[] weights, float @Nullable [] bias, float epsilon);

    /** A row for every so many: (their sum × factor − bias) × scale. */
    EncoderRows pool(int rows, float factor, float[] bias, float[] scale);

    /** In place. */
    EncoderRows add(EncoderRows other);

    /** Adds it to each row, in place. */
    EncoderRows add(float[] bias);

    /** In place. */
    EncoderRows clamp(float min, float max);

    /** By tanh, in place. */
    EncoderRows gelu();

    /** {@link #gelu} of each value times the other's value, in place. */
    EncoderRows gate(EncoderRows up);
}
