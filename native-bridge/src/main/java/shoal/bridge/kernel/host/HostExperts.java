package shoal.bridge.kernel.host;

import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.Slot;

/** Runs each chosen expert once, for all of its tokens. All layers share the scratch buffers. */
final class HostExperts {
    /** Gate and up are the same matrix where a file fuses them. */
    private record Layer(
            int experts, Op.Linear gate, Op.Linear up, Op.Linear down, Op.@Nullable Gating gating, float limit) {}

    private record Work(Layer layer, Slot in, long[] order, int used, float[] parts) {}

    private record Purpose(String name, int width) {}

    /** With fewer, one expert that many tokens choose would keep the other threads waiting. */
    private static final int EXPERTS_PER_THREAD = 8;

    private final Map<Thread, HostExperts> alone = new ConcurrentHashMap<>();
    private final Map<Purpose, HostBuffer> scratch = new HashMap<>();
    private final MatrixProducts products;
    private final HostSlots slots;
    private final HostOperations operations;
    private final ComputePool pool;

    HostExperts(HostSlots slots, HostOperations operations, ComputePool pool) {
        this.slots = slots;
        this.operations = operations;
        this.pool = pool;
        products = new MatrixProducts(operations, pool);
    }

    void run(Op.Experts op, int rows) {
        HostBuffer logits = scratch("logits", op.experts());
        products.multiply(List.of(product(op.router(), 0, logits)), slots.buffer(op.in()), rows);
        float[] choices = scratch("choices", 2 * op.used()).overwrite(rows);
        var router = new Router(Routing.plain(Routing.Score.SOFTMAX, op.normalise()), op.experts(), op.used());
        for (int t = 0; t < rows; t++) {
            router.route(logits.values(), t, 0, choices);
        }
        var layer = new Layer(op.experts(), op.gate(), op.up(), op.down(), op.gating(), Float.POSITIVE_INFINITY);
        run(layer, op.in(), choices, op.used(), op.out(), rows);
    }

    void run(ProductOp.Mixture op, int rows) {
        var layer = new Layer(
                op.experts(),
                new Op.Linear(Objects.requireNonNullElse(op.gate(), op.up()), null),
                new Op.Linear(op.up(), null),
                new Op.Linear(op.down(), null),
                op.gating(),
                op.limit());
        run(layer, op.in(), slots.read(op.choices()), op.used(), op.out(), rows);
    }

    private void run(Layer layer, Slot in, float[] choices, int used, Slot out, int rows) {
        int hidden = in.width();
        // Sorting by expert, in the upper half, brings the assignments of each together.
        long[] order = new long[rows * used];
        Arrays.setAll(order, i -> (long) choices[i / used * 2 * used + i % used] << Integer.SIZE | i);
        Arrays.sort(order);
        float[] parts = scratch("parts", hidden).overwrite(order.length);
        int[] starts = IntStream.rangeClosed(0, order.length)
                .filter(i -> i == 0 || i == order.length || order[i] >> Integer.SIZE != order[i - 1] >> Integer.SIZE)
                .toArray();
        var work = new Work(layer, in, order, used, parts);
        int chosen = starts.length - 1;
        for (Op.Linear matrix : List.of(layer.gate(), layer.up(), layer.down())) {
            awaitChosen((HostWeights) matrix.weights(), layer.experts(), order);
        }
        if (rows == 1 ? chosen % pool.threads() == 0 : chosen >= EXPERTS_PER_THREAD * pool.threads()) {
            // Threads that take whole experts meet once for the layer, and not several times for each expert.
            pool.run(
                    chosen,
                    i -> alone.computeIfAbsent(
                                    Thread.currentThread(), _ -> new HostExperts(slots, operations, new ComputePool(1)))
                            .runExpert(work, starts[i], starts[i + 1]));
        } else {
            for (int i = 0; i < chosen; i++) {
                runExpert(work, starts[i], starts[i + 1]);
            }
        }
        float[] sums = slots.overwrite(out, rows);
        pool.ranges(rows, pool.pieces(4L * order.length * hidden), (from, to) -> {
            Arrays.fill(sums, from * hidden, to * hidden, 0f);
            for (int t = from; t < to; t++) {
                for (int rank = 0; rank < used; rank++) {
                    operations.addScaled(
                            choices[(2 * t + 1) * used + rank],
                            parts,
                            (t * used + rank) * hidden,
                            sums,
                            t * hidden,
                            hidden);
                }
            }
        });
    }

    /** Waits on the calling thread for all chosen experts together; the pool's threads then find theirs there. */
    private static void awaitChosen(HostWeights stacked, int experts, long[] order) {
        if (stacked.arriving() != null) {
            int rows = stacked.rows() / experts;
            stacked.await(
                    Arrays.stream(order)
                            .mapToInt(each -> (int) (each >> Integer.SIZE) * rows)
                            .distinct()
                            .toArray(),
                    rows);
        }
    }

    private void runExpert(Work work, int first, int end) {
        int hidden = work.in().width();
        long[] order = work.order();
        HostBuffer gathered = scratch("gathered", hidden);
        float[] inputs = gathered.overwrite(end - first);
        for (int i = first; i < end; i++) {
            System.arraycopy(
                    slots.read(work.in()), (int) order[i] / work.used() * hidden, inputs, (i - first) * hidden, hidden);
        }
        float[] results = feedForward(work.layer(), (int) (order[first] >> Integer.SIZE), gathered, end - first);
        for (int i = first; i < end; i++) {
            System.arraycopy(results, (i - first) * hidden, work.parts(), (int) order[i] * hidden, hidden);
        }
    }

    private float[] feedForward(Layer layer, int expert, HostBuffer in, int rows) {
        int width = layer.down().weights().columns();
        int stride = layer.up().weights().rows() / layer.experts();
        int size = rows * width;
        HostBuffer inner = scratch("gate", width);
        Op.Gating gating = layer.gating();
        if (gating == null) {
            products.multiply(List.of(product(layer.up(), expert * stride, inner)), in, rows);
            operations.map(ElementMap.SQUARED_RELU, 0, 0, inner.change(), 0, size);
        } else {
            HostBuffer up = scratch("up", width);
            products.multiply(
                    List.of(
                            product(layer.gate(), expert * stride, inner),
                            product(layer.up(), (expert + 1) * stride - width, up)),
                    in,
                    rows);
            float[] gates = inner.change();
            if (Float.isFinite(layer.limit())) {
                operations.map(ElementMap.CLAMP, Float.NEGATIVE_INFINITY, layer.limit(), gates, 0, size);
                operations.map(ElementMap.CLAMP, -layer.limit(), layer.limit(), up.change(), 0, size);
            }
            pool.ranges(
                    size, pool.pieces(8L * size), (from, to) -> operations.gate(gates, up.values(), gating, from, to));
        }
        HostBuffer down = scratch("down", in.width());
        products.multiply(List.of(product(layer.down(), expert * in.width(), down)), inner, rows);
        return down.values();
    }

    private HostBuffer scratch(String name, int width) {
        return scratch.computeIfAbsent(new Purpose(name, width), purpose -> new HostBuffer(purpose.width()));
    }

    /** Takes as many of a matrix's rows, from firstRow on, as out is wide. */
    private static MatrixProducts.Product product(Op.Linear linear, int firstRow, HostBuffer out) {
        return new MatrixProducts.Product((HostWeights) linear.weights(), linear.bias(), firstRow, out);
    }
}
