package shoal.bridge.kernel.device;

import shoal.bridge.kernel.ExpertLimit;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.Slot;

/** Launches products with stacked matrices. Assignments of rows to matrices are sorted and cut into tiles on the device. */
final class ExpertLaunches {
    private record Work(int experts, int rows, int used) {
        int count() {
            return rows * used;
        }

        int tile() {
            return rows == 1 ? 1 : ProductKernels.TILE;
        }

        /** There are at most so many. */
        int tiles() {
            return Math.min(count(), count() / tile() + experts);
        }
    }

    private final Device device;
    private final StageResources room;
    private final ProductChoice products;

    ExpertLaunches(Device device, StageResources room, ProductChoice products) {
        this.device = device;
        this.room = room;
        this.products = products;
    }

    /** @param logits the router's, which are spent */
    void launch(Op.Experts op, DeviceSlot logits, int rows) {
        var work = new Work(op.experts(), rows, op.used());
        layers("route")
                .buffers(logits.change(), words("chosen", work.count()), words("shares", work.count()), room.trouble())
                .ints(op.experts(), op.used())
                .flag(op.normalise())
                .groups(rows, 1);
        group(work);
        DeviceSlot gate = expand("gate", op.gate(), op.in(), work);
        DeviceSlot up = expand("up", op.up(), op.in(), work);
        layers("gate")
                .buffers(gate.change(), up.values())
                .ints(op.gating().ordinal())
                .each(work.count() * gate.width());
        combine(op.down(), gate, op.out(), work);
    }

    void launch(ProductOp.Mixture op, int rows) {
        var work = new Work(op.experts(), rows, op.used());
        hybrid("split_choices")
                .read(op.choices())
                .buffers(words("chosen", work.count()), words("shares", work.count()))
                .ints(op.used())
                .each(work.count());
        group(work);
        PreparedWeights gates = op.gate();
        Op.Gating gating = op.gating();
        DeviceSlot up = expand("up", new Op.Linear(op.up(), null), op.in(), work);
        DeviceSlot gate = gates == null ? up : expand("gate", new Op.Linear(gates, null), op.in(), work);
        DeviceSlot inner = room.scratch("inner", op.down().columns());
        hybrid("activate")
                .buffers(gate.values(), up.values(), inner.overwrite(work.count()))
                .ints(inner.width(), up.width(), gating == null ? -1 : gating.ordinal())
                .real(
                        switch (op.limit()) {
                            case ExpertLimit.None _ -> Float.POSITIVE_INFINITY;
                            case ExpertLimit.Clamp(float bound) -> bound;
                            case ExpertLimit.SoftCap _ ->
                                throw new IllegalArgumentException("these kernels lack soft caps");
                        })
                .each(work.count() * inner.width());
        combine(new Op.Linear(op.down(), null), inner, op.out(), work);
    }

    /** Each head is an expert that every token chooses. */
    void launch(ProductOp.PerHead op, int rows) {
        var work = new Work(op.heads(), rows, op.heads());
        hybrid("group_by_head")
                .buffers(words("order", work.count()), words("tiles", 3 * work.tiles()))
                .ints(op.heads(), rows, work.tile(), work.tiles())
                .each(work.count());
        multiply(
                new Op.Linear(op.stacked(), null),
                room.slot(op.in()),
                rows,
                1,
                room.slot(op.out()).overwrite(rows),
                work);
    }

    private void group(Work work) {
        layers("group_by_expert")
                .buffers(words("chosen", work.count()), words("order", work.count()), words("tiles", 3 * work.tiles()))
                .ints(work.count(), work.experts(), work.tile(), work.tiles())
                .groups(1, 1);
    }

    private DeviceSlot expand(String purpose, Op.Linear linear, Slot in, Work work) {
        DeviceSlot out = room.scratch(purpose, linear.weights().rows() / work.experts());
        multiply(linear, room.slot(in), work.rows(), work.used(), out.overwrite(work.count()), work);
        return out;
    }

    private void combine(Op.Linear down, DeviceSlot inner, Slot out, Work work) {
        DeviceBuffer parts = room.scratch("parts", out.width()).overwrite(work.count());
        multiply(down, inner, work.count(), 1, parts, work);
        layers("combine")
                .buffers(parts, words("shares", work.count()))
                .write(out, work.rows())
                .ints(out.width(), work.used())
                .each(work.rows() * out.width());
    }

    /** @param share assignments that read the same input */
    private void multiply(Op.Linear linear, DeviceSlot in, int inRows, int share, DeviceBuffer out, Work work) {
        DeviceWeights weights = (DeviceWeights) linear.weights();
        int width = weights.rows() / work.experts();
        products.quantiseFor(weights, in, inRows);
        ProductKernels.Launch shape = products.of(weights.type())
                .experts(weights.type(), width, weights.columns(), work.rows() == 1, work.tiles());
        new Launch(device, room, new KernelUnit.Products(weights.type()), shape.kernel())
                .buffers(
                        room.matrix(weights),
                        in.values(),
                        weights.quantised() ? in.levels() : room.nothing(),
                        weights.quantised() ? in.scales() : room.nothing(),
                        weights.quantised() ? in.sums() : room.nothing(),
                        room.vector(linear.bias()),
                        out,
                        words("order", work.count()),
                        words("tiles", 3 * work.tiles()))
                .ints(width, weights.columns(), share)
                .flag(linear.bias() != null)
                .grid(shape.groups0(), shape.groups1(), shape.items0(), shape.items1());
    }

    /** The buffer keeps its contents unless it has to grow. */
    private DeviceBuffer words(String purpose, int count) {
        return room.scratch(purpose, 1).overwrite(count);
    }

    private Launch layers(String kernel) {
        return new Launch(device, room, new KernelUnit.Layers(), kernel);
    }

    private Launch hybrid(String kernel) {
        return new Launch(device, room, new KernelUnit.Hybrid(), kernel);
    }
}
