package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;

/**
 * Which of its cells each token of a group sees. In a span, the mask alone keeps the sequences apart.
 *
 * @param window as in {@link shoal.bridge.kernel.Op.Scores}
 * @param chunked as in {@link shoal.bridge.kernel.CacheOp.AttendSpans}
 * @param ahead how many later tokens each one sees; null if that is {@code reach} for all
 */
record Mask(
        CachePart.Pool pool,
        PassShape.Queries queries,
        int window,
        boolean chunked,
        @Nullable HostRows ahead,
        int reach) {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;
    private static final long FOUR_MINUS_INFINITIES = 0xfc00_fc00_fc00_fc00L;

    private interface Sight {
        /** So many consecutive positions lie in consecutive columns. */
        void see(int position, int column, int count);
    }

    PassShape.Cells cells() {
        return queries.cells(pool);
    }

    /** Writes a row of F16 for each token. */
    void write(Pass pass, MemorySegment rows) {
        long rowBytes = (long) Short.BYTES * cells().count();
        boolean seesAllBefore = window == 0 && ahead == null && reach == 0;
        for (Pass.Range piece : pass.pieces()) {
            for (int i = piece.first(); isOwn(piece) && i < piece.end(); i++) {
                long at = (i - queries.first()) * rowBytes;
                MemorySegment row = rows.asSlice(at, rowBytes);
                if (seesAllBefore && i > piece.first()) {
                    // Page by page, a pass behind a long context would take a GPU's whole time again.
                    MemorySegment.copy(rows, at - rowBytes, row, 0, rowBytes);
                    int column = column(pass, piece, pass.tokens().get(i).position());
                    row.setAtIndex(ValueLayout.JAVA_SHORT, column, (short) 0);
                } else {
                    hideAll(row);
                    look(
                            pass,
                            piece,
                            i,
                            (_, column, count) -> row.asSlice((long) Short.BYTES * column, (long) Short.BYTES * count)
                                    .fill((byte) 0));
                }
            }
        }
    }

    /** Writes a row of I32 for each token: how many positions each cell lies before it, and at most the limit. */
    void writeDistances(Pass pass, MemorySegment rows, int limit) {
        int[] row = new int[cells().count()];
        for (Pass.Range piece : pass.pieces()) {
            for (int i = piece.first(); isOwn(piece) && i < piece.end(); i++) {
                int own = pass.tokens().get(i).position();
                look(pass, piece, i, (position, column, count) -> {
                    for (int j = 0; j < count; j++) {
                        row[column + j] = Math.min(limit, own - position - j);
                    }
                });
                long at = (long) Integer.BYTES * (i - queries.first()) * row.length;
                MemorySegment.copy(row, 0, rows, ValueLayout.JAVA_INT, at, row.length);
            }
        }
    }

    private boolean isOwn(Pass.Range piece) {
        return piece.first() >= queries.first() && piece.first() < queries.first() + queries.tokens();
    }

    private void look(Pass pass, Pass.Range piece, int index, Sight sight) {
        Pass.Token token = pass.tokens().get(index);
        int position = token.position();
        int later = ahead == null ? reach : ahead.integer(pass.batch(), token.row(), 0);
        int end = position + 1 + Math.clamp(later, 0, piece.end() - 1 - index);
        int at = window == 0 ? 0 : chunked ? position - position % window : Math.max(0, position - window + 1);
        while (at < end) {
            int count = cells().isListed() ? end - at : Math.min(end - at, PAGE - at % PAGE);
            sight.see(at, column(pass, piece, at), count);
            at += count;
        }
    }

    private int column(Pass pass, Pass.Range piece, int position) {
        Pass.Token first = pass.tokens().get(piece.first());
        return cells().isListed() ? position - first.firstSeen(pool) : first.cell(pool, position) - cells().first();
    }

    private static void hideAll(MemorySegment row) {
        row.set(ValueLayout.JAVA_LONG, 0, FOUR_MINUS_INFINITIES);
        for (long done = Long.BYTES; done < row.byteSize(); done *= 2) {
            MemorySegment.copy(row, 0, row, done, Math.min(done, row.byteSize() - done));
        }
    }
}
