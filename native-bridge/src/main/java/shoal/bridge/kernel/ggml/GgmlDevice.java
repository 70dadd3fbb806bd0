package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import shoal.bridge.kernel.DeviceInfo;

/**
 * A device that one of ggml's back ends has found.
 *
 * @param backend as in {@link GgmlFiles#backends}
 * @param index among the back end's devices
 */
public record GgmlDevice(Ggml ggml, String backend, int index, long address) {
    private static final int DEDICATED_GPU = 1;

    /** As users name it: {@code vulkan:0}, {@code metal:0}, or {@code ggml:CUDA0}. */
    public String id() {
        return backend.equals("vulkan") || backend.equals("metal")
                ? backend + ":" + index
                : "ggml:" + ggml.text(Fn.BACKEND_DEV_NAME, address);
    }

    public DeviceInfo info() {
        long total = memory()[1];
        return new DeviceInfo(
                id(), ggml.text(Fn.BACKEND_DEV_DESCRIPTION, address), ggml.name(), total, total, isProcessor());
    }

    boolean isProcessor() {
        return backend.equals(GgmlFiles.CPU);
    }

    /** Whether it can read a mapped file. Only a structure tells that, and other back ends crash when they are asked to. */
    boolean mapsFiles() {
        return isProcessor() || isAppleSilicon();
    }

    boolean isAppleSilicon() {
        return backend.equals("metal") && System.getProperty("os.arch").equals("aarch64");
    }

    /** Whether it shares the host's memory, and may read a mapped file through VK_EXT_external_memory_host. ggml does not promise that. */
    public boolean mayImportFiles() {
        return backend.equals("vulkan")
                && !hasOwnMemory()
                && reservedBytes() == 0
                && ggml.compareTo(Ggml.WITH_VULKAN_IMPORT) >= 0;
    }

    boolean hasOwnMemory() {
        return !mapsFiles() && ggml.call(Fn.BACKEND_DEV_TYPE, address) == DEDICATED_GPU;
    }

    /** As {@link ReservedMemory}. Weights are copied there, since a mapped file would leave it empty. */
    long reservedBytes() {
        return mapsFiles() || hasOwnMemory() ? 0 : ReservedMemory.of(memory()[1]);
    }

    boolean supports(long node) {
        return ggml.call(Fn.BACKEND_DEV_SUPPORTS_OP, address, node) != 0;
    }

    /** The free and the total bytes. */
    long[] memory() {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment both = arena.allocate(ValueLayout.JAVA_LONG, 2);
            ggml.call(Fn.BACKEND_DEV_MEMORY, address, both, both.asSlice(Long.BYTES));
            return both.toArray(ValueLayout.JAVA_LONG);
        }
    }
}
