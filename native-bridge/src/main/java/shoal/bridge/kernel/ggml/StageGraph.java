package shoal.bridge.kernel.ggml;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.StageProgram;

/** A program, lowered for passes of one shape. ggml's scheduler gives the CPU the nodes that the device cannot run. */
final class StageGraph implements AutoCloseable {
    final GraphInputs inputs;
    private final StageBuffers buffers;
    private final Ggml ggml;
    private final Tensors tensors;
    private final GraphBuilder builder;
    private final Lowering.Results results;
    private final int size;
    private final long graph;
    private @Nullable Workspace workspace;
    private long bytes;

    StageGraph(StageBuffers buffers, PassShape shape) {
        this.buffers = buffers;
        ggml = buffers.main().ggml;
        StageProgram program = buffers.program;
        // Memory that is never touched costs nothing, so the bound is generous.
        tensors = new Tensors(
                ggml,
                32 * program.head().size()
                        + program.body().stream()
                                .mapToInt(op -> mostTensors(op, shape))
                                .sum());
        inputs = new GraphInputs(buffers.main(), tensors);
        builder = new GraphBuilder(buffers, shape, tensors, inputs);
        results = new Lowering(builder).lower(program);
        size = tensors.count() + 2 * buffers.constants();
        graph = ggml.call(Fn.NEW_GRAPH_CUSTOM, tensors.address, size, false);
        builder.roots.forEach(root -> ggml.call(Fn.BUILD_FORWARD_EXPAND, graph, root));
    }

    private static int mostTensors(Op any, PassShape shape) {
        int ofCuts = FlashAttention.mostTensors(shape.tokens())
                + 32 * shape.queries().size();
        int runs = shape.runs().size()
                + shape.updates().stream()
                        .mapToInt(group -> group.runs().size())
                        .sum();
        return 32
                + switch (any) {
                    case CacheOp.AttendRows _, CacheOp.AttendSpans _ ->
                        (64 + ofCuts) * Math.max(1, shape.runs().size());
                    case CacheOp _ -> 64 * runs;
                    case Op.Attention _, Op.BidirectionalAttention _ -> ofCuts;
                    case Op.Experts op -> 2 * op.used();
                    case ProductOp.Mixture op -> 2 * op.used();
                    case RowOp.Gather op -> 8 * op.sources().size();
                    case RowOp.Sinkhorn op -> 12 * op.iterations();
                    default -> 0;
                };
    }

    /** Gives the tensors their memory. */
    void allocate() {
        Map<Tensor, Backend> pinned = new HashMap<>();
        builder.onHost.forEach(node -> pinned.put(node, buffers.host));
        workspace = buffers.graphs.workspaces.take(
                buffers.main(), buffers.host, size, Workspace.Kind.of(builder.shape.tokens()), taken -> {
                    inputs.place(taken);
                    taken.place(graph, pinned, builder.shape);
                });
        bytes = workspace.bytes();
    }

    /** What its tensors take of the device. */
    long bytes() {
        return bytes;
    }

    /** Queues the graph, and the copies of its results. */
    PassResults launch(Pass pass, PinnedMemory staging) {
        Workspace place = Objects.requireNonNull(workspace);
        place.launch(graph);
        return new PassResults(pass, buffers.program.givesLogits(), results, staging, (from, offset, to) -> {
            if (place.isAlone()) {
                place.main.queueCopy(from, offset, to, false);
            } else {
                Transfers.copy(ggml, from, offset, to, false);
            }
        });
    }

    boolean isClosed() {
        return workspace == null;
    }

    boolean isAlone() {
        return Objects.requireNonNull(workspace).isAlone();
    }

    @Nullable HostRows ahead() {
        return builder.ahead;
    }

    int nodes() {
        return (int) ggml.call(Fn.GRAPH_N_NODES, graph);
    }

    int splits() {
        return Objects.requireNonNull(workspace).splits();
    }

    /** The kinds of node that the device leaves to the CPU. */
    List<String> unsupported() {
        return IntStream.range(0, nodes())
                .mapToLong(i -> ggml.call(Fn.GRAPH_NODE, graph, i))
                .filter(node -> !buffers.main().device.supports(node))
                .mapToObj(node -> ggml.text(Fn.OP_DESC, node))
                .distinct()
                .toList();
    }

    @Override
    public void close() {
        if (workspace != null) {
            buffers.graphs.workspaces.giveBack(workspace);
        }
        workspace = null;
        tensors.close();
    }
}
