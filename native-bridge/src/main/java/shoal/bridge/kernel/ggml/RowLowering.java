package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.gguf.GgmlType;

/** Lowers the operations that rearrange, map and pool rows. */
final class RowLowering {
    /** DeepSeek V4 has so many residual streams, and newer versions of ggml have kernels for just that number. */
    private static final int FUSED_STREAMS = 4;

    private final GraphBuilder graph;
    private final Tensors tensors;

    RowLowering(GraphBuilder graph) {
        this.graph = graph;
        tensors = graph.tensors;
    }

    void gather(RowOp.Gather op) {
        RowOp.Columns first = op.sources().getFirst();
        if (op.sources().size() == 1 && op.runs() == 1 && graph.isOnHost(first.slot())) {
            graph.write(op.out(), graph.host(first.slot()).from(first.first()));
        } else {
            graph.write(
                    op.out(),
                    tensors.concat(
                            op.sources().stream()
                                    .map(source -> runs(source, op.runs()))
                                    .toList(),
                            0));
        }
    }

    private Tensor runs(RowOp.Columns source, int runs) {
        int width = source.width();
        if (runs > 1 && source.stride() == 0) {
            return tensors.repeat(runs(source, 1), width, runs, graph.rows());
        }
        int rowWidth = source.slot().width();
        return width * runs == rowWidth
                ? graph.read(source.slot(), width)
                : tensors.copy(tensors.view(
                        graph.read(source.slot()),
                        Tensors.shape(width, runs, graph.rows()),
                        runs == 1 ? rowWidth : source.stride(),
                        rowWidth,
                        source.first()));
    }

    Tensor apply(RowOp.Apply op) {
        // A convolution is fused with its activation only if no node lies between them.
        Tensor x =
                graph.latest(op.values()).isMadeBy(Fn.SSM_CONV) ? graph.latest(op.values()) : graph.read(op.values());
        return switch (op.function()) {
            case LINEAR -> tensors.linear(x, op.a(), op.b());
            case SIGMOID -> tensors.linear(tensors.apply(Fn.SIGMOID, x), op.a(), op.b());
            case SILU -> tensors.apply(Fn.SILU, x);
            case SOFTPLUS -> tensors.apply(Fn.SOFTPLUS, x);
            case EXP -> tensors.apply(Fn.EXP, x);
            case SQUARED_RELU -> tensors.apply(Fn.SQR, tensors.apply(Fn.RELU, x));
            case CLAMP -> tensors.clamp(x, op.a(), op.b());
            case SIGNED_ROOT ->
                tensors.apply(
                        Fn.MUL,
                        tensors.apply(Fn.SGN, x),
                        tensors.apply(Fn.SQRT, tensors.clamp(tensors.apply(Fn.ABS, x), op.a(), Float.MAX_VALUE)));
        };
    }

    Tensor multiply(RowOp.Multiply op) {
        int size = op.values().width() / op.factors().width();
        return size == 1 || op.factors().width() == 1
                ? tensors.apply(Fn.MUL, graph.read(op.values()), graph.read(op.factors()))
                : tensors.apply(Fn.MUL, graph.read(op.values(), size), graph.read(op.factors(), 1));
    }

    /** Adds or multiplies one number for each run of a row. */
    void combineRuns(Fn function, Slot slot, float @Nullable [] numbers) {
        if (numbers != null) {
            graph.write(
                    slot,
                    numbers.length == slot.width()
                            ? graph.combine(function, graph.read(slot), numbers)
                            : tensors.apply(
                                    function,
                                    graph.read(slot, slot.width() / numbers.length),
                                    graph.weights.numbers(numbers, 1)));
        }
    }

    Tensor mix(RowOp.MixStreams op) {
        if (op.shares().width() == FUSED_STREAMS && op.out().width() == op.size() && tensors.ggml.has(Fn.DSV4_HC_PRE)) {
            return tensors.make(
                    Fn.DSV4_HC_PRE,
                    GgmlType.F32,
                    Tensors.shape(op.size(), graph.rows()),
                    graph.read(op.in(), op.size()),
                    graph.read(op.shares()));
        }
        return tensors.product(
                tensors.swap(graph.read(op.in(), op.size()), 0),
                tensors.swap(graph.read(op.shares(), op.out().width() / op.size()), 0));
    }

    Tensor sinkhorn(RowOp.Sinkhorn op) {
        if (op.side() == FUSED_STREAMS && op.iterations() > 0 && tensors.ggml.has(Fn.DSV4_HC_COMB)) {
            // The kernel skips two values for each stream, and would scale and shift the others.
            Tensor values = graph.read(op.values());
            Tensor padded = tensors.concat(List.of(tensors.columns(values, 0, 2 * FUSED_STREAMS), values), 0);
            return tensors.make(
                    Fn.DSV4_HC_COMB,
                    GgmlType.F32,
                    Tensors.shape(op.side(), op.side(), graph.rows()),
                    padded,
                    graph.weights.derived("ones", 3, () -> new float[] {1, 1, 1}),
                    graph.zeros((int) padded.size(0)),
                    op.epsilon(),
                    op.iterations());
        }
        Tensor matrix = tensors.linear(tensors.apply(Fn.SOFT_MAX, graph.read(op.values(), op.side())), 1, op.epsilon());
        for (int pass = 1; pass < 2 * op.iterations(); pass++) {
            Tensor sums =
                    pass % 2 == 1 ? tensors.swap(tensors.sumRows(tensors.swap(matrix, 0)), 0) : tensors.sumRows(matrix);
            matrix = tensors.apply(Fn.DIV, matrix, tensors.linear(sums, 1, op.epsilon()));
        }
        return matrix;
    }

    Tensor positions(Op.AddPositions op) {
        return graph.inputs.rows(
                op,
                GgmlType.F32,
                op.values().width(),
                graph.rows(),
                (_, token, to) -> to.copyFrom(MemorySegment.ofArray(((Matrix) op.table()).row(token.position()))));
    }

    Tensor tokenTypes(Op.AddTokenTypes op) {
        return graph.inputs.rows(op, GgmlType.F32, op.values().width(), graph.rows(), (pass, token, to) -> {
            boolean second = op.separator() >= 0
                    && Arrays.stream(
                                    Objects.requireNonNull(pass.batch().tokenIds()),
                                    token.row() - token.position(),
                                    token.row())
                            .anyMatch(id -> id == op.separator());
            to.copyFrom(MemorySegment.ofArray(((Matrix) op.table()).row(second ? 1 : 0)));
        });
    }

    /** Computes a mean for each wanted row, and gives the other rows any of them. */
    Tensor pool(Op.Pool op) {
        int rows = graph.rows();
        Tensor shares = graph.inputs.add(
                op, GgmlType.F32, Tensors.shape(rows, Math.max(1, graph.shape.wanted())), (pass, to) -> {
                    to.fill((byte) 0);
                    long at = 0;
                    for (int row : pass.wanted()) {
                        Pass.Token token = pass.tokens().get(row);
                        boolean last = token.position() + 1 == token.end();
                        int count = last ? Math.min(op.rows(), token.end()) : 1;
                        for (int i = 0; i < count; i++) {
                            to.setAtIndex(
                                    ValueLayout.JAVA_FLOAT, at + row - (last ? token.position() : 0) + i, 1f / count);
                        }
                        at += rows;
                    }
                });
        return tensors.rows(
                tensors.product(tensors.swap(graph.read(op.values()), 0), shares),
                graph.inputs.integers(
                        "means",
                        GgmlType.I32,
                        rows,
                        (pass, row) -> Math.max(0, pass.wanted().indexOf(row))));
    }
}
