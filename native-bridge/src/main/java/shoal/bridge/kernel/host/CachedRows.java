package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;

/** The rows of a cache that one token attends to, in order. One thread fills it again for each token. */
public final class CachedRows {
    private final boolean halves;
    private MemorySegment[] pages = new MemorySegment[64];
    private long[] addresses = new long[64];
    private int count;

    /** @param halves whether the rows are F16; otherwise they are F32 */
    public CachedRows(boolean halves) {
        this.halves = halves;
    }

    void clear() {
        count = 0;
    }

    /** @param page outside the heap */
    public void add(MemorySegment page, long offset) {
        if (count == pages.length) {
            pages = Arrays.copyOf(pages, 2 * count);
            addresses = Arrays.copyOf(addresses, 2 * count);
        }
        pages[count] = page;
        addresses[count++] = page.address() + offset;
    }

    public int count() {
        return count;
    }

    public boolean halves() {
        return halves;
    }

    /** Where each row begins, for native code. */
    public long[] addresses() {
        return addresses;
    }

    /** A row's bytes from a column on. */
    public MemorySegment from(int row, int column) {
        return pages[row].asSlice(
                addresses[row] - pages[row].address() + (long) column * (halves ? Short.BYTES : Float.BYTES));
    }

    /** Fills an array with a row's values from a column on. */
    public void read(int row, int column, float[] to) {
        MemorySegment bytes = from(row, column);
        if (halves) {
            for (int c = 0; c < to.length; c++) {
                to[c] = Float.float16ToFloat(bytes.getAtIndex(ValueLayout.JAVA_SHORT_UNALIGNED, c));
            }
        } else {
            MemorySegment.copy(bytes, ValueLayout.JAVA_FLOAT_UNALIGNED, 0, to, 0, to.length);
        }
    }
}
