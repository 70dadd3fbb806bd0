package shoal.bridge.kernel.vector;

import static jdk.incubator.vector.VectorOperators.AND;
import static jdk.incubator.vector.VectorOperators.ASHR;
import static jdk.incubator.vector.VectorOperators.I2F;
import static jdk.incubator.vector.VectorOperators.LSHL;
import static jdk.incubator.vector.VectorOperators.OR;
import static jdk.incubator.vector.VectorOperators.ROL;
import static shoal.bridge.kernel.vector.Lanes.ADDRESS;
import static shoal.bridge.kernel.vector.Lanes.MEMORY;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.ref.Reference;
import java.nio.ByteOrder;
import java.util.Arrays;
import java.util.function.IntUnaryOperator;
import jdk.incubator.vector.FloatVector;
import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.LongVector;
import jdk.incubator.vector.ShortVector;
import jdk.incubator.vector.VectorMask;
import jdk.incubator.vector.VectorShuffle;
import jdk.incubator.vector.VectorSpecies;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.host.HostWeights;

/**
 * The decode kernel for 512-bit vectors. It takes one row after another, {@link #PIECE} blocks at a time. A subclass
 * has the loop over levels, which produces sums and scales. The rest is shared by all types with one F16 scale per
 * block. Types with blocks of 256 values have their own version, in which a block is a piece.
 *
 * <p>A piece is read in memory order, in consecutive vectors, and its lanes are sorted afterwards. One load per block
 * would touch each cache line repeatedly, mostly two lines at a time, which defeats the hardware prefetcher.
 *
 * <p>Rows are read by address, after {@link #multiply} has checked all bounds once. The offsets in a loop are known to
 * the compiler to be small, so no check remains there. Loops call no helper between vector operations: see
 * {@link RowLoop}. A loop over more blocks would need fewer instructions, but C1 gives up on it, and then C2 may never
 * see it.
 */
abstract class WideRows implements MatrixKernel {
    /** Blocks of a row that a loop takes at once. */
    static final int PIECE = 8;

    static final int VECTOR_BYTES = 64;

    /** Numbers of 16 bits in a vector. */
    static final int LANES = 32;

    /** What a loop leaves of a piece: a vector of sums and one of scales. */
    static final int FOUND_BYTES = 2 * VECTOR_BYTES;

    static final ByteOrder ORDER = ByteOrder.LITTLE_ENDIAN;
    static final VectorSpecies<Short> SHORTS = ShortVector.SPECIES_512;
    static final VectorSpecies<Integer> INTS = IntVector.SPECIES_512;
    static final VectorSpecies<Long> LONGS = LongVector.SPECIES_512;
    static final VectorSpecies<Float> FLOATS = FloatVector.SPECIES_512;

    static final VectorMask<Integer> ODD_LANES = VectorMask.fromLong(INTS, 0xaaaa);

    // The tree of ReductionOrder, for lanes in the order of block().
    private static final VectorShuffle<Float> TREE_8 = VectorShuffle.fromOp(FLOATS, lane -> lane ^ 1);
    private static final VectorShuffle<Float> TREE_4 = VectorShuffle.fromOp(FLOATS, lane -> lane ^ 2);
    private static final VectorShuffle<Float> TREE_2 = VectorShuffle.fromOp(FLOATS, lane -> lane ^ 8);
    private static final VectorShuffle<Float> TREE_1 = VectorShuffle.fromOp(FLOATS, lane -> lane ^ 4);

    private static final VectorMask<Float> ODD_ROWS = VectorMask.fromLong(FLOATS, 0xaaaa);
    private static final VectorMask<Float> HIGH_ROWS = VectorMask.fromLong(FLOATS, 0xcccc);

    /** Rows whose lanes are added at once. */
    private static final int ROWS = 8;

    /** Pieces whose results are kept at once: 2 KiB, since activations and weights need L1 too. */
    private static final int KEPT = 16;

    private static final int GROUP = ReductionOrder.LANES;

    // A scalar shift count is moved to a register for each shift, which then takes two operations. Elsewhere a scalar
    // would do, but C1 needs twice the room for it.
    static final ShortVector FOUR = ShortVector.broadcast(SHORTS, 4);
    static final ShortVector EIGHT = ShortVector.broadcast(SHORTS, 8);
    static final ShortVector LOW_BITS = ShortVector.broadcast(SHORTS, 0x0f0f);

