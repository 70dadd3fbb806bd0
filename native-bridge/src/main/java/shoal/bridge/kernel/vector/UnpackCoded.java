package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.scalar.CodedBlocks.GROUP;

import java.lang.foreign.MemorySegment;
import java.util.EnumMap;
import java.util.Map;
import java.util.Objects;
import jdk.incubator.vector.ShortVector;
import jdk.incubator.vector.VectorSpecies;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.scalar.CodedBlocks;
import shoal.codec.gguf.GgmlType;

/** Unpacks {@link CodedBlocks}, one group of eight values in a vector. */
record UnpackCoded(CodedBlocks format) implements Unpacker {
    private static final VectorSpecies<Short> EIGHT = ShortVector.SPECIES_128;
    private static final int BLOCK = 256;

    /** A class of its own, so that a process without such weights never builds the tables. */
    private static final class Tables {
        /** Eight factors, 1 or -1, for each byte of signs. */
        static final short[] SIGNS = new short[256 * GROUP];

        /** Runs of four levels between runs of four zeros: two loads and an or join any two runs. */
        static final Map<GgmlType, short[]> RUNS = new EnumMap<>(GgmlType.class);

        static {
            for (int i = 0; i < SIGNS.length; i++) {
                SIGNS[i] = (short) (1 - 2 * (i / GROUP >> i % GROUP & 1));
            }
            for (GgmlType type : CodedBlocks.TYPES) {
                byte[] levels = new CodedBlocks(type).levels();
                short[] runs = new short[2 * levels.length + 4];
                for (int i = 0; i < levels.length; i++) {
                    runs[i / 4 * GROUP + 4 + i % 4] = levels[i];
                }
                RUNS.put(type, runs);
            }
        }
    }

    @Override
    public Constants constants() {
        return Constants.NONE;
    }

    @Override
    public int largestLevel() {
        return switch (format.type()) {
            case IQ1_S -> 9;
            case IQ1_M -> 9 * 15;
            case IQ3_S -> 15;
            case IQ3_XXS -> 31;
            case IQ2_XXS -> 43;
            default -> 43 * 31;
        };
    }

    @Override
    public void unpackScales(MemorySegment w, long offset, int columns, UnpackedRows to, int part) {
        for (int i = 0; i < columns / HostBuffer.BLOCK; i++) {
            to.scales[part + i] = format.scale(w, block(offset, i >> 3), i & 7);
        }
    }

    /** The levels include the scales of halves: panels of floats have room for them. */
    @Override
    public void unpackLevels(MemorySegment w, long offset, int columns, UnpackedRows to, int at) {
        unpackEntries(w, offset, columns, to.levels, at);
        if (format.scalesHalves()) {
            for (int half = 0; half < columns / (2 * GROUP); half++) {
                scale(to.levels, at + 2 * GROUP * half, (short) halfScale(w, offset, half));
            }
        }
    }

    /** The scale of a half of a part, counted from the block at offset. */
    int halfScale(MemorySegment w, long offset, int half) {
        return format.halfScale(w, block(offset, half >> 4), half & 15);
    }

    /** Writes the signed levels, without the scales of halves. */
    void unpackEntries(MemorySegment w, long offset, int columns, short[] levels, int at) {
        short[] runs = Objects.requireNonNull(Tables.RUNS.get(format.type()));
        for (int i = 0; i < columns / BLOCK; i++) {
            long block = block(offset, i);
            for (int group = 0; group < BLOCK / GROUP; group++) {
                lookUp(runs, format.code(w, block, group), levels, at + i * BLOCK + group * GROUP);
            }
        }
    }

    private static void lookUp(short[] runs, int code, short[] levels, int at) {
        int first = GROUP * CodedBlocks.firstFour(code) + 4;
        int second = GROUP * CodedBlocks.secondFour(code);
        int signs = GROUP * CodedBlocks.signs(code);
        ShortVector.fromArray(EIGHT, runs, first)
                .or(ShortVector.fromArray(EIGHT, runs, second))
                .mul(ShortVector.fromArray(EIGHT, Tables.SIGNS, signs))
                .intoArray(levels, at);
    }

    private static void scale(short[] levels, int at, short factor) {
        ShortVector.fromArray(EIGHT, levels, at).mul(factor).intoArray(levels, at);
        ShortVector.fromArray(EIGHT, levels, at + GROUP).mul(factor).intoArray(levels, at + GROUP);
    }

    private long block(long offset, int index) {
        return offset + (long) index * format.type().blockBytes();
    }
}
