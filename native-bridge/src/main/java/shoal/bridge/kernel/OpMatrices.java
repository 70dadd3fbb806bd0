package shoal.bridge.kernel;

import java.util.List;

/** The matrices that an operation reads. */
public final class OpMatrices {
    private OpMatrices() {}

    public static List<PreparedWeights> of(Op op) {
        return switch (op) {
            case Op.Described described -> described.matrices();
            case Op.Embed embed -> List.of(embed.table());
            case Op.MatMul product -> List.of(product.weights());
            case Op.Experts experts ->
                List.of(
                        experts.router().weights(),
                        experts.gate().weights(),
                        experts.up().weights(),
                        experts.down().weights());
            case Op.RmsNorm _,
                    Op.RmsNormRuns _,
                    Op.LayerNorm _,
                    Op.Rope _,
                    Op.Store _,
                    Op.Attention _,
                    Op.Gate _,
                    Op.Gelu _,
                    Op.Scale _,
                    Op.SoftCap _,
                    Op.Add _,
                    Op.AddGated _,
                    Op.WholeText _,
                    Op.SelectRows _ -> List.of();
        };
    }
}
