package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.GgmlType;

/** The last batch's rows of logits. They stay on the device, since a sampler seldom asks for more than the picks. */
final class KeptLogits implements AutoCloseable {
    /** @param places as {@link PassResults#places} */
    private record Rows(int[] places, Tensor tensor, Backend backend) {}

    private final List<Rows> copied = new ArrayList<>();
    private final List<Runnable> freeing = new ArrayList<>();
    private @Nullable Rows inGraph;

    void add(int[] places, Tensor logits, Backend backend) {
        inGraph = new Rows(places, logits, backend);
    }

    /** Copies the last pass's rows, before its graph is used again or freed. */
    void save(Backend to) {
        if (inGraph instanceof Rows(int[] places, Tensor from, Backend backend)) {
            backend.finish();
            var tensors = new Tensors(to.ggml, 1);
            freeing.add(tensors::close);
            Tensor copy = tensors.create(GgmlType.F32, from.shape());
            long buffer = to.allocate(tensors);
            freeing.add(() -> to.free(buffer));
            to.ggml.call(Fn.BACKEND_TENSOR_COPY, from, copy);
            copied.add(new Rows(places, copy, to));
            inGraph = null;
        }
    }

    void read(int place, MemorySegment to) {
        if (!read(inGraph, place, to) && copied.stream().noneMatch(rows -> read(rows, place, to))) {
            throw new IllegalStateException("row " + place + " is not of the last batch");
        }
    }

    private static boolean read(@Nullable Rows rows, int place, MemorySegment to) {
        for (int i = 0; rows != null && i < rows.places().length; i++) {
            if (rows.places()[i] == place) {
                Transfers.copy(rows.backend().ggml, rows.tensor(), i * to.byteSize(), to, false);
                return true;
            }
        }
        return false;
    }

    /** Spares the last pass's rows from being saved. It calls no driver. */
    void expire() {
        inGraph = null;
    }

    /** Forgets them all. It can be used again. */
    @Override
    public void close() {
        inGraph = null;
        copied.clear();
        while (!freeing.isEmpty()) {
            freeing.removeLast().run();
        }
    }
}
