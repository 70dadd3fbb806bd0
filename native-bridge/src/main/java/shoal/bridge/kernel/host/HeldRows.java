package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.group.Step;
import shoal.codec.group.RowShares;

/**
 * Consecutive rows of a matrix that a helper reads. They are one range of bytes in the model's file.
 *
 * @param each how many of them one product takes at most; 0 if every member computes them
 */
public record HeldRows(HostWeights matrix, int first, int count, int each) {
    static List<HeldRows> of(List<Step> steps, RowShares deal, int rank) {
        var all = new ArrayList<HeldRows>();
        for (Step step : steps) {
            switch (step) {
                case Step.Everywhere(Op.MatMul router) -> all.add(whole(router.weights()));
                case Step.Products(var _, List<Step.Product> products) -> {
                    for (Step.Product product : products) {
                        var matrix = (HostWeights) product.op().weights();
                        RowShares.Span held = product.cut().held(deal, rank, matrix.rows());
                        all.add(new HeldRows(matrix, held.first(), held.count(), held.count()));
                    }
                }
                case Step.Experts(Op op) -> {
                    ExpertLayer layer = Objects.requireNonNull(ExpertLayer.of(op));
                    RowShares.Span held = deal.heldRows(rank, layer.experts());
                    for (HostWeights matrix : layer.matrices()) {
                        int each = matrix.rows() / layer.experts();
                        int product = matrix == layer.down().weights()
                                ? each
                                : layer.down().weights().columns();
                        all.add(new HeldRows(matrix, held.first() * each, held.count() * each, product));
                    }
                    if (op instanceof Op.Experts experts) {
                        all.add(whole(experts.router().weights()));
                    }
                }
                default -> {}
            }
        }
        return all.stream().filter(rows -> rows.count() > 0).toList();
    }

    private static HeldRows whole(PreparedWeights matrix) {
        return new HeldRows((HostWeights) matrix, 0, matrix.rows(), 0);
    }

    /** Where they are mapped. */
    public MemorySegment bytes() {
        return matrix.bytes().asSlice(first * matrix.rowBytes(), count * matrix.rowBytes());
    }

    /** Waits for them, if their file is still being fetched. */
    public void await() {
        matrix.await(first, count);
    }
}
