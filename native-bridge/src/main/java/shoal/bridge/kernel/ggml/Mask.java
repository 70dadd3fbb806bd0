package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;

/**
 * Which cells of a pool a token sees. All sequences share the pool's tensors, so the mask alone keeps them apart.
 *
 * @param window as in {@link Op.Scores}
 * @param chunked as in {@link CacheOp.AttendSpans}
 * @param ahead how many later tokens each one sees; null if that is {@code reach} for all
 */
record Mask(
        CachePart.Pool pool,
        Pass.Range cells,
        int window,
        boolean chunked,
        @Nullable HostRows ahead,
        int reach) {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;
    private static final long FOUR_MINUS_INFINITIES = 0xfc00_fc00_fc00_fc00L;

    /** Writes a row for each token. */
    void write(Pass pass, MemorySegment rows) {
        long rowBytes = (long) Short.BYTES * cells.count();
        boolean seesAllBefore = window == 0 && ahead == null && reach == 0;
        for (int i = 0; i < pass.tokens().size(); i++) {
            Pass.Token token = pass.tokens().get(i);
            MemorySegment row = rows.asSlice(i * rowBytes, rowBytes);
            if (seesAllBefore && i > 0 && pass.tokens().get(i - 1).sequence() == token.sequence()) {
                // Page by page, a pass behind a long context would take a GPU's whole time again.
                row.copyFrom(rows.asSlice((i - 1) * rowBytes, rowBytes));
                row.setAtIndex(ValueLayout.JAVA_SHORT, token.cell(pool, token.position()) - cells.first(), (short) 0);
            } else {
                write(pass, token, row);
            }
        }
    }

    private void write(Pass pass, Pass.Token token, MemorySegment row) {
        hideAll(row);
        int position = token.position();
        int later = ahead == null ? reach : ahead.integer(pass.batch(), token.row(), 0);
        int end = position
                + 1
                + Math.clamp(
                        later,
                        0,
                        Math.min(
                                token.end() - 1 - position,
                                pass.tokens().getLast().row() - token.row()));
        int at = window == 0 ? 0 : chunked ? position - position % window : Math.max(0, position - window + 1);
        while (at < end) {
            int count = Math.min(end - at, PAGE - at % PAGE);
            row.asSlice((long) Short.BYTES * (token.cell(pool, at) - cells.first()), (long) Short.BYTES * count)
                    .fill((byte) 0);
            at += count;
        }
    }

    static void hideAll(MemorySegment row) {
        row.set(ValueLayout.JAVA_LONG, 0, FOUR_MINUS_INFINITIES);
        for (long done = Long.BYTES; done < row.byteSize(); done *= 2) {
            MemorySegment.copy(row, 0, row, done, Math.min(done, row.byteSize() - done));
        }
    }
}
