package shoal.engine.model;

import java.lang.foreign.MemorySegment;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ArrivingRows;
import shoal.bridge.kernel.PagedWeights;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;

/** Where a stage's tensors come from: a shard file, a whole model, or a file of which only some pieces are here. */
public interface TensorSource {
    /** All metadata, and the tensors that the file lists (not all need be here). */
    Gguf header();

    /**
     * The tensor's bytes, mapped; valid until the source is closed by its owner.
     *
     * @throws shoal.codec.base.MalformedException if they are not here
     */
    MemorySegment tensor(TensorInfo tensor);

    /**
     * Whether all tensors are here. Otherwise a stage is notified of its arrived layers ({@link Stage#arrived}), or
     * waits by itself.
     */
    default boolean isWhole() {
        return true;
    }

    /**
     * Returns where the tensor's bytes lie or will lie, for kernels that read them only when their layer is computed.
     */
    default MemorySegment place(TensorInfo tensor) {
        return tensor(tensor);
    }

    /** Has the tensor read once it is here: now, or before its layer is computed. */
    default void whenHere(TensorInfo tensor, Consumer<MemorySegment> reader) {
        reader.accept(tensor(tensor));
    }

    /** What kernels wait with before they read rows of a {@link #place}, counted from {@code firstRow}; null if they need not wait. */
    default @Nullable ArrivingRows arriving(TensorInfo tensor, int firstRow, long rowBytes) {
        return null;
    }

    /** The stand-in for a tensor of stacked experts that are paged; null for a tensor that is read where it lies. */
    default @Nullable PagedWeights paged(TensorInfo tensor, int rows, int columns) {
        return null;
    }

    /** How many bytes of these layers' experts are not in memory at any one time. */
    default long pagedOutBytes(LayerRange layers) {
        return 0;
    }

    /** Whether {@link #readVectors} has anything to do for the layers up to this one. */
    default boolean hasUnreadVectors(int lastLayer) {
        return false;
    }

    /** Waits for the tensors of {@link #whenHere} that the layers up to this one need, and has them read. */
    default void readVectors(int lastLayer) {}
}
