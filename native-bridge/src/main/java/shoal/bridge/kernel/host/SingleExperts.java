package shoal.bridge.kernel.host;

import java.util.Arrays;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import shoal.bridge.kernel.ExpertPaging;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PagedWeights;
import shoal.bridge.kernel.PreparedWeights;
import shoal.codec.base.Bounds;

/** Computes a stage's experts one at a time for other machines, on the caller's thread and beside the stage's own batches. */
final class SingleExperts {
    private final List<ExpertLayer> layers;
    private final HostOperations operations;
    private final ConcurrentLinkedQueue<ExpertArithmetic> idle = new ConcurrentLinkedQueue<>();

    SingleExperts(List<Op> body, HostOperations operations) {
        this.operations = operations;
        // The layers of a loop come several times.
        Set<PreparedWeights> seen = Collections.newSetFromMap(new IdentityHashMap<>());
        layers = body.stream()
                .map(ExpertLayer::of)
                .filter(Objects::nonNull)
                .filter(layer -> seen.add(layer.down().weights()))
                .toList();
    }

    /** As {@link shoal.bridge.kernel.CompiledStage#runExpert}. */
    float[] run(int mixture, int expert, float[] inputs) {
        Bounds.requireRange("layer with experts", mixture, 0, layers.size() - 1);
        ExpertLayer layer = layers.get(mixture);
        Bounds.requireRange("expert", expert, 0, layer.experts() - 1);
        if (inputs.length == 0 || inputs.length % layer.hidden() != 0) {
            throw new IllegalArgumentException(
                    "an expert got " + inputs.length + " values, and its rows have " + layer.hidden());
        }
        PagedWeights paged = layer.paged();
        if (paged == null) {
            return run(layer, expert, inputs);
        }
        try (ExpertPaging.Turn turn = paged.paging().need(paged.layer(), new int[] {expert})) {
            return run(layer.only(turn.next(Long.MAX_VALUE).getFirst()), 0, inputs);
        }
    }

    private float[] run(ExpertLayer layer, int expert, float[] inputs) {
        ExpertArithmetic arithmetic = Objects.requireNonNullElseGet(
                idle.poll(), () -> new ExpertArithmetic(operations, new ComputePool(1), Offload.NONE));
        int rows = inputs.length / layer.hidden();
        System.arraycopy(inputs, 0, arithmetic.input(layer.hidden(), rows), 0, inputs.length);
        float[] results = Arrays.copyOf(arithmetic.run(layer, expert, rows), inputs.length);
        idle.add(arithmetic);
        return results;
    }
}
