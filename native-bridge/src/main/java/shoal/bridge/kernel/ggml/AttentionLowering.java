package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RelativeAttention;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.gguf.GgmlType;

/** Lowers positions, writes to the KV cache, and attention, which is always flash attention. */
final class AttentionLowering {
    private static final int ROPE_NORMAL = 0;
    private static final int ROPE_NEOX = 2;
    private static final int ROPE_INTERLEAVED = 40;

    private record Positions(int shift, @Nullable HostRows offsets) {}

    private final GraphBuilder graph;
    private final Tensors tensors;
    private final CacheShape cache;
    private final CellLists lists;

    AttentionLowering(GraphBuilder graph) {
        this.graph = graph;
        tensors = graph.tensors;
        cache = graph.buffers.program.cache();
        lists = new CellLists(graph);
    }

    void temper(RowOp.ScaleByPosition op) {
        Tensor factors = graph.inputs.rows(op, GgmlType.F32, 1, graph.rows(), (_, token, to) -> {
            int periods = (token.position() + op.shift()) / op.period();
            to.set(ValueLayout.JAVA_FLOAT, 0, 1f + op.growth() * (float) Math.log1p(periods));
        });
        graph.write(op.values(), tensors.apply(Fn.MUL, graph.read(op.values()), factors));
    }

    void rotate(RowOp.Rotate op) {
        if (op.table().pairs() == 0) {
            return;
        }
        Tensor heads = graph.read(op.values(), op.headSize());
        int first = op.firstColumn();
        graph.write(
                op.values(),
                first == 0
                        ? rotate(op, heads)
                        : tensors.concat(
                                List.of(
                                        tensors.columns(heads, 0, first),
                                        rotate(op, tensors.copy(tensors.columns(heads, first, op.headSize() - first)))),
                                0));
    }

    /** With a base of 1, ggml's divisors alone give the angles, so every kind of scaling is the same to it. */
    private Tensor rotate(RowOp.Rotate op, Tensor heads) {
        RopeTable table = op.table();
        int pairs = table.pairs();
        Tensor divisors = graph.weights.derived(table, pairs, () -> {
            float[] all = new float[pairs];
            for (int i = 0; i < pairs; i++) {
                all[i] = (float) Math.clamp(1 / table.frequencies()[i], -1e30, 1e30);
            }
            return all;
        });
        HostRows offsets = op.offsets() == null ? null : graph.host(op.offsets());
        int rows = graph.rows();
        Tensor positions = graph.inputs.integers(
                new Positions(op.shift(), offsets), GgmlType.I32, offsets == null ? rows : 4 * rows, (pass, i) -> {
                    Pass.Token token = pass.tokens().get(i % rows);
                    long offset = offsets == null ? 0 : offsets.integer(pass.batch(), token.row(), i / rows % 3);
                    return Math.clamp(token.position() + offset + op.shift(), 0, token.position());
                });
        if (offsets == null) {
            int mode = table.pairing() == RopeTable.Pairing.HALVES ? ROPE_NEOX : ROPE_NORMAL;
            return tensors.apply(
                    Fn.ROPE_EXT, heads, positions, divisors, 2 * pairs, mode, 0, 1f, 1f, 0f, table.magnitude(), 0f, 0f);
        }
        try (Arena arena = Arena.ofConfined()) {
            int third = Math.ceilDiv(pairs, 3);
            MemorySegment sections = arena.allocateFrom(ValueLayout.JAVA_INT, third, third, third, 0);
            return tensors.apply(
                    Fn.ROPE_MULTI,
                    heads,
                    positions,
                    divisors,
                    2 * pairs,
                    sections,
                    ROPE_INTERLEAVED,
                    0,
                    1f,
                    1f,
                    0f,
                    table.magnitude(),
                    0f,
                    0f);
        }
    }

