package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.util.stream.IntStream;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.Int8Page;
import shoal.bridge.kernel.PagedSequence;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.MalformedException;

/**
 * Keys and values in pages of {@link #PAGE_POSITIONS} positions outside the heap, taken as positions come from the stage's
 * {@link HostPages}. A page that forks share is copied before it is written.
 *
 * <p>A page holds, layer after layer, its keys and then its values, head after head, little-endian. A head of size S is
 *
 * <ul>
 *   <li>F32, F16: keys (S, 16 positions), so that a vector of positions lies together; values (16 positions, S);
 *   <li>Q8_0: keys per 32 values (16 scales of F16, then 32 times 16 bytes of levels); values per position, per 32 values, an F16
 *       scale and 32 bytes of levels;
 *   <li>int8: as docs/internals/FORMATS.md describes.
 * </ul>
 */
public final class HostSequence extends PagedSequence<HostPages.Page> implements SequenceMemory {
    public static final int PAGE_POSITIONS = CacheShape.PAGE_POSITIONS;

    private static final int BLOCK = CacheType.BLOCK;
    private static final ValueLayout.OfFloat FLOAT =
            ValueLayout.JAVA_FLOAT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);
    private static final ValueLayout.OfShort HALF = ValueLayout.JAVA_SHORT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    /** The least magnitude that rounds to infinity in F16. */
    private static final float HALF_OVERFLOW = 65_520f;

    /** From one block of keys to the next, and of one position's values. */
    private static final int KEY_BLOCK_BYTES = PAGE_POSITIONS * (Short.BYTES + BLOCK);

    private static final int VALUE_BLOCK_BYTES = Short.BYTES + BLOCK;

    private final CacheShape shape;
    private final CacheType format;
    private final HostCache cache;

    /** Where each part begins in its blocks. */
    private long[] offsets;

    HostSequence(HostCache cache, int capacity) {
        super(cache.shape(), capacity, cache::pool, new Object());
        this.cache = cache;
        shape = cache.shape();
        format = shape.type();
        offsets = cache.offsets();
    }

    /** A page holds layer after layer, so only the offsets change. */
    @Override
    protected boolean addressPagesAs(PagedSequence<?> other, int firstPart) {
        if (!(other instanceof HostSequence host)) {
            return false;
        }
        offsets = IntStream.range(0, offsets.length)
                .mapToLong(part -> shape.part(part).pool() == CachePart.Pool.PAGES
                        ? host.offsets[firstPart + part]
                        : offsets[part])
                .toArray();
        return true;
    }

    @Override
    public HostSequence fork(int positions) {
        var fork = new HostSequence(cache, capacity());
        fork.beginAs(this, positions);
        for (CacheMirror mirror : cache.mirrors()) {
            mirror.forked(this, fork, positions);
        }
        return fork;
    }

    @Override
    public void truncate(int newLength) {
        super.truncate(newLength);
        for (CacheMirror mirror : cache.mirrors()) {
            mirror.truncated(this, newLength);
        }
    }

    /** The page that holds a position of the layers without a window. */
    public MemorySegment page(int position) {
        return block(CachePart.Pool.PAGES, position).memory();
    }

    /** The page that holds a position of one part. */
    public MemorySegment page(int part, int position) {
        return block(shape.part(part).pool(), position).memory();
    }

    /** Where each of one part's pages lies. The caller must not change the array. */
    public long[] pageAddresses(int part) {
        return addresses(shape.part(part).pool(), page -> page.memory().address());
    }

    /** How the pages hold keys and values. */
    public CacheType format() {
        return format;
    }

    public int headSize(int part) {
        return shape.part(part).size();
    }

    /** Byte of a page at which the keys of one head start. */
    public long keysOffset(int layer, int kvHead) {
        return offsets[layer] + (long) kvHead * PAGE_POSITIONS * format.headBytes(headSize(layer));
    }

    /** As {@link #keysOffset}, for the values. */
    public long valuesOffset(int layer, int kvHead) {
        return keysOffset(layer, kvHead + shape.part(layer).heads());
    }

    /** Byte of a page at which the row starts that ends with this position. */
    long rowOffset(int part, int position) {
        CachePart rows = shape.part(part);
        return offsets[part] + position % PAGE_POSITIONS / rows.ratio() * rows.rowBytes(shape.type());
    }

    void storeRow(int part, int position, float[] values, int from) {
        CacheType type = format == CacheType.F32 ? format : CacheType.F16;
        storeValue(page(part, position), rowOffset(part, position), 0, values, from, headSize(part), type);
    }

    /** One number of a position's key, as attention sees it. */
    public float key(int layer, int kvHead, int position, int column) {
        MemorySegment page = page(layer, position);
        long keys = keysOffset(layer, kvHead);
        int slot = position % PAGE_POSITIONS;
        int at = column * PAGE_POSITIONS + slot;
        return switch (format) {
            case F32 -> page.get(FLOAT, keys + (long) Float.BYTES * at);
            case F16 -> Float.float16ToFloat(page.get(HALF, keys + (long) Short.BYTES * at));
            case Q8_0 -> {
                long block = keys + (long) column / BLOCK * KEY_BLOCK_BYTES;
                float scale = Float.float16ToFloat(page.get(HALF, block + (long) Short.BYTES * slot));
                yield scale * page.get(ValueLayout.JAVA_BYTE, keyLevel(block, column % BLOCK, slot));
            }
            case INT8 -> Int8Page.key(page, keys, slot, headSize(layer))[column];
        };
    }

    /** One number of a position's value, as attention sees it. */
    public float value(int layer, int kvHead, int position, int column) {
        MemorySegment page = page(layer, position);
        long start = valuesOffset(layer, kvHead) + position % PAGE_POSITIONS * format.headBytes(headSize(layer));
        return switch (format) {
            case F32 -> page.get(FLOAT, start + (long) Float.BYTES * column);
            case F16 -> Float.float16ToFloat(page.get(HALF, start + (long) Short.BYTES * column));
            case Q8_0 -> {
                long block = start + (long) column / BLOCK * VALUE_BLOCK_BYTES;
                yield Float.float16ToFloat(page.get(HALF, block))
                        * page.get(ValueLayout.JAVA_BYTE, block + Short.BYTES + column % BLOCK);
            }
            case INT8 ->
                Int8Page.value(page, valuesOffset(layer, kvHead), position % PAGE_POSITIONS, headSize(layer), column);
        };
    }

    private static long keyLevel(long block, int column, int slot) {
        return block + (long) Short.BYTES * PAGE_POSITIONS + (long) column * PAGE_POSITIONS + slot;
    }

    void store(HostOperations operations, int layer, int position, float[] keys, float[] values, int offset) {
        store(
                operations,
                layer,
                position,
                keys,
                values,
                offset,
                0,
                shape.part(layer).heads());
    }

    /** Stores heads first..end-1. The offset is where head 0 begins in the arrays. */
    void store(
            HostOperations operations,
            int layer,
            int position,
            float[] keys,
            float[] values,
            int offset,
            int first,
            int end) {
        int size = headSize(layer);
        if (format == CacheType.INT8) {
            operations.store(new Int8Page.Row(
                    page(layer, position),
                    keysOffset(layer, first),
                    valuesOffset(layer, first),
                    position % PAGE_POSITIONS,
                    keys,
                    values,
                    offset + first * size,
                    end - first,
                    size));
            return;
        }
        for (int head = first; head < end; head++) {
            storeKey(
                    page(layer, position),
                    keysOffset(layer, head),
                    position % PAGE_POSITIONS,
                    keys,
                    offset + head * size,
                    size);
            storeValue(
                    page(layer, position),
                    valuesOffset(layer, head),
                    position % PAGE_POSITIONS,
                    values,
                    offset + head * size,
                    size,
                    format);
        }
    }

    private void storeKey(MemorySegment page, long to, int slot, float[] keys, int from, int size) {
        switch (format) {
            case F32 -> {
                for (int c = 0; c < size; c++) {
                    page.set(FLOAT, to + (long) Float.BYTES * (c * PAGE_POSITIONS + slot), keys[from + c]);
                }
            }
            case F16 -> {
                for (int c = 0; c < size; c++) {
                    short half = narrow(keys[from + c]);
                    page.set(HALF, to + (long) Short.BYTES * (c * PAGE_POSITIONS + slot), half);
                }
            }
            case Q8_0 -> {
                for (int c = 0; c < size; c += BLOCK) {
                    long block = to + (long) c / BLOCK * KEY_BLOCK_BYTES;
                    float max = max(keys, from + c);
                    page.set(HALF, block + (long) Short.BYTES * slot, narrow(max / 127f));
                    for (int i = 0; i < BLOCK; i++) {
                        byte level = level(keys[from + c + i], max);
                        page.set(ValueLayout.JAVA_BYTE, keyLevel(block, i, slot), level);
                    }
                }
            }
            case INT8 -> throw new IllegalStateException("the kernels store int8 keys");
        }
    }

    private void storeValue(
            MemorySegment page, long head, int slot, float[] values, int from, int size, CacheType type) {
        long to = head + slot * type.headBytes(size);
        switch (type) {
            case F32 -> MemorySegment.copy(values, from, page, FLOAT, to, size);
            case F16 -> {
                for (int c = 0; c < size; c++) {
                    page.set(HALF, to + (long) Short.BYTES * c, narrow(values[from + c]));
                }
            }
            case Q8_0 -> {
                for (int c = 0; c < size; c += BLOCK) {
                    long block = to + (long) c / BLOCK * VALUE_BLOCK_BYTES;
                    float max = max(values, from + c);
                    page.set(HALF, block, narrow(max / 127f));
                    for (int i = 0; i < BLOCK; i++) {
                        byte level = level(values[from + c + i], max);
                        page.set(ValueLayout.JAVA_BYTE, block + Short.BYTES + i, level);
                    }
                }
            }
            case INT8 -> throw new IllegalStateException("the kernels store int8 values");
        }
    }

    /** Rounds to F16. An overflow is refused, because a clamped key or value would give a wrong answer silently. */
    private short narrow(float value) {
        if (Math.abs(value) >= HALF_OVERFLOW && Float.isFinite(value)) {
            throw new MalformedException(shape.type().overflowMessage());
        }
        return Float.floatToFloat16(value);
    }

    @Override
    public boolean mayOverflowUnnoticed() {
        return false;
    }

    private static float max(float[] values, int from) {
        float max = 0;
        for (int i = 0; i < BLOCK; i++) {
            max = Math.max(max, Math.abs(values[from + i]));
        }
        return max < HostBuffer.TINY ? 0 : max;
    }

    private static byte level(float value, float max) {
        return max == 0 ? 0 : (byte) ((value * (127f / max) + Exponential.ROUND) - Exponential.ROUND);
    }
}