    // Every other number of two vectors.
    private static final ShortVector EVEN = select(lane -> 2 * lane, 0, LANES);
    private static final ShortVector ODD = select(lane -> 2 * lane + 1, 0, LANES);

    // Every other two numbers: the sum of both has each block's in half as many lanes.
    static final ShortVector EVEN_PAIRS = select(lane -> lane / 2 * 4 + lane % 2, 0, LANES);
    static final ShortVector ODD_PAIRS = select(lane -> lane / 2 * 4 + 2 + lane % 2, 0, LANES);

    // The same for eight blocks with eight numbers each, and brings them to the order of block().
    static final ShortVector FIRST_FOURS = select(lane -> block(lane / 4 * 2) * 8 + lane % 4, 0, LANES);
    static final ShortVector LAST_FOURS = select(lane -> block(lane / 4 * 2) * 8 + 4 + lane % 4, 0, LANES);

    private final ThreadLocal<Scratch> scratch = ThreadLocal.withInitial(Scratch::new);
    private final int pieceBytes;
    private final int otherBytes;

    /** @param blockBytes of weights @param otherBytes of a piece of activation levels as {@link #spread} lays them out */
    WideRows(int blockBytes, int otherBytes) {
        pieceBytes = PIECE * blockBytes;
        this.otherBytes = otherBytes;
    }

    /** Which block of 16 is in a lane of 32 bits at the end. The even lanes are one piece's, the odd ones the next one's. */
    static int block(int lane) {
        return (lane & 1) * PIECE + (lane >> 1 & 1) * PIECE / 2 + (lane >> 2);
    }

    /**
     * Builds the selector that fills each 16-bit lane from two vectors.
     *
     * @param wanted which 16-bit number of a piece a lane needs
     * @param first the number with which the first vector begins
     */
    static ShortVector select(IntUnaryOperator wanted, int first, int second) {
        short[] from = new short[LANES];
        for (int lane = 0; lane < LANES; lane++) {
            int number = wanted.applyAsInt(lane);
            from[lane] = (short) (number < first + LANES ? number - first : LANES + number - second);
        }
        return ShortVector.fromArray(SHORTS, from, 0);
    }

    /**
     * Lays out two blocks of activation levels for weights that are taken in pairs of 8 bits, in two vectors: x and y -
     * 256 x, as {@link WideQ8_0} explains.
     *
     * @param levels of a piece
     * @return x + y
     */
    static ShortVector spreadPairs(short[] levels, int first, int second, long to) {
        ShortVector a = ShortVector.fromArray(SHORTS, levels, first * HostBuffer.BLOCK);
        ShortVector b = ShortVector.fromArray(SHORTS, levels, second * HostBuffer.BLOCK);
        ShortVector x = EVEN.selectFrom(a, b);
        ShortVector y = ODD.selectFrom(a, b);
        x.intoMemorySegment(MEMORY, to & ADDRESS, ORDER);
        y.sub(x.lanewise(LSHL, EIGHT)).intoMemorySegment(MEMORY, (to + VECTOR_BYTES) & ADDRESS, ORDER);
        return x.add(y);
    }

    /** Lays out a piece of activation levels as the loop wants them. */
    abstract void spread(short[] levels, long to);

    /**
     * Returns the correction for a block's sum.
     *
     * @param levelSum the sum of its activation levels
     * @param scale the activations' scale
     */
    abstract int correction(int levelSum, float scale);

    /**
     * Leaves {@link #FOUND_BYTES} for each piece, as {@link #addBlocks} wants them.
     *
     * @param rows address of the first piece; the others follow it without a gap, row after row
     * @param pieces of all rows
     * @param rowPieces of one row
     * @param others address of the activations
     * @param found address where results go
     */
    abstract void multiply(long rows, int pieces, int rowPieces, long others, long found);

