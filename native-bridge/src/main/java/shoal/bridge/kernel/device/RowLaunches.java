package shoal.bridge.kernel.device;

import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.ProductOp;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;

/** Launches the kernels of rows.cl. */
final class RowLaunches {
    private final Device device;
    private final StageResources room;

    RowLaunches(Device device, StageResources room) {
        this.device = device;
        this.room = room;
    }

    void launch(RowOp any, int rows, BatchDescription batch) {
        switch (any) {
            case RowOp.Gather op -> {
                int first = 0;
                for (RowOp.Columns source : op.sources()) {
                    hybrid("gather")
                            .read(source.slot())
                            .write(op.out(), rows)
                            .ints(
                                    source.slot().width(),
                                    source.first(),
                                    source.stride(),
                                    source.width(),
                                    op.runs(),
                                    op.out().width() / op.runs(),
                                    first)
                            .each(rows * op.runs() * source.width());
                    first += source.width();
                }
            }
            case RowOp.Apply op ->
                hybrid("apply")
                        .change(op.values())
                        .ints(op.function().ordinal())
                        .real(op.a())
                        .real(op.b())
                        .each(rows * op.values().width());
            case RowOp.Multiply(Slot factors, Slot values) ->
                hybrid("multiply_runs")
                        .read(factors)
                        .change(values)
                        .ints(values.width() / factors.width())
                        .each(rows * values.width());
            case RowOp.Affine op ->
                hybrid("affine")
                        .change(op.values())
                        .vector(op.weight())
                        .vector(op.bias())
                        .ints(op.values().width())
                        .each(rows * op.values().width());
            case RowOp.SumRuns(Slot in, Slot out) ->
                hybrid("sum_runs")
                        .read(in)
                        .write(out, rows)
                        .ints(in.width() / out.width())
                        .groups(rows * out.width(), 1);
            case RowOp.MixStreams(Slot in, Slot shares, int size, Slot out) ->
                hybrid("mix_streams")
                        .read(in)
                        .read(shares)
                        .write(out, rows)
                        .ints(size, in.width() / size, out.width() / size)
                        .each(rows * out.width());
            case RowOp.Sinkhorn op ->
                hybrid("sinkhorn")
                        .change(op.values())
                        .ints(op.side(), op.iterations())
                        .real(op.epsilon())
                        .each(rows);
            case RowOp.TokenIds(Slot out) ->
                hybrid("token_ids").batch().write(out, rows).ints(batch.idsAt()).each(rows);
            case RowOp.ScaleByPosition op ->
                hybrid("scale_by_position")
                        .change(op.values())
                        .batch()
                        .real(op.growth())
                        .ints(op.period(), op.shift(), op.values().width())
                        .each(rows * op.values().width());
            case RowOp.Rotate op -> rotate(op, rows);
            case RowOp.Route op -> route(op, rows);
        }
    }

    private void rotate(RowOp.Rotate op, int rows) {
        RopeTable table = op.table();
        int heads = op.values().width() / op.headSize();
        hybrid("rotate_pairs")
                .change(op.values())
                .batch()
                .buffers(room.angles(table).buffer())
                .read(op.offsets())
                .flag(op.offsets() != null)
                .flag(table.pairing() == RopeTable.Pairing.NEIGHBOURS)
                .ints(op.shift(), heads, op.headSize(), op.firstColumn(), table.pairs())
                .each(rows * heads * table.pairs());
    }

    private void route(RowOp.Route op, int rows) {
        Routing rule = op.rule();
        hybrid("choose_experts")
                .read(op.logits())
                .read(op.ids())
                .write(op.choices(), rows)
                .buffers(room.trouble())
                .vector(rule.bias())
                .vector(rule.table())
                .vector(rule.expertScales())
                .ints(
                        op.logits().width(),
                        op.choices().width() / 2,
                        rule.score().ordinal(),
                        rule.groups(),
                        rule.groupsUsed())
                .flag(rule.normalise())
                .real(rule.scale())
                .groups(rows, 1);
    }

    void lookUp(ProductOp.Lookup op, int rows) {
        DeviceBuffer ids = room.scratch("table rows", 1).overwrite(rows);
        hybrid("whole_ids").read(op.ids()).buffers(ids).ints(op.table().rows()).each(rows);
        embed(op.table(), ids, 0, op.out(), rows);
    }

    /** Fills a slot with the rows of a table that the words from at on name. */
    void embed(PreparedWeights table, DeviceBuffer words, int at, Slot out, int rows) {
        new Launch(device, room, new KernelUnit.Products(table.type()), "embed")
                .buffers(room.matrix((DeviceWeights) table), words)
                .write(out, rows)
                .ints(at, table.columns())
                .groups(rows * (out.width() / table.columns()), 1);
    }

    private Launch hybrid(String kernel) {
        return new Launch(device, room, new KernelUnit.Hybrid(), kernel);
    }
}
