package shoal.bridge.kernel.ffm;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.host.CachedRows;
import shoal.bridge.kernel.host.ElementMap;
import shoal.bridge.kernel.host.HostOperations;
import shoal.bridge.kernel.host.RecurrenceBlock;

/** The part of {@link SelfCheck} for the kernels of {@link HybridSymbols}. */
final class HybridCheck {
    private HybridCheck() {}

    /**
     * Hashes the bits of all their results.
     *
     * @param values 3 * tokens * size random ones, and size * size, at least
     */
    static int hash(HostOperations operations, float[] values, int size, int tokens) {
        int hash = 0;
        for (ElementMap function : ElementMap.values()) {
            float[] out = Arrays.copyOf(values, 2 * size);
            operations.map(function, 0.5f, 2f, values, 3, values, 7, out, 1, size - 1, 2);
            hash = 31 * hash + Arrays.hashCode(out);
        }
        try (Arena arena = Arena.ofConfined()) {
            for (boolean variant : new boolean[] {false, true}) {
                hash = 31 * hash + recurrence(operations, values, size, tokens, variant, 1, arena);
                hash = 31 * hash + rows(operations, values, size, tokens, variant, arena);
            }
            hash = 31 * hash + recurrence(operations, values, size, tokens, true, size, arena);
        }
        return hash;
    }

    private static int recurrence(
            HostOperations operations,
            float[] values,
            int size,
            int tokens,
            boolean deltaRule,
            int decays,
            Arena arena) {
        var key = new Slot(0, "key", size);
        var value = new Slot(1, "value", 2 * size);
        var rate = new Slot(2, "rate", 2);
        var op = new CacheOp.Recurrence(
                0, key, key, value, new Slot(3, "decay", 2 * decays), rate, size, false, deltaRule, value);
        // Short keys keep the state finite.
        float[] small = new float[2 * tokens * size];
        for (int i = 0; i < small.length; i++) {
            small[i] = values[i + 1] / size;
        }
        float[] out = new float[2 * tokens * size];
        MemorySegment state = arena.allocateFrom(ValueLayout.JAVA_FLOAT, Arrays.copyOf(values, size * size));
        operations.recur(new RecurrenceBlock(op, 1, 0, tokens - 1, values, small, values, small, values, state, out));
        operations.recur(new RecurrenceBlock(op, 1, tokens - 1, 1, values, small, values, small, values, state, out));
        return Arrays.hashCode(out);
    }

    private static int rows(
            HostOperations operations, float[] values, int size, int count, boolean halves, Arena arena) {
        int heads = 11; // The kernels take eight, four, two or one at a time.
        MemorySegment page = arena.allocateFrom(ValueLayout.JAVA_FLOAT, Arrays.copyOf(values, 2 * count + size + 1));
        for (int i = 0; halves && i < 2 * count + size + 1; i++) {
            page.setAtIndex(ValueLayout.JAVA_SHORT, i, Float.floatToFloat16(values[i]));
        }
        var rows = new CachedRows(halves);
        for (int row = count - 1; row >= 0; row--) {
            rows.add(page, (long) Float.BYTES * row);
        }
        float[] scores = new float[heads * count];
        float[] out = new float[heads * size];
        operations.scoreRows(rows, 1, size, values, 2, heads, scores);
        operations.sumRows(rows, 1, size, scores, heads, out, 0);
        return Arrays.hashCode(out);
    }
}
