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

    private record Input(Tensor tensor, long offset, BiConsumer<Pass, MemorySegment> writer) {}

    private final Backend backend;
    private final Tensors tensors;
    private final Map<Object, Input> inputs = new LinkedHashMap<>();
    private long bytes;
    private MemorySegment host = MemorySegment.NULL;
    private @Nullable Tensor whole;

    GraphInputs(Backend backend, Tensors tensors) {
        this.backend = backend;
        this.tensors = tensors;
    }

    /** @param key is equal for inputs that layers share */
    Tensor add(Object key, GgmlType type, long[] shape, BiConsumer<Pass, MemorySegment> writer) {
        return inputs.computeIfAbsent(key, _ -> {
                    var input = new Input(tensors.create(type, shape), bytes, writer);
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

    Tensor rows(Object key, GgmlType type, int width, int tokens, RowWriter writer) {
        long rowBytes = type.sizeBytes(width);
        return add(key, type, Tensors.shape(width, tokens), (pass, to) -> {
            for (int i = 0; i < tokens; i++) {
                writer.write(pass, pass.tokens().get(i), to.asSlice(i * rowBytes, rowBytes));
            }
        });
    }

    void place(Workspace workspace) {
        long buffer = workspace.inputBuffer(bytes);
        host = workspace.staging().asSlice(0, bytes);
        long base = backend.ggml.call(Fn.BACKEND_BUFFER_GET_BASE, buffer);
        whole = tensors.create(GgmlType.I8, bytes);
        backend.ggml.call(Fn.BACKEND_TENSOR_ALLOC, buffer, whole, base);
        inputs.values()
                .forEach(input ->
                        backend.ggml.call(Fn.BACKEND_TENSOR_ALLOC, buffer, input.tensor(), base + input.offset()));
    }

    void upload(Pass pass) {
        inputs.values()
                .forEach(input -> input.writer()
                        .accept(
                                pass,
                                host.asSlice(input.offset(), input.tensor().bytes())));
        Transfers.copy(backend.ggml, Objects.requireNonNull(whole), 0, host, true);
    }
}
