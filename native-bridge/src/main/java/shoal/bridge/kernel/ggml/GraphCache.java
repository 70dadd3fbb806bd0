package shoal.bridge.kernel.ggml;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Objects;
import java.util.SequencedMap;
import org.jspecify.annotations.Nullable;

/**
 * A stage's graphs by their shapes. Drafts and crowds vary the size of a step, and CUDA replays only a graph that it has seen unchanged.
 * So the graphs of steps are kept, and of a prompt's chunks, which each read more cells, only the last.
 */
final class GraphCache {
    /** Larger graphs are of prompts. */
    static final int STEP_TOKENS = 128;

    /** The memory plan has room for so many graphs of few tokens, and two larger ones. */
    private static final int PLANNED = 8;

    private static final int FEW_TOKENS = 16;
    private static final int MOST = 96;

    final Workspaces workspaces = new Workspaces();
    private final SequencedMap<PassShape, StageGraph> graphs = new LinkedHashMap<>();
    private int built;

    /** Null if it is not kept. */
    @Nullable StageGraph get(PassShape shape) {
        StageGraph graph = graphs.remove(shape);
        if (graph != null) {
            graphs.put(shape, graph);
        }
        return graph;
    }

    void add(PassShape shape, StageGraph graph) {
        graphs.put(shape, graph);
        built++;
    }

    /** @param spareBytes of the device, which graphs beyond the planned ones may take */
    void makeWay(PassShape next, long spareBytes) {
        long bytes = graphs.values().stream().mapToLong(StageGraph::bytes).sum();
        PassShape last = graphs.isEmpty() ? next : graphs.lastEntry().getKey();
        for (PassShape older : List.copyOf(graphs.keySet())) {
            int tokens = Math.min(older.tokens(), next.tokens());
            boolean goes = bytes < spareBytes
                    ? graphs.size() >= MOST || tokens > STEP_TOKENS
                    : graphs.size() >= PLANNED || tokens > FEW_TOKENS;
            // The logits of a step that is running may still be read.
            if (goes && (tokens > STEP_TOKENS || !older.equals(last))) {
                StageGraph gone = Objects.requireNonNull(graphs.remove(older));
                bytes -= gone.bytes();
                gone.close();
            }
        }
    }

    StageGraph last() {
        return graphs.lastEntry().getValue();
    }

    int built() {
        return built;
    }

    /** Their workspaces stay for the next ones. */
    void drop() {
        graphs.values().forEach(StageGraph::close);
        graphs.clear();
    }
}
