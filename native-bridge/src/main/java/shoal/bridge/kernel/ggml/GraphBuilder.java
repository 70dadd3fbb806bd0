package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.Slot;
import shoal.codec.gguf.GgmlType;

/** A graph while it is lowered. A program changes its slots in place and a graph does not, so each slot stands for its latest tensor. */
final class GraphBuilder {
    final StageBuffers buffers;
    final PassShape shape;
    final Tensors tensors;
    final GraphInputs inputs;

    /** The nodes whose order matters, such as writes to the cache. Each brings along those that it needs. */
    final List<Tensor> roots = new ArrayList<>();

    /** Nodes that the CPU computes, such as those whose cache the scheduler would else copy to the device in each step. */
    final List<Tensor> onHost = new ArrayList<>();

    /** How many later tokens each token sees, or null if none does. */
    @Nullable HostRows ahead;

    /** Where the operation that is being lowered has its constants. The scheduler runs it there. */
    StageWeights weights;

    private final Map<Slot, Tensor> values = new HashMap<>();
    private final Map<Slot, HostRows> known = new HashMap<>();
    private int rows;

    GraphBuilder(StageBuffers buffers, PassShape shape, Tensors tensors, GraphInputs inputs) {
        this.buffers = buffers;
        this.shape = shape;
        this.tensors = tensors;
        this.inputs = inputs;
        rows = shape.tokens();
        weights = buffers.weightsOf(0);
    }

    int rows() {
        return rows;
    }

    /** Returns (width, rows). */
    Tensor read(Slot slot) {
        return tensors.reshape(latest(slot), slot.width(), rows);
    }

    /** Returns (size, runs, rows). */
    Tensor read(Slot slot, long size) {
        return tensors.reshape(latest(slot), size, slot.width() / size, rows);
    }

    /** In whatever shape it was made. */
    Tensor latest(Slot slot) {
        return values.computeIfAbsent(slot, _ -> {
            HostRows source = host(slot);
            if (source == HostRows.ZEROS) {
                return tensors.repeat(zeros(1), slot.width(), rows);
            }
            return inputs.rows(
                    source,
                    GgmlType.F32,
                    slot.width(),
                    rows,
                    (pass, token, to) -> source.copy(pass.batch(), token.row(), 0, to));
        });
    }

    Tensor zeros(int count) {
        return weights.derived("zeros", count, () -> new float[count]);
    }

    /** Writes the rows of several groups of tokens, one after another. */
    void join(Slot slot, List<Tensor> groups) {
        write(
                slot,
                groups.size() == 1
                        ? groups.getFirst()
                        : tensors.concat(
                                groups.stream()
                                        .map(each -> tensors.reshape(each, slot.width(), each.count() / slot.width()))
                                        .toList(),
                                1));
    }

    void write(Slot slot, Tensor value) {
        known.remove(slot);
        values.put(slot, value);
    }

    void write(Slot slot, HostRows value) {
        values.remove(slot);
        known.put(slot, value);
    }

    boolean isOnHost(Slot slot) {
        return known.containsKey(slot);
    }

    HostRows host(Slot slot) {
        return Objects.requireNonNull(known.get(slot), () -> "the host does not know " + slot.name());
    }

    /** Goes on with the wanted rows of these slots. */
    void narrow(List<Slot> live) {
        if (rows != shape.wanted()) {
            Tensor wanted = inputs.integers(
                    "wanted",
                    GgmlType.I32,
                    shape.wanted(),
                    (pass, i) -> pass.wanted().get(i));
            live.forEach(slot -> write(slot, tensors.rows(read(slot), wanted)));
            rows = shape.wanted();
        }
    }

    /** Adds or multiplies numbers that are as wide as the tensor's rows, if there are any. */
    Tensor combine(Fn function, Tensor tensor, float @Nullable [] numbers) {
        return numbers == null ? tensor : tensors.apply(function, tensor, weights.numbers(numbers, tensor.size(0)));
    }

    Tensor matrix(PreparedWeights matrix, int stacked) {
        return buffers.matrix(weights, matrix, stacked);
    }

    Tensor linear(PreparedWeights matrix, float @Nullable [] bias, Tensor in) {
        return combine(Fn.ADD, tensors.product(matrix(matrix, 1), in, buffers.sums()), bias);
    }
}
