package shoal.bridge.kernel.vector;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import jdk.incubator.vector.ShortVector;
import jdk.incubator.vector.VectorSpecies;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.scalar.Dequantizer;
import shoal.bridge.kernel.scalar.FewBits;

/** Unpacks {@link FewBits} by a table, eight levels in a vector, and multiplies a row with one token after that. */
final class UnpackFewBits implements Unpacker, RowLoop {
    private static final VectorSpecies<Short> EIGHT = ShortVector.SPECIES_128;

    private final int bits;
    private final int blockValues;
    private final int blockBytes;

    /** For each byte its levels and zeros up to eight, and then the same with the zeros first. */
    private final short[] table = new short[256 * 16];

    UnpackFewBits(FewBits format) {
        bits = format.bits();
        blockValues = format.type().blockValues();
        blockBytes = format.type().blockBytes();
        int perByte = Byte.SIZE / bits;
        for (int ofByte = 0; ofByte < 256; ofByte++) {
            for (int i = 0; i < perByte; i++) {
                table[16 * ofByte + i] = (short) format.level(ofByte, i);
                table[16 * ofByte + 16 - perByte + i] = (short) format.level(ofByte, i);
            }
        }
    }

    @Override
    public Constants constants() {
        return Constants.NONE;
    }

    @Override
    public int largestLevel() {
        return 2;
    }

    @Override
    public void unpackScales(MemorySegment w, long offset, int columns, UnpackedRows to, int part) {
        for (int i = 0; i < columns / HostBuffer.BLOCK; i++) {
            long block = offset + (long) i * HostBuffer.BLOCK / blockValues * blockBytes;
            to.scales[part + i] = Float.float16ToFloat(w.get(Dequantizer.SHORT, block));
        }
    }

    @Override
    public void unpackLevels(MemorySegment w, long offset, int columns, UnpackedRows to, int at) {
        for (int i = 0; i < columns / blockValues; i++) {
            long first = offset + (long) i * blockBytes + FewBits.LEVELS_AT;
            for (int group = 0; group < blockValues / 8; group++) {
                // With one bit, these are the same byte.
                int low = w.get(ValueLayout.JAVA_BYTE, first + (long) group * bits) & 255;
                int high = w.get(ValueLayout.JAVA_BYTE, first + (group + 1L) * bits - 1) & 255;
                lookUp(table, low, high, to.levels, at + i * blockValues + 8 * group);
            }
        }
    }

    private static void lookUp(short[] table, int low, int high, short[] levels, int at) {
        ShortVector.fromArray(EIGHT, table, 16 * low)
                .or(ShortVector.fromArray(EIGHT, table, 16 * high + 8))
                .intoArray(levels, at);
    }

    @Override
    public Fold fold() {
        return Fold.LATE;
    }

    @Override
    public void multiply(
            MemorySegment w, long offset, int columns, short[] others, int other, BlockSums sums, UnpackedRows row) {
        unpackLevels(w, offset, columns, row, 0);
        unpackScales(w, offset, columns, row, 0);
        RowCoded.multiplyParts(row.levels, columns / HostBuffer.BLOCK, others, other, sums.products);
    }
}
