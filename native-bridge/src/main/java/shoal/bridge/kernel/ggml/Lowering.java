package shoal.bridge.kernel.ggml;

import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.OpMatrices;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.ProgramCut;
import shoal.bridge.kernel.RelativeAttention;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.TopLogits;
import shoal.codec.gguf.GgmlType;

/** Turns the operations of a program into nodes. */
final class Lowering {
    private final GraphBuilder graph;
    private final Tensors tensors;
    private final RowLowering rows;
    private final AttentionLowering attention;
    private final ExpertLowering experts;
    private final StateLowering states;
    private final SparseLowering sparse;

    Lowering(GraphBuilder graph) {
        this.graph = graph;
        tensors = graph.tensors;
        rows = new RowLowering(graph);
        attention = new AttentionLowering(graph);
        experts = new ExpertLowering(graph);
        states = new StateLowering(graph);
        sparse = new SparseLowering(graph, attention);
    }

    /** Names what an operation needs and does not get from this ggml, or returns the empty text. */
    static String lack(Op any, Ggml ggml) {
        return switch (any) {
            case CacheOp.Recurrence op
            when op.deltaRule() && ggml.compareTo(GgmlVersion.WITH_DELTA_NET) < 0 ->
                "Gated DeltaNet before ggml " + GgmlVersion.WITH_DELTA_NET;
            case CacheOp.Recurrence op
            when op.deltaRule() && op.keySize() != op.valueSize() ->
                "Gated DeltaNet with keys and values of different sizes";
            case CacheOp.AttendRows op
            when op.relative() != null
                    && !ggml.has(ggml.either(Fn.FLASH_ATTN_EXT_SET_BIAS, Fn.FLASH_ATTN_EXT_ADD_INDEXED_BIAS)) ->
                RelativeAttention.NAME + " before ggml 1.1.1";
            default ->
                OpMatrices.of(any).stream().anyMatch(matrix -> matrix.type() == GgmlType.F8_E4M3)
                                && ggml.compareTo(GgmlVersion.WITH_F8) < 0
                        ? "F8_E4M3 before ggml " + GgmlVersion.WITH_F8
                        : "";
        };
    }

    /** The results of a graph, each null if it is not wanted. */
    record Results(
            @Nullable Tensor output,
            @Nullable Picks picks,
            @Nullable Tensor finalStates) {}

    /** Each row's highest logits, in any order. @param probabilities of those tokens; null if few are picked */
    record Picks(Tensor ids, Tensor logits, @Nullable Tensor probabilities) {}

    Results lower(StageProgram program) {
        graph.write(
                program.input(), HostRows.of(StageBatch::input, program.input().width()));
        if (program.pictures() instanceof Slot pictures) {
            graph.write(
                    pictures,
                    graph.shape.pictures() ? HostRows.of(StageBatch::pictures, pictures.width()) : HostRows.ZEROS);
        }
        List<Op> body = program.body();
        int tail = body.size();
        while (tail > 0 && !graph.shape.finalStates() && !needsAllTokens(body.get(tail - 1))) {
            tail--;
        }
        lower(body.subList(0, tail), 0);
        Tensor finalStates =
                graph.shape.finalStates() ? result(graph.read(Objects.requireNonNull(program.finalStates()))) : null;
        if (graph.shape.wanted() == 0) {
            return new Results(null, null, finalStates);
        }
        if (tail < body.size()) {
            graph.narrow(new ProgramCut(program).liveAt(tail));
        }
        lower(body.subList(tail, body.size()), tail);
        lower(program.head(), body.size());
        Tensor output = graph.read(program.output());
        return new Results(result(output), graph.shape.picks() == 0 ? null : pick(output), finalStates);
    }

    private Picks pick(Tensor logits) {
        int count = graph.shape.picks();
        Tensor ids = result(tensors.make(Fn.TOP_K, GgmlType.I32, Tensors.shape(count, graph.rows()), logits, count));
        UnaryOperator<Tensor> picked =
                all -> result(tensors.rows(tensors.reshape(all, 1, logits.size(0), graph.rows()), ids));
        return new Picks(
                ids,
                picked.apply(logits),
                count < TopLogits.MOST ? null : picked.apply(tensors.apply(Fn.SOFT_MAX, logits)));
    }

    private void lower(List<Op> operations, int first) {
        for (int i = 0; i < operations.size(); i++) {
            graph.weights = graph.buffers.weightsOf(first + i);
            lower(operations.get(i));
        }
    }

    private static boolean needsAllTokens(Op op) {
        return switch (op) {
            case CacheOp _,
                    Op.WholeText _,
                    Op.Embed _,
                    Op.Rope _,
                    Op.Store _,
                    Op.Attention _,
                    ProductOp.Lookup _,
                    RowOp.TokenIds _,
                    RowOp.Rotate _,
                    RowOp.ScaleByPosition _ -> true;
            case RowOp.Route route -> route.ids() != null;
            default -> false;
        };
    }

    private Tensor result(Tensor values) {
        Tensor result = values.unshaped();
        tensors.ggml.call(Fn.SET_OUTPUT, result);
        graph.roots.add(result);
        return result;
    }

