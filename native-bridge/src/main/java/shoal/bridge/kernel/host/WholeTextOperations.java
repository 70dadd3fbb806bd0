package shoal.bridge.kernel.host;

import java.util.Objects;
import java.util.stream.IntStream;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageBatch;

/** Runs the operations of {@link Op.WholeText} on the buffers of one stage. */
final class WholeTextOperations {
    private final HostBuffer[] buffers;
    private final HostOperations operations;
    private final ComputePool pool;

    WholeTextOperations(HostBuffer[] buffers, HostOperations operations, ComputePool pool) {
        this.buffers = buffers;
        this.operations = operations;
        this.pool = pool;
    }

    void execute(Op.WholeText op, int count, StageBatch batch) {
        switch (op) {
            case Op.AddPositions(PreparedWeights table, Slot values) -> addRows(table, positions(batch), values);
            case Op.AddTokenTypes(PreparedWeights table, int separator, Slot values) ->
                addRows(table, tokenTypes(batch, separator), values);
            case Op.BidirectionalAttention attention ->
                new EncoderAttention(
                                attention,
                                operations,
                                buffers[attention.queries().index()].values(),
                                buffers[attention.out().index()].overwrite(batch.tokenCount()))
                        .attend(batch, pool);
            case Op.ErfGelu(Slot values) -> gelu(buffers[values.index()].change(), count * values.width());
            case Op.Pool(Slot values, int rows) -> average(values, rows, batch);
        }
    }

    private static int[] positions(StageBatch batch) {
        return batch.slices().stream()
                .flatMapToInt(text -> IntStream.range(0, text.tokenCount()))
                .toArray();
    }

    private static int[] tokenTypes(StageBatch batch, int separator) {
        int[] ids = Objects.requireNonNull(batch.tokenIds());
        int[] positions = positions(batch);
        int[] types = new int[ids.length];
        for (int t = 0; t < ids.length; t++) {
            if (positions[t] > 0) {
                types[t] = ids[t - 1] == separator ? 1 : types[t - 1];
            }
        }
        return types;
    }

    private void addRows(PreparedWeights table, int[] rows, Slot slot) {
        float[] values = buffers[slot.index()].change();
        float[] row = new float[slot.width()];
        ((HostWeights) table).await(rows, 1);
        for (int t = 0; t < rows.length; t++) {
            operations.dequantiseRow((HostWeights) table, rows[t], row, 0);
            for (int c = 0; c < row.length; c++) {
                values[t * row.length + c] += row[c];
            }
        }
    }

    private void gelu(float[] values, int size) {
        pool.ranges(size, pool.pieces(8L * size), (from, to) -> {
            for (int i = from; i < to; i++) {
                values[i] = Exponential.erfGelu(values[i]);
            }
        });
    }

    private void average(Slot slot, int mostRows, StageBatch batch) {
        float[] values = buffers[slot.index()].change();
        int width = slot.width();
        int start = 0;
        for (StageBatch.Slice text : batch.slices()) {
            int rows = Math.min(mostRows, text.tokenCount());
            double[] sums = new double[width];
            for (int t = start; t < start + rows; t++) {
                for (int c = 0; c < width; c++) {
                    sums[c] += values[t * width + c];
                }
            }
            start += text.tokenCount();
            for (int c = 0; c < width; c++) {
                values[(start - 1) * width + c] = (float) (sums[c] / rows);
            }
        }
    }
}
