package shoal.bridge.kernel;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.function.IntUnaryOperator;
import java.util.function.UnaryOperator;

/** Cuts a program between two of its layers. */
public final class ProgramCut {
    private final StageProgram program;

    /** Entry i: slots that operation i of the body, or a later one, reads before they are overwritten. */
    private final List<BitSet> liveBefore = new ArrayList<>();

    public ProgramCut(StageProgram program) {
        this.program = program;
        BitSet live = new BitSet();
        live.set(program.output().index());
        Slot finalStates = program.finalStates();
        if (finalStates != null) {
            live.set(finalStates.index());
        }
        program.head().reversed().forEach(op -> passBack(op, live));
        for (Op op : program.body().reversed()) {
            passBack(op, live);
            liveBefore.addFirst((BitSet) live.clone());
        }
    }

    /** The two halves of a cut program; the second takes what the first gives. */
    record Halves(StageProgram first, StageProgram second) {}

    /** The index of a layer's first operation. What precedes layer 0 counts with it, and what follows the last layer with that. */
    public int start(int layer) {
        if (layer == 0) {
            return 0;
        }
        if (layer == program.cache().layers()) {
            return program.body().size();
        }
        return program.layerStarts().isEmpty()
                ? place(layer)
                : program.layerStarts().get(layer);
    }

    /** The slots that a layer and later ones need of the earlier ones. */
    public List<Slot> carriedInto(int layer) {
        return liveAt(start(layer));
    }

    /** The index after the last operation that needs all tokens of a batch: it reads their ids, or writes the cache. */
    public int afterLastCacheWrite() {
        int end = program.body().size();
        while (end > 0 && !needsAllTokens(program.body().get(end - 1))) {
            end--;
        }
        return end;
    }

    /** The index after the first operation that writes the final states, or the body's end. */
    public int afterFinalStates() {
        for (int i = 0; program.finalStates() != null && i < program.body().size(); i++) {
            if (program.finalStates().equals(OpUse.of(program.body().get(i)).overwritten())) {
                return i + 1;
            }
        }
        return program.body().size();
    }

    private static boolean needsAllTokens(Op op) {
        return switch (op) {
            case Op.Embed _,
                    RowOp.TokenIds _,
                    Op.Store _,
                    CacheOp.StoreRows _,
                    CacheOp.WithHistory _,
                    CacheOp.Recurrence _ -> true;
            default -> false;
        };
    }

    /** The slots that an operation of the body and later ones need of the earlier ones. */
    public List<Slot> liveAt(int operation) {
        return liveBefore.get(operation).stream().mapToObj(program.slots()::get).toList();
    }

    /** Whether no later layer reads the cache of these first ones. */
    boolean canCutBehind(int layers) {
        var used = new BitSet();
        for (Op op : program.body().subList(start(layers), program.body().size())) {
            changed(
                    op,
                    part -> {
                        used.set(part);
                        return part;
                    },
                    UnaryOperator.identity());
        }
        return used.stream().allMatch(part -> program.cache().part(part).layer() >= layers);
    }

    /** @param layers of the first half, for which {@link #canCutBehind} holds */
    Halves behind(int layers) {
        int at = start(layers);
        CacheShape front = program.cache().slice(0, layers);
        CacheShape back = program.cache().slice(layers, program.cache().layers() - layers);
        List<Slot> slots = new ArrayList<>(program.slots());
        List<Op> first = new ArrayList<>(program.body().subList(0, at));
        List<Op> second = new ArrayList<>();
        List<Slot> carried = carriedInto(layers);
        Slot row = carried.getFirst();
        if (carried.size() > 1) {
            row = new Slot(
                    slots.size(),
                    "between kernels",
                    carried.stream().mapToInt(Slot::width).sum());
            slots.add(row);
            first.add(RowOp.Gather.join(carried, row));
            second.addAll(RowOp.Gather.split(row, carried));
        }
        int shift = at - second.size();
        for (Op op : program.body().subList(at, program.body().size())) {
            second.add(changed(op, part -> part - front.parts().size(), UnaryOperator.identity()));
        }
        List<Integer> firstStarts = program.layerStarts().stream().limit(layers).toList();
        List<Integer> secondStarts = program.layerStarts().stream()
                .skip(layers)
                .map(start -> start - shift)
                .toList();
        return new Halves(
                new StageProgram(
                        slots, program.input(), row, first, List.of(), front, firstStarts, program.pictures(), null),
                new StageProgram(
                        slots,
                        row,
                        program.output(),
                        second,
                        program.head(),
                        back,
                        secondStarts,
                        null,
                        program.finalStates()));
    }

