package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.util.Map;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.device.DeviceException;
import shoal.codec.gguf.GgmlType;

/**
 * A scheduler of ggml with its buffers, and a buffer for inputs. It serves one graph after another, since a driver takes milliseconds
 * for each allocation. Only the {@link GgmlThread} calls it.
 */
final class Workspace implements AutoCloseable {
    private static final int STATUS_ALLOCATION_FAILED = -2;

    /** A workspace keeps the memory of its largest graph, so graphs that stay get none of a prompt's. */
    enum Kind {
        STEP,
        /** From this size on, the device takes products whose weights are in the host's memory. */
        CROWD,
        PROMPT;

        /**
         * It is ggml's own threshold for copying experts, and the length of a prompt's shortest chunk, so no chunk falls back on the CPU
         * for having been shortened.
         */
        private static final int WORTH_COPYING_EXPERTS = 32;

        static Kind of(int tokens) {
            return tokens < WORTH_COPYING_EXPERTS ? STEP : tokens <= GraphCache.STEP_TOKENS ? CROWD : PROMPT;
        }
    }

    final Backend main;
    final Kind kind;
    private final Ggml ggml;
    private final int mostTensors;
    private final long scheduler;
    private boolean isUsed;
    private @Nullable PassShape topology;
    private boolean isAlone;
    private long inputBuffer;
    private long inputBytes;

    /** @param tensors of the first graph. Later ones may have twice as many */
    Workspace(Backend main, Backend host, int tensors, Kind kind) {
        this.main = main;
        this.kind = kind;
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
                    kind != Kind.STEP);
        }
    }

    boolean holds(int tensors) {
        return tensors <= mostTensors;
    }

    /** Returns a buffer of the device that has at least so many bytes. */
    long inputBuffer(long bytes) {
        if (inputBuffer == 0 || bytes > inputBytes) {
            freeInputs();
            long grown = bytes + bytes / 2;
            inputBuffer = main.allocate(grown);
            inputBytes = grown;
        }
        return inputBuffer;
    }

    /** What it takes of the device, without the inputs. */
    long bytes() {
        return ggml.call(Fn.BACKEND_SCHED_GET_BUFFER_SIZE, scheduler, main.address);
    }

    /**
     * Gives a graph's tensors their memory, which the graph before it loses. ggml waits for the device unless it can keep the layout.
     *
     * @param pinned tensors whose back end the scheduler is not to choose
     * @param shape null for a graph that is like no other
     */
    void place(long graph, Map<Tensor, Backend> pinned, @Nullable PassShape shape) {
        PassShape before = topology;
        topology = shape == null || !pinned.isEmpty() ? null : shape.topology();
        if (topology != null && topology.equals(before)) {
            ggml.call(Fn.BACKEND_SCHED_RESET, scheduler);
        } else if (isUsed) {
            forgetLayout();
        }
        isUsed = true;
        pinned.forEach((tensor, backend) ->
                ggml.call(Fn.BACKEND_SCHED_SET_TENSOR_BACKEND, scheduler, tensor, backend.address));
        if (ggml.call(Fn.BACKEND_SCHED_ALLOC_GRAPH, scheduler, graph) == 0) {
            throw main.full();
        }
        // A stage without a cache has no nodes for a chunk whose rows nobody wants.
        isAlone = splits() == 1
                && ggml.call(Fn.GRAPH_N_NODES, graph) > 0
                && ggml.call(Fn.BACKEND_SCHED_GET_TENSOR_BACKEND, scheduler, ggml.call(Fn.GRAPH_NODE, graph, -1))
                        == main.address;
    }

    /** Whether the device computes all of the graph, so that nothing but its queue orders the copies around it. */
    boolean isAlone() {
        return isAlone;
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

    /** Returns at once if the graph {@link #isAlone}, and else when it is computed. */
    void launch(long graph) {
        if (!isAlone) {
            main.finish();
        }
        main.noteQueued();
        long status = ggml.call(Fn.BACKEND_SCHED_GRAPH_COMPUTE_ASYNC, scheduler, graph);
        if (!isAlone) {
            ggml.call(Fn.BACKEND_SCHED_SYNCHRONIZE, scheduler);
        }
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
    }

    @Override
    public void close() {
        main.finish();
        ggml.call(Fn.BACKEND_SCHED_FREE, scheduler);
        freeInputs();
    }
}