    @Override
    public final void multiply(
            HostWeights w,
            int firstRow,
            int rowCount,
            HostBuffer x,
            int tokens,
            float[] out,
            int outStride,
            int outColumn) {
        long rowBytes = w.rowBytes();
        long rows = w.bytes().asSlice(firstRow * rowBytes, rowCount * rowBytes).address();
        Scratch own = scratch.get();
        own.fill(x, w.columns() / HostBuffer.BLOCK, tokens);
        for (int row = 0; row < rowCount; row += ROWS) {
            int count = Math.min(ROWS, rowCount - row);
            for (int t = 0; t < tokens; t++) {
                for (int r = 0; r < count; r += own.together) {
                    int part = Math.min(own.together, count - r);
                    multiplyRows(rows + (row + r) * rowBytes, rowBytes, part, own, own.levels(t));
                    addBlocks(part, own.groups, own.found, own.scales(t), own.lanes + (long) r * VECTOR_BYTES);
                }
                addRows(own.lanes);
                for (int r = 0; r < count; r++) {
                    out[t * outStride + outColumn + row + r] =
                            MEMORY.get(ValueLayout.JAVA_FLOAT, own.lanes + (long) r * Float.BYTES);
                }
            }
        }
        Reference.reachabilityFence(w);
        Reference.reachabilityFence(own);
    }

    private void multiplyRows(long rows, long rowBytes, int count, Scratch own, long others) {
        int whole = own.parts / PIECE;
        int rest = own.parts % PIECE;
        if (own.parts % GROUP == 0) {
            multiply(rows, count * whole, whole, others, own.found);
            return;
        }
        for (int r = 0; r < count; r++) {
            long row = rows + r * rowBytes;
            long found = own.found + (long) r * own.groups * 2 * FOUND_BYTES;
            multiply(row, whole, whole, others, found);
            if (rest > 0) {
                MemorySegment.copy(
                        MEMORY, row + (long) whole * pieceBytes, MEMORY, own.end, (long) rest * pieceBytes / PIECE);
                multiply(own.end, 1, 1, others + (long) whole * otherBytes, found + (long) whole * FOUND_BYTES);
            }
        }
    }

    /**
     * Multiplies the sums of blocks by their scales, and leaves the lanes of each row.
     *
     * @param found of all rows: here two sums of 32 bits per block, and scales in the upper halves of the same lanes
     * @param others for each 16 blocks their corrections and the scales of activations
     */
    void addBlocks(int rows, int groups, long found, long others, long lanes) {
        for (int row = 0; row < rows; row++) {
            FloatVector sums = FloatVector.zero(FLOATS);
            for (int group = 0; group < groups; group++) {
                long at = (found + (row * groups + group) * 2L * FOUND_BYTES) & ADDRESS;
                long other = (others + group * 2L * VECTOR_BYTES) & ADDRESS;
                IntVector a = IntVector.fromMemorySegment(INTS, MEMORY, at, ORDER);
                IntVector b = IntVector.fromMemorySegment(INTS, MEMORY, at + FOUND_BYTES, ORDER);
                FloatVector products = (FloatVector) a.blend(b, ODD_LANES)
                        .add(b.blend(a, ODD_LANES)
                                .reinterpretAsLongs()
                                .lanewise(ROL, 32)
                                .reinterpretAsInts())
                        .add(IntVector.fromMemorySegment(INTS, MEMORY, other, ORDER))
                        .convert(I2F, 0);
                // This converts F16 to F32. The exponent bias differs by 112, and infinity would otherwise become
                // finite.
                IntVector half = IntVector.fromMemorySegment(INTS, MEMORY, at + VECTOR_BYTES, ORDER)
                        .blend(
                                IntVector.fromMemorySegment(INTS, MEMORY, at + FOUND_BYTES + VECTOR_BYTES, ORDER),
                                ODD_LANES)
                        .lanewise(ASHR, 3)
                        .lanewise(AND, 0x8fff_e000);
                FloatVector scales = half.lanewise(
                                OR, 0x7f80_0000, half.lanewise(AND, 0x0f80_0000).eq(0x0f80_0000))
                        .reinterpretAsFloats()
                        .mul(0x1p112f)
                        .mul(FloatVector.fromMemorySegment(FLOATS, MEMORY, other + VECTOR_BYTES, ORDER));
                sums = products.fma(scales, sums);
            }
            sums.intoMemorySegment(MEMORY, (lanes + (long) row * VECTOR_BYTES) & ADDRESS, ORDER);
        }
    }

