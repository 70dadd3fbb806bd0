package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import shoal.codec.gguf.GgmlType;

/**
 * The constant tensors of a stage on one back end. Lowering names them, and {@link #load} then gives them their memory.
 *
 * <p>Those of the CPU back end are not repacked, as llama.cpp's are not beside a GPU: a repacked matrix is a copy, and cannot be sent to the
 * device for a prompt. Without a GPU, Shoal's own kernels compute.
 */
final class StageWeights implements AutoCloseable {
    private static final int USAGE_WEIGHTS = 1;
    private static final int ALIGNMENT = 32;

    /** Vulkan imports whole pages. A gap of less than a page between two tensors is mapped too. */
    private static final long PAGE = 4_096;

    private record Key(Object source, long width) {}

    private record Pending(Tensor tensor, MemorySegment bytes) {
        long firstPage() {
            return bytes.address() & -PAGE;
        }

        long end() {
            return bytes.address() + bytes.byteSize();
        }
    }

    private final Backend backend;
    private final Tensors tensors;
    private final Map<Key, Tensor> known = new HashMap<>();
    private final List<Pending> toMap = new ArrayList<>();
    private final List<Pending> toCopy = new ArrayList<>();
    private final List<Long> buffers = new ArrayList<>();
    private final long alignment;
    private long mappedBytes;

    StageWeights(Backend backend, int capacity) {
        this.backend = backend;
        alignment = Math.max(ALIGNMENT, backend.ggml.call(Fn.BACKEND_GET_ALIGNMENT, backend.address));
        tensors = new Tensors(backend.ggml, capacity);
    }

    long mappedBytes() {
        return mappedBytes;
    }

    int count() {
        return tensors.count();
    }

    /** @param stacked how many matrices its rows form */
    Tensor matrix(Matrix matrix, int stacked) {
        return known.computeIfAbsent(
                new Key(matrix, stacked),
                _ -> add(matrix.bytes(), matrix.type(), matrix.columns(), matrix.rows() / stacked, stacked));
    }

    /** Returns the numbers in rows of a width. */
    Tensor numbers(float[] values, long width) {
        return derived(values, width, () -> values);
    }

    /** The same for numbers that are computed once from a source. */
    Tensor derived(Object source, long width, Supplier<float[]> numbers) {
        return known.computeIfAbsent(new Key(source, width), _ -> {
            float[] values = numbers.get();
            return add(MemorySegment.ofArray(values), GgmlType.F32, width, values.length / width);
        });
    }

    private Tensor add(MemorySegment bytes, GgmlType type, long... shape) {
        Tensor tensor = tensors.create(type, shape);
        boolean maps = backend.mapsFiles && bytes.isNative() && bytes.address() % alignment == 0;
        (maps ? toMap : toCopy).add(new Pending(tensor, bytes));
        return tensor;
    }

    void load() {
        toMap.sort(Comparator.comparingLong(each -> each.bytes().address()));
        while (!toMap.isEmpty()) {
            long mostBytes = backend.ggml.call(Fn.BACKEND_GET_MAX_SIZE, backend.address) - PAGE;
            int count = 1;
            while (count < toMap.size()
                    && toMap.get(count).bytes().address() - toMap.get(count - 1).end() < PAGE
                    && Long.compareUnsigned(
                                    toMap.get(count).end() - toMap.getFirst().firstPage(), mostBytes)
                            <= 0) {
                count++;
            }
            map(toMap.subList(0, count));
            toMap.subList(0, count).clear();
        }
        if (!toCopy.isEmpty()) {
            keep(backend.allocate(tensors));
            toCopy.forEach(each -> Transfers.copy(backend.ggml, each.tensor(), 0, each.bytes(), true));
            toCopy.clear();
        }
    }

    private void map(List<Pending> neighbours) {
        long start = neighbours.getFirst().firstPage();
        long bytes =
                Math.ceilDiv(neighbours.stream().mapToLong(Pending::end).max().orElseThrow() - start, PAGE) * PAGE;
        long buffer = backend.map(
                start,
                bytes,
                neighbours.stream()
                        .mapToLong(each -> each.bytes().byteSize())
                        .max()
                        .orElseThrow());
        if (buffer == 0) {
            toCopy.addAll(neighbours);
            return;
        }
        long base = backend.ggml.call(Fn.BACKEND_BUFFER_GET_BASE, keep(buffer));
        neighbours.forEach(each -> backend.ggml.call(
                Fn.BACKEND_TENSOR_ALLOC,
                buffer,
                each.tensor(),
                base + each.bytes().address() - start));
        mappedBytes += bytes;
    }

    /** The scheduler runs an operation where its weights are. */
    private long keep(long buffer) {
        buffers.add(buffer);
        backend.ggml.call(Fn.BACKEND_BUFFER_SET_USAGE, buffer, USAGE_WEIGHTS);
        return buffer;
    }

    @Override
    public void close() {
        buffers.forEach(backend::free);
        tensors.close();
    }
}
