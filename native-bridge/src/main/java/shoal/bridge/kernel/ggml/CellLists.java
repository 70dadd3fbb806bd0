package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.codec.gguf.GgmlType;

/** Lowers the lists of cells to which each sequence attends. All layers share them. */
final class CellLists {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;

    private final GraphBuilder graph;
    private final Tensors tensors;
    private final Map<List<Object>, Tensor> known = new HashMap<>();

    CellLists(GraphBuilder graph) {
        this.graph = graph;
        tensors = graph.tensors;
    }

    /** Returns (cells, lists) in I32. */
    Tensor of(PassShape.Queries queries, CachePart.Pool pool) {
        return known.computeIfAbsent(
                List.of(queries, pool),
                key -> queries.each() > PassShapes.STEP_TOKENS
                        ? sent(key, queries, pool)
                        : unfolded(key, queries, pool));
    }

    /** Beside a chunk's mask the list is small. */
    private Tensor sent(Object key, PassShape.Queries queries, CachePart.Pool pool) {
        int[] cells = new int[queries.cells(pool).count() * queries.lists()];
        return graph.inputs.add(
                key, GgmlType.I32, Tensors.shape(queries.cells(pool).count(), queries.lists()), (pass, to) -> {
                    float[] pages = firstCells(pass, queries, pool);
                    Arrays.setAll(cells, i -> (int) pages[i / PAGE] + i % PAGE);
                    MemorySegment.copy(cells, 0, to, ValueLayout.JAVA_INT, 0, cells.length);
                });
    }

    /** A step's lists would be twice as large as its mask, so the device makes them from each page's first cell. It adds only floats. */
    private Tensor unfolded(Object key, PassShape.Queries queries, CachePart.Pool pool) {
        long count = queries.cells(pool).count() / PAGE;
        Tensor pages = graph.inputs.add(key, GgmlType.F32, Tensors.shape(1, count, queries.lists()), (pass, to) -> {
            float[] cells = firstCells(pass, queries, pool);
            MemorySegment.copy(cells, 0, to, ValueLayout.JAVA_FLOAT, 0, cells.length);
        });
        Tensor within = graph.weights.derived("cells of a page", PAGE, () -> {
            float[] offsets = new float[PAGE];
            for (int i = 0; i < PAGE; i++) {
                offsets[i] = i;
            }
            return offsets;
        });
        Tensor cells = tensors.apply(Fn.ADD, tensors.repeat(pages, PAGE, count, queries.lists()), within);
        return tensors.cast(tensors.reshape(cells, PAGE * count, queries.lists()), GgmlType.I32);
    }

    /** A list that is too short repeats its last page, which the mask hides. */
    private static float[] firstCells(Pass pass, PassShape.Queries queries, CachePart.Pool pool) {
        int count = queries.cells(pool).count() / PAGE;
        float[] cells = new float[count * queries.lists()];
        for (int list = 0; list < queries.lists(); list++) {
            Pass.Token first = pass.tokens().get(queries.first() + list * queries.each());
            PageLayout layout = first.sequence().stage.blocks(pool).layout;
            int at = list * count;
            for (int seen = first.firstSeen(pool); seen < first.position() + queries.each(); seen += PAGE) {
                cells[at++] = layout.slotOf(first.sequence().block(pool, seen)) * PAGE;
            }
            Arrays.fill(cells, at, (list + 1) * count, cells[at - 1]);
        }
        return cells;
    }
}