    /** The last place before a layer keeps its keys at which one slot is live. */
    private int place(int layer) {
        int at = 0;
        while (!(program.body().get(at) instanceof Op.Store store && store.layer() == layer)) {
            at++;
        }
        while (at > 0 && liveBefore.get(at).cardinality() != 1) {
            at--;
        }
        boolean behindLayerBefore = program.body().subList(0, at).stream()
                .anyMatch(op -> op instanceof Op.Store before && before.layer() == layer - 1);
        if (!behindLayerBefore) {
            throw new IllegalArgumentException(
                    "layers " + (layer - 1) + " and " + layer + " hand on more than one slot; they can't be parted");
        }
        return at;
    }

    private static void passBack(Op op, BitSet live) {
        OpUse use = OpUse.of(op);
        Slot lost = use.overwritten();
        if (lost != null) {
            live.clear(lost.index());
        }
        use.reads().forEach(slot -> live.set(slot.index()));
    }

    /** The same program with other weights. */
    static StageProgram withWeights(StageProgram program, UnaryOperator<PreparedWeights> weights) {
        return new StageProgram(
                program.slots(),
                program.input(),
                program.output(),
                program.body().stream()
                        .map(op -> changed(op, part -> part, weights))
                        .toList(),
                program.head().stream()
                        .map(op -> changed(op, part -> part, weights))
                        .toList(),
                program.cache(),
                program.layerStarts(),
                program.pictures(),
                program.finalStates());
    }

    private static Op changed(Op op, IntUnaryOperator parts, UnaryOperator<PreparedWeights> weights) {
        return switch (op) {
            case Op.Described described -> described.with(parts, weights);
            case Op.Embed(PreparedWeights table, Slot out) -> new Op.Embed(weights.apply(table), out);
            case Op.MatMul product ->
                new Op.MatMul(weights.apply(product.weights()), product.bias(), product.in(), product.out());
            case Op.Store(int layer, Slot keys, Slot values) -> new Op.Store(parts.applyAsInt(layer), keys, values);
            case Op.Attention(int layer, Slot queries, int heads, Op.Scores scores, Slot out) ->
                new Op.Attention(parts.applyAsInt(layer), queries, heads, scores, out);
            case Op.Experts experts ->
                new Op.Experts(
                        experts.in(),
                        changed(experts.router(), weights),
                        changed(experts.gate(), weights),
                        changed(experts.up(), weights),
                        changed(experts.down(), weights),
                        experts.gating(),
                        experts.experts(),
                        experts.used(),
                        experts.normalise(),
                        experts.out());
            case Op.BidirectionalAttention(int layer, Slot queries, int heads, float scale, int reach, Slot out) ->
                new Op.BidirectionalAttention(parts.applyAsInt(layer), queries, heads, scale, reach, out);
            case Op.AddPositions(PreparedWeights table, Slot values) ->
                new Op.AddPositions(weights.apply(table), values);
            case Op.AddTokenTypes(PreparedWeights table, int separator, Slot values) ->
                new Op.AddTokenTypes(weights.apply(table), separator, values);
            case Op.RmsNorm _,
                    Op.ErfGelu _,
                    Op.Pool _,
                    Op.RmsNormRuns _,
                    Op.LayerNorm _,
                    Op.Rope _,
                    Op.Gate _,
                    Op.Gelu _,
                    Op.Scale _,
                    Op.SoftCap _,
                    Op.Add _,
                    Op.AddGated _,
                    Op.SelectRows _ -> op;
        };
    }

    private static Op.Linear changed(Op.Linear linear, UnaryOperator<PreparedWeights> weights) {
        return new Op.Linear(weights.apply(linear.weights()), linear.bias());
    }
}
