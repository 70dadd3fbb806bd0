package shoal.engine.prefix;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Int8Page;
import shoal.codec.base.MalformedException;

/** Converts pages between cache types, in the layouts that {@link HostSequence} describes. */
final class KvCacheTypeConversion {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;
    private static final int BLOCK = CacheType.BLOCK;
    private static final ValueLayout.OfFloat FLOAT =
            ValueLayout.JAVA_FLOAT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);
    private static final ValueLayout.OfShort HALF = ValueLayout.JAVA_SHORT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    private KvCacheTypeConversion() {}

    /** Fills the target with as many blocks of a part as the source has. @throws MalformedException if a value overflows */
    static void convert(CachePart part, CacheType from, MemorySegment source, CacheType to, MemorySegment target) {
        boolean sameRows = part.kind() == CachePart.Kind.ROWS && part.rowBytes(from) == part.rowBytes(to);
        if (from == to || sameRows || part.kind() == CachePart.Kind.STATE) {
            target.copyFrom(source);
            return;
        }
        long pages = source.byteSize() / part.blockBytes(from);
        if (part.kind() == CachePart.Kind.ROWS) {
            var values = new float[Math.ceilDiv(PAGE, part.ratio()) * part.size()];
            for (long page = 0; page < pages; page++) {
                readPlain(source.asSlice(page * part.blockBytes(from)), from, values);
                writePlain(values, to, target.asSlice(page * part.blockBytes(to)));
            }
            return;
        }
        var values = new float[PAGE * part.size()];
        for (long head = 0; head < pages * 2 * part.heads(); head++) {
            boolean keys = head / part.heads() % 2 == 0;
            MemorySegment in = source.asSlice(head * PAGE * from.headBytes(part.size()));
            MemorySegment out = target.asSlice(head * PAGE * to.headBytes(part.size()));
            switch (from) {
                case F32, F16 -> readPlain(in, from, values);
                case Q8_0 -> readLevels(in, keys, values);
                case INT8 -> readInt8(in, keys, values);
            }
            switch (to) {
                case F32, F16 -> writePlain(values, to, out);
                case Q8_0 -> writeLevels(values, keys, out);
                case INT8 -> writeInt8(values, keys, out);
            }
        }
    }

    private static void readInt8(MemorySegment in, boolean keys, float[] values) {
        int size = values.length / PAGE;
        for (int slot = 0; slot < PAGE; slot++) {
            if (keys) {
                float[] key = Int8Page.key(in, 0, slot, size);
                for (int c = 0; c < size; c++) {
                    values[c * PAGE + slot] = key[c];
                }
            } else {
                for (int c = 0; c < size; c++) {
                    values[slot * size + c] = Int8Page.value(in, 0, slot, size, c);
                }
            }
        }
    }

    private static void writeInt8(float[] values, boolean keys, MemorySegment out) {
        int size = values.length / PAGE;
        var key = new float[size];
        for (int slot = 0; slot < PAGE; slot++) {
            if (keys) {
                for (int c = 0; c < size; c++) {
                    key[c] = values[c * PAGE + slot];
                }
                Int8Page.storeKey(out, 0, slot, key, 0, size);
            } else {
                Int8Page.storeValue(out, 0, slot, values, slot * size, size);
            }
        }
    }

    private static void readPlain(MemorySegment in, CacheType type, float[] values) {
        for (int i = 0; i < values.length; i++) {
            values[i] = type == CacheType.F32 ? in.getAtIndex(FLOAT, i) : Float.float16ToFloat(in.getAtIndex(HALF, i));
        }
    }

    private static void writePlain(float[] values, CacheType type, MemorySegment out) {
        if (type == CacheType.F32) {
            MemorySegment.copy(values, 0, out, FLOAT, 0, values.length);
            return;
        }
        for (int i = 0; i < values.length; i++) {
            out.setAtIndex(HALF, i, narrow(values[i], type));
        }
    }

    private static short narrow(float value, CacheType type) {
        short half = Float.floatToFloat16(value);
        if ((half & 0x7c00) == 0x7c00) {
            throw new MalformedException(type.overflowMessage());
        }
        return half;
    }

    /** Keys interleave the blocks of a page's 16 positions, and values do not: so blocks come in groups of that many lanes. */
    private static void readLevels(MemorySegment in, boolean keys, float[] values) {
        int lanes = keys ? PAGE : 1;
        for (int group = 0; group < values.length / BLOCK / lanes; group++) {
            long start = (long) group * lanes * (Short.BYTES + BLOCK);
            for (int lane = 0; lane < lanes; lane++) {
                float scale = Float.float16ToFloat(in.get(HALF, start + (long) Short.BYTES * lane));
                for (int i = lane; i < BLOCK * lanes; i += lanes) {
                    values[group * BLOCK * lanes + i] =
                            scale * in.get(ValueLayout.JAVA_BYTE, start + (long) Short.BYTES * lanes + i);
                }
            }
        }
    }

    private static void writeLevels(float[] values, boolean keys, MemorySegment out) {
        int lanes = keys ? PAGE : 1;
        for (int group = 0; group < values.length / BLOCK / lanes; group++) {
            long start = (long) group * lanes * (Short.BYTES + BLOCK);
            int first = group * BLOCK * lanes;
            for (int lane = 0; lane < lanes; lane++) {
                float max = 0;
                for (int i = lane; i < BLOCK * lanes; i += lanes) {
                    max = Math.max(max, Math.abs(values[first + i]));
                }
                out.set(HALF, start + (long) Short.BYTES * lane, narrow(max / 127f, CacheType.Q8_0));
                float factor = max == 0 ? 0 : 127f / max;
                for (int i = lane; i < BLOCK * lanes; i += lanes) {
                    out.set(ValueLayout.JAVA_BYTE, start + (long) Short.BYTES * lanes + i, (byte)
                            Math.rint(values[first + i] * factor));
                }
            }
        }
    }
}