    /** Adds each row's lanes as {@link ReductionOrder#tree} does, and leaves the rows' results beside each other in place of the first lanes. */
    private static void addRows(long lanes) {
        for (int row = 0; row < ROWS; row += 4) {
            long at = (lanes + (long) row * VECTOR_BYTES) & ADDRESS;
            FloatVector a = FloatVector.fromMemorySegment(FLOATS, MEMORY, at, ORDER);
            FloatVector b = FloatVector.fromMemorySegment(FLOATS, MEMORY, at + VECTOR_BYTES, ORDER);
            FloatVector c = FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 2 * VECTOR_BYTES, ORDER);
            FloatVector d = FloatVector.fromMemorySegment(FLOATS, MEMORY, at + 3 * VECTOR_BYTES, ORDER);
            a = a.blend(b, ODD_ROWS).add(b.blend(a, ODD_ROWS).rearrange(TREE_8));
            c = c.blend(d, ODD_ROWS).add(d.blend(c, ODD_ROWS).rearrange(TREE_8));
            a = a.blend(c, HIGH_ROWS).add(c.blend(a, HIGH_ROWS).rearrange(TREE_4));
            a = a.add(a.rearrange(TREE_2));
            a.add(a.rearrange(TREE_1)).intoMemorySegment(MEMORY, (lanes + row * 4L) & ADDRESS, ORDER);
        }
    }

    /** One thread's off-heap scratch space, aligned to 64 bytes. Blocks that a row lacks are zeros. */
    private final class Scratch {
        private MemorySegment room = MemorySegment.NULL;
        private int parts;
        private int groups;

        /** Rows that are multiplied at once. */
        private int together;

        private long lanes;
        private long found;

        /** The last piece of a row that ends within it. */
        private long end;

        private long others;
        private final short[] piece = new short[PIECE * HostBuffer.BLOCK];

        /** Takes over the tokens' levels and scales. */
        void fill(HostBuffer x, int parts, int tokens) {
            this.parts = parts;
            groups = Math.ceilDiv(parts, GROUP);
            together = Math.clamp(KEPT / (2 * groups), 1, ROWS);
            long foundBytes = together * groups * 2L * FOUND_BYTES;
            long endBytes = Math.ceilDiv(pieceBytes, VECTOR_BYTES) * (long) VECTOR_BYTES;
            long laneBytes = ROWS * VECTOR_BYTES;
            long bytes = laneBytes + foundBytes + endBytes + tokens * tokenBytes();
            if (room.byteSize() < bytes) {
                room = Arena.ofAuto().allocate(bytes, VECTOR_BYTES);
            }
            room.asSlice(0, bytes).fill((byte) 0);
            lanes = room.address();
            found = lanes + laneBytes;
            end = found + foundBytes;
            others = end + endBytes;
            for (int t = 0; t < tokens; t++) {
                fill(x, t);
            }
        }

        private void fill(HostBuffer x, int token) {
            int first = token * parts;
            for (int part = 0; part < parts; part += PIECE) {
                int count = Math.min(PIECE, parts - part) * HostBuffer.BLOCK;
                System.arraycopy(x.levels16(), (first + part) * HostBuffer.BLOCK, piece, 0, count);
                Arrays.fill(piece, count, piece.length, (short) 0);
                spread(piece, levels(token) + (long) part / PIECE * otherBytes);
            }
            MemorySegment scales = room.asSlice(scales(token) - lanes);
            for (int i = 0; i < groups * GROUP; i++) {
                int part = i / GROUP * GROUP + block(i % GROUP);
                if (part < parts) {
                    long at = i / GROUP * 2L * VECTOR_BYTES + i % GROUP * 4L;
                    scales.set(
                            ValueLayout.JAVA_INT,
                            at,
                            correction(x.levelSums()[first + part], x.scales()[first + part]));
                    scales.set(ValueLayout.JAVA_FLOAT, at + VECTOR_BYTES, x.scales()[first + part]);
                }
            }
        }

        private long tokenBytes() {
            return groups * (2L * otherBytes + 2 * VECTOR_BYTES);
        }

        long levels(int token) {
            return others + token * tokenBytes();
        }

        long scales(int token) {
            return levels(token) + groups * 2L * otherBytes;
        }
    }
}
