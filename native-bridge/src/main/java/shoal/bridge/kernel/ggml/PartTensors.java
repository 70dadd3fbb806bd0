package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.stream.Stream;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.device.DeviceException;
import shoal.codec.gguf.GgmlType;

/**
 * The memory of one {@link CachePart} for all sequences: a row for each position of each page, or for each state.
 *
 * @param planes keys and values, or the only tensor of another kind
 */
record PartTensors(Backend backend, Tensors tensors, long buffer, List<Tensor> planes, int blocks)
        implements AutoCloseable {
    static PartTensors allocate(Backend backend, CachePart part, CacheType cacheType, int blocks) {
        var tensors = new Tensors(backend.ggml, 2);
        long rows = (long) blocks * Math.ceilDiv(CacheShape.PAGE_POSITIONS, part.ratio());
        List<Tensor> planes = switch (part.kind()) {
            case KEYS_AND_VALUES ->
                Stream.generate(() -> tensors.create(
                                GgmlType.valueOf(cacheType.name()), (long) part.heads() * part.size(), rows))
                        .limit(planeCount(part))
                        .toList();
            case ROWS ->
                List.of(tensors.create(cacheType == CacheType.F32 ? GgmlType.F32 : GgmlType.F16, part.size(), rows));
            case STATE -> List.of(tensors.create(GgmlType.F32, part.size(), blocks));
        };
        try {
            var made = new PartTensors(backend, tensors, backend.allocate(tensors), planes, blocks);
            made.clear();
            return made;
        } catch (DeviceException full) {
            tensors.close();
            throw full;
        }
    }

    static int planeCount(CachePart part) {
        return part.kind() == CachePart.Kind.KEYS_AND_VALUES ? 2 : 1;
    }

    /** Attention reads masked positions too, and no mask hides a NaN. */
    void clear() {
        backend.finish();
        backend.ggml.call(Fn.BACKEND_BUFFER_CLEAR, buffer, 0);
    }

    long bytes() {
        return planes.stream().mapToLong(Tensor::bytes).sum();
    }

    /** Of one plane. */
    long blockBytes() {
        return planes.getFirst().bytes() / blocks;
    }

    void copyTo(int first, PartTensors other, int otherFirst, int count) {
        backend.finish();
        other.backend.finish();
        for (int i = 0; i < planes.size(); i++) {
            Tensor from = planes.get(i);
            Tensor to = other.planes.get(i);
            if (other.backend == backend) {
                long values = from.count() / blocks;
                Transfers.within(backend.ggml, from, first * values, to, otherFirst * values, count * values);
            } else {
                Transfers.between(
                        backend.ggml, from, first * blockBytes(), to, otherFirst * blockBytes(), count * blockBytes());
            }
        }
    }

    /** Adds the nodes that move each block of {@code from} to the place in {@code to}. All are read before any is written. */
    void move(OneOffGraph graph, Tensor from, Tensor to, boolean isOnHost) {
        for (Tensor plane : planes) {
            Tensor byBlock = graph.tensors.reshape(plane, plane.count() / blocks, blocks);
            Tensor moving = graph.tensors.rows(byBlock, from);
            if (isOnHost) {
                graph.computeOnHost(moving);
            }
            graph.roots.add(graph.tensors.apply(Fn.SET_ROWS, byBlock, moving, to));
        }
    }

    /** Copies a block's planes to the host, one after another, or from there if inwards. It reads beside a pass, which must not write that block. */
    void copy(int block, MemorySegment host, boolean inwards) {
        if (inwards) {
            backend.finish();
        }
        for (int i = 0; i < planes.size(); i++) {
            Transfers.copy(
                    backend.ggml,
                    planes.get(i),
                    block * blockBytes(),
                    host.asSlice(i * blockBytes(), blockBytes()),
                    inwards);
        }
    }

    @Override
    public void close() {
        backend.free(buffer);
        tensors.close();
    }
}
