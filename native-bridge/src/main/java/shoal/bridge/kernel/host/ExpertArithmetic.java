package shoal.bridge.kernel.host;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.bridge.kernel.Op;

/** Computes one expert for some rows. It keeps scratch buffers, so one thread at a time uses it. */
final class ExpertArithmetic {
    private record Purpose(String name, int width) {}

    private final Map<Purpose, HostBuffer> scratch = new HashMap<>();
    private final MatrixProducts products;
    private final HostOperations operations;
    private final ComputePool pool;

    ExpertArithmetic(HostOperations operations, ComputePool pool, Offload offload) {
        this.operations = operations;
        this.pool = pool;
        products = new MatrixProducts(operations, pool, offload);
    }

    /** The buffer that {@link #run} reads, to be filled with (rows, hidden). */
    float[] input(int hidden, int rows) {
        return scratch("input", hidden).overwrite(rows);
    }

    /** Returns (rows, hidden), valid until the next call. */
    float[] run(ExpertLayer layer, int expert, int rows) {
        HostBuffer in = scratch("input", layer.hidden());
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
    static MatrixProducts.Product product(Op.Linear linear, int firstRow, HostBuffer out) {
        return new MatrixProducts.Product((HostWeights) linear.weights(), linear.bias(), firstRow, out);
    }
}