    void store(int part, Slot... planes) {
        CachePart kind = cache.part(part).inLayer(0);
        Tensor cells = graph.inputs.integers(kind, GgmlType.I64, graph.rows(), (pass, i) -> {
            Pass.Token token = pass.tokens().get(i);
            return token.cell(kind, token.position());
        });
        for (int i = 0; i < planes.length; i++) {
            Tensor rows = graph.read(planes[i]);
            if (kind.ratio() > 1) {
                rows = tensors.rows(rows, lastOfBlocks(kind.ratio()));
            } else if (rows.isMadeBy(Fn.ROPE_EXT) || rows.isMadeBy(Fn.ROPE_MULTI)) {
                rows = tensors.part(rows, 0, rows.shape()); // GPUs fuse a rotation with the write only across a view.
            }
            graph.roots.add(tensors.apply(
                    Fn.SET_ROWS, graph.buffers.cache(part).planes().get(i), rows, cells));
        }
    }

    /** The tokens of a block share their cell, so all of them write the last one's row. */
    private Tensor lastOfBlocks(int ratio) {
        int rows = graph.rows();
        return graph.inputs.integers(List.of("last of", ratio), GgmlType.I32, rows, (pass, i) -> {
            Pass.Token token = pass.tokens().get(i);
            return Math.min(rows - 1, i + Math.min(token.position() | (ratio - 1), token.end() - 1) - token.position());
        });
    }

    void attend(CacheOp.AttendSpans spans) {
        Op.Attention op = spans.attention();
        HostRows ahead = spans.ahead() == null ? null : graph.host(spans.ahead());
        if (ahead != null) {
            graph.ahead = ahead;
        }
        attend(op, mask(op.layer(), op.scores().window(), spans.chunked(), ahead, 0));
    }

    void attend(Op.BidirectionalAttention op) {
        attend(
                new Op.Attention(op.layer(), op.queries(), op.heads(), Op.Scores.scaled(op.scale()), op.out()),
                mask(op.layer(), op.reach() == Integer.MAX_VALUE ? 0 : op.reach() + 1, false, null, op.reach()));
    }

    void attend(CacheOp.AttendRows op) {
        attend(op, mask(op.part(), op.scores().window(), false, null, 0));
    }

    private Function<PassShape.Queries, Mask> mask(
            int part, int window, boolean chunked, @Nullable HostRows ahead, int reach) {
        return queries -> new Mask(cache.part(part).pool(), queries, window, chunked, ahead, reach);
    }

    private void attend(Op.Attention op, Function<PassShape.Queries, Mask> mask) {
        attend(
                new CacheOp.AttendRows(
                        op.layer(),
                        op.queries(),
                        op.heads(),
                        cache.part(op.layer()).heads(),
                        0,
                        op.scores(),
                        null,
                        op.out()),
                mask);
    }

    private void attend(CacheOp.AttendRows op, Function<PassShape.Queries, Mask> masks) {
        Tensor queries = graph.read(op.queries());
        Tensor biases = op.relative() instanceof RelativeAttention relative ? biases(relative, op.heads()) : null;
        graph.join(
                op.out(),
                graph.shape.queries().stream()
                        .map(group -> attend(op, queries, biases, masks.apply(group)))
                        .toList());
    }

    private Tensor attend(CacheOp.AttendRows op, Tensor queries, @Nullable Tensor biases, Mask mask) {
        PassShape.Queries group = mask.queries();
        PassShape.Cells cells = mask.cells();
        List<Tensor> planes = graph.buffers.cache(op.part()).planes();
        var flash = flash(op, (node, tokens) -> {
            if (biases != null) {
                addBiases(node, tokens, biases, mask);
            }
        });
        var rows = cells.isListed()
                ? new Pass.Range(0, (int) planes.getFirst().size(1))
                : new Pass.Range(cells.first(), cells.count());
        return flash.attend(
                queries,
                new Pass.Range(group.first(), group.tokens()),
                op.heads(),
                new FlashAttention.Context(
                        flash.byHead(planes.getFirst(), rows, 0, (int) queries.size(0) / op.heads(), op.kvHeads()),
                        flash.byHead(
                                planes.getLast(), rows, op.valuesAt(), op.out().width() / op.heads(), op.kvHeads()),
                        graph.inputs.add(
                                mask,
                                GgmlType.F16,
                                Tensors.shape(cells.count(), group.each(), 1, group.lists()),
                                mask::write),
                        cells.isListed() ? lists.of(group, mask.pool()) : null));
    }

