package shoal.bridge.kernel.host;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.GgmlType;

/** Products of a batch's rows with matrices, split over a pool by output. */
final class MatrixProducts {
    /** Rows of matrices that stay together: what kernels take at once. */
    private static final int UNIT = 32;

    private final HostOperations operations;
    private final ComputePool pool;

    MatrixProducts(HostOperations operations, ComputePool pool) {
        this.operations = operations;
        this.pool = pool;
    }

    /**
     * out[t,o] = row firstRow + o of weights times a batch's row t, plus bias[firstRow + o] if there is one.
     *
     * @param out as wide as rows of the matrix are wanted
     */
    record Product(HostWeights weights, float @Nullable [] bias, int firstRow, HostBuffer out) {}

    /** Several products of the same rows of in. */
    void multiply(List<Product> products, HostBuffer in, int tokens) {
        int from = 0;
        for (int to = 1; to <= products.size(); to++) {
            if (to == products.size() || !operations.preparesAlike(type(products, to), type(products, from))) {
                multiplyAlike(products.subList(from, to), in, tokens);
                from = to;
            }
        }
    }

    private static GgmlType type(List<Product> products, int index) {
        return products.get(index).weights().type();
    }

    /** Matrices that read the same form of the activations count as one: after each of them, threads would wait for each other. */
    private void multiplyAlike(List<Product> products, HostBuffer in, int tokens) {
        HostWeights first = products.getFirst().weights();
        operations.prepare(first, in, tokens, pool, pool.pieces(4L * tokens * first.columns()));
        int rows = 0;
        for (Product product : products) {
            product.out().overwrite(tokens);
            rows += product.out().width();
        }
        int all = rows;
        pool.ranges(
                Math.ceilDiv(all, UNIT),
                pool.pieces((long) all * first.columns() * tokens),
                (from, to) -> multiply(products, from * UNIT, Math.min(all, to * UNIT), in, tokens));
        products.forEach(product -> addBias(product, tokens));
    }

    /** Rows from..to-1, counted through all matrices. */
    private void multiply(List<Product> products, int from, int to, HostBuffer in, int tokens) {
        int start = 0;
        for (Product product : products) {
            HostBuffer out = product.out();
            int first = Math.max(from - start, 0);
            int end = Math.min(to - start, out.width());
            if (first < end) {
                operations.multiply(
                        product.weights(),
                        product.firstRow() + first,
                        end - first,
                        in,
                        tokens,
                        out.values(),
                        out.width(),
                        first);
            }
            start += out.width();
        }
    }

    private static void addBias(Product product, int tokens) {
        float[] bias = product.bias();
        if (bias != null) {
            float[] values = product.out().values();
            int width = product.out().width();
            for (int t = 0; t < tokens; t++) {
                for (int c = 0; c < width; c++) {
                    values[t * width + c] += bias[product.firstRow() + c];
                }
            }
        }
    }
}
