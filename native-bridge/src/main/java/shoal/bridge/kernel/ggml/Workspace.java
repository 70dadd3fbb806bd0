package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Map;
import java.util.stream.LongStream;
import shoal.bridge.kernel.device.DeviceException;
import shoal.codec.gguf.GgmlType;

/**
 * A scheduler of ggml with its buffers, and a buffer for inputs. It serves one graph after another, since a driver takes milliseconds
 * for each allocation. Only the {@link GgmlThread} calls it.
 */
final class Workspace implements AutoCloseable {
    private static final int STATUS_ALLOCATION_FAILED = -2;

    final Backend main;
    final Backend host;
    final boolean offloads;
    private final Ggml ggml;
    private final int mostTensors;
    private final long scheduler;
    private boolean isUsed;
    private long inputBuffer;
    private Arena arena = Arena.ofShared();
    private MemorySegment staging = MemorySegment.NULL;

    /**
     * @param tensors of the first graph. Later ones may have twice as many
     * @param offloads whether the device may take products whose weights are in the host's memory
     */
    Workspace(Backend main, Backend host, int tensors, boolean offloads) {
        this.main = main;
        this.host = host;
        this.offloads = offloads;
        ggml = main.ggml;
        mostTensors = 2 * tensors;
        long[] backends = LongStream.of(main.address, host.address).distinct().toArray();
        try (Arena arguments = Arena.ofConfined()) {
            scheduler = ggml.call(
                    Fn.BACKEND_SCHED_NEW,
                    arguments.allocateFrom(ValueLayout.JAVA_LONG, backends),
                    0,
                    backends.length,
                    mostTensors,
                    false,
                    offloads);
        }
    }

    boolean holds(int tensors) {
        return tensors <= mostTensors;
    }

    /** Returns a buffer of the device that has at least so many bytes, as {@link #staging} then has. */
    @SuppressWarnings("MustBeClosedChecker") // freeInputs() ends the arena
    long inputBuffer(long bytes) {
        if (inputBuffer == 0 || bytes > staging.byteSize()) {
            freeInputs();
            arena = Arena.ofShared();
            long grown = (long) (StageCache.GROWTH * bytes);
            inputBuffer = main.allocate(grown);
            staging = arena.allocate(grown, GraphInputs.ALIGNMENT);
        }
        return inputBuffer;
    }

    /** The host's memory in which the inputs are written. */
    MemorySegment staging() {
        return staging;
    }

    /**
     * Gives a graph's tensors their memory, which the graph before it loses.
     *
     * @param pinned tensors whose back end the scheduler is not to choose
     */
    void place(long graph, Map<Tensor, Backend> pinned) {
        if (isUsed) {
            forgetLayout();
        }
        isUsed = true;
        pinned.forEach((tensor, backend) ->
                ggml.call(Fn.BACKEND_SCHED_SET_TENSOR_BACKEND, scheduler, tensor, backend.address));
        if (ggml.call(Fn.BACKEND_SCHED_ALLOC_GRAPH, scheduler, graph) == 0) {
            throw main.full();
        }
    }

    /** ggml would lay a graph out like the last one if it has as many nodes, whatever they read. A tiny graph in between prevents that, and frees nothing. */
    private void forgetLayout() {
        try (var tiny = new Tensors(ggml, 2)) {
            long graph = ggml.call(Fn.NEW_GRAPH_CUSTOM, tiny.address, 2, false);
            ggml.call(Fn.BUILD_FORWARD_EXPAND, graph, tiny.copy(tiny.create(GgmlType.F32, 1)));
            ggml.call(Fn.BACKEND_SCHED_RESET, scheduler);
            if (ggml.call(Fn.BACKEND_SCHED_RESERVE, scheduler, graph) == 0) {
                throw main.full();
            }
            ggml.call(Fn.BACKEND_SCHED_RESET, scheduler);
        }
    }

    void compute(long graph) {
        long status = ggml.call(Fn.BACKEND_SCHED_GRAPH_COMPUTE, scheduler, graph);
        if (status != 0) {
            // States may be half written, so even a lack of memory loses the cache here.
            throw new DeviceException(
                    status == STATUS_ALLOCATION_FAILED ? "it ran out of memory" : "ggml could not compute on it", true);
        }
    }

    /** How many parts of the graph the back ends compute in turn. With one, nothing is copied between the inputs and the result. */
    int splits() {
        return (int) ggml.call(Fn.BACKEND_SCHED_GET_N_SPLITS, scheduler);
    }

    private void freeInputs() {
        if (inputBuffer != 0) {
            main.free(inputBuffer);
        }
        inputBuffer = 0;
        staging = MemorySegment.NULL;
        arena.close();
    }

    @Override
    public void close() {
        ggml.call(Fn.BACKEND_SCHED_FREE, scheduler);
        freeInputs();
    }
}
