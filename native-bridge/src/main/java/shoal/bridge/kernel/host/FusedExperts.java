package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Op;

/**
 * Computes several experts as if they were two large matrices: all gates and ups, then all downs. So any number of threads meet
 * twice for a layer, and end together although the experts are few.
 */
final class FusedExperts {
    /** One thread prepares an expert's tokens, which takes too long for more. */
    static final int MOST_TOKENS = 256;

    /** It bounds the scratch buffers. */
    static final int MOST_TOKENS_TOGETHER = 1024;

    private final List<Scratch> scratch = new ArrayList<>();
    private final HostOperations operations;
    private final ComputePool pool;

    /** What one of the experts computes in. */
    private record Scratch(BuffersByWidth in, BuffersByWidth gate, BuffersByWidth up, BuffersByWidth out) {}

    private record Expert(
            HostExperts.Task task, int tokens, HostBuffer in, HostBuffer gate, HostBuffer up, HostBuffer out) {}

    private interface Rows {
        void compute(Expert expert, int from, int to);
    }

    FusedExperts(HostOperations operations, ComputePool pool) {
        this.operations = operations;
        this.pool = pool;
    }

    /** Gates and ups must read the same form of the activations, for any number of tokens. */
    static boolean takes(ExpertLayer layer) {
        return layer.gate().weights().type() == layer.up().weights().type();
    }

    /** @param tasks at least one */
    void run(HostExperts.Work work, List<HostExperts.Task> tasks, int rows) {
        int hidden = work.layer().hidden();
        int width = work.layer().width();
        var experts = new Expert[tasks.size()];
        int tokens = 0;
        for (int i = 0; i < experts.length; i++) {
            experts[i] = begin(work, tasks.get(i), i, rows == 1 && i > 0 ? experts[0] : null);
            tokens += experts[i].tokens();
        }
        int inputs = rows == 1 && tokens == experts.length ? 1 : experts.length;
        pool.ranges(inputs, rows == 1 || pool.pieces(4L * tokens * hidden) == 1 ? 1 : inputs, (from, to) -> {
            for (int i = from; i < to; i++) {
                Expert expert = experts[i];
                work.gather(expert.task().chosen(), expert.in().overwrite(expert.tokens()));
                operations.prepare(weights(expert.task().layer().up()), expert.in(), expert.tokens(), pool, 1);
            }
        });
        // The pool's first pieces have the most rows, so they get the experts with the fewest tokens.
        Collections.reverse(Arrays.asList(experts));
        int pieces = pool.pieces((long) tokens * hidden * width);
        share(experts, width, pieces, this::expand);
        pool.ranges(experts.length, pool.pieces(4L * tokens * width), (from, to) -> {
            for (int i = from; i < to; i++) {
                Expert expert = experts[i];
                operations.prepare(weights(expert.task().layer().down()), expert.gate(), expert.tokens(), pool, 1);
            }
        });
        share(experts, hidden, pieces, (expert, from, to) -> {
            multiply(
                    expert.task().layer().down(),
                    expert.task().expert() * hidden,
                    from,
                    to,
                    expert.gate(),
                    expert,
                    expert.out());
            work.scatter(expert.task().chosen(), expert.out().values(), from, to);
        });
    }

    /** @param alike an expert whose input is the same if it has as many tokens */
    private Expert begin(HostExperts.Work work, HostExperts.Task task, int index, @Nullable Expert alike) {
        if (scratch.size() == index) {
            scratch.add(new Scratch(
                    new BuffersByWidth(), new BuffersByWidth(), new BuffersByWidth(), new BuffersByWidth()));
        }
        Scratch own = scratch.get(index);
        ExpertLayer layer = task.layer();
        int hidden = layer.hidden();
        int width = layer.width();
        int tokens = work.tokens(task.chosen());
        weights(layer.gate()).await(layer.firstGateRow(task.expert()), width);
        weights(layer.up()).await(layer.firstUpRow(task.expert()), width);
        weights(layer.down()).await(task.expert() * hidden, hidden);
        HostBuffer in = alike != null && alike.tokens() == tokens
                ? alike.in()
                : own.in().of(hidden);
        var expert = new Expert(
                task,
                tokens,
                in,
                own.gate().of(width),
                own.up().of(width),
                own.out().of(hidden));
        expert.gate().overwrite(tokens);
        expert.up().overwrite(tokens);
        expert.out().overwrite(tokens);
        return expert;
    }

    /** Splits so many rows of each expert over the pool. */
    private void share(Expert[] experts, int rows, int pieces, Rows body) {
        int unit = MatrixProducts.unit(experts[experts.length - 1].tokens());
        int units = Math.ceilDiv(rows, unit);
        pool.ranges(experts.length * units, pieces, (from, to) -> {
            for (int i = from / units; i * units < to; i++) {
                body.compute(experts[i], Math.max(0, from - i * units) * unit, Math.min(rows, (to - i * units) * unit));
            }
        });
    }

    private void expand(Expert expert, int from, int to) {
        ExpertLayer layer = expert.task().layer();
        int number = expert.task().expert();
        multiply(layer.gate(), layer.firstGateRow(number), from, to, expert.in(), expert, expert.gate());
        if (layer.gating() != null) {
            multiply(layer.up(), layer.firstUpRow(number), from, to, expert.in(), expert, expert.up());
        }
        for (int t = 0; t < expert.tokens(); t++) {
            int row = t * expert.gate().width();
            layer.activate(
                    operations, number, expert.gate().values(), expert.up().values(), row + from, row + to);
        }
    }

    private void multiply(
            Op.Linear matrix, int firstRow, int from, int to, HostBuffer in, Expert expert, HostBuffer out) {
        operations.multiply(
                weights(matrix), firstRow + from, to - from, in, expert.tokens(), out.values(), out.width(), from);
        MatrixProducts.addBias(
                new MatrixProducts.Product(weights(matrix), matrix.bias(), firstRow + from, to - from, out, from),
                expert.tokens());
    }

    private static HostWeights weights(Op.Linear matrix) {
        return (HostWeights) matrix.weights();
    }
}
