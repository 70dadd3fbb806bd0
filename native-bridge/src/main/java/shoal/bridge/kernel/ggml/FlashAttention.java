package shoal.bridge.kernel.ggml;

import java.util.ArrayList;
import java.util.List;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Op;
import shoal.codec.gguf.GgmlType;

/**
 * Makes the nodes of one attention. Behind a long context, the queries are cut into several nodes, so that no launch gets too long. The
 * products around them keep all tokens of the pass.
 *
 * @param launchFlops as {@link Backend#launchFlops}
 * @param eachNode hears of each node that attends, and of its tokens
 */
record FlashAttention(Tensors tensors, double launchFlops, Op.Scores scores, BiConsumer<Tensor, Pass.Range> eachNode) {
    private static final int MOST_CUTS = 64;
    private static final int TENSORS_OF_A_CUT = 8;

    /**
     * What queries attend to.
     *
     * @param keys as {@link #byHead} gives them, and so the values
     * @param mask (cells, queries of a list, 1, lists); null if each query sees all
     * @param lists (cells, lists), the rows of the keys and values; null for all of them
     */
    record Context(
            Tensor keys,
            Tensor values,
            @Nullable Tensor mask,
            @Nullable Tensor lists) {}

    static int mostTensors(int queries) {
        return TENSORS_OF_A_CUT * Math.min(queries, MOST_CUTS);
    }

    /**
     * Returns (value size, heads, tokens), or the same values by list.
     *
     * @param queries (heads × key size, all tokens of the pass)
     * @param tokens those that attend here
     */
    Tensor attend(Tensor queries, Pass.Range tokens, int heads, Context context) {
        Tensor lists = context.lists();
        long cells = lists == null ? context.keys().size(1) : lists.size(0);
        int listCount = lists == null ? 1 : (int) lists.size(1);
        // Several lists are cut between them, and a single one between its queries.
        int unit = listCount == 1 ? 1 : tokens.count() / listCount;
        int count = tokens.count() / unit;
        int byTime = Math.clamp((long) (launchFlops / (4.0 * queries.size(0) * cells * unit)), 1, count);
        int together =
                byTime == count ? count : Math.max(Integer.highestOneBit(byTime), Math.ceilDiv(count, MOST_CUTS));
        List<Tensor> cuts = new ArrayList<>();
        for (int first = 0; first < count; first += together) {
            int units = Math.min(together, count - first);
            int each = listCount == 1 ? units : unit;
            int ownLists = units * unit / each;
            Tensor mask = context.mask();
            Context own = together == count
                    ? context
                    : new Context(
                            context.keys(),
                            context.values(),
                            mask == null ? null : tensors.part(mask, first * unit * cells, cells, each, 1, ownLists),
                            lists == null || listCount == 1 ? lists : tensors.part(lists, first * cells, cells, units));
            var rows = new Pass.Range(tokens.first() + first * unit, units * unit);
            long width = queries.size(0);
            long size = context.keys().size(0);
            Tensor byList = tensors.view(
                    queries,
                    Tensors.shape(size, each, heads, ownLists),
                    width,
                    size,
                    each * width,
                    rows.first() * width);
            Tensor node = node(byList, own);
            eachNode.accept(node, rows);
            cuts.add(tensors.precise(node, Fn.FLASH_ATTN_EXT_SET_PREC));
        }
        return tensors.concat(cuts, listCount == 1 ? 2 : 3);
    }

    private Tensor node(Tensor queries, Context context) {
        List<Object> operands = new ArrayList<>(List.of(queries, context.keys(), context.values()));
        operands.add(context.mask() instanceof Tensor mask ? mask : 0L);
        if (context.lists() instanceof Tensor lists) {
            operands.add(lists);
        }
        operands.addAll(List.of(scores.scale(), 0f, scores.softCap()));
        return tensors.make(
                context.lists() == null ? Fn.FLASH_ATTN_EXT : Fn.FLASH_ATTN_EXT_ROWS,
                GgmlType.F32,
                Tensors.shape(context.values().size(0), queries.size(2), queries.size(1), queries.size(3)),
                operands.toArray());
    }

    /** Views rows as (size, rows, heads). */
    Tensor byHead(Tensor all, Pass.Range rows, int column, int size, int heads) {
        return tensors.view(
                all, Tensors.shape(size, rows.count(), heads), all.size(0), size, rows.first() * all.size(0) + column);
    }
}
