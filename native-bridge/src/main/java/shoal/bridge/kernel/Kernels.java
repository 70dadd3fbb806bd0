package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.GgmlType;

/**
 * An implementation that runs stages: a CPU with plain loops, one with the Vector API, a native library, a GPU. Weights
 * are handed over once, a whole stage is compiled once, and each batch is one call. <h2>Arithmetic</h2> Weights stay as
 * they are stored. With F32, F16 and BF16 weights, activations are F32 (except on tensor cores, which take them rounded
 * to the type of F16 and BF16 weights). With quantised weights, activations are first quantised to blocks of 32: scale
 * = max|x| / 127 (F32), or a power of two ({@link ActivationScale}), q = x / scale rounded to the nearest, ties to
 * even; a block whose max is below 1e-30 is all zeros. Products of a block are summed as integers. <h2>Order of
 * sums</h2> A CPU provider adds in one fixed order, so that results do not depend on vector width, threads, chunks or
 * neighbours in a batch, and equal the oracle's bit for bit ({@link ReductionOrder}). A provider whose order is another says
 * so by {@link #keepsSumOrder()}, and is then held to the oracle within a tolerance; it still must not depend on chunks
 * or neighbours, unless it says so by {@link #dependsOnBatch()}.
 */
public interface Kernels extends AutoCloseable {
    /** One word for logs, such as {@code vector-512}. */
    String name();

    /** Tensor types of matrices that {@link #prepare} takes. */
    Set<GgmlType> supportedTypes();

    /** Whether sums are those of {@link ReductionOrder} to the last bit. */
    boolean keepsSumOrder();

    /** Whether a token's result depends on the others in its batch, so that the same request may give other tokens. */
    default boolean dependsOnBatch() {
        return false;
    }

    default DeviceMemory deviceMemory() {
        return DeviceMemory.NONE;
    }

    /** Names what a program needs that these kernels do not have, or returns the empty text. */
    default String lacks(StageProgram program) {
        return "";
    }

    /**
     * Whether weights are read where they are mapped, and only when their layer is computed: then a stage can be compiled before they
     * are there, and begin batches with its first layers.
     */
    default boolean readsWeightsInPlace() {
        return false;
    }

    /** Whether a section takes no second copy of its stage's weights or KV pages. */
    default boolean sharesMemoryWithSections() {
        return readsWeightsInPlace();
    }

    /**
     * Takes over a matrix. The bytes must stay mapped until these kernels and all their stages are closed.
     *
     * @param mapped rows * columns values of that type, row after row, as the file has them
     * @throws IllegalArgumentException if the type is not supported or the size does not fit
     */
    PreparedWeights prepare(GgmlType type, int rows, int columns, MemorySegment mapped);

    /** As above, for a matrix whose bytes may not be there yet. Kernels that copy weights wait for all rows now. */
    default PreparedWeights prepare(GgmlType type, int rows, int columns, MemorySegment mapped, ArrivingRows arriving) {
        arriving.await(new int[] {0}, rows);
        return prepare(type, rows, columns, mapped);
    }

    /** Makes a program runnable; its weights were prepared by these kernels. */
    CompiledStage compile(StageProgram program);

    /** The same for other needs than the usual ones. */
    default CompiledStage compile(StageProgram program, StageNeeds needs) {
        return compile(program);
    }

    /** The device that should encode pictures, or null if the CPU should. */
    default @Nullable EncoderDevice encoderDevice() {
        return null;
    }

    /** The CPU kernels among these. They are these themselves if there are no others. */
    default Kernels onProcessor() {
        return this;
    }

    /** Opens the first device for single products, or returns null if there is none. The caller closes it. */
    default @Nullable MatrixDevice openMatrixDevice() {
        return null;
    }

    /** How fast the device that they run on copies within its own memory, reads and writes counted; 0 where there is none. */
    default double copiedBytesPerSecond() {
        return 0;
    }

    /**
     * How many of a program's first layers there is room for, with a usual context; all that follows the last layer counts with it.
     * The program's weights were prepared by these kernels.
     */
    default int layersThatFit(StageProgram program) {
        return Integer.MAX_VALUE;
    }

    /** The same, where other devices with so much memory take the following layers. */
    default int layersThatFit(StageProgram program, DeviceMemory following) {
        return layersThatFit(program);
    }

    /** The same for other needs than the usual ones. */
    default int layersThatFit(StageProgram program, DeviceMemory following, StageNeeds needs) {
        return layersThatFit(program, following);
    }

    @Override
    void close();
}
