package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.gguf.GgmlType;

/** Products of a batch's rows with matrices, split over a pool by output. */
final class MatrixProducts {
    /** Rows of matrices that stay together: what kernels take at once. */
    static int unit(int tokens) {
        return tokens == 1 ? 16 : 32;
    }

    private final HostOperations operations;
    private final ComputePool pool;
    private final Offload offload;
    private final Map<Integer, List<HostBuffer>> headsByWidth = new HashMap<>();

    MatrixProducts(HostOperations operations, ComputePool pool, Offload offload) {
        this.offload = offload;
        this.operations = operations;
        this.pool = pool;
    }

    /**
     * For o below count: out[t, column + o] = row firstRow + o of weights times a batch's row t, plus bias[firstRow + o] if there is one.
     */
    record Product(HostWeights weights, float @Nullable [] bias, int firstRow, int count, HostBuffer out, int column) {
        /** Fills all of out. */
        Product(HostWeights weights, float @Nullable [] bias, int firstRow, HostBuffer out) {
            this(weights, bias, firstRow, out.width(), out, 0);
        }
    }

    /** Several products of the same rows of in. */
    void multiply(List<Product> all, HostBuffer in, int tokens) {
        List<Product> products = offload == Offload.NONE ? all : leftByDevice(all, in, tokens);
        int from = 0;
        for (int to = 1; to <= products.size(); to++) {
            if (to == products.size()
                    || !operations.preparesAlike(type(products, to), type(products, from), in.width(), tokens)) {
                multiplyAlike(products.subList(from, to), in, tokens);
                from = to;
            }
        }
    }

    private List<Product> leftByDevice(List<Product> products, HostBuffer in, int tokens) {
        var left = new ArrayList<Product>();
        for (Product product : products) {
            if (offload.multiply(product, in, tokens)) {
                addBias(product, tokens);
            } else {
                left.add(product);
            }
        }
        return left;
    }

    /** Computes a {@link ProductOp.PerHead}. Threads take whole heads. */
    void multiplyPerHead(HostWeights stacked, HostBuffer in, HostBuffer out, int tokens) {
        int columns = stacked.columns();
        int heads = in.width() / columns;
        int rows = out.width() / heads;
        stacked.await(0, out.width());
        List<HostBuffer> inputs = headsByWidth.computeIfAbsent(columns, _ -> new ArrayList<>());
        while (inputs.size() < heads) {
            inputs.add(new HostBuffer(columns));
        }
        float[] results = out.overwrite(tokens);
        pool.ranges(heads, pool.pieces((long) out.width() * columns * tokens), (from, to) -> {
            HostBuffer input = inputs.get(from);
            for (int head = from; head < to; head++) {
                float[] values = input.overwrite(tokens);
                for (int t = 0; t < tokens; t++) {
                    System.arraycopy(in.values(), t * in.width() + head * columns, values, t * columns, columns);
                }
                operations.prepare(stacked, input, tokens, pool, 1);
                operations.multiply(stacked, head * rows, rows, input, tokens, results, out.width(), head * rows);
            }
        });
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
            product.weights().await(product.firstRow(), product.count());
            product.out().overwrite(tokens);
            rows += product.count();
        }
        int all = rows;
        int unit = unit(tokens);
        pool.ranges(
                Math.ceilDiv(all, unit),
                pool.pieces((long) all * first.columns() * tokens),
                (from, to) -> multiply(products, from * unit, Math.min(all, to * unit), in, tokens));
    }

    /** Rows from..to-1, counted through all matrices. */
    private void multiply(List<Product> products, int from, int to, HostBuffer in, int tokens) {
        int start = 0;
        for (Product product : products) {
            HostBuffer out = product.out();
            int first = Math.max(from - start, 0);
            int end = Math.min(to - start, product.count());
            if (first < end) {
                operations.multiply(
                        product.weights(),
                        product.firstRow() + first,
                        end - first,
                        in,
                        tokens,
                        out.values(),
                        out.width(),
                        product.column() + first);
                if (product.bias() != null) {
                    addBias(
                            new Product(
                                    product.weights(),
                                    product.bias(),
                                    product.firstRow() + first,
                                    end - first,
                                    out,
                                    product.column() + first),
                            tokens);
                }
            }
            start += product.count();
        }
    }

    static void addBias(Product product, int tokens) {
        float[] bias = product.bias();
        if (bias != null) {
            float[] values = product.out().values();
            int width = product.out().width();
            for (int t = 0; t < tokens; t++) {
                for (int c = 0; c < product.count(); c++) {
                    values[t * width + product.column() + c] += bias[product.firstRow() + c];
                }
            }
        }
    }
}
