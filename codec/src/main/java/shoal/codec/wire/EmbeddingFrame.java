package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.nio.ByteBuffer;
import shoal.codec.base.Epoch;

/** A frame with the embeddings of texts or images. */
public sealed interface EmbeddingFrame extends Frame {
    /** Texts on their way through an embedding model. @param input little-endian: 32-bit token ids for stage 0, else an F32 row for each token */
    record Embed(TextBatchHead head, ByteBuffer input) implements EmbeddingFrame, ToStage {
        public Embed {
            requireRange("input", input.remaining(), 1, BatchFrame.Activation.MAX_VALUES_BYTES);
        }
    }

    /** The last stage's answer to {@link Embed}. @param vectors one for each text, little-endian F32 */
    record Embedded(long pipeline, Epoch epoch, int batch, ByteBuffer vectors) implements EmbeddingFrame, FromStage {
        public Embedded {
            requireRange("vectors", vectors.remaining(), 1, BatchFrame.Activation.MAX_VALUES_BYTES);
        }
    }

    /** A stage could not compute an {@link Embed}. */
    record EmbedFailed(long pipeline, Epoch epoch, int batch, ErrorCode code, String message)
            implements EmbeddingFrame, FromStage {
        public EmbedFailed {
            requireText("message", message, MAX_TEXT_BYTES);
        }
    }

    /** Asks for the vectors of a picture that is resized already. @param projector the node fetches it if it must */
    record EncodePicture(FileEntry projector, int width, int height, ByteBuffer rgb) implements EmbeddingFrame {
        public static final int MAX_BYTES = 48 << 20;

        public EncodePicture {
            requireRange("width", width, 1, MAX_BYTES);
            requireRange("height", height, 1, MAX_BYTES / 3 / width);
            requireRange("bytes of pixels", rgb.remaining(), 3L * width * height, 3L * width * height);
        }
    }

    /** The next part of the answer to {@link EncodePicture}. @param values little-endian F32 */
    record PictureVectors(ByteBuffer values) implements EmbeddingFrame {
        public static final int MAX_BYTES = 1 << 20;

        public PictureVectors {
            requireRange("bytes of vectors", values.remaining(), Float.BYTES, MAX_BYTES);
            requireRange("bytes after the last value", values.remaining() % Float.BYTES, 0, 0);
        }
    }

    /**
     * What the first stage must know of pictures for some tokens of the {@link BatchFrame.TokenBatch} that follows on the same stream.
     *
     * @param firstRow counted through the micro-batch's tokens
     * @param width values in a row; the stage's other values, and all rows that are not sent, are zero
     * @param values little-endian F32
     */
    record PictureRows(long pipeline, Epoch epoch, int microBatch, int firstRow, int width, ByteBuffer values)
            implements EmbeddingFrame, ToStage {
        public static final int MAX_BYTES = 2 << 20;

        public PictureRows {
            requireRange("first row", firstRow, 0, BatchHead.MAX_TOKENS - 1);
            requireRange("width", width, 1, BatchFrame.Activation.MAX_HIDDEN);
            requireRange("bytes of rows", values.remaining(), 1, MAX_BYTES);
            requireRange("bytes after the last row", values.remaining() % (Float.BYTES * width), 0, 0);
        }

        public int rowCount() {
            return values.remaining() / (Float.BYTES * width);
        }
    }
}
