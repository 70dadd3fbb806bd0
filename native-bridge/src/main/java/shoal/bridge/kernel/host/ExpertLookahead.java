package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.OpUse;
import shoal.bridge.kernel.PagedWeights;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;

/**
 * Predicts which experts a layer will choose, by running its router early on the residual stream: while each of the
 * layers just before it computes its experts, and before the layer's attention. A prediction only triggers a prefetch,
 * and never changes the real choice.
 */
final class ExpertLookahead {
    /** A longer batch needs nearly all experts, so predicting from its last rows suffices. */
    private static final int MOST_ROWS = 32;

    /** A guess from two layers before gives a slow source twice the time. Each further one fetches more in vain. */
    private static final int LAYERS_AHEAD = 2;

    /** @param norm makes the router's input from the residual stream; null where a family does that otherwise */
    private record Gate(
            PagedWeights experts, Op.Linear router, Slot in, Op.@Nullable RmsNorm norm, Routing rule, int used) {}

    /** One prediction point. It learns the hit rate of each rank of its predictions. */
    private static final class Guess {
        private static final float MEMORY = 1f / 64;

        final Gate gate;
        final float[] chanceByRank;

        /** The ranked guesses for the batch's last row, until the router has chosen. */
        int @Nullable [] open;

        Guess(Gate gate) {
            this.gate = gate;
            chanceByRank = new float
                    [Math.min(2 * gate.used() + 2, gate.router().weights().rows())];
            for (int rank = 0; rank < chanceByRank.length; rank++) {
                chanceByRank[rank] = rank < gate.used() ? 0.75f : 0.15f;
            }
        }

        void learn(float[] choices, int lastRow) {
            int[] guessed = open;
            open = null;
            for (int rank = 0; guessed != null && rank < guessed.length; rank++) {
                boolean right = false;
                for (int i = 0; i < gate.used(); i++) {
                    right |= choices[2 * gate.used() * lastRow + i] == guessed[rank];
                }
                chanceByRank[rank] += MEMORY * ((right ? 1 : 0) - chanceByRank[rank]);
            }
        }
    }

    private final Map<Op, Guess> beforeOp = new IdentityHashMap<>();
    private final Map<Op, List<Guess>> duringExperts = new IdentityHashMap<>();
    private final Map<Op, List<Guess>> judgedBy = new IdentityHashMap<>();
    private final Map<Integer, HostBuffer> inputs = new HashMap<>();
    private final Map<Integer, HostBuffer> logits = new HashMap<>();
    private final HostSlots slots;
    private final HostOperations operations;
    private final MatrixProducts products;

    ExpertLookahead(List<Op> body, HostSlots slots, HostOperations operations, MatrixProducts products) {
        this.slots = slots;
        this.operations = operations;
        this.products = products;
        var earlier = new ArrayList<Op>();
        int previous = -1;
        for (int at = 0; at < body.size(); at++) {
            Gate gate = gate(body.subList(previous + 1, at), body.get(at));
            if (gate == null) {
                continue;
            }
            List<Guess> guesses = new ArrayList<>();
            for (Op experts : earlier.subList(Math.max(0, earlier.size() - LAYERS_AHEAD), earlier.size())) {
                guesses.add(new Guess(gate));
                duringExperts.computeIfAbsent(experts, _ -> new ArrayList<>()).add(guesses.getLast());
            }
            Op.RmsNorm norm = gate.norm();
            for (Op op : body.subList(previous + 1, at)) {
                if (norm != null
                        && op != norm
                        && op instanceof Op.RmsNorm first
                        && first.in().equals(norm.in())) {
                    guesses.add(beforeOp.computeIfAbsent(op, _ -> new Guess(gate)));
                    break;
                }
            }
            judgedBy.put(body.get(at), guesses);
            earlier.add(body.get(at));
            previous = at;
        }
    }

    private static @Nullable Gate gate(List<Op> before, Op op) {
        if (op instanceof Op.Experts experts && experts.down().weights() instanceof PagedWeights paged) {
            return new Gate(
                    paged,
                    experts.router(),
                    experts.in(),
                    writer(before, experts.in()) instanceof Op.RmsNorm norm ? norm : null,
                    Routing.plain(Routing.Score.LOGIT, false),
                    experts.used());
        }
        if (op instanceof ProductOp.Mixture mixture
                && mixture.down() instanceof PagedWeights paged
                && writer(before, mixture.choices()) instanceof RowOp.Route route
                && route.rule().table() == null
                && writer(before, route.logits()) instanceof Op.MatMul router) {
            return new Gate(
                    paged,
                    new Op.Linear(router.weights(), router.bias()),
                    router.in(),
                    writer(before, router.in()) instanceof Op.RmsNorm norm ? norm : null,
                    route.rule(),
                    mixture.used());
        }
        return null;
    }

