package shoal.bridge.kernel;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.util.zip.CRC32C;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;

/**
 * Keys and values of some of a sequence's positions, from the beginning of a page on, copied out of a stage to be
 * restored by another one with the same layers, on this machine or elsewhere. The caller owns the memory.
 *
 * <p>{@link #sealed} has {@link #HEADER_BYTES}, then layer after layer its pages in order. Of a page the keys of all
 * heads, then their values, as {@link shoal.bridge.kernel.host.HostSequence} has them; after the last position all is
 * 0. Header, little-endian, 32 bits each: {@code SKV1}, the cache type's ordinal (3 for int8), layers, KV heads, head size,
 * positions, CRC-32C of what follows, first position.
 */
public final class KeyValuePages {
    public static final int HEADER_BYTES = 32;

    private static final int MAGIC = 0x31_56_4b_53;
    private static final int MOST_CHECKED_BYTES = 1 << 26;
    private static final ValueLayout.OfInt INT = ValueLayout.JAVA_INT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    private final CacheShape shape;
    private final int first;
    private final int positions;
    private final MemorySegment bytes;
    private final MemorySegment whole;

    private KeyValuePages(CacheShape shape, int first, int positions, MemorySegment bytes, MemorySegment whole) {
        this.shape = shape;
        this.first = first;
        this.positions = positions;
        this.bytes = bytes;
        this.whole = whole;
    }

    /** Room for so many first positions, outside the heap. */
    public static KeyValuePages allocate(CacheShape shape, int positions, Arena arena) {
        Bounds.requireRange("positions to copy", positions, 0, Integer.MAX_VALUE - CacheShape.PAGE_POSITIONS);
        return in(arena.allocate(sealedBytes(shape, positions), 64), shape, 0, positions);
    }

    /** Bytes that so many positions take when they are {@link #sealed}. */
    public static long sealedBytes(CacheShape shape, int positions) {
        return HEADER_BYTES + bytes(shape, positions);
    }

    /**
     * Wraps the caller's memory, to be filled.
     *
     * @param whole a segment of {@link #sealedBytes}
     * @param first the first position, which must start a page
     */
    public static KeyValuePages in(MemorySegment whole, CacheShape shape, int first, int positions) {
        requirePageStart(first);
        Bounds.requireRange("positions to copy", positions, 0, Integer.MAX_VALUE - CacheShape.PAGE_POSITIONS - first);
        long size = sealedBytes(shape, positions);
        Bounds.requireRange("bytes of keys and values", whole.byteSize(), size, size);
        return new KeyValuePages(shape, first, positions, whole.asSlice(HEADER_BYTES), whole);
    }

    private static void requirePageStart(int first) {
        if (first < 0 || first % CacheShape.PAGE_POSITIONS != 0) {
            throw new MalformedException("keys and values begin at position " + first + ", allowed are multiples of "
                    + CacheShape.PAGE_POSITIONS);
        }
    }

    /**
     * Wraps pages that another machine has {@link #sealed}, without copying.
     *
     * @param expected the cache shape of the receiving stage
     * @param mostPositions the capacity of its sequence
     * @throws MalformedException if the data does not match, naming what was found and what is allowed
     */
    public static KeyValuePages read(MemorySegment sealed, CacheShape expected, int mostPositions) {
        if (sealed.byteSize() < HEADER_BYTES) {
            throw new MalformedException(
                    "keys and values have a header of " + HEADER_BYTES + " bytes, there are " + sealed.byteSize());
        }
        require("magic number", word(sealed, 0), MAGIC);
        require("cache type", word(sealed, 1), expected.type().ordinal());
        require("layers", word(sealed, 2), expected.layers());
        require("KV heads", word(sealed, 3), expected.kvHeads());
        require("head size", word(sealed, 4), expected.headSize());
        int first = word(sealed, 7);
        requirePageStart(first);
        int positions = word(sealed, 5);
        if (positions < 0 || positions > mostPositions - first) {
            throw new MalformedException("keys and values are of " + positions + " positions behind " + first
                    + ", allowed are 0.." + mostPositions + " in all");
        }
        long size = bytes(expected, positions);
        if (sealed.byteSize() - HEADER_BYTES != size) {
            throw new MalformedException("keys and values of " + positions + " positions have "
                    + (sealed.byteSize() - HEADER_BYTES) + " bytes, they should have " + size);
        }
        MemorySegment bytes = sealed.asSlice(HEADER_BYTES);
        require("checksum", word(sealed, 6), checksum(bytes));
        return new KeyValuePages(expected, first, positions, bytes, sealed);
    }

