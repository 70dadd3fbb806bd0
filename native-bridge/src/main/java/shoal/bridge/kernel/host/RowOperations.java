package shoal.bridge.kernel.host;

import java.util.Arrays;
import java.util.Objects;
import java.util.function.ObjIntConsumer;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageBatch;

/** Runs each {@link RowOp}, split over the pool by rows. */
final class RowOperations {
    private final HostSlots slots;
    private final HostOperations operations;
    private final ComputePool pool;
    private final HostRopes ropes;

    RowOperations(HostSlots slots, HostOperations operations, ComputePool pool, HostRopes ropes) {
        this.slots = slots;
        this.operations = operations;
        this.pool = pool;
        this.ropes = ropes;
    }

    void execute(RowOp any, int rows, StageBatch batch, BatchRows tokens) {
        switch (any) {
            case RowOp.Gather op -> write(op.out(), rows, (out, t) -> gather(op, out, t));
            case RowOp.Apply op -> {
                float[] values = slots.change(op.values());
                int size = rows * op.values().width();
                pool.ranges(
                        size,
                        pool.pieces((op.function() == RowOp.Function.SOFTPLUS ? 200L : 8L) * size),
                        (from, to) -> apply(op, values, from, to));
            }
            case RowOp.Multiply(Slot factors, Slot slot) ->
                change(
                        slot,
                        rows,
                        (values, t) -> multiply(
                                slots.read(factors),
                                t * factors.width(),
                                factors.width(),
                                values,
                                t * slot.width(),
                                slot.width()));
            case RowOp.Affine op -> change(op.values(), rows, (values, t) -> affine(op, values, t));
            case RowOp.SumRuns(Slot in, Slot slot) ->
                write(slot, rows, (out, t) -> {
                    int size = in.width() / slot.width();
                    for (int run = t * slot.width(); run < (t + 1) * slot.width(); run++) {
                        out[run] = operations.sum(slots.read(in), run * size, size);
                    }
                });
            case RowOp.MixStreams op -> write(op.out(), rows, (out, t) -> mix(op, out, t));
            case RowOp.Sinkhorn op ->
                change(
                        op.values(),
                        rows,
                        (values, t) -> sinkhorn(op, values, t * op.values().width()));
            case RowOp.TokenIds(Slot slot) ->
                write(slot, rows, (out, t) -> out[t] = Objects.requireNonNull(batch.tokenIds())[t]);
            case RowOp.ScaleByPosition op ->
                change(op.values(), rows, (values, t) -> {
                    int periods = (tokens.position(t) + op.shift()) / op.period();
                    scale(
                            1f + op.growth() * (float) StrictMath.log1p(periods),
                            values,
                            t * op.values().width(),
                            op.values().width());
                });
            case RowOp.Rotate op -> ropes.rotate(op, op.values().width() / op.headSize(), tokens);
            case RowOp.Route op -> route(op, rows);
        }
    }

    private void write(Slot slot, int rows, ObjIntConsumer<float[]> eachRow) {
        slots.overwrite(slot, rows);
        change(slot, rows, eachRow);
    }

    private void change(Slot slot, int rows, ObjIntConsumer<float[]> eachRow) {
        float[] values = slots.change(slot);
        pool.ranges(rows, pool.pieces(2L * rows * slot.width()), (from, to) -> {
            for (int t = from; t < to; t++) {
                eachRow.accept(values, t);
            }
        });
    }

