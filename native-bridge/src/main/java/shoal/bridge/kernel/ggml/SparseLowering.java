package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.IntBinaryOperator;
import java.util.function.IntFunction;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.OpUse;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.gguf.GgmlType;

/**
 * Lowers sparse attention and n-gram embeddings. Each run of tokens gathers its sequence's rows in the order of their positions, and the
 * indexer's choice becomes part of the mask.
 */
final class SparseLowering {
    /** Added to a score, it hides the row. It is exact in F16, so that a selection can cancel it. */
    private static final int HIDDEN = -32_768;

    private final GraphBuilder graph;
    private final Tensors tensors;
    private final RunLowering runs;
    private final AttentionLowering attention;
    private final CacheShape cache;

    /** For a slot and a run: (blocks, tokens), minus {@link #HIDDEN} for a selected block and else 0. */
    private final Map<List<Object>, Tensor> selections = new HashMap<>();

    SparseLowering(GraphBuilder graph, AttentionLowering attention) {
        this.graph = graph;
        runs = new RunLowering(graph);
        this.attention = attention;
        tensors = graph.tensors;
        cache = graph.buffers.program.cache();
    }

    /** Tokens that end no block get some block's row, which is overwritten before anything sees it. */
    void lower(CacheOp.Compress op) {
        int size = op.out().width();
        int ratio = op.ratio();
        int reach = op.reach();
        int pieces = op.in().width() / size;
        runs.eachRun(op.out(), run -> {
            Tensor history = runs.withHistory(op, run);
            int rows = (int) history.size(1);
            int blocks = Math.ceilDiv(run.count(), ratio);
            IntBinaryOperator position = (first, i) -> (first / ratio + i / reach + 1) * ratio - reach + i % reach;
            IntFunction<Tensor> from = piece -> tensors.swap(
                    tensors.reshape(
                            tensors.rows(
                                    tensors.reshape(history, size, (long) rows * pieces),
                                    indices(
                                            List.of(op, piece),
                                            run,
                                            reach * blocks,
                                            (first, i) -> Math.clamp(
                                                                    position.applyAsInt(first, i)
                                                                            - first
                                                                            + rows
                                                                            - run.count(),
                                                                    0,
                                                                    rows - 1)
                                                            * pieces
                                                    + piece
                                                    + i % reach / ratio)),
                            size,
                            reach,
                            blocks),
                    0);
            Tensor weighted;
            if (op.bias() instanceof float[] bias) {
                Tensor beforeText = numbers(
                        List.of(op),
                        run,
                        Tensors.shape(reach, 1, blocks),
                        (first, i) -> position.applyAsInt(first, i) < 0 ? HIDDEN : 0);
                Tensor scores = tensors.apply(
                        Fn.ADD, tensors.apply(Fn.ADD, from.apply(pieces / 2), biasByColumn(op, bias)), beforeText);
                weighted = tensors.apply(Fn.MUL, from.apply(0), tensors.apply(Fn.SOFT_MAX, scores));
            } else {
                weighted = tensors.linear(from.apply(0), 1f / reach, 0);
            }
            return tensors.rows(
                    tensors.reshape(tensors.sumRows(weighted), size, blocks),
                    indices(
                            List.of("block", ratio),
                            run,
                            run.count(),
                            (first, i) -> Math.min(blocks - 1, (first + i) / ratio - first / ratio)));
        });
    }

    private Tensor biasByColumn(CacheOp.Compress op, float[] bias) {
        int size = op.out().width();
        return graph.weights.derived(op, op.reach(), () -> {
            float[] turned = new float[size * op.reach()];
            for (int i = 0; i < turned.length; i++) {
                int place = i % op.reach();
                turned[i] = bias[place % op.ratio() * op.in().width() / 2 + place / op.ratio() * size + i / op.reach()];
            }
            return turned;
        });
    }

