package shoal.verticles.inferencestage;

import java.lang.foreign.MemorySegment;
import java.nio.ByteOrder;
import java.nio.FloatBuffer;
import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.Bounds;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.EmbeddingFrame;
import shoal.engine.model.Batch;

/** The image rows that came for the first stage's next micro-batch. On the computing thread alone. */
final class PendingImageRows {
    private final List<EmbeddingFrame.PictureRows> frames = new ArrayList<>();

    /** Frames of one micro-batch come in the order of their rows, which bounds what is held. */
    void add(EmbeddingFrame.PictureRows rows) {
        if (!frames.isEmpty()
                && (frames.getLast().microBatch() != rows.microBatch()
                        || frames.getLast().firstRow() + frames.getLast().rowCount() > rows.firstRow())) {
            frames.clear();
        }
        frames.add(rows);
    }

    /** The batch with the rows that came for it, if any did. @param width the stage's values in a row */
    Batch attach(Batch batch, BatchHead head, int width) {
        if (frames.isEmpty() || frames.getFirst().microBatch() != head.number()) {
            return batch;
        }
        var all = new float[head.tokenCount() * width];
        for (EmbeddingFrame.PictureRows rows : frames) {
            Bounds.requireRange("values in a picture's row", rows.width(), 1, width);
            Bounds.requireRange("rows of pictures", rows.firstRow() + rows.rowCount(), 1, head.tokenCount());
            FloatBuffer values =
                    rows.values().duplicate().order(ByteOrder.LITTLE_ENDIAN).asFloatBuffer();
            for (int row = rows.firstRow(); values.hasRemaining(); row++) {
                values.get(all, row * width, rows.width());
            }
        }
        frames.clear();
        return batch.withPictures(MemorySegment.ofArray(all));
    }
}
