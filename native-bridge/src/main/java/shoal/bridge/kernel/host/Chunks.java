package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;

/** Cuts a long batch in two, so that one half is computed while the other half's values travel. */
final class Chunks {
    /** Kernels unpack each weight once for a chunk, which smaller chunks would not repay. */
    private static final int LEAST_TOKENS = 48;

    private Chunks() {}

    /** The tokens of the first chunk; all if the batch stays whole. Tokens of a picture or of an encoder's text see later ones. */
    static int firstTokens(StageBatch batch, StageProgram program) {
        int tokens = batch.tokenCount();
        boolean whole = tokens < 2 * LEAST_TOKENS || batch.pictures() != null || program.needsWholeTexts();
        return whole ? tokens : tokens / 2;
    }

    static List<StageBatch> of(StageBatch batch, int firstTokens, StageProgram program) {
        return firstTokens == batch.tokenCount()
                ? List.of(batch)
                : List.of(
                        chunk(batch, 0, firstTokens, program), chunk(batch, firstTokens, batch.tokenCount(), program));
    }

    private static StageBatch chunk(StageBatch batch, int from, int to, StageProgram program) {
        int[] ids = batch.tokenIds();
        int wantedBefore =
                (int) Arrays.stream(batch.logitRows()).filter(row -> row < from).count();
        MemorySegment output = rowsFrom(batch.output(), program.givesLogits() ? wantedBefore : from, program.output());
        int[] wanted = Arrays.stream(batch.logitRows())
                .filter(row -> from <= row && row < to)
                .map(row -> row - from)
                .toArray();
        return new StageBatch(
                slices(batch, from, to),
                ids == null ? null : Arrays.copyOfRange(ids, from, to),
                rowsFrom(batch.input(), from, program.input()),
                wanted,
                new int[wanted.length],
                output == null ? MemorySegment.NULL : output,
                null,
                rowsFrom(batch.finalStates(), from, program.finalStates()));
    }

    /** A helper's batch has no memory for input and output. */
    private static @Nullable MemorySegment rowsFrom(@Nullable MemorySegment rows, int first, @Nullable Slot slot) {
        return rows == null || slot == null || rows.byteSize() == 0
                ? rows
                : rows.asSlice((long) Float.BYTES * first * slot.width());
    }

    private static List<StageBatch.Slice> slices(StageBatch batch, int from, int to) {
        var slices = new ArrayList<StageBatch.Slice>();
        int row = 0;
        for (StageBatch.Slice slice : batch.slices()) {
            int first = slice.firstPosition() + Math.max(0, from - row);
            int end = slice.firstPosition() + Math.min(slice.tokenCount(), to - row);
            if (first < end) {
                slices.add(new StageBatch.Slice(
                        slice.sequence(),
                        first,
                        end - first,
                        slice.snapshots().stream()
                                .filter(at -> first <= at && at <= end)
                                .toList()));
            }
            row += slice.tokenCount();
        }
        return slices;
    }
}
