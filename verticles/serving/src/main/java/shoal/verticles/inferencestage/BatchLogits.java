package shoal.verticles.inferencestage;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import shoal.bridge.kernel.TopLogits;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;

/** A last stage's output for a batch, by slice and by the slice's wanted token. It is valid until the stage's next batch. */
final class BatchLogits {
    private static final ValueLayout.OfFloat FLOAT =
            ValueLayout.JAVA_FLOAT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    private final Stage stage;
    private final Batch batch;
    private final MemorySegment output;
    private final int[] firstRows;
    private final long[] offsets;

    BatchLogits(Stage stage, Batch batch, MemorySegment output) {
        this.stage = stage;
        this.batch = batch;
        this.output = output;
        firstRows = new int[batch.slices().size()];
        offsets = new long[firstRows.length];
        for (int i = 1; i < firstRows.length; i++) {
            int count = batch.slices().get(i - 1).wantedCount();
            firstRows[i] = firstRows[i - 1] + count;
            offsets[i] = offsets[i - 1] + count * rowBytes(i - 1);
        }
    }

    private long rowBytes(int slice) {
        return TopLogits.rowBytes(picks(slice), stage.outputWidth());
    }

    /** 0 if the slice's rows are whole. */
    int picks(int slice) {
        return batch.slices().get(slice).picks();
    }

    MemorySegment bytes(int slice, int token) {
        return output.asSlice(offsets[slice] + token * rowBytes(slice), rowBytes(slice));
    }

    TopLogits top(int slice, int token) {
        return TopLogits.read(bytes(slice, token), 0, picks(slice));
    }

    /** Fills the array with a whole row, which comes from the device if the stage has picked from it. */
    float[] whole(int slice, int token, float[] to) {
        if (picks(slice) > 0) {
            return stage.readLogits(firstRows[slice] + token, to);
        }
        MemorySegment.copy(bytes(slice, token), FLOAT, 0, to, 0, to.length);
        return to;
    }
}