    /** Attends to rows that are keys and values at once, and that a run has gathered. */
    Tensor attendGathered(CacheOp.AttendRows op, Tensor queries, Tensor rows, Tensor mask) {
        var flash = flash(op, (_, _) -> {});
        var all = new Pass.Range(0, (int) rows.size(1));
        return flash.attend(
                queries,
                new Pass.Range(0, (int) queries.size(1)),
                op.heads(),
                new FlashAttention.Context(
                        flash.byHead(rows, all, 0, op.queries().width() / op.heads(), op.kvHeads()),
                        flash.byHead(rows, all, op.valuesAt(), op.out().width() / op.heads(), op.kvHeads()),
                        mask,
                        null));
    }

    private FlashAttention flash(CacheOp.AttendRows op, BiConsumer<Tensor, Pass.Range> eachNode) {
        return new FlashAttention(
                tensors, graph.buffers.main().launchFlops, op.scores(), eachNode.andThen((node, _) -> {
                    float[] sinks = op.scores().sinks();
                    if (sinks != null || op.relative() != null) {
                        tensors.ggml.call(
                                tensors.ggml.either(Fn.FLASH_ATTN_EXT_SET_SINKS, Fn.FLASH_ATTN_EXT_ADD_SINKS),
                                node,
                                sinks != null ? graph.weights.numbers(sinks, sinks.length) : graph.zeros(op.heads()));
                    }
                    if (graph.buffers.isOnHost(op.part())) {
                        graph.onHost.add(node);
                    }
                }));
    }

    /**
     * Returns (extent + 1, heads, tokens), the bias at each distance and beyond the last. ggml has one sink for all tokens, so each token's
     * own is taken off its scores, and the sink is zero.
     */
    private Tensor biases(RelativeAttention relative, int heads) {
        int size = relative.stateSize();
        int extent = relative.extent();
        Tensor table = graph.weights.derived(List.of("by distance", relative.table()), size, () -> {
            float[] byDistance = new float[size * (extent + 1)];
            for (int i = 0; i < size * extent; i++) {
                byDistance[i] = relative.table()[i % size * extent + i / size];
            }
            return byDistance;
        });
        Tensor states = tensors.copy(graph.read(relative.states()));
        Tensor sinks = tensors.copy(graph.read(relative.sinks()));
        long count = (long) heads * graph.rows();
        Tensor biases = tensors.apply(
                Fn.SUB, tensors.product(table, tensors.reshape(states, size, count)), tensors.reshape(sinks, 1, count));
        return tensors.reshape(biases, extent + 1, heads, graph.rows());
    }

    private void addBiases(Tensor node, Pass.Range tokens, Tensor biases, Mask mask) {
        long cells = mask.cells().count();
        int limit = (int) biases.size(0) - 1;
        Tensor distances = graph.inputs.add(
                List.of(mask, limit),
                GgmlType.I32,
                Tensors.shape(cells, mask.queries().tokens()),
                (pass, to) -> mask.writeDistances(pass, to, limit));
        tensors.ggml.call(
                tensors.ggml.either(Fn.FLASH_ATTN_EXT_SET_BIAS, Fn.FLASH_ATTN_EXT_ADD_INDEXED_BIAS),
                node,
                tensors.part(
                        biases,
                        tokens.first() * biases.size(0) * biases.size(1),
                        limit + 1,
                        biases.size(1),
                        tokens.count()),
                tensors.part(distances, (tokens.first() - mask.queries().first()) * cells, cells, tokens.count()));
    }
}
