package shoal.bridge.kernel.device;

import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Slot;

/** Launches the kernels of hybrid.cl. */
final class CacheLaunches {
    private final CacheShape shape;
    private final Device device;
    private final StageResources room;
    private final RowLaunches tables;
    private final AttentionLaunches attention;

    CacheLaunches(
            CacheShape shape, Device device, StageResources room, RowLaunches tables, AttentionLaunches attention) {
        this.shape = shape;
        this.device = device;
        this.room = room;
        this.tables = tables;
        this.attention = attention;
    }

    void launch(CacheOp any, BatchDescription batch) {
        int tokens = batch.tokens();
        switch (any) {
            case CacheOp.WithHistory op -> {
                readHistory(op, batch);
                history("remember", op, batch.slicesAt())
                        .each(batch.slices() * shape.part(op.part()).size());
            }
            case CacheOp.Recurrence op ->
                state("recur", op.part(), batch.slicesAt())
                        .read(op.queries())
                        .read(op.keys())
                        .read(op.values())
                        .read(op.decays())
                        .read(op.strengths())
                        .write(op.out(), tokens)
                        .ints(op.heads(), op.keyHeads(), op.keySize(), op.valueSize())
                        .flag(op.grouped())
                        .flag(op.deltaRule())
                        .flag(op.decaysOfHead() > 1)
                        .each(batch.slices() * op.out().width());
            case CacheOp.StoreRows(int part, Slot values) ->
                rows("store_rows", part, batch).read(values).each(tokens * values.width());
            case CacheOp.SelectBlocks op -> select(op, batch);
            case CacheOp.AttendRows op -> attend(op, batch);
            case CacheOp.AttendSpans op -> attention.launch(op, batch, null);
        }
    }

    private void readHistory(CacheOp.WithHistory any, BatchDescription batch) {
        int tokens = batch.tokens();
        switch (any) {
            case CacheOp.Convolve op ->
                history("convolve", op, batch.recordsAt())
                        .vector(op.kernel())
                        .vector(op.bias())
                        .write(op.out(), tokens)
                        .ints(op.dilation())
                        .each(tokens * op.out().width());
            case CacheOp.Compress op ->
                history("compress", op, batch.recordsAt())
                        .vector(op.bias())
                        .write(op.out(), tokens)
                        .ints(op.ratio(), op.reach(), op.out().width())
                        .each(tokens * op.out().width());
            case CacheOp.EmbedNgrams op -> {
                int heads = op.sizes().length;
                DeviceBuffer found = room.scratch("table rows", heads).overwrite(tokens);
                history("hash_ngrams", op, batch.recordsAt())
                        .buffers(room.hash(op), found)
                        .ints(op.multipliers().length, heads, op.endToken())
                        .each(tokens * heads);
                tables.embed(op.table(), found, 0, op.out(), tokens);
            }
        }
    }

    private void select(CacheOp.SelectBlocks op, BatchDescription batch) {
        CachePart part = shape.part(op.part());
        int most = Math.ceilDiv(batch.partitions() * AttentionLaunches.PARTITION, part.ratio());
        int count = Math.multiplyExact(batch.tokens(), most);
        DeviceBuffer scores = room.scratch("block scores", 1).overwrite(count);
        rows("score_blocks", op.part(), batch)
                .read(op.queries())
                .read(op.headWeights())
                .buffers(scores)
                .flag(op.headWeights() != null)
                .ints(op.queries().width() / part.size(), most)
                .each(count);
        hybrid("select_blocks")
                .batch()
                .buffers(scores)
                .write(op.out(), batch.tokens())
                .ints(part.ratio(), most, op.out().width())
                .groups(batch.tokens(), 1);
    }

    private void attend(CacheOp.AttendRows op, BatchDescription batch) {
        CacheOp.Blocks blocks = op.blocks();
        int other = blocks == null ? op.part() : blocks.part();
        Slot selected = blocks == null ? null : blocks.selected();
        rows("attend_rows", op.part(), batch)
                .buffers(room.cache(other))
                .ints(blockBytes(other), batch.tablesAt(shape.part(other)), blocks == null ? 0 : blocks.ratio())
                .flag(blocks != null && other == op.part())
                .read(selected)
                .ints(selected == null ? 0 : selected.width())
                .read(op.queries())
                .write(op.out(), batch.tokens())
                .vector(op.scores().sinks())
                .ints(
                        op.heads(),
                        op.kvHeads(),
                        op.queries().width() / op.heads(),
                        op.out().width() / op.heads(),
                        op.valuesAt(),
                        op.scores().window())
                .real(op.scores().scale())
                .groups(op.heads(), batch.tokens());
    }

    /** Begins with STATE_PARAMETERS. */
    private Launch state(String kernel, int part, int recordsAt) {
        return hybrid(kernel).batch().buffers(room.cache(part)).ints(blockBytes(part) / Float.BYTES, recordsAt);
    }

    /** Begins with HISTORY_PARAMETERS. */
    private Launch history(String kernel, CacheOp.WithHistory op, int recordsAt) {
        return state(kernel, op.part(), recordsAt)
                .read(op.in())
                .ints(op.in().width(), shape.part(op.part()).size() / op.in().width());
    }

    /** Begins with ROW_PARAMETERS. */
    private Launch rows(String kernel, int index, BatchDescription batch) {
        CachePart part = shape.part(index);
        return hybrid(kernel)
                .batch()
                .buffers(room.cache(index))
                .ints(blockBytes(index), batch.tablesAt(part), part.ratio(), part.size())
                .flag(shape.type() != CacheType.F32);
    }

    private int blockBytes(int part) {
        return Math.toIntExact(shape.part(part).blockBytes(shape.type()));
    }

    private Launch hybrid(String kernel) {
        return new Launch(device, room, new KernelUnit.Hybrid(), kernel);
    }
}
