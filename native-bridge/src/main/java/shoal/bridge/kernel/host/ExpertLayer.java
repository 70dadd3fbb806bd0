package shoal.bridge.kernel.host;

import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ExpertLimit;
import shoal.bridge.kernel.ExpertPaging;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PagedWeights;
import shoal.bridge.kernel.ProductOp;

/** The stacked experts of one layer. Gate and up are the same matrix where a file fuses them. */
record ExpertLayer(
        int experts,
        Op.Linear gate,
        Op.Linear up,
        Op.Linear down,
        Op.@Nullable Gating gating,
        ExpertLimit limit,
        float @Nullable [] gateScales,
        float @Nullable [] upScales) {
    /** Null for any other operation. */
    static @Nullable ExpertLayer of(Op op) {
        return switch (op) {
            case Op.Experts each ->
                new ExpertLayer(
                        each.experts(),
                        each.gate(),
                        each.up(),
                        each.down(),
                        each.gating(),
                        ExpertLimit.NONE,
                        null,
                        null);
            case ProductOp.Mixture each ->
                new ExpertLayer(
                        each.experts(),
                        new Op.Linear(Objects.requireNonNullElse(each.gate(), each.up()), null),
                        new Op.Linear(each.up(), null),
                        new Op.Linear(each.down(), null),
                        each.gating(),
                        each.limit(),
                        each.gating() == null ? each.upScales() : each.gateScales(),
                        each.gating() == null ? null : each.upScales());
            default -> null;
        };
    }

    /** Null if all experts are mapped. */
    @Nullable PagedWeights paged() {
        return down.weights() instanceof PagedWeights paged ? paged : null;
    }

    /** The stacked matrices, each once. The experts must not be paged. */
    List<HostWeights> matrices() {
        var ups = (HostWeights) up.weights();
        var downs = (HostWeights) down.weights();
        return gate.weights() == up.weights() ? List.of(ups, downs) : List.of((HostWeights) gate.weights(), ups, downs);
    }

    int hidden() {
        return up.weights().columns();
    }

    /** Of an expert's inner rows. */
    int width() {
        return down.weights().columns();
    }

    /** Without gating, this is where the ups begin. */
    int firstGateRow(int expert) {
        return expert * (up.weights().rows() / experts);
    }

    int firstUpRow(int expert) {
        return firstGateRow(expert + 1) - width();
    }

    /** Makes inner values from..to-1 of the gates, in their place. It may change the ups, and reads them only with gating. */
    void activate(HostOperations operations, int expert, float[] gates, float[] ups, int from, int to) {
        scale(gateScales, expert, gates, from, to);
        scale(upScales, expert, ups, from, to);
        if (gating == null) {
            operations.map(ElementMap.SQUARED_RELU, 0, 0, gates, from, to);
            return;
        }
        switch (limit) {
            case ExpertLimit.None _ -> operations.gate(gates, ups, gating, from, to);
            case ExpertLimit.Clamp(float bound) -> {
                operations.map(ElementMap.CLAMP, Float.NEGATIVE_INFINITY, bound, gates, from, to);
                operations.map(ElementMap.CLAMP, -bound, bound, ups, from, to);
                operations.gate(gates, ups, gating, from, to);
            }
            case ExpertLimit.SoftCap(float cap) -> {
                operations.map(ElementMap.SOFT_CAP, cap, 0, ups, from, to);
                for (int i = from; i < to; i++) {
                    ups[i] /= 1 + Exponential.exp(-gates[i]);
                }
                operations.map(ElementMap.SOFT_CAP, cap, 0, gates, from, to);
                for (int i = from; i < to; i++) {
                    gates[i] *= ups[i];
                }
            }
        }
    }

    private static void scale(float @Nullable [] scales, int expert, float[] values, int from, int to) {
        for (int i = from; scales != null && i < to; i++) {
            values[i] *= scales[expert];
        }
    }

    /** A layer of this one paged expert. */
    ExpertLayer only(ExpertPaging.Resident expert) {
        return new ExpertLayer(
                1,
                only(gate, expert),
                only(up, expert),
                only(down, expert),
                gating,
                limit,
                only(gateScales, expert),
                only(upScales, expert));
    }

    private static float @Nullable [] only(float @Nullable [] scales, ExpertPaging.Resident expert) {
        return scales == null ? null : new float[] {scales[expert.expert()]};
    }

    private Op.Linear only(Op.Linear stacked, ExpertPaging.Resident expert) {
        var paged = (PagedWeights) stacked.weights();
        int rows = paged.rows() / experts;
        float[] bias = stacked.bias();
        return new Op.Linear(
                new HostWeights(paged.type(), rows, paged.columns(), expert.part(paged.part())),
                bias == null ? null : Arrays.copyOfRange(bias, expert.expert() * rows, (expert.expert() + 1) * rows));
    }
}