    void lower(CacheOp.SelectBlocks op) {
        CachePart part = cache.part(op.part());
        int blocks = graph.shape.longest() / part.ratio();
        boolean travels = graph.buffers.program.body().stream()
                .anyMatch(other ->
                        other instanceof RowOp.Gather && OpUse.of(other).reads().contains(op.out()));
        List<Tensor> numbered = new ArrayList<>();
        for (Pass.Range run : graph.shape.runs()) {
            Tensor products = tensors.apply(
                    Fn.RELU,
                    tensors.product(
                            gather(op.part(), run, blocks, 0), runs.of(run, graph.read(op.queries()), part.size())));
            if (op.headWeights() != null) {
                products = tensors.apply(Fn.MUL, products, runs.of(run, graph.read(op.headWeights()), 1));
            }
            Tensor scores = tensors.reshape(tensors.sumRows(tensors.swap(products, 0)), blocks, run.count());
            // Many scores are exactly 0, and the later block must win among them.
            Tensor ties = numbers(List.of("ties", blocks), run, Tensors.shape(blocks), (_, i) -> i);
            Tensor unfinished = numbers(
                    List.of("unfinished", blocks),
                    run,
                    scores.shape(),
                    (first, i) -> i % blocks < (first + i / blocks + 1) / part.ratio() ? 0 : Integer.MIN_VALUE);
            Tensor best = tensors.highest(
                    tensors.apply(Fn.ADD, tensors.apply(Fn.ADD, scores, tensors.linear(ties, 1e-30f, 0)), unfinished),
                    Math.min(blocks, op.out().width()));
            Tensor none = tensors.apply(Fn.FILL, tensors.reshape(scores, 1, blocks, run.count()), 0f);
            selections.put(
                    List.of(op.out(), run),
                    tensors.apply(Fn.SET_ROWS, none, tensors.linear(tensors.rows(none, best), 1, -HIDDEN), best));
            if (travels) {
                // The selection has been written into the first zeros.
                Tensor zeros = tensors.apply(Fn.FILL, tensors.reshape(scores, 1, blocks, run.count()), 0f);
                Tensor all = tensors.apply(Fn.ADD, zeros, tensors.reshape(ties, 1, blocks));
                numbered.add(
                        padded(tensors.reshape(tensors.rows(all, best), best.size(0), run.count()), op.out(), run));
            }
        }
        if (travels) {
            graph.write(op.out(), tensors.concat(numbered, 1));
        }
    }

    private Tensor padded(Tensor rows, Slot like, Pass.Range run) {
        long missing = like.width() - rows.size(0);
        return missing == 0
                ? rows
                : tensors.concat(
                        List.of(
                                rows,
                                numbers(
                                        List.of("zeros", missing),
                                        run,
                                        Tensors.shape(missing, run.count()),
                                        (_, _) -> 0)),
                        0);
    }

    /** As {@link #selections}, for a choice that an earlier stage has made. */
    private Tensor arrived(Slot choice, Pass.Range run, int ratio) {
        HostRows rows = graph.host(choice);
        int blocks = graph.shape.longest() / ratio;
        return graph.inputs.add(
                List.of(choice, run), GgmlType.F32, Tensors.shape(1, blocks, run.count()), (pass, to) -> {
                    float[] chosen = new float[choice.width()];
                    to.fill((byte) 0);
                    for (int t = 0; t < run.count(); t++) {
                        Pass.Token token = pass.tokens().get(run.first() + t);
                        int finished = (token.position() + 1) / ratio;
                        rows.copy(pass.batch(), token.row(), 0, MemorySegment.ofArray(chosen));
                        for (int i = 0; i < Math.min(finished, chosen.length); i++) {
                            to.setAtIndex(
                                    ValueLayout.JAVA_FLOAT,
                                    (long) t * blocks + Math.clamp((int) chosen[i], 0, finished - 1),
                                    -HIDDEN);
                        }
                    }
                });
    }

    void lower(CacheOp.AttendRows op, CacheOp.Blocks blocks) {
        int ratio = blocks.ratio();
        boolean own = blocks.part() == op.part();
        int count = graph.shape.longest() / (own ? 1 : ratio);
        int unselected = blocks.selected() == null ? 0 : HIDDEN;
        runs.eachRun(op.out(), run -> {
            Tensor rows = gather(blocks.part(), run, count, 0);
            Tensor mask = numbers(
                    List.of("blocks", ratio, own, unselected), run, Tensors.shape(count, run.count()), (first, i) -> {
                        int end = first + i / count + 1;
                        return i % count / (own ? ratio : 1) < end / ratio
                                ? unselected
                                : own && i % count < end ? 0 : 2 * HIDDEN;
                    });
            if (blocks.selected() != null) {
                Tensor selected = graph.isOnHost(blocks.selected())
                        ? arrived(blocks.selected(), run, ratio)
                        : Objects.requireNonNull(selections.get(List.of(blocks.selected(), run)));
                mask = tensors.apply(
                        Fn.ADD, tensors.reshape(mask, own ? ratio : 1, selected.size(1), run.count()), selected);
            }
            mask = tensors.reshape(tensors.clamp(mask, HIDDEN, 0), count, run.count());
            if (!own) {
                int window = op.scores().window();
                int near = Math.ceilDiv(count + window - 1 + run.count(), Pass.CELL_STEP) * Pass.CELL_STEP - count;
                rows = tensors.concat(List.of(rows, gather(op.part(), run, near, window)), 1);
                mask = tensors.concat(
                        List.of(
                                mask,
                                numbers(
                                        List.of("window", window, near),
                                        run,
                                        Tensors.shape(near, run.count()),
                                        (first, i) -> {
                                            int back = first
                                                    + i / near
                                                    - op.scores().first(first)
                                                    - i % near;
                                            return back >= 0 && back < window ? 0 : HIDDEN;
                                        })),
                        0);
            }
            Tensor queries = tensors.reshape(
                    runs.of(run, graph.read(op.queries()), op.queries().width()),
                    op.queries().width(),
                    run.count());
            return attention.attendGathered(op, queries, rows, tensors.cast(mask, GgmlType.F16));
        });
    }

