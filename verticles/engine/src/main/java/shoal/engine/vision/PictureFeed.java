package shoal.engine.vision;

import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.List;
import java.util.function.Function;
import shoal.codec.base.PictureSpan;
import shoal.engine.model.PictureRow;

/** Gives a first stage the {@link PictureRow}s of any positions of one sequence, also those after its prompt. */
public final class PictureFeed {
    private static final int RUN_VALUES = 1 << 18;

    private final PicturePrompt prompt;
    private final List<float[]> vectors;

    /** Takes consecutive rows. They may be narrower than the stage's, whose other values are zero. */
    public interface Sink {
        void accept(int firstPosition, int width, float[] rows);
    }

    /** @param encoded what the projector gave for a picture */
    public PictureFeed(PicturePrompt prompt, Function<Picture, float[]> encoded) {
        this.prompt = prompt;
        vectors = prompt.pictures().stream().map(encoded).toList();
    }

    public List<PictureSpan> spans() {
        return prompt.spans();
    }

    /** Emits the rows of positions from..to-1 that are not all zero, about a megabyte at a time. */
    public void rows(int from, int to, Sink sink) {
        int shift = 0;
        int textStart = from;
        int inPicture = 0; // the span's first token, among those of its picture
        for (int index = 0; index < vectors.size(); index++) {
            PictureSpan span = spans().get(index);
            text(textStart, Math.min(to, span.first()), shift, sink);
            int end = Math.min(to, span.end());
            int step = Math.ceilDiv(RUN_VALUES, width());
            for (int first = Math.max(from, span.first()); first < end; first += step) {
                sink.accept(
                        first,
                        width(),
                        picture(index, inPicture + first - span.first(), Math.min(step, end - first), shift));
            }
            textStart = Math.max(from, span.end());
            inPicture = (inPicture + span.tokens())
                    % prompt.pictures().get(index).grid().tokens();
            if (hasGridPositions()) { // A picture takes as many rope positions as its longer side has tokens.
                TokenGrid grid = prompt.pictures().get(index).grid();
                shift += Math.max(grid.columns(), grid.rows()) - grid.tokens();
            }
        }
        text(textStart, to, shift, sink);
    }

    /** All rows of positions from..to-1. */
    public MemorySegment rows(int from, int to) {
        var all = new float[(to - from) * width()];
        rows(from, to, (first, width, rows) -> {
            for (int row = 0; row < rows.length / width; row++) {
                System.arraycopy(rows, row * width, all, (first - from + row) * width(), width);
            }
        });
        return MemorySegment.ofArray(all);
    }

    private static void text(int from, int to, int shift, Sink sink) {
        if (shift != 0 && from < to) {
            var rows = new float[(to - from) * PictureRow.VECTOR];
            for (int at = PictureRow.OFFSETS; at < rows.length; at += PictureRow.VECTOR) {
                Arrays.fill(rows, at, at + 3, (float) shift);
            }
            sink.accept(from, PictureRow.VECTOR, rows);
        }
    }

    private float[] picture(int index, int firstToken, int count, int shift) {
        TokenGrid grid = prompt.pictures().get(index).grid();
        int vectorWidth = prompt.input().vectorWidth();
        var rows = new float[count * width()];
        for (int token = firstToken, at = 0; at < rows.length; token++, at += width()) {
            rows[at + PictureRow.IS_PICTURE] = 1;
            if (hasGridPositions()) {
                int row = token / grid.columns();
                rows[at + PictureRow.OFFSETS] = shift - token;
                rows[at + PictureRow.OFFSETS + 1] = shift - token + row;
                rows[at + PictureRow.OFFSETS + 2] = shift - token + token % grid.columns();
            }
            rows[at + PictureRow.AHEAD] = prompt.input().bidirectional() ? grid.tokens() - 1 - token : 0;
            System.arraycopy(vectors.get(index), token * vectorWidth, rows, at + PictureRow.VECTOR, vectorWidth);
        }
        return rows;
    }

    private boolean hasGridPositions() {
        return prompt.input().kind() == ProjectorKind.QWEN3VL_MERGER;
    }

    private int width() {
        return PictureRow.VECTOR + prompt.input().vectorWidth();
    }
}
