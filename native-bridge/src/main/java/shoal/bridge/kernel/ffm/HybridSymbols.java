package shoal.bridge.kernel.ffm;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static shoal.bridge.kernel.ffm.NativeOperations.slice;

import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.host.CachedRows;
import shoal.bridge.kernel.host.ElementMap;
import shoal.bridge.kernel.host.RecurrenceBlock;
import shoal.bridge.library.NativeLibrary;

/** Calls the element-wise, recurrent and latent kernels of shoal.h, in pieces so short that the garbage collector can wait for them. */
final class HybridSymbols {
    /** As in recurrence.h. */
    private static final int DECAY_BY_ROW = 2;

    private static final int CALL_ELEMENTS = 1 << 20;
    private static final int CALL_TOKENS = 512;
    private static final int CALL_ROWS = 2_048;

    private final int level;
    private final MethodHandle map;
    private final MethodHandle recur;
    private final MethodHandle multiplyCached;

    HybridSymbols(NativeLibrary.Loaded library, InstructionSet level) {
        this.level = level.ordinal();
        var critical = Linker.Option.critical(true);
        map = library.bind(
                "shoal_map",
                FunctionDescriptor.ofVoid(
                        JAVA_INT, JAVA_INT, JAVA_FLOAT, JAVA_FLOAT, ADDRESS, ADDRESS, ADDRESS, JAVA_INT, JAVA_INT),
                critical);
        recur = library.bind(
                "shoal_recur",
                FunctionDescriptor.ofVoid(
                        JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT, ADDRESS, ADDRESS, ADDRESS,
                        ADDRESS, ADDRESS, ADDRESS, ADDRESS, ADDRESS),
                critical);
        multiplyCached = library.bind(
                "shoal_multiply_cached",
                FunctionDescriptor.ofVoid(
                        JAVA_INT, JAVA_INT, JAVA_INT, ADDRESS, JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT, JAVA_INT,
                        ADDRESS, ADDRESS),
                critical);
    }

    void map(
            ElementMap function,
            float a,
            float b,
            float[] x,
            int xAt,
            float[] y,
            int yAt,
            float[] out,
            int at,
            int width,
            int rows) {
        int step = Math.max(1, CALL_ELEMENTS / Math.max(1, width));
        for (int row = 0; row < rows; row += step) {
            int count = Math.min(step, rows - row);
            try {
                map.invokeExact(
                        level,
                        function.ordinal(),
                        a,
                        b,
                        slice(x, xAt + row * width),
                        slice(y, yAt),
                        slice(out, at + row * width),
                        width,
                        count);
            } catch (Throwable failure) {
                throw KernelSymbols.unexpected(failure);
            }
        }
    }

    void recur(RecurrenceBlock block, MemorySegment scratch) {
        CacheOp.Recurrence op = block.op();
        int end = block.firstRow() + block.rows();
        int deltaRule = op.decaysOfHead() > 1 ? DECAY_BY_ROW : op.deltaRule() ? 1 : 0;
        for (int row = block.firstRow(); row < end; row += CALL_TOKENS) {
            int key = block.keyAt(row);
            int head = block.headAt(row);
            try {
                recur.invokeExact(
                        level,
                        deltaRule,
                        Math.min(CALL_TOKENS, end - row),
                        op.heads(),
                        op.keySize(),
                        op.keys().width(),
                        op.valueSize(),
                        slice(block.queries(), key),
                        slice(block.keys(), key),
                        slice(block.values(), head * op.valueSize()),
                        slice(block.decays(), head * op.decaysOfHead()),
                        slice(block.strengths(), head),
                        block.state(),
                        slice(block.out(), head * op.valueSize()),
                        scratch);
            } catch (Throwable failure) {
                throw KernelSymbols.unexpected(failure);
            }
        }
    }

    /** @param vectors from at on the queries, or with sums what is added to */
    void multiplyCached(
            boolean sums, CachedRows rows, int column, int size, int heads, float[] scores, float[] vectors, int at) {
        for (int row = 0; row < rows.count(); row += CALL_ROWS) {
            MemorySegment in = sums ? slice(scores, row) : slice(vectors, at);
            MemorySegment out = sums ? slice(vectors, at) : slice(scores, row);
            try {
                multiplyCached.invokeExact(
                        level,
                        sums ? 1 : 0,
                        rows.halves() ? 1 : 0,
                        MemorySegment.ofArray(rows.addresses()).asSlice((long) Long.BYTES * row),
                        Math.min(CALL_ROWS, rows.count() - row),
                        column,
                        size,
                        heads,
                        rows.count(),
                        in,
                        out);
            } catch (Throwable failure) {
                throw KernelSymbols.unexpected(failure);
            }
        }
    }
}
