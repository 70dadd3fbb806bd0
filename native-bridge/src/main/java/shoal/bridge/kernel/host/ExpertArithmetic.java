package shoal.bridge.kernel.host;

import java.util.List;
import shoal.bridge.kernel.Op;

/** Computes one expert for some rows. It keeps scratch buffers, so one thread at a time uses it. */
final class ExpertArithmetic {
    private final BuffersByWidth inputs = new BuffersByWidth();
    private final BuffersByWidth gates = new BuffersByWidth();
    private final BuffersByWidth ups = new BuffersByWidth();
    private final BuffersByWidth downs = new BuffersByWidth();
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
        return inputs.of(hidden).overwrite(rows);
    }

    /** Returns (rows, hidden), valid until the next call. */
    float[] run(ExpertLayer layer, int expert, int rows) {
        HostBuffer in = inputs.of(layer.hidden());
        HostBuffer inner = gates.of(layer.width());
        HostBuffer up = ups.of(layer.width());
        MatrixProducts.Product first = product(layer.gate(), layer.firstGateRow(expert), inner);
        products.multiply(
                layer.gating() == null
                        ? List.of(first)
                        : List.of(first, product(layer.up(), layer.firstUpRow(expert), up)),
                in,
                rows);
        int size = rows * layer.width();
        float[] changed = inner.change();
        pool.ranges(
                size,
                pool.pieces(8L * size),
                (from, to) -> layer.activate(operations, expert, changed, up.values(), from, to));
        HostBuffer down = downs.of(in.width());
        products.multiply(List.of(product(layer.down(), expert * in.width(), down)), inner, rows);
        return down.values();
    }

    /** Takes as many of a matrix's rows, from firstRow on, as out is wide. */
    static MatrixProducts.Product product(Op.Linear linear, int firstRow, HostBuffer out) {
        return new MatrixProducts.Product((HostWeights) linear.weights(), linear.bias(), firstRow, out);
    }
}