    private void apply(RowOp.Apply op, float[] values, int from, int to) {
        switch (op.function()) {
            case SIGMOID -> operations.map(ElementMap.SIGMOID, op.a(), op.b(), values, from, to);
            case SILU -> operations.map(ElementMap.SILU, op.a(), op.b(), values, from, to);
            case EXP -> operations.map(ElementMap.EXP, op.a(), op.b(), values, from, to);
            case SQUARED_RELU -> operations.map(ElementMap.SQUARED_RELU, op.a(), op.b(), values, from, to);
            case CLAMP -> operations.map(ElementMap.CLAMP, op.a(), op.b(), values, from, to);
            case LINEAR -> {
                for (int i = from; i < to; i++) {
                    values[i] = op.a() * values[i] + op.b();
                }
            }
            case SOFTPLUS -> {
                for (int i = from; i < to; i++) {
                    values[i] = Exponential.softplus(values[i]);
                }
            }
            case SIGNED_ROOT -> {
                for (int i = from; i < to; i++) {
                    values[i] = Math.signum(values[i]) * (float) Math.sqrt(Math.max(Math.abs(values[i]), op.a()));
                }
            }
        }
    }

    private void gather(RowOp.Gather op, float[] out, int row) {
        int at = row * op.out().width();
        for (int run = 0; run < op.runs(); run++) {
            for (RowOp.Columns source : op.sources()) {
                int from = row * source.slot().width() + source.first() + run * source.stride();
                System.arraycopy(slots.read(source.slot()), from, out, at, source.width());
                at += source.width();
            }
        }
    }

    private void multiply(float[] factors, int from, int count, float[] values, int at, int width) {
        if (count == width) {
            operations.map(ElementMap.MULTIPLY, 0, 0, factors, from, factors, from, values, at, width, 1);
        } else {
            for (int run = 0, size = width / count; run < count; run++) {
                scale(factors[from + run], values, at + run * size, size);
            }
        }
    }

    private static void scale(float factor, float[] values, int at, int count) {
        for (int i = at; i < at + count; i++) {
            values[i] *= factor;
        }
    }

    private void affine(RowOp.Affine op, float[] values, int row) {
        int width = op.values().width();
        float[] weight = op.weight();
        float[] bias = op.bias();
        if (weight != null) {
            multiply(weight, 0, weight.length, values, row * width, width);
        }
        for (int c = 0; bias != null && c < width; c++) {
            values[row * width + c] += bias[c / (width / bias.length)];
        }
    }

    private void mix(RowOp.MixStreams op, float[] out, int row) {
        int size = op.size();
        int sources = op.in().width() / size;
        int targets = op.out().width() / size;
        Arrays.fill(out, row * targets * size, (row + 1) * targets * size, 0f);
        for (int j = 0; j < targets; j++) {
            for (int i = row * sources; i < (row + 1) * sources; i++) {
                operations.addScaled(
                        slots.read(op.shares())[i * targets + j],
                        slots.read(op.in()),
                        i * size,
                        out,
                        (row * targets + j) * size,
                        size);
            }
        }
    }

    private static void sinkhorn(RowOp.Sinkhorn op, float[] values, int at) {
        int side = op.side();
        for (int row = at; row < at + side * side; row += side) {
            PlainLoops.softmax(values, row, side, 1f, Float.NEGATIVE_INFINITY);
            for (int i = row; i < row + side; i++) {
                values[i] += op.epsilon();
            }
        }
        for (int pass = 1; pass < 2 * op.iterations(); pass++) {
            int along = pass % 2 == 1 ? side : 1;
            int across = side / along;
            for (int line = 0; line < side; line++) {
                float sum = op.epsilon();
                for (int i = 0; i < side; i++) {
                    sum += values[at + line * across + i * along];
                }
                for (int i = 0; i < side; i++) {
                    values[at + line * across + i * along] /= sum;
                }
            }
        }
    }

    private void route(RowOp.Route op, int rows) {
        float[] choices = slots.overwrite(op.choices(), rows);
        Slot ids = op.ids();
        pool.ranges(rows, pool.pieces(100L * rows * op.logits().width()), (from, to) -> {
            var router = new Router(op.rule(), op.logits().width(), op.choices().width() / 2, operations);
            for (int t = from; t < to; t++) {
                router.route(slots.read(op.logits()), t, ids == null ? 0 : (int) slots.read(ids)[t], choices);
            }
        });
    }
}
