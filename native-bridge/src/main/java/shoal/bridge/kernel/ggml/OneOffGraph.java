package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.gguf.GgmlType;

/** A graph that is computed once. Only the {@link GgmlThread} calls it. */
final class OneOffGraph implements AutoCloseable {
    final Tensors tensors;

    /** As {@link GraphBuilder#roots}. */
    final List<Tensor> roots = new ArrayList<>();

    private final Backend main;
    private final Backend host;
    private final int capacity;
    private final Map<Tensor, MemorySegment> inputs = new HashMap<>();
    private final Map<Tensor, Backend> pinned = new HashMap<>();

    /** @param capacity the most tensors that it has or reads */
    OneOffGraph(Backend main, Backend host, int capacity) {
        this.main = main;
        this.host = host;
        this.capacity = capacity;
        tensors = new Tensors(main.ggml, capacity);
    }

    Tensor input(GgmlType type, MemorySegment values, long... shape) {
        Tensor input = tensors.create(type, shape);
        main.ggml.call(Fn.SET_INPUT, input);
        inputs.put(input, values);
        return input;
    }

    void computeOnHost(Tensor node) {
        pinned.put(node, host);
    }

    /** Returns a tensor that can be read once the graph is computed. */
    Tensor result(Tensor node) {
        main.ggml.call(Fn.SET_OUTPUT, node.unshaped());
        roots.add(node.unshaped());
        return node.unshaped();
    }

    /** @param reading may read the results */
    void compute(Workspaces workspaces, Runnable reading) {
        long graph = main.ggml.call(Fn.NEW_GRAPH_CUSTOM, tensors.address, capacity, false);
        roots.forEach(root -> main.ggml.call(Fn.BUILD_FORWARD_EXPAND, graph, root));
        Workspace workspace =
                workspaces.take(main, host, capacity, Workspace.Kind.STEP, taken -> taken.place(graph, pinned, null));
        main.finish();
        inputs.forEach((input, values) -> Transfers.copy(main.ggml, input, 0, values, true));
        workspace.launch(graph);
        main.finish();
        reading.run();
        workspaces.giveBack(workspace);
    }

    @Override
    public void close() {
        tensors.close();
    }
}