    private void lower(Op any) {
        switch (any) {
            case Op.Embed op -> graph.write(op.out(), HostRows.tokenIds().lookUp(op.table(), tensors.ggml));
            case ProductOp.Lookup op ->
                graph.write(op.out(), graph.host(op.ids()).lookUp(op.table(), tensors.ggml));
            case RowOp.TokenIds op -> graph.write(op.out(), HostRows.tokenIds());
            case Op.SelectRows op -> {
                graph.narrow(List.of(op.in()));
                graph.write(op.out(), graph.read(op.in()));
            }
            case Op.RmsNorm op -> graph.write(op.out(), norm(Fn.RMS_NORM, op.in(), op.weight(), op.epsilon()));
            case Op.RmsNormRuns op ->
                graph.write(op.values(), norm(Fn.RMS_NORM, op.values(), op.weight(), op.epsilon()));
            case Op.LayerNorm op ->
                graph.write(
                        op.out(), graph.combine(Fn.ADD, norm(Fn.NORM, op.in(), op.weight(), op.epsilon()), op.bias()));
            case Op.MatMul op -> graph.write(op.out(), graph.linear(op.weights(), op.bias(), graph.read(op.in())));
            case ProductOp.PerHead op -> {
                Tensor heads = tensors.swap(graph.read(op.in(), op.stacked().columns()), 1);
                graph.write(
                        op.out(),
                        tensors.swap(
                                tensors.product(graph.matrix(op.stacked(), op.heads()), heads, graph.buffers.sums()),
                                1));
            }
            case Op.Gate op -> change(op.gate(), gate -> tensors.gate(gate, graph.read(op.up()), op.gating()));
            case Op.Gelu op -> change(op.values(), values -> tensors.apply(Fn.GELU, values));
            case Op.ErfGelu op -> change(op.values(), values -> tensors.apply(Fn.GELU_ERF, values));
            case Op.Scale op -> change(op.values(), values -> tensors.linear(values, op.factor(), 0));
            case Op.SoftCap op -> change(op.values(), values -> tensors.softCap(values, op.cap()));
            case Op.Add op -> add(graph.read(op.term()), op.sum());
            case Op.AddGated op ->
                add(
                        tensors.apply(Fn.MUL, graph.read(op.term()), tensors.apply(Fn.SIGMOID, graph.read(op.gate()))),
                        op.sum());
            case Op.AddPositions op -> add(rows.positions(op), op.values());
            case Op.AddTokenTypes op -> add(rows.tokenTypes(op), op.values());
            case Op.Pool op -> graph.write(op.values(), rows.pool(op));
            case RowOp.Gather op -> rows.gather(op);
            case RowOp.Apply op -> graph.write(op.values(), rows.apply(op));
            case RowOp.Multiply op -> graph.write(op.values(), rows.multiply(op));
            case RowOp.Affine op -> {
                rows.combineRuns(Fn.MUL, op.values(), op.weight());
                rows.combineRuns(Fn.ADD, op.values(), op.bias());
            }
            case RowOp.SumRuns op ->
                graph.write(
                        op.out(),
                        tensors.sumRows(
                                graph.read(op.in(), op.in().width() / op.out().width())));
            case RowOp.MixStreams op -> graph.write(op.out(), rows.mix(op));
            case RowOp.Sinkhorn op -> graph.write(op.values(), rows.sinkhorn(op));
            case RowOp.ScaleByPosition op -> attention.temper(op);
            case Op.Rope op -> attention.rotate(new RowOp.Rotate(op.values(), op.headSize(), 0, op.table(), 0, null));
            case RowOp.Rotate op -> attention.rotate(op);
            case Op.Store op -> attention.store(op.layer(), op.keys(), op.values());
            case CacheOp.StoreRows op -> attention.store(op.part(), op.rows());
            case Op.Attention op -> attention.attend(new CacheOp.AttendSpans(op, null, false));
            case CacheOp.AttendSpans op -> attention.attend(op);
            case CacheOp.AttendRows op when op.blocks() instanceof CacheOp.Blocks blocks -> sparse.lower(op, blocks);
            case CacheOp.AttendRows op -> attention.attend(op);
            case Op.BidirectionalAttention op -> attention.attend(op);
            case Op.Experts op -> experts.lower(op);
            case RowOp.Route op -> experts.lower(op);
            case ProductOp.Mixture op -> experts.lower(op);
            case CacheOp.Convolve op -> states.lower(op);
            case CacheOp.Recurrence op -> states.lower(op);
            case CacheOp.Compress op -> sparse.lower(op);
            case CacheOp.SelectBlocks op -> sparse.lower(op);
            case CacheOp.EmbedNgrams op -> sparse.lower(op);
        }
    }

    private void change(Slot slot, UnaryOperator<Tensor> how) {
        graph.write(slot, how.apply(graph.read(slot)));
    }

    private void add(Tensor term, Slot sum) {
        change(sum, before -> tensors.apply(Fn.ADD, term, before));
    }

    private Tensor norm(Fn kind, Slot slot, float[] weight, float epsilon) {
        Tensor runs = weight.length == slot.width() ? graph.read(slot) : graph.read(slot, weight.length);
        Tensor normed = tensors.apply(kind, runs, epsilon);
        // A recurrence's keys have no weights of their own, and its fused kernel takes only a factor.
        return isUniform(weight)
                ? tensors.apply(Fn.SCALE_BIAS, normed, weight[0], 0f)
                : graph.combine(Fn.MUL, normed, weight);
    }

    private static boolean isUniform(float[] values) {
        return Arrays.equals(values, 0, values.length - 1, values, 1, values.length);
    }
}