    private static @Nullable Op writer(List<Op> ops, Slot slot) {
        return ops.reversed().stream()
                .filter(op -> slot.equals(OpUse.of(op).overwritten()))
                .findFirst()
                .orElse(null);
    }

    boolean isEmpty() {
        return judgedBy.isEmpty();
    }

    void before(Op op, int rows) {
        guess(beforeOp.get(op), rows);
    }

    /** Notes the router's real choice, after the chosen experts have been requested. */
    void routed(Op experts, float[] choices, int rows) {
        judgedBy.getOrDefault(experts, List.of()).forEach(guess -> guess.learn(choices, rows - 1));
        duringExperts.getOrDefault(experts, List.of()).forEach(guess -> guess(guess, rows));
    }

    private void guess(@Nullable Guess guess, int batchRows) {
        if (guess == null) {
            return;
        }
        Gate gate = guess.gate;
        int rows = Math.min(batchRows, MOST_ROWS);
        float[] scores = logits(gate, batchRows - rows, rows);
        if (scores == null) {
            return;
        }
        int experts = gate.router().weights().rows();
        int ranks = guess.chanceByRank.length;
        var router = new Router(gate.rule(), experts, ranks, operations);
        float[] choices = new float[2 * ranks * rows];
        float[] chances = new float[experts];
        for (int row = 0; row < rows; row++) {
            router.route(scores, row, 0, choices);
            for (int rank = 0; rank < ranks; rank++) {
                int expert = (int) choices[2 * ranks * row + rank];
                chances[expert] += (1 - chances[expert]) * guess.chanceByRank[rank];
            }
        }
        int[] ofLastRow = new int[ranks];
        Arrays.setAll(ofLastRow, rank -> (int) choices[2 * ranks * (rows - 1) + rank]);
        guess.open = ofLastRow;
        tell(gate.experts(), chances);
    }

    private static void tell(PagedWeights layer, float[] chances) {
        // The bits of a positive float sort as its value does.
        long[] order = new long[chances.length];
        int count = 0;
        for (int expert = 0; expert < chances.length; expert++) {
            if (chances[expert] > 0) {
                order[count++] = (long) Float.floatToRawIntBits(chances[expert]) << Integer.SIZE | expert;
            }
        }
        Arrays.sort(order, 0, count);
        int[] likeliest = new int[count];
        float[] sorted = new float[count];
        for (int i = 0; i < count; i++) {
            likeliest[i] = (int) order[count - 1 - i];
            sorted[i] = chances[likeliest[i]];
        }
        layer.paging().expect(layer.layer(), likeliest, sorted);
    }

    /** Null if the slot that the router will read holds nothing useful yet. */
    private float @Nullable [] logits(Gate gate, int firstRow, int rows) {
        Op.RmsNorm norm = gate.norm();
        int width = gate.in().width();
        float[] state = slots.read(norm == null ? gate.in() : norm.in());
        if (state.length < (firstRow + rows) * width) {
            return null;
        }
        HostBuffer input = inputs.computeIfAbsent(width, HostBuffer::new);
        float[] values = input.overwrite(rows);
        if (norm == null) {
            System.arraycopy(state, firstRow * width, values, 0, rows * width);
        } else {
            operations.map(
                    ElementMap.RMS_NORM,
                    norm.epsilon(),
                    0,
                    state,
                    firstRow * width,
                    norm.weight(),
                    0,
                    values,
                    0,
                    width,
                    rows);
        }
        HostBuffer out = logits.computeIfAbsent(gate.router().weights().rows(), HostBuffer::new);
        products.multiply(
                List.of(new MatrixProducts.Product(
                        (HostWeights) gate.router().weights(), gate.router().bias(), 0, out)),
                input,
                rows);
        for (int i = 0; i < rows * out.width(); i++) {
            if (!Float.isFinite(out.values()[i])) {
                return null;
            }
        }
        return out.values();
    }
}
