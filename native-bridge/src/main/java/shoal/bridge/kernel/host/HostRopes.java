package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;

/** Rotary position embedding. A batch's angles are computed once for all layers. */
final class HostRopes {
    /** Those of the batch for one kind of rotation. */
    private record Angles(RowOp.Rotate like, float[] turns) {}

    private final List<Angles> angles = new ArrayList<>();
    private final HostSlots slots;
    private final ComputePool pool;

    HostRopes(HostSlots slots, ComputePool pool) {
        this.slots = slots;
        this.pool = pool;
    }

    /** Must be called when the rows change. */
    void forget() {
        angles.clear();
    }

    void rotate(RowOp.Rotate op, int heads, BatchRows rows) {
        RopeTable table = op.table();
        float[] turns = turns(op, rows);
        float[] values = slots.change(op.values());
        int pairs = table.pairs();
        boolean neighbours = table.pairing() == RopeTable.Pairing.NEIGHBOURS;
        int step = neighbours ? 2 : 1;
        int distance = neighbours ? 1 : pairs;
        pool.ranges(rows.count(), pool.pieces(4L * rows.count() * heads * pairs), (from, to) -> {
            for (int t = from; t < to; t++) {
                for (int head = 0; head < heads; head++) {
                    int base = t * op.values().width() + head * op.headSize() + op.firstColumn();
                    for (int i = 0; i < pairs; i++) {
                        float cos = turns[2 * (t * pairs + i)];
                        float sin = turns[2 * (t * pairs + i) + 1];
                        int first = base + i * step;
                        float a = values[first];
                        float b = values[first + distance];
                        values[first] = a * cos - b * sin;
                        values[first + distance] = a * sin + b * cos;
                    }
                }
            }
        });
    }

    private float[] turns(RowOp.Rotate op, BatchRows rows) {
        for (int i = 0; i < angles.size(); i++) {
            RowOp.Rotate like = angles.get(i).like();
            if (Objects.equals(like.table(), op.table())
                    && like.shift() == op.shift()
                    && Objects.equals(like.offsets(), op.offsets())) {
                return angles.get(i).turns();
            }
        }
        angles.add(new Angles(op, computeTurns(op, rows)));
        return angles.getLast().turns();
    }

    /** Per token and pair cosine and sine. StrictMath, since Math may differ in the last bit from machine to machine. */
    private float[] computeTurns(RowOp.Rotate op, BatchRows rows) {
        RopeTable table = op.table();
        Slot offsets = op.offsets();
        int pairs = table.pairs();
        float[] turns = new float[2 * rows.count() * pairs];
        pool.ranges(rows.count(), pool.pieces(100L * rows.count() * pairs), (from, to) -> {
            for (int t = from; t < to; t++) {
                int own = rows.position(t);
                for (int i = 0; i < pairs; i++) {
                    long offset = offsets == null ? 0 : (int) slots.read(offsets)[3 * t + i % 3];
                    double angle = Math.clamp(own + offset + op.shift(), 0, own) * table.frequencies()[i];
                    turns[2 * (t * pairs + i)] = (float) StrictMath.cos(angle) * table.magnitude();
                    turns[2 * (t * pairs + i) + 1] = (float) StrictMath.sin(angle) * table.magnitude();
                }
            }
        });
        return turns;
    }
}
