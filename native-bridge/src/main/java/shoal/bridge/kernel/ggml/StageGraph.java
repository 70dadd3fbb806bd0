package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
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
    /**
     * From so many tokens, ggml copies the experts that they use from the host's memory to the device. It is ggml's own threshold, and the
     * length of a prompt's shortest chunk, so no chunk falls back on the CPU for having been shortened.
     */
    private static final int WORTH_COPYING_EXPERTS = 32;

    private final StageBuffers buffers;
    private final Ggml ggml;
    private final Tensors tensors;
    private final GraphInputs inputs;
    private final GraphBuilder builder;
    private final Lowering.Results results;
    private final int size;
    private final long graph;
    private @Nullable Workspace workspace;

    StageGraph(StageBuffers buffers, Pass.Shape shape) {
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

    private static int mostTensors(Op any, Pass.Shape shape) {
        int ofCuts = FlashAttention.mostTensors(shape.tokens());
        return 32
                + switch (any) {
                    case CacheOp.AttendRows _, CacheOp.AttendSpans _ ->
                        (64 + ofCuts) * shape.runs().size();
                    case CacheOp _ -> 64 * shape.runs().size();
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
        workspace = buffers.workspaces.take(
                buffers.main(), buffers.host, size, builder.shape.tokens() >= WORTH_COPYING_EXPERTS, taken -> {
                    inputs.place(taken);
                    taken.place(graph, pinned);
                });
    }

    /** @param output receives the wanted rows */
    void run(Pass pass, MemorySegment output) {
        inputs.upload(pass);
        Objects.requireNonNull(workspace).compute(graph);
        if (results.output() instanceof Tensor rows) {
            Transfers.copy(ggml, rows, 0, output.asSlice(0, rows.bytes()), false);
        }
        if (results.finalStates() instanceof Tensor rows) {
            long offset = rows.bytes()
                    / pass.tokens().size()
                    * pass.tokens().getFirst().row();
            Transfers.copy(
                    ggml,
                    rows,
                    0,
                    Objects.requireNonNull(pass.batch().finalStates()).asSlice(offset, rows.bytes()),
                    false);
        }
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
            buffers.workspaces.giveBack(workspace);
        }
        tensors.close();
    }
}
