package shoal.bridge.kernel.ggml;

import java.lang.foreign.ValueLayout;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ExpertLimit;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.gguf.GgmlType;

/** Lowers mixtures of experts. The router's nodes come in the order that GPU back ends fuse into one kernel. */
final class ExpertLowering {
    /** The least normal F16, which bounds the sum of the chosen weights in all kernels. */
    private static final float LEAST_SUM = 0x1p-14f;

    /** Both have a row for each token. */
    private record Choices(Tensor experts, Tensor weights) {}

    private final GraphBuilder graph;
    private final Tensors tensors;

    /** By the tensor of their slot, which becomes a node only if another operation than the mixture reads it. */
    private final Map<Tensor, Choices> routed = new HashMap<>();

    ExpertLowering(GraphBuilder graph) {
        this.graph = graph;
        tensors = graph.tensors;
    }

    void lower(Op.Experts op) {
        Tensor logits = graph.linear(op.router().weights(), op.router().bias(), graph.read(op.in()));
        Choices choices = route(logits, Routing.plain(Routing.Score.SOFTMAX, op.normalise()), op.used(), null);
        Tensor in = graph.read(op.in(), op.in().width());
        Tensor inner = tensors.gate(
                product(op.gate(), op.experts(), in, choices),
                product(op.up(), op.experts(), in, choices),
                op.gating());
        graph.write(op.out(), sum(product(op.down(), op.experts(), inner, choices), choices));
    }

    void lower(RowOp.Route op) {
        int used = op.choices().width() / 2;
        Choices choices = route(graph.read(op.logits()), op.rule(), used, op.ids());
        Tensor both = tensors.concat(
                List.of(
                        tensors.cast(tensors.copy(choices.experts()), GgmlType.F32),
                        tensors.reshape(choices.weights(), used, graph.rows())),
                0);
        routed.put(both, choices);
        graph.write(op.choices(), both);
    }

    void lower(ProductOp.Mixture op) {
        Choices choices = routed.computeIfAbsent(
                graph.read(op.choices()),
                both -> new Choices(
                        tensors.cast(tensors.copy(tensors.columns(both, 0, op.used())), GgmlType.I32),
                        tensors.copy(tensors.columns(both, op.used(), op.used()))));
        graph.write(
                op.out(),
                sum(product(new Op.Linear(op.down(), null), op.experts(), inner(op, choices), choices), choices));
    }

    private Tensor inner(ProductOp.Mixture op, Choices choices) {
        Tensor in = graph.read(op.in(), op.in().width());
        Tensor up = product(new Op.Linear(op.up(), null), op.experts(), in, choices);
        if (op.gating() == null) {
            return tensors.apply(Fn.SQR, tensors.apply(Fn.RELU, scaled(up, op.upScales(), choices.experts())));
        }
        Tensor gate;
        if (op.gate() == null) {
            int width = op.down().columns();
            gate = tensors.columns(up, 0, width);
            up = tensors.columns(up, width, width);
        } else {
            gate = product(new Op.Linear(op.gate(), null), op.experts(), in, choices);
        }
        gate = scaled(gate, op.gateScales(), choices.experts());
        up = scaled(up, op.upScales(), choices.experts());
        return switch (op.limit()) {
            case ExpertLimit.None _ -> tensors.gate(gate, up, op.gating());
            case ExpertLimit.Clamp(float bound) ->
                tensors.gate(
                        tensors.clamp(gate, -Float.MAX_VALUE, bound), tensors.clamp(up, -bound, bound), op.gating());
            case ExpertLimit.SoftCap(float cap) -> {
                Tensor gates = tensors.copy(gate);
                yield tensors.apply(
                        Fn.MUL,
                        tensors.apply(Fn.MUL, tensors.softCap(gates, cap), tensors.apply(Fn.SIGMOID, gates)),
                        tensors.softCap(tensors.copy(up), cap));
            }
        };
    }

