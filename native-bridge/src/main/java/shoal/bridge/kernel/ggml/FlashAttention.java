package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Op;
import shoal.codec.gguf.GgmlType;

/**
 * Makes the nodes of one attention. Behind a long context, the queries are cut into several nodes, so that no launch gets too long. The
 * products around them keep all tokens of the pass.
 *
 * @param launchFlops as {@link Backend#launchFlops}
 * @param eachNode hears of each node that attends
 */
record FlashAttention(Tensors tensors, double launchFlops, Op.Scores scores, Consumer<Tensor> eachNode) {
    private static final int MOST_CUTS = 64;
    private static final int TENSORS_OF_A_CUT = 4;

    static int mostTensors(int queries) {
        return TENSORS_OF_A_CUT * Math.min(queries, MOST_CUTS);
    }

    /**
     * Returns (value size, heads, queries).
     *
     * @param queries (heads × key size, queries)
     * @param keys as {@link #byHead} gives them, and so the values
     * @param mask (cells, queries); null if each query sees all
     */
    Tensor attend(Tensor queries, int heads, Tensor keys, Tensor values, @Nullable Tensor mask) {
        int count = (int) queries.size(1);
        long cells = keys.size(1);
        int byTime = Math.clamp((long) (launchFlops / (4.0 * queries.size(0) * cells)), 1, count);
        int together =
                byTime == count ? count : Math.max(Integer.highestOneBit(byTime), Math.ceilDiv(count, MOST_CUTS));
        List<Tensor> cuts = new ArrayList<>();
        for (int first = 0; first < count; first += together) {
            var rows = new Pass.Range(first, Math.min(together, count - first));
            Tensor seen =
                    mask == null || together == count ? mask : tensors.part(mask, first * cells, cells, rows.count());
            Tensor node = tensors.make(
                    Fn.FLASH_ATTN_EXT,
                    GgmlType.F32,
                    Tensors.shape(values.size(0), heads, rows.count()),
                    byHead(queries, rows, 0, (int) keys.size(0), heads),
                    keys,
                    values,
                    seen == null ? 0L : seen,
                    scores.scale(),
                    0f,
                    scores.softCap());
            eachNode.accept(node);
            cuts.add(tensors.precise(node, Fn.FLASH_ATTN_EXT_SET_PREC));
        }
        return tensors.concat(cuts, 2);
    }

    /** Views rows as (size, rows, heads). */
    Tensor byHead(Tensor all, Pass.Range rows, int column, int size, int heads) {
        return tensors.view(
                all, Tensors.shape(size, rows.count(), heads), all.size(0), size, rows.first() * all.size(0) + column);
    }
}
