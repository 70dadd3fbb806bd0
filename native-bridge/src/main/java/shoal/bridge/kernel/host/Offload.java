package shoal.bridge.kernel.host;

import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import shoal.bridge.kernel.MatrixDevice;

/**
 * The rows that a helper keeps on its GPU. Everything else stays on its CPU, also rows for which the GPU has no room. A router must stay
 * there, since all members have to choose the same experts.
 */
public final class Offload {
    public static final Offload NONE = new Offload(Map.of());

    /** By the address of the first row. A helper's rows of a batch always begin where its held ones do. */
    private final Map<Long, Uploaded> matrices;

    private record Uploaded(MatrixDevice.Matrix matrix, int rows) {}

    private Offload(Map<Long, Uploaded> matrices) {
        this.matrices = matrices;
    }

    /** Uploads what fits. The rows must be in their file by now, and the device must stay open. */
    public static Offload to(MatrixDevice device, List<HeldRows> held) {
        var matrices = new HashMap<Long, Uploaded>();
        var compiled = new HashSet<Object>();
        for (HeldRows rows : held) {
            HostWeights whole = rows.matrix();
            for (int first = 0; rows.each() > 0 && first < rows.count(); first += rows.each()) {
                var bytes = rows.bytes().asSlice(first * whole.rowBytes(), rows.each() * whole.rowBytes());
                MatrixDevice.Matrix matrix = device.upload(whole.type(), rows.each(), whole.columns(), bytes);
                if (matrix == null) {
                    continue;
                }
                matrices.put(bytes.address(), new Uploaded(matrix, rows.each()));
                if (compiled.add(List.of(whole.type(), whole.columns(), rows.each()))) {
                    compile(matrix, rows.each(), whole.columns());
                }
            }
        }
        return new Offload(matrices);
    }

    /** A device compiles each kernel at its first use, which takes longer than a leader waits. */
    private static void compile(MatrixDevice.Matrix matrix, int rows, int columns) {
        for (int tokens : new int[] {1, 2, 65}) {
            matrix.multiply(rows, new float[tokens * columns], tokens, new float[tokens * rows], rows, 0);
        }
    }

    /** Computes a product without its bias, or tells that it is the CPU's. */
    boolean multiply(MatrixProducts.Product product, HostBuffer in, int tokens) {
        HostWeights weights = product.weights();
        Uploaded uploaded = matrices.get(weights.bytes().address() + product.firstRow() * weights.rowBytes());
        if (uploaded == null || uploaded.rows() < product.count()) {
            return false;
        }
        HostBuffer out = product.out();
        uploaded.matrix()
                .multiply(product.count(), in.values(), tokens, out.overwrite(tokens), out.width(), product.column());
        return true;
    }
}
