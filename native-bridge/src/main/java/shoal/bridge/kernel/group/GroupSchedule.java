package shoal.bridge.kernel.group;

import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.OpUse;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.ProgramCut;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.Hash256;

/**
 * Turns any stage's program into the steps of a group, by following who has each slot: everyone, the leader, or each member a part. An
 * exchange is put in where an operation needs more than its members have. Matrices are cut only by output rows, so one member makes each
 * sum, and no bit depends on the group. The steps depend on the program alone, and not on the shares.
 */
public final class GroupSchedule {
    private static final Cut ROWS = new Cut.Rows();
    private static final Cut LEADER = new Cut.Leader();

    private final StageProgram program;
    private final SlotUses uses;
    private final List<Step> steps = new ArrayList<>();

    /** Slots in neither of these two are everywhere. */
    private final Set<Slot> onLeader = new LinkedHashSet<>();

    private final Map<Slot, Cut> inParts = new LinkedHashMap<>();

    /** What the divided steps since the last exchange have read or written. */
    private final Set<Slot> pinned = new HashSet<>();

    private final List<Step.Divided> divided = new ArrayList<>();
    private final Set<Slot> stored = new LinkedHashSet<>();
    private @Nullable Slot expertsOut;

    /** Helpers have nothing to do after this operation. */
    private int lastDivided = -1;

    private int at;

    private GroupSchedule(StageProgram program) {
        this.program = program;
        Slot finalStates = program.finalStates();
        uses = new SlotUses(
                Stream.concat(program.body().stream(), program.head().stream()).toList(),
                finalStates == null ? List.of(program.output()) : List.of(program.output(), finalStates));
    }

    public static List<Step> of(StageProgram program) {
        return new GroupSchedule(program).build();
    }

    /** A hash of all that members must agree on. Versions whose programs differ could otherwise take each other's values for the wrong ones. */
    public static Hash256 fingerprint(List<Step> steps) {
        var text = new StringBuilder(ReductionOrder.NAME);
        for (Step step : steps) {
            text.append('\n').append(step.getClass().getSimpleName());
            if (step instanceof Step.Exchange exchange) {
                for (Step.Gathered each : exchange.slots()) {
                    text.append(' ')
                            .append(each.slot().name())
                            .append(' ')
                            .append(each.slot().width());
                    text.append(' ')
                            .append(
                                    each.cut() instanceof Cut.Heads heads
                                            ? heads.kvHeads()
                                            : each.cut().equals(ROWS) ? 0 : -1);
                    text.append(' ').append(each.toAll()).append(' ').append(each.packed());
                }
            }
        }
        return Hash256.sha256(text.toString().getBytes(StandardCharsets.UTF_8));
    }

    /** Whether the heads of a cache part are dealt out. The leader alone keeps windows, states and latent rows, so helpers need no snapshots. */
    public static boolean isDealt(StageProgram program, int part) {
        CachePart kept = program.cache().part(part);
        return kept.kind() == CachePart.Kind.KEYS_AND_VALUES && kept.window() == 0 && !program.needsWholeTexts();
    }

    private List<Step> build() {
        onLeader.addAll(program.slots());
        for (int i = 0; i < uses.ops().size(); i++) {
            Op op = uses.ops().get(i);
            lastDivided = op instanceof Op.MatMul || isExperts(op) ? i : lastDivided;
        }
        int body = program.body().size();
        int narrow = program.givesLogits() && !program.needsWholeTexts()
                ? new ProgramCut(program).afterLastCacheWrite()
                : body;
        for (at = 0; at < uses.ops().size(); at++) {
            if (at == body) {
                exchange(List.of());
                steps.add(new Step.Head());
            } else if (at == narrow) {
                narrow();
            }
            if (program.layerStarts().contains(at) && !stillRead(onLeader).isEmpty()) {
                // Otherwise the residual stream would stay with the leader, and each norm would cost an exchange.
                exchange(stillRead(onLeader));
            }
            add(uses.ops().get(at));
        }
        exchange(List.of());
        return List.copyOf(steps);
    }

    private List<Slot> stillRead(Set<Slot> slots) {
        return slots.stream().filter(slot -> !uses.readers(slot, at).isEmpty()).toList();
    }

    private void narrow() {
        exchange(List.of());
        List<Slot> live = new ProgramCut(program).liveAt(at);
        steps.add(new Step.Narrow(
                live.stream().filter(slot -> !onLeader.contains(slot)).toList(),
                live.stream().filter(onLeader::contains).toList()));
    }

    private void add(Op op) {
        Op.Attention attention = SlotUses.attention(op);
        if (op instanceof Op.MatMul product && !isRouter(product)) {
            multiply(product);
        } else if (isExperts(op)) {
            experts(op);
        } else if (op instanceof Op.Store store && isDealt(program, store.layer())) {
            needHeads(op, store.layer());
            divide(new Step.Store(store), op);
            stored.addAll(List.of(store.keys(), store.values()));
        } else if (attention != null && isDealt(program, attention.layer())) {
            needHeads(op, attention.layer());
            makeRoom(attention.out());
            var spans = op instanceof CacheOp.AttendSpans own ? own : new CacheOp.AttendSpans(attention, null, false);
            divide(new Step.Attend(spans), op);
            setInParts(attention.out(), heads(attention.layer()));
        } else if (op instanceof Op.Gate gate
                && ROWS.equals(inParts.get(gate.gate()))
                && ROWS.equals(inParts.get(gate.up()))) {
            divide(new Step.Gate(gate), op);
        } else if (staysWithinHeads(op)) {
            divide(new Step.OnHeads(op), op);
        } else {
            whole(op);
        }
    }

