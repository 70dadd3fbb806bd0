package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;

/** Memory of the host through which copies reach a device while it computes. Where the driver pins none, it is ordinary memory. */
final class PinnedMemory implements AutoCloseable {
    private static final long LEAST_BYTES = 256 << 10;

    private final Backend device;
    private MemorySegment memory = MemorySegment.NULL;
    private long buffer;
    private @Nullable Arena ordinary;

    PinnedMemory(Backend device) {
        this.device = device;
    }

    /** What it held is lost. Pinning takes milliseconds, so it grows by half. */
    @SuppressWarnings("MustBeClosedChecker") // close() ends the arena
    MemorySegment take(long bytes) {
        if (bytes > memory.byteSize()) {
            close();
            long grown = Math.max(LEAST_BYTES, bytes + bytes / 2);
            long type = device.ggml.call(Fn.BACKEND_DEV_HOST_BUFFER_TYPE, device.device.address());
            buffer = type == 0 ? 0 : device.ggml.call(Fn.BACKEND_BUFT_ALLOC_BUFFER, type, grown);
            if (buffer == 0) {
                ordinary = Arena.ofShared();
                memory = GgmlStage.unconfined(ordinary.allocate(grown, GraphInputs.ALIGNMENT));
            } else {
                memory = MemorySegment.ofAddress(device.ggml.call(Fn.BACKEND_BUFFER_GET_BASE, buffer))
                        .reinterpret(grown);
            }
        }
        return memory.asSlice(0, bytes);
    }

    @Override
    public void close() {
        device.finish();
        memory = MemorySegment.NULL;
        if (buffer != 0) {
            device.ggml.call(Fn.BACKEND_BUFFER_FREE, buffer);
        }
        if (ordinary != null) {
            ordinary.close();
        }
        buffer = 0;
        ordinary = null;
    }
}