    /** Returns a part's rows from the first on that the run's window holds, or from 0 without one. Any rows fill up the count. */
    private Tensor gather(int index, Pass.Range run, int count, int window) {
        CachePart part = cache.part(index);
        return tensors.rows(
                graph.buffers.cache(index).planes().getFirst(),
                graph.inputs.integers(List.of(part.inLayer(0), run, count, window), GgmlType.I32, count, (pass, i) -> {
                    Pass.Token first = pass.tokens().get(run.first());
                    int position =
                            (window == 0 ? 0 : Math.max(0, first.position() - window + 1)) + (i + 1) * part.ratio() - 1;
                    return first.cell(part, Math.min(position, first.position() + run.count() - 1));
                }));
    }

    /** @param value of the run's first position and an index */
    private Tensor indices(List<Object> key, Pass.Range run, int count, IntBinaryOperator value) {
        return graph.inputs.integers(
                List.of(key, run),
                GgmlType.I32,
                count,
                (pass, i) -> value.applyAsInt(pass.tokens().get(run.first()).position(), i));
    }

    private Tensor numbers(List<Object> key, Pass.Range run, long[] shape, IntBinaryOperator value) {
        return graph.inputs.add(List.of(key, run), GgmlType.F32, shape, (pass, to) -> {
            int first = pass.tokens().get(run.first()).position();
            for (int i = 0; i < to.byteSize() / Float.BYTES; i++) {
                to.setAtIndex(ValueLayout.JAVA_FLOAT, i, value.applyAsInt(first, i));
            }
        });
    }

    /** The host hashes the ids, since ggml has no 64-bit arithmetic. The graph only keeps the last ones. */
    void lower(CacheOp.EmbedNgrams op) {
        HostRows ids = graph.host(op.in());
        int each = op.sizes().length / (op.multipliers().length - 1);
        graph.shape.runs().forEach(run -> runs.withHistory(op, run));
        graph.write(op.out(), graph.inputs.rows(op, GgmlType.F32, op.out().width(), graph.rows(), (pass, token, to) -> {
            long hash = ids.integer(pass.batch(), token.row(), 0) * op.multipliers()[0];
            boolean ended = false;
            for (int back = 1; back < op.multipliers().length; back++) {
                int id = ended || back > token.position() ? op.endToken() : earlierId(op, ids, pass, token, back);
                ended = id == op.endToken();
                hash ^= id * op.multipliers()[back];
                for (int head = (back - 1) * each; head < back * each; head++) {
                    float[] row = ((Matrix) op.table())
                            .row((int) (Long.remainderUnsigned(hash, op.sizes()[head]) + op.offsets()[head]));
                    MemorySegment.copy(
                            row, 0, to, ValueLayout.JAVA_FLOAT, (long) Float.BYTES * head * row.length, row.length);
                }
            }
        }));
    }

    private int earlierId(CacheOp.EmbedNgrams op, HostRows ids, Pass pass, Pass.Token token, int back) {
        Pass.Token first = pass.tokens().stream()
                .filter(other -> other.sequence() == token.sequence())
                .findFirst()
                .orElseThrow();
        if (token.row() - back >= first.row()) {
            return ids.integer(pass.batch(), token.row() - back, 0);
        }
        float[] ring = new float[cache.part(op.part()).size()];
        graph.buffers.finish(); // The pass before may write it.
        graph.buffers.cache(op.part()).copy(first.stateBefore(), MemorySegment.ofArray(ring), false);
        return (int) ring[(token.position() - back) % ring.length];
    }
}
