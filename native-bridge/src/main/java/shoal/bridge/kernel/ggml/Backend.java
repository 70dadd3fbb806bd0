package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Optional;
import shoal.bridge.kernel.DeviceMemory;
import shoal.bridge.kernel.device.DeviceException;
import shoal.codec.gguf.GgmlType;

/** An open device, and the account of its memory. Only the {@link GgmlThread} calls it. */
final class Backend implements AutoCloseable {

    /** Far more than ggml_threadpool_params takes, which ggml fills itself. */
    private static final int POOL_PARAMETER_BYTES = 16 << 10;

    /** A weak integrated GPU does this in about half a second. */
    private static final double LAUNCH_FLOPS = 1e11;

    final Ggml ggml;
    final GgmlDevice device;
    final long address;
    final boolean mapsFiles;
    final DeviceShares shares = new DeviceShares(this);
    private final long limitBytes;
    private final long threadPool;
    private final boolean hasSiblings;
    private long usedBytes;
    private long largestTensorBytes;
    private boolean isBusy;

    /** The most work of one operation. Windows resets a driver after two seconds, and Linux after ten. Apple's GPUs and CPUs have no such limit. */
    double launchFlops;

    /** @param limitBytes the most memory that it may use */
    Backend(GgmlDevice device, int threads, long limitBytes, boolean mapsFiles) {
        this.mapsFiles = mapsFiles;
        this.device = device;
        this.limitBytes = limitBytes;
        ggml = device.ggml();
        launchFlops = device.mapsFiles() ? Double.POSITIVE_INFINITY : (device.hasOwnMemory() ? 4 : 1) * LAUNCH_FLOPS;
        hasSiblings = ggml.devices(device.backend()).stream()
                        .filter(GgmlDevice::hasOwnMemory)
                        .count()
                > 1;
        address = ggml.call(Fn.BACKEND_DEV_INIT, device.address(), 0);
        if (address == 0) {
            throw new DeviceException("it does not start", true);
        }
        find("ggml_backend_set_n_threads", "v:pi").ifPresent(function -> function.call(address, threads));
        threadPool = device.isProcessor() ? startThreads(threads) : 0;
    }

    /** Without a pool, ggml would start its threads anew for each graph. */
    private long startThreads(int threads) {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment parameters = arena.allocate(POOL_PARAMETER_BYTES, Long.BYTES);
            ggml.call(Fn.THREADPOOL_PARAMS_INIT, parameters, threads);
            long pool = own("ggml_threadpool_new", "p:p").call(parameters.address());
            own("ggml_backend_cpu_set_threadpool", "v:pp").call(address, pool);

            return pool;
        }
    }

    private NativeFunction own(String name, String signature) {
        return find(name, signature).orElseThrow(() -> new DeviceException(ggml.name() + " lacks " + name, true));
    }

    private Optional<NativeFunction> find(String name, String signature) {
        try (Arena arena = Arena.ofConfined()) {
            long found = ggml.call(
                    Fn.BACKEND_REG_GET_PROC_ADDRESS,
                    ggml.call(Fn.BACKEND_DEV_BACKEND_REG, device.address()),
                    arena.allocateFrom(name));
            return found == 0 ? Optional.empty() : Optional.of(new NativeFunction(found, signature));
        }
    }

    /** The bytes that this process may have in all. Some drivers call all memory free. */
    long capacity() {
        if (device.isProcessor()) {
            return limitBytes;
        }
        long[] memory = device.memory();
        return Math.min(limitBytes, capacity(memory[0] + usedBytes, memory[1], device.isAppleSilicon(), hasSiblings));
    }

    /**
     * On Apple silicon, Metal's total is the recommended working set, from which macOS has taken the desktop's share already.
     *
     * @param hasSiblings whether it is one of several cards. They have one desktop, so they keep its largest reserve together
     */
    static long capacity(long availableBytes, long totalBytes, boolean isAppleSilicon, boolean hasSiblings) {
        long reserve = Math.min(
                DeviceMemory.desktopReserve(totalBytes),
                DeviceMemory.desktopReserve(Long.MAX_VALUE) / (hasSiblings ? 2 : 1));
        return Math.max(0, Math.min(availableBytes, totalBytes) - (isAppleSilicon ? 0 : reserve));
    }

    /** Vulkan binds a limited range of a buffer, 128 MiB at least. ggml aborts at a write into a larger tensor. */
    long largestTensorBytes() {
        if (largestTensorBytes == 0) {
            long mib = 0;
            for (long step = 1 << 20; step > 0; step /= 2) {
                mib += addsTensorsOf(mib + step) ? step : 0;
            }
            largestTensorBytes = mib == 0 ? Long.MAX_VALUE : mib << 20;
        }
        return largestTensorBytes;
    }

    private boolean addsTensorsOf(long mib) {
        try (var probe = new Tensors(ggml, 2)) {
            Tensor rows = probe.create(GgmlType.F32, (1 << 20) / Float.BYTES, mib);
            return device.supports(probe.apply(Fn.ADD, rows, rows).address());
        }
    }

    /** The bytes that may still be taken. */
    long room() {
        return Math.max(0, capacity() - usedBytes);
    }

    /** Returns a buffer for all tensors of a context that have none yet. */
    long allocate(Tensors tensors) {
        return counted(ggml.call(Fn.BACKEND_ALLOC_CTX_TENSORS, tensors.address, address));
    }

    long allocate(long bytes) {
        return counted(ggml.call(Fn.BACKEND_ALLOC_BUFFER, address, bytes));
    }

    /** Returns a buffer over the host's memory, or 0 if the driver refuses. */
    long map(long start, long bytes, long largestTensor) {
        long buffer = ggml.call(Fn.BACKEND_DEV_BUFFER_FROM_HOST_PTR, device.address(), start, bytes, largestTensor);
        return buffer == 0 ? 0 : counted(buffer);
    }

    private long counted(long buffer) {
        if (buffer == 0) {
            throw full();
        }
        usedBytes += ggml.call(Fn.BACKEND_BUFFER_GET_SIZE, buffer);
        return buffer;
    }

    DeviceException full() {
        return new DeviceException(device.id() + " is out of memory");
    }

    /** Copies behind all that is queued. The host's memory must stay as it is until {@link #finish}. */
    void queueCopy(Tensor tensor, long offset, MemorySegment host, boolean inwards) {
        isBusy = true;
        ggml.call(
                inwards ? Fn.BACKEND_TENSOR_SET_ASYNC : Fn.BACKEND_TENSOR_GET_ASYNC,
                address,
                tensor,
                host,
                offset,
                host.byteSize());
    }

    void noteQueued() {
        isBusy = true;
    }

    /** Waits for all that is queued. */
    void finish() {
        if (isBusy) {
            isBusy = false;
            ggml.call(Fn.BACKEND_SYNCHRONIZE, address);
        }
    }

    void free(long buffer) {
        finish();
        usedBytes -= ggml.call(Fn.BACKEND_BUFFER_GET_SIZE, buffer);
        ggml.call(Fn.BACKEND_BUFFER_FREE, buffer);
    }

    @Override
    public void close() {
        finish();
        ggml.call(Fn.BACKEND_FREE, address);
        if (threadPool != 0) {
            own("ggml_threadpool_free", "v:p").call(threadPool);
        }
    }
}
