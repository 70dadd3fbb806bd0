package shoal.bridge.kernel;

import java.util.Arrays;
import java.util.List;
import java.util.function.IntUnaryOperator;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/** Operations that use a part of a matrix for each token or head. */
public sealed interface ProductOp extends Op.Described {
    /** As {@link Op.Embed}, with ids from a slot. */
    record Lookup(PreparedWeights table, Slot ids, Slot out) implements ProductOp {
        @Override
        public OpUse use() {
            return OpUse.writes(out, ids);
        }

        @Override
        public List<PreparedWeights> matrices() {
            return List.of(table);
        }

        @Override
        public Op with(IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
            return new Lookup(weights.apply(table), ids, out);
        }
    }

    /** Each head of in has a matrix of its own. stacked: (out.width, in.width / heads), head after head. */
    record PerHead(PreparedWeights stacked, Slot in, Slot out) implements ProductOp {
        public int heads() {
            return in.width() / stacked.columns();
        }

        @Override
        public OpUse use() {
            return OpUse.writes(out, in);
        }

        @Override
        public List<PreparedWeights> matrices() {
            return List.of(stacked);
        }

        @Override
        public Op with(IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
            return new PerHead(weights.apply(stacked), in, out);
        }
    }

    /**
     * As {@link Op.Experts}, after a {@link RowOp.Route}.
     *
     * @param gate null if there is no gating, or if up has each expert's gate rows before its own
     * @param gating null for squared ReLU without a gate
     * @param gateScales multiply the products of each expert's gate, as upScales those of its up; null for none
     */
    record Mixture(
            Slot in,
            Slot choices,
            @Nullable PreparedWeights gate,
            PreparedWeights up,
            PreparedWeights down,
            Op.@Nullable Gating gating,
            ExpertLimit limit,
            Slot out,
            float @Nullable [] gateScales,
            float @Nullable [] upScales)
            implements ProductOp {
        public boolean isScaled() {
            return gateScales != null || upScales != null;
        }

        @Override
        public List<float @Nullable []> vectors() {
            return Arrays.asList(gateScales, upScales);
        }

        public int experts() {
            return down.rows() / out.width();
        }

        public int used() {
            return choices.width() / 2;
        }

        @Override
        public OpUse use() {
            return OpUse.writes(out, in, choices);
        }

        @Override
        public List<PreparedWeights> matrices() {
            return gate == null ? List.of(up, down) : List.of(gate, up, down);
        }

        @Override
        public Op with(IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
            return new Mixture(
                    in,
                    choices,
                    gate == null ? null : weights.apply(gate),
                    weights.apply(up),
                    weights.apply(down),
                    gating,
                    limit,
                    out,
                    gateScales,
                    upScales);
        }
    }
}
