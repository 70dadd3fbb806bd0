package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;

/**
 * One component of a layer's cached state for a sequence. A layer has any number of parts.
 *
 * @param layer counts from 0 within the stage
 * @param heads KV heads; 1 for the other kinds
 * @param size values of a head, of a row, or of the whole state
 * @param ratio positions that share one row; a power of two
 * @param window only so many last positions are kept; 0 keeps all
 */
public record CachePart(int layer, Kind kind, int heads, int size, int ratio, int window) {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;
    private static final int MAX_SIZE = 1 << 26;

    /** What is stored. */
    public enum Kind {
        /** Laid out as {@link shoal.bridge.kernel.host.HostSequence} describes. */
        KEYS_AND_VALUES,
        /** Row after row, in F32 or else F16. A row lies in the page of the last position that it stands for. */
        ROWS,
        /** F32 values, zeros at the start of a text. */
        STATE
    }

    /** Parts with the same lifetime are allocated together, in the blocks of one pool. */
    public enum Pool {
        PAGES,
        WINDOW,
        STATES
    }

    public CachePart {
        Bounds.requireRange("KV heads", heads, 1, 65_536);
        Bounds.requireRange("cached values of a layer", (long) heads * size, 1, MAX_SIZE);
        if (Integer.bitCount(ratio) != 1) {
            throw new MalformedException("a compression ratio is " + ratio + ", supported are powers of two");
        }
    }

    public static CachePart keysAndValues(int layer, int heads, int size, int window) {
        return new CachePart(layer, Kind.KEYS_AND_VALUES, heads, size, 1, window);
    }

    public static CachePart rows(int layer, int size, int ratio, int window) {
        return new CachePart(layer, Kind.ROWS, 1, size, ratio, window);
    }

    public static CachePart state(int layer, long values) {
        Bounds.requireRange("values of a layer's state", values, 1, MAX_SIZE);
        return new CachePart(layer, Kind.STATE, 1, (int) values, 1, 0);
    }

    public CachePart inLayer(int other) {
        return new CachePart(other, kind, heads, size, ratio, window);
    }

    public Pool pool() {
        if (kind == Kind.STATE) {
            return Pool.STATES;
        }
        return window == 0 ? Pool.PAGES : Pool.WINDOW;
    }

    /** Bytes that it takes of each block of its pool. Rows and states are padded to whole cache lines. */
    public long blockBytes(CacheType type) {
        return switch (kind) {
            case KEYS_AND_VALUES -> 2L * PAGE * heads * type.headBytes(size);
            case ROWS -> Math.ceilDiv(Math.ceilDiv(PAGE, ratio) * rowBytes(type), 64) * 64;
            case STATE -> Math.ceilDiv((long) Float.BYTES * size, 64) * 64;
        };
    }

    /** Bytes of one of {@link Kind#ROWS}. */
    public long rowBytes(CacheType type) {
        return (long) size * (type == CacheType.F32 ? Float.BYTES : Short.BYTES);
    }

    /** Its share of {@link CacheShape#snapshotBytes}. A window need not begin with a page, so it may touch one more. */
    public long snapshotBytes(CacheType type) {
        return switch (pool()) {
            case PAGES -> 0;
            case WINDOW -> (Math.ceilDiv(window - 1, PAGE) + 1) * blockBytes(type);
            case STATES -> blockBytes(type);
        };
    }

    /** Zeroes what other sequences have left in copied pages, which hold positions first..end-1. */
    void clearUnused(MemorySegment pages, int first, int end, CacheType type) {
        long bytes = blockBytes(type);
        for (int start = first; start < end; start += PAGE) {
            MemorySegment page = pages.asSlice((start - first) / PAGE * bytes, bytes);
            int used = Math.min(PAGE, end - start);
            if (kind == Kind.ROWS) {
                page.asSlice(((start + used) / ratio - start / ratio) * rowBytes(type))
                        .fill((byte) 0);
            } else if (used < PAGE) {
                long headBytes = type.headBytes(size);
                for (long head = 0; head < heads; head++) {
                    clearHead(page, head * PAGE * headBytes, (heads + head) * PAGE * headBytes, used, type);
                }
            }
        }
    }

    /** Keys lie in rows of a page's positions, one value each; in Q8_0 a row of scales stands before every 32 of levels. */
    private void clearHead(MemorySegment page, long keys, long values, int used, CacheType type) {
        switch (type) {
            case F32 -> clearRows(page, keys, size, Float.BYTES, used);
            case F16 -> clearRows(page, keys, size, Short.BYTES, used);
            case Q8_0 -> {
                long at = keys;
                for (int c = 0; c < size; c += CacheType.BLOCK) {
                    at = clearRows(page, at, 1, Short.BYTES, used);
                    at = clearRows(page, at, CacheType.BLOCK, 1, used);
                }
            }
            case INT8 -> {
                Int8Page.clear(page, keys, values, used, size);
                return;
            }
        }
        page.asSlice(values + used * type.headBytes(size), (PAGE - used) * type.headBytes(size))
                .fill((byte) 0);
    }

    private static long clearRows(MemorySegment keys, long at, int rows, int valueBytes, int used) {
        long rowBytes = (long) PAGE * valueBytes;
        for (int row = 0; row < rows; row++) {
            keys.asSlice(at + row * rowBytes + (long) used * valueBytes, rowBytes - (long) used * valueBytes)
                    .fill((byte) 0);
        }
        return at + rows * rowBytes;
    }
}