    private static boolean isExperts(Op op) {
        return op instanceof Op.Experts || op instanceof ProductOp.Mixture;
    }

    /** A router is so small that an exchange would take longer. */
    private boolean isRouter(Op.MatMul product) {
        return uses.readers(product.out(), at + 1).stream().anyMatch(RowOp.Route.class::isInstance);
    }

    private void multiply(Op.MatMul op) {
        needEverywhere(List.of(op.in()));
        makeRoom(op.out());
        int part = uses.attendedIn(op.out(), at + 1);
        boolean byHeads = part >= 0
                && isDealt(program, part)
                && uses.keepsApart(op.out(), at + 1, heads(part).kvHeads());
        var products = new ArrayList<Step.Product>();
        if (!steps.isEmpty()
                && steps.getLast() instanceof Step.Products before
                && before.in().equals(op.in())) {
            products.addAll(before.products());
            steps.removeLast();
            divided.removeLast();
        }
        products.add(new Step.Product(op, byHeads ? heads(part) : ROWS));
        divide(new Step.Products(op.in(), List.copyOf(products)), op);
        setInParts(op.out(), products.getLast().cut());
    }

    private void experts(Op op) {
        if (expertsOut != null) {
            exchange(List.of());
        }
        Slot out = SlotUses.written(op).getFirst();
        needEverywhere(OpUse.of(op).reads());
        makeRoom(out);
        divide(new Step.Experts(op), op);
        onLeader.remove(out);
        expertsOut = out;
    }

    private Cut.Heads heads(int part) {
        return new Cut.Heads(program.cache().part(part).heads());
    }

    private boolean staysWithinHeads(Op op) {
        List<Slot> written = SlotUses.written(op);
        if (written.size() != 1 || stored.contains(written.getFirst())) {
            return false;
        }
        Slot slot = written.getFirst();
        return inParts.get(slot) instanceof Cut.Heads heads
                && SlotUses.keepsApart(op, slot, heads.kvHeads())
                && OpUse.of(op).reads().stream().allMatch(read -> read.equals(slot) || isEverywhere(read));
    }

    /** An operation that is not divided runs wherever its inputs are. */
    private void whole(Op op) {
        List<Slot> reads = OpUse.of(op).reads();
        List<Slot> written = SlotUses.written(op);
        if (reads.stream().anyMatch(this::isInParts) || written.stream().anyMatch(pinned::contains)) {
            exchange(List.of());
        }
        if (at > lastDivided || needsLeader(op) || reads.stream().anyMatch(onLeader::contains)) {
            steps.add(new Step.OnLeader(op));
            onLeader.addAll(written);
        } else {
            steps.add(new Step.Everywhere(op));
            written.forEach(onLeader::remove);
        }
    }

    private static boolean needsLeader(Op op) {
        return switch (op) {
            case Op.Embed _, Op.Store _, Op.Attention _, Op.WholeText _, ProductOp _, CacheOp _, RowOp.TokenIds _ ->
                true;
            default -> false;
        };
    }

    private boolean isInParts(Slot slot) {
        return inParts.containsKey(slot) || slot.equals(expertsOut);
    }

    private boolean isEverywhere(Slot slot) {
        return !isInParts(slot) && !onLeader.contains(slot);
    }

    private void setInParts(Slot slot, Cut cut) {
        onLeader.remove(slot);
        inParts.put(slot, cut);
    }

    private void needEverywhere(List<Slot> slots) {
        if (!slots.stream().allMatch(this::isEverywhere)) {
            exchange(slots.stream().filter(onLeader::contains).toList());
        }
    }

    private void needHeads(Op op, int part) {
        needEverywhere(OpUse.of(op).reads().stream()
                .filter(slot -> !heads(part).equals(inParts.get(slot)))
                .toList());
    }

    /** A slot may be overwritten only when no step that the leader might have to repeat has used it. */
    private void makeRoom(Slot out) {
        if (pinned.contains(out)) {
            exchange(List.of());
        }
    }

    private void divide(Step.Divided step, Op op) {
        steps.add(step);
        divided.add(step);
        pinned.addAll(OpUse.of(op).reads());
        pinned.addAll(SlotUses.written(op));
    }

    /** Gathers every slot that is in parts and still needed, and spreads these slots of the leader. */
    private void exchange(List<Slot> fromLeader) {
        if (divided.isEmpty() && fromLeader.isEmpty()) {
            return;
        }
        var slots = new ArrayList<Step.Gathered>();
        inParts.forEach((slot, cut) -> {
            boolean live = uses.isLive(slot, at);
            boolean toAll = live && at <= lastDivided;
            if (live || stored.contains(slot)) {
                slots.add(gathered(slot, cut, toAll));
            }
            if (!toAll) {
                onLeader.add(slot);
            }
        });
        for (Slot slot : fromLeader) {
            slots.add(gathered(slot, LEADER, true));
            onLeader.remove(slot);
        }
        steps.add(new Step.Exchange(List.copyOf(slots), List.copyOf(divided)));
        inParts.clear();
        pinned.clear();
        divided.clear();
        stored.clear();
        expertsOut = null;
    }

    private Step.Gathered gathered(Slot slot, Cut cut, boolean toAll) {
        int unit = switch (cut) {
            case Cut.Rows _ -> Cut.Rows.unit(slot.width());
            case Cut.Heads(int kvHeads) -> slot.width() / kvHeads;
            case Cut.Leader _ -> slot.width();
        };
        boolean wholeBlocks = unit % Cut.Rows.UNIT == 0 && !stored.contains(slot);
        return new Step.Gathered(slot, cut, toAll, wholeBlocks ? uses.roundedTo(slot, at) : null);
    }
}