    private static int word(MemorySegment sealed, int index) {
        return sealed.get(INT, (long) index * Integer.BYTES);
    }

    private static void require(String what, int found, int wanted) {
        if (found != wanted) {
            throw new MalformedException("keys and values: " + what + " is " + Integer.toUnsignedString(found)
                    + ", this stage's is " + Integer.toUnsignedString(wanted));
        }
    }

    /** Of all layers, without the header. */
    private static long bytes(CacheShape shape, int positions) {
        return Math.ceilDiv(positions, CacheShape.PAGE_POSITIONS) * shape.pageBytes();
    }

    private static int checksum(MemorySegment bytes) {
        var sum = new CRC32C();
        for (long at = 0; at < bytes.byteSize(); at += MOST_CHECKED_BYTES) {
            sum.update(bytes.asSlice(at, Math.min(MOST_CHECKED_BYTES, bytes.byteSize() - at))
                    .asByteBuffer());
        }
        return (int) sum.getValue();
    }

    public CacheShape shape() {
        return shape;
    }

    /** Position of the first one in its sequence. */
    public int first() {
        return first;
    }

    public int positions() {
        return positions;
    }

    public int pages() {
        return Math.ceilDiv(positions, CacheShape.PAGE_POSITIONS);
    }

    /** The pages of one of the shape's parts, one after another. Most families have one part for each layer. */
    public MemorySegment layer(int part) {
        return bytes.asSlice(
                pages() * shape.offset(part), pages() * shape.part(part).blockBytes(shape.type()));
    }

    /** Some layers of these, in the same memory. */
    public KeyValuePages layers(int first, int count) {
        CacheShape part = shape.slice(first, count);
        MemorySegment slice = bytes.asSlice(pages() * shape.slice(0, first).pageBytes(), pages() * part.pageBytes());
        return new KeyValuePages(part, this.first, positions, slice, slice);
    }

    /** @throws IllegalArgumentException if a sequence of that kind and length does not hold these positions */
    public void requireHeldBy(CacheShape held, int length) {
        requireShape(held);
        Bounds.requireRange("positions to copy", (long) first + positions, 0, length);
    }

    /**
     * @throws IllegalArgumentException if they are not for a sequence of that kind, do not start where it ends, or it
     *     is too small
     */
    public void requireRoomIn(CacheShape held, int length, int capacity) {
        requireShape(held);
        Bounds.requireRange("positions that are there already", length, first, first);
        Bounds.requireRange("positions to take up", (long) first + positions, 0, capacity);
    }

    private void requireShape(CacheShape held) {
        if (!shape.equals(held)) {
            throw new IllegalArgumentException("keys and values are " + shape + ", the sequence's are " + held);
        }
    }

    /**
     * Zeroes the rest of the last page, which may hold another sequence's data. Code that copies pages in must call
     * this.
     */
    public void clearBehind() {
        for (int i = 0; i < shape.parts().size(); i++) {
            if (shape.part(i).pool() == CachePart.Pool.PAGES) {
                shape.part(i).clearUnused(layer(i), first, first + positions, shape.type());
            }
        }
    }

    /**
     * Returns the header and the pages, ready to be sent. The pages must have been {@link #allocate}d and filled, or
     * {@link #read}.
     */
    public MemorySegment sealed() {
        if (whole.byteSize() == bytes.byteSize()) {
            throw new IllegalStateException("some layers of other pages have no header of their own");
        }
        int[] header = {
            MAGIC,
            shape.type().ordinal(),
            shape.layers(),
            shape.kvHeads(),
            shape.headSize(),
            positions,
            checksum(bytes),
            first
        };
        MemorySegment.copy(header, 0, whole, INT, 0, header.length);
        return whole;
    }
}
