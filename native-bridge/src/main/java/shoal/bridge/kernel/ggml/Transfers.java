package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/** Copies between tensors, and between them and the host. */
final class Transfers {
    /** Vulkan keeps a staging buffer as large as the largest copy. */
    static final long CHUNK_BYTES = 32 << 20;

    private Transfers() {}

    static void copy(Ggml ggml, Tensor tensor, long offset, MemorySegment host, boolean inwards) {
        for (long at = 0; at < host.byteSize(); at += CHUNK_BYTES) {
            MemorySegment chunk = host.asSlice(at, Math.min(CHUNK_BYTES, host.byteSize() - at));
            try (Arena arena = Arena.ofConfined()) {
                MemorySegment outside = chunk.isNative() ? chunk : arena.allocate(chunk.byteSize());
                if (inwards && !chunk.isNative()) {
                    outside.copyFrom(chunk);
                }
                ggml.call(
                        inwards ? Fn.BACKEND_TENSOR_SET : Fn.BACKEND_TENSOR_GET,
                        tensor,
                        outside,
                        offset + at,
                        chunk.byteSize());
                if (!inwards && !chunk.isNative()) {
                    chunk.copyFrom(outside);
                }
            }
        }
    }

    /** Copies on the one device that has both tensors. It counts values, not bytes. */
    static void within(Ggml ggml, Tensor from, long fromOffset, Tensor to, long toOffset, long count) {
        long width = from.size(0);
        try (var views = new Tensors(ggml, 2)) {
            Tensor source = views.part(from, fromOffset, width, count / width);
            Tensor target = views.part(to, toOffset, width, count / width);
            ggml.call(Fn.BACKEND_VIEW_INIT, source);
            ggml.call(Fn.BACKEND_VIEW_INIT, target);
            ggml.call(Fn.BACKEND_TENSOR_COPY, source, target);
        }
    }

    /** Goes through the host, so the tensors may lie on different devices. */
    static void between(Ggml ggml, Tensor from, long fromOffset, Tensor to, long toOffset, long bytes) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment buffer = arena.allocate(Math.min(CHUNK_BYTES, bytes));
            for (long at = 0; at < bytes; at += CHUNK_BYTES) {
                MemorySegment chunk = buffer.asSlice(0, Math.min(CHUNK_BYTES, bytes - at));
                copy(ggml, from, fromOffset + at, chunk, false);
                copy(ggml, to, toOffset + at, chunk, true);
            }
        }
    }
}
