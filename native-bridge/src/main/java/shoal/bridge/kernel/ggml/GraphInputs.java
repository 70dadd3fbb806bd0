package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.function.BiConsumer;
import java.util.function.ToIntBiFunction;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.GgmlType;

/** All that changes between the runs of a graph. It lies in one buffer, so that one copy takes it to the device. */
final class GraphInputs {
    /** The most that a Vulkan device may ask for. */
    static final int ALIGNMENT = 256;

    /** @param isLate whether it may depend on the tokens' ids */
    private record Input(Tensor tensor, long offset, boolean isLate, BiConsumer<Pass, MemorySegment> writer) {}

    private final Backend backend;
    private final Tensors tensors;
    private final Map<Object, Input> inputs = new LinkedHashMap<>();
    private long bytes;
    private @Nullable Tensor whole;

    GraphInputs(Backend backend, Tensors tensors) {
        this.backend = backend;
        this.tensors = tensors;
    }

    /** @param key is equal for inputs that layers share */
    Tensor add(Object key, GgmlType type, long[] shape, BiConsumer<Pass, MemorySegment> writer) {
        return add(key, type, shape, false, writer);
    }

    private Tensor add(
            Object key, GgmlType type, long[] shape, boolean isLate, BiConsumer<Pass, MemorySegment> writer) {
        return inputs.computeIfAbsent(key, _ -> {
                    var input = new Input(tensors.create(type, shape), bytes, isLate, writer);
                    bytes += Math.ceilDiv(input.tensor().bytes(), ALIGNMENT) * ALIGNMENT;
                    return input;
                })
                .tensor();
    }

    /** @param type I32, or I64 for the rows that are written, as ggml's fused kernels expect them */
    Tensor integers(Object key, GgmlType type, int count, ToIntBiFunction<Pass, Integer> value) {
        return add(key, type, Tensors.shape(count), (pass, to) -> {
            for (int i = 0; i < count; i++) {
                if (type == GgmlType.I64) {
                    to.setAtIndex(ValueLayout.JAVA_LONG, i, value.applyAsInt(pass, i));
                } else {
                    to.setAtIndex(ValueLayout.JAVA_INT, i, value.applyAsInt(pass, i));
                }
            }
        });
    }

    interface RowWriter {
        void write(Pass pass, Pass.Token token, MemorySegment row);
    }

    /** Only these inputs may read the ids of the tokens. */
    Tensor rows(Object key, GgmlType type, int width, int tokens, RowWriter writer) {
        long rowBytes = type.sizeBytes(width);
        return add(key, type, Tensors.shape(width, tokens), true, (pass, to) -> {
            for (int i = 0; i < tokens; i++) {
                writer.write(pass, pass.tokens().get(i), to.asSlice(i * rowBytes, rowBytes));
            }
        });
    }

    void place(Workspace workspace) {
        long buffer = workspace.inputBuffer(bytes);
        long base = backend.ggml.call(Fn.BACKEND_BUFFER_GET_BASE, buffer);
        whole = tensors.create(GgmlType.I8, bytes);
        backend.ggml.call(Fn.BACKEND_TENSOR_ALLOC, buffer, whole, base);
        inputs.values()
                .forEach(input ->
                        backend.ggml.call(Fn.BACKEND_TENSOR_ALLOC, buffer, input.tensor(), base + input.offset()));
    }

    /** Writes all that is known before the tokens' ids are, and returns where. */
    MemorySegment prepare(Pass pass, PinnedMemory staging) {
        MemorySegment host = staging.take(bytes);
        write(pass, host, false);
        return host;
    }

    /** Writes the rest, and queues the copy. */
    void upload(Pass pass, MemorySegment prepared) {
        write(pass, prepared, true);
        if (bytes > 0) {
            backend.queueCopy(Objects.requireNonNull(whole), 0, prepared, true);
        }
    }

    private void write(Pass pass, MemorySegment host, boolean late) {
        for (Input input : inputs.values()) {
            if (input.isLate() == late) {
                input.writer()
                        .accept(
                                pass,
                                host.asSlice(input.offset(), input.tensor().bytes()));
            }
        }
    }
}