    private Choices route(Tensor logits, Routing rule, int used, @Nullable Slot ids) {
        Tensor scores = switch (rule.score()) {
            case SOFTMAX -> tensors.apply(Fn.SOFT_MAX, logits);
            case SIGMOID -> tensors.apply(Fn.SIGMOID, logits);
            case ROOT_OF_SOFTPLUS -> tensors.apply(Fn.SQRT, tensors.apply(Fn.SOFTPLUS, logits));
            case LOGIT -> logits;
        };
        Tensor experts = rule.table() instanceof float[] table
                ? fromTable(table, used, graph.host(Objects.requireNonNull(ids)))
                : tensors.highest(withinBestGroups(graph.combine(Fn.ADD, scores, rule.bias()), rule), used);
        Tensor weights = pick(scores, experts);
        if (rule.normalise()) {
            weights = tensors.reshape(weights, used, graph.rows());
            weights = tensors.apply(
                    Fn.DIV,
                    weights,
                    tensors.apply(Fn.CLAMP, tensors.sumRows(weights), LEAST_SUM, Float.POSITIVE_INFINITY));
        }
        weights = tensors.linear(tensors.reshape(weights, 1, used, graph.rows()), rule.scale(), 0);
        weights = scaled(weights, rule.expertScales(), experts);
        graph.roots.add(weights);
        return new Choices(experts, weights);
    }

    /** Multiplies the values of each chosen expert by that expert's scale, if there are scales. */
    private Tensor scaled(Tensor values, float @Nullable [] scales, Tensor experts) {
        if (scales == null) {
            return values;
        }
        Tensor all = tensors.repeat(
                graph.weights.numbers(scales, scales.length), Tensors.shape(scales.length, graph.rows()));
        return tensors.apply(Fn.MUL, values, pick(all, experts));
    }

    private Tensor fromTable(float[] table, int used, HostRows ids) {
        return graph.inputs.rows(table, GgmlType.I32, used, graph.rows(), (pass, token, to) -> {
            int id = Math.clamp(ids.integer(pass.batch(), token.row(), 0), 0, table.length / used - 1);
            for (int i = 0; i < used; i++) {
                to.setAtIndex(ValueLayout.JAVA_INT, i, (int) table[id * used + i]);
            }
        });
    }

    /** Takes from each row the values at its indices. */
    private Tensor pick(Tensor values, Tensor indices) {
        return tensors.rows(tensors.reshape(values, 1, values.size(0), values.size(1), values.size(2)), indices);
    }

    private Tensor withinBestGroups(Tensor ranks, Routing rule) {
        if (rule.groupsUsed() >= rule.groups()) {
            return ranks;
        }
        Tensor groups = tensors.reshape(ranks, ranks.size(0) / rule.groups(), rule.groups(), graph.rows());
        int count = rule.scoredOfGroup();
        Tensor scored =
                tensors.reshape(pick(groups, tensors.highest(groups, count)), count, rule.groups(), graph.rows());
        Tensor best = tensors.highest(
                tensors.reshape(tensors.sumRows(scored), rule.groups(), graph.rows()), rule.groupsUsed());
        Tensor none = tensors.apply(Fn.FILL, groups, Float.NEGATIVE_INFINITY);
        return tensors.reshape(tensors.apply(Fn.SET_ROWS, none, tensors.rows(groups, best), best), ranks.shape());
    }

    private Tensor product(Op.Linear stacked, int experts, Tensor in, Choices choices) {
        Tensor matrices = graph.matrix(stacked.weights(), experts);
        Tensor out = tensors.product(matrices, in, choices.experts(), graph.buffers.sums());
        return stacked.bias() instanceof float[] bias
                ? tensors.apply(Fn.ADD_ID, out, graph.weights.numbers(bias, out.size(0)), choices.experts())
                : out;
    }

    private Tensor sum(Tensor outputs, Choices choices) {
        long width = outputs.size(0);
        long used = outputs.size(1);
        Tensor weighted = tensors.apply(Fn.MUL, outputs, tensors.reshape(choices.weights(), 1, used, graph.rows()));
        if (used == 1) {
            return weighted;
        }
        Tensor sideBySide = tensors.reshape(weighted, width * used, graph.rows());
        List<Tensor> each = LongStream.range(0, used)
                .mapToObj(i -> tensors.columns(sideBySide, i * width, width))
                .toList();
        graph.roots.addAll(each); // The additions then follow each other, and are fused.
        return each.stream()
                .reduce((sum, next) -> tensors.apply(Fn.ADD, sum, next))
                .orElseThrow();
    }
}
