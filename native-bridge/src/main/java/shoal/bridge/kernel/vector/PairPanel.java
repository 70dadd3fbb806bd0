package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.ADDRESS;
import static shoal.bridge.kernel.vector.Lanes.FLOAT;
import static shoal.bridge.kernel.vector.Lanes.FLOATS;
import static shoal.bridge.kernel.vector.Lanes.INT;
import static shoal.bridge.kernel.vector.Lanes.INTS;
import static shoal.bridge.kernel.vector.Lanes.MEMORY;
import static shoal.bridge.kernel.vector.Lanes.ORDER;
import static shoal.bridge.kernel.vector.Lanes.PAIRS;
import static shoal.bridge.kernel.vector.Lanes.WIDTH;

import jdk.incubator.vector.FloatVector;
import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.ShortVector;
import jdk.incubator.vector.VectorMask;
import jdk.incubator.vector.VectorOperators;
import jdk.incubator.vector.VectorShuffle;

/**
 * Levels in 16 bits, those of two neighbouring columns in one lane of 32: twice as many products per operation as in
 * F32. For levels of few bits, of which 8 or 16 products fit in 16 bits. The loops call no helper between vector
 * operations: see {@link RowLoop}.
 */
final class PairPanel extends Panel {
    private static final VectorShuffle<Integer> BY_8 = swap(8);
    private static final VectorShuffle<Integer> BY_4 = swap(4);
    private static final VectorShuffle<Integer> BY_2 = swap(2);
    private static final VectorShuffle<Integer> BY_1 = swap(1);
    private static final VectorMask<Integer> BIT_8 = VectorMask.fromLong(INTS, 0xff00);
    private static final VectorMask<Integer> BIT_4 = VectorMask.fromLong(INTS, 0xf0f0);
    private static final VectorMask<Integer> BIT_2 = VectorMask.fromLong(INTS, 0xcccc);
    private static final VectorMask<Integer> BIT_1 = VectorMask.fromLong(INTS, 0xaaaa);

    /** Up to this level, a block's 16 products fit in 16 bits. Up to twice that, half a block's 8 products do. */
    private static final int WHOLE = 16;

    /** 384 KiB with 512 bits. */
    private static final int WIDTH_COLUMNS = 6144;

    private final boolean whole;
    private final boolean withConstants;
    private final int[] square = new int[WIDTH * WIDTH];

    // Addresses of what belongs to the block whose sums are not yet added.
    private long formerSums;
    private long formerScales;
    private long formerOthers;
    private long formerFrom;
    private long formerLane;

    PairPanel(Unpacker unpacker) {
        super(unpacker, Tiles.PAIRED, WIDTH_COLUMNS, ROW_BYTES / 2);
        whole = unpacker.largestLevel() <= WHOLE;
        withConstants = unpacker.constants() == Unpacker.Constants.PER_PART;
        forgetFormer();
        if (!whole && !unpacker.scalesHalves()) {
            long halves = 2L * WIDTH_COLUMNS / BLOCK * ROW_BYTES;
            for (long at = 0; at < halves; at += Float.BYTES) {
                MEMORY.set(FLOAT, halfScales + at, 1f);
            }
        }
    }

    static boolean fits(Unpacker unpacker) {
        return unpacker.largestLevel() <= 2 * WHOLE;
    }

    private static VectorShuffle<Integer> swap(int distance) {
        return VectorShuffle.fromOp(INTS, lane -> (lane ^ distance) % WIDTH);
    }

    @Override
    int turned() {
        return 2 * WIDTH;
    }

    @Override
    void turn(int row, int column, int to) {
        for (int i = 0; i < WIDTH; i++) {
            ShortVector.fromArray(PAIRS, rows.levels, (row + i) * rows.stride + column)
                    .reinterpretAsInts()
                    .intoArray(square, i * WIDTH);
        }
        if (WIDTH > 8) {
            exchange(square, 8, BY_8, BIT_8);
        }
        if (WIDTH > 4) {
            exchange(square, 4, BY_4, BIT_4);
        }
        exchange(square, 2, BY_2, BIT_2);
        exchange(square, 1, BY_1, BIT_1);
        for (int i = 0; i < WIDTH; i++) {
            long at = levels + (long) (to / 2 + i) * ROW_BYTES + (long) row * Float.BYTES;
            IntVector.fromArray(INTS, square, i * WIDTH).intoMemorySegment(MEMORY, at & ADDRESS, ORDER);
        }
    }

    /** As {@link FloatPanel}'s. */
    private static void exchange(int[] square, int distance, VectorShuffle<Integer> swap, VectorMask<Integer> bit) {
        for (int k = 0; k < WIDTH / 2; k++) {
            int i = (k / distance * 2 * distance + k % distance) * WIDTH;
            int j = i + distance * WIDTH;
            IntVector a = IntVector.fromArray(INTS, square, i);
            IntVector b = IntVector.fromArray(INTS, square, j);
            a.blend(b.rearrange(swap), bit).intoArray(square, i);
            a.rearrange(swap).blend(b, bit).intoArray(square, j);
        }
    }

    @Override
    void multiply(int part, long others, long from, long lane) {
        long column = levels + (long) part * BLOCK / 2 * ROW_BYTES;
        long scale = scales + 2L * part * ROW_BYTES;
        long tail = others + tiles.levelBytes;
        if (!whole) {
            multiply(column, others, BLOCK / 4, sums);
            multiply(column + BLOCK / 4 * ROW_BYTES, others + BLOCK / 4 * Tiles.STEP, BLOCK / 4, sums + TILE_BYTES);
            addHalves(sums, halfScales + 2L * part * ROW_BYTES, scale, tail + Tiles.SCALES, from, lane);
            addConstants(part, tail, lane);
        } else if (MANY_REGISTERS) {
            long to = formerSums == sums ? sums + TILE_BYTES : sums;
            eightAndAdd(
                    column, others, to, formerSums, formerScales, formerOthers, formerFrom, formerLane, withConstants);
            formerSums = to;
            formerScales = scale;
            formerOthers = tail;
            formerFrom = from;
            formerLane = lane;
        } else {
            multiply(column, others, BLOCK / 2, sums);
            add(sums, scale, tail + Tiles.SCALES, from, lane);
            addConstants(part, tail, lane);
        }
    }

    @Override
    void end() {
        if (whole && MANY_REGISTERS) {
            add(formerSums, formerScales, formerOthers + Tiles.SCALES, formerFrom, formerLane);
            if (withConstants) {
                addConstants(formerScales + ROW_BYTES, formerOthers + Tiles.SUMS, formerLane);
            }
            forgetFormer();
        }
    }

    /** Makes the pending sums before a tile's first block empty. */
    private void forgetFormer() {
        formerSums = zeros;
        formerScales = zeros;
        formerOthers = zeros;
        formerFrom = zeros;
        formerLane = unread;
    }

    private static void multiply(long column, long others, int pairs, long sums) {
        four(column, others, pairs, sums);
        four(column, others + HALF_TILE * Float.BYTES, pairs, sums + HALF_TILE * ROW_BYTES);
    }

    /** Some pairs of columns of the panel times those of half a tile. */
    private static void four(long levels, long others, int pairs, long to) {
        ShortVector a0 = ShortVector.zero(PAIRS);
        ShortVector a1 = a0;
        ShortVector b0 = a0;
        ShortVector b1 = a0;
        ShortVector c0 = a0;
        ShortVector c1 = a0;
        ShortVector d0 = a0;
        ShortVector d1 = a0;
        for (int i = 0; i < pairs; i++) {
            long column = (levels + (long) i * ROW_BYTES) & ADDRESS;
            long x = (others + (long) i * Tiles.STEP) & ADDRESS;
            ShortVector w0 = ShortVector.fromMemorySegment(PAIRS, MEMORY, column, ORDER);
            ShortVector w1 = ShortVector.fromMemorySegment(PAIRS, MEMORY, column + VECTOR_BYTES, ORDER);
            ShortVector v = IntVector.broadcast(INTS, MEMORY.get(INT, x)).reinterpretAsShorts();
            a0 = w0.mul(v).add(a0);
            a1 = w1.mul(v).add(a1);
            v = IntVector.broadcast(INTS, MEMORY.get(INT, x + 4)).reinterpretAsShorts();
            b0 = w0.mul(v).add(b0);
            b1 = w1.mul(v).add(b1);
            v = IntVector.broadcast(INTS, MEMORY.get(INT, x + 8)).reinterpretAsShorts();
            c0 = w0.mul(v).add(c0);
            c1 = w1.mul(v).add(c1);
            v = IntVector.broadcast(INTS, MEMORY.get(INT, x + 12)).reinterpretAsShorts();
            d0 = w0.mul(v).add(d0);
            d1 = w1.mul(v).add(d1);
        }
        long at = to & ADDRESS;
        a0.intoMemorySegment(MEMORY, at, ORDER);
        a1.intoMemorySegment(MEMORY, at + VECTOR_BYTES, ORDER);
        b0.intoMemorySegment(MEMORY, at + ROW_BYTES, ORDER);
        b1.intoMemorySegment(MEMORY, at + ROW_BYTES + VECTOR_BYTES, ORDER);
        c0.intoMemorySegment(MEMORY, at + 2 * ROW_BYTES, ORDER);
        c1.intoMemorySegment(MEMORY, at + 2 * ROW_BYTES + VECTOR_BYTES, ORDER);
        d0.intoMemorySegment(MEMORY, at + 3 * ROW_BYTES, ORDER);
        d1.intoMemorySegment(MEMORY, at + 3 * ROW_BYTES + VECTOR_BYTES, ORDER);
    }

    /** A block of the panel times a whole tile; meanwhile the sums of the former one are added to their lanes. */
    private static void eightAndAdd(
            long levels,
            long others,
            long to,
            long formerSums,
            long formerScales,
            long formerOthers,
            long formerFrom,
            long formerLane,
            boolean constants) {
        ShortVector a0 = ShortVector.zero(PAIRS);
        ShortVector a1 = a0;
        ShortVector b0 = a0;
        ShortVector b1 = a0;
        ShortVector c0 = a0;
        ShortVector c1 = a0;
        ShortVector d0 = a0;
        ShortVector d1 = a0;
        ShortVector e0 = a0;
        ShortVector e1 = a0;
        ShortVector f0 = a0;
        ShortVector f1 = a0;
        ShortVector g0 = a0;
        ShortVector g1 = a0;
        ShortVector h0 = a0;
        ShortVector h1 = a0;
        for (int i = 0; i < BLOCK / 2; i++) {
            long column = (levels + (long) i * ROW_BYTES) & ADDRESS;
            long x = (others + (long) i * Tiles.STEP) & ADDRESS;
            ShortVector w0 = ShortVector.fromMemorySegment(PAIRS, MEMORY, column, ORDER);
            ShortVector w1 = ShortVector.fromMemorySegment(PAIRS, MEMORY, column + VECTOR_BYTES, ORDER);
            ShortVector v = IntVector.broadcast(INTS, MEMORY.get(INT, x)).reinterpretAsShorts();
            a0 = w0.mul(v).add(a0);
            a1 = w1.mul(v).add(a1);
            v = IntVector.broadcast(INTS, MEMORY.get(INT, x + 4)).reinterpretAsShorts();
            b0 = w0.mul(v).add(b0);
            b1 = w1.mul(v).add(b1);
            v = IntVector.broadcast(INTS, MEMORY.get(INT, x + 8)).reinterpretAsShorts();
            c0 = w0.mul(v).add(c0);
            c1 = w1.mul(v).add(c1);
            v = IntVector.broadcast(INTS, MEMORY.get(INT, x + 12)).reinterpretAsShorts();
            d0 = w0.mul(v).add(d0);
            d1 = w1.mul(v).add(d1);
            v = IntVector.broadcast(INTS, MEMORY.get(INT, x + 16)).reinterpretAsShorts();
            e0 = w0.mul(v).add(e0);
            e1 = w1.mul(v).add(e1);
            v = IntVector.broadcast(INTS, MEMORY.get(INT, x + 20)).reinterpretAsShorts();
            f0 = w0.mul(v).add(f0);
            f1 = w1.mul(v).add(f1);
            v = IntVector.broadcast(INTS, MEMORY.get(INT, x + 24)).reinterpretAsShorts();
            g0 = w0.mul(v).add(g0);
            g1 = w1.mul(v).add(g1);
            v = IntVector.broadcast(INTS, MEMORY.get(INT, x + 28)).reinterpretAsShorts();
            h0 = w0.mul(v).add(h0);
            h1 = w1.mul(v).add(h1);

            IntVector both =
                    IntVector.fromMemorySegment(INTS, MEMORY, (formerSums + (long) i * VECTOR_BYTES) & ADDRESS, ORDER);
            long before = (formerFrom + (long) i * VECTOR_BYTES) & ADDRESS;
            long lane = (formerLane + (long) i * VECTOR_BYTES) & ADDRESS;
            long scale = (formerScales + (long) (i & 1) * VECTOR_BYTES) & ADDRESS;
            long other = (formerOthers + (long) (i >> 1) * Float.BYTES) & ADDRESS;
            FloatVector sum = ((FloatVector) both.lanewise(VectorOperators.LSHL, 16)
                            .lanewise(VectorOperators.ASHR, 16)
                            .add(both.lanewise(VectorOperators.ASHR, 16))
                            .convert(VectorOperators.I2F, 0))
                    .fma(
                            FloatVector.fromMemorySegment(FLOATS, MEMORY, scale, ORDER)
                                    .mul(MEMORY.get(FLOAT, other + Tiles.SCALES)),
                            FloatVector.fromMemorySegment(FLOATS, MEMORY, before, ORDER));
            if (constants) {
                FloatVector.fromMemorySegment(FLOATS, MEMORY, scale + ROW_BYTES, ORDER)
                        .fma(FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, other + Tiles.SUMS)), sum)
                        .intoMemorySegment(MEMORY, lane, ORDER);
            } else {
                sum.intoMemorySegment(MEMORY, lane, ORDER);
            }
        }
        long at = to & ADDRESS;
        a0.intoMemorySegment(MEMORY, at, ORDER);
        a1.intoMemorySegment(MEMORY, at + VECTOR_BYTES, ORDER);
        b0.intoMemorySegment(MEMORY, at + ROW_BYTES, ORDER);
        b1.intoMemorySegment(MEMORY, at + ROW_BYTES + VECTOR_BYTES, ORDER);
        c0.intoMemorySegment(MEMORY, at + 2 * ROW_BYTES, ORDER);
        c1.intoMemorySegment(MEMORY, at + 2 * ROW_BYTES + VECTOR_BYTES, ORDER);
        d0.intoMemorySegment(MEMORY, at + 3 * ROW_BYTES, ORDER);
        d1.intoMemorySegment(MEMORY, at + 3 * ROW_BYTES + VECTOR_BYTES, ORDER);
        e0.intoMemorySegment(MEMORY, at + 4 * ROW_BYTES, ORDER);
        e1.intoMemorySegment(MEMORY, at + 4 * ROW_BYTES + VECTOR_BYTES, ORDER);
        f0.intoMemorySegment(MEMORY, at + 5 * ROW_BYTES, ORDER);
        f1.intoMemorySegment(MEMORY, at + 5 * ROW_BYTES + VECTOR_BYTES, ORDER);
        g0.intoMemorySegment(MEMORY, at + 6 * ROW_BYTES, ORDER);
        g1.intoMemorySegment(MEMORY, at + 6 * ROW_BYTES + VECTOR_BYTES, ORDER);
        h0.intoMemorySegment(MEMORY, at + 7 * ROW_BYTES, ORDER);
        h1.intoMemorySegment(MEMORY, at + 7 * ROW_BYTES + VECTOR_BYTES, ORDER);
    }

    private static void add(long sums, long scales, long others, long from, long lanes) {
        long scale = scales & ADDRESS;
        FloatVector scale0 = FloatVector.fromMemorySegment(FLOATS, MEMORY, scale, ORDER);
        FloatVector scale1 = FloatVector.fromMemorySegment(FLOATS, MEMORY, scale + VECTOR_BYTES, ORDER);
        for (int t = 0; t < TOKENS; t++) {
            long sum = (sums + (long) t * ROW_BYTES) & ADDRESS;
            long before = (from + (long) t * ROW_BYTES) & ADDRESS;
            long lane = (lanes + (long) t * ROW_BYTES) & ADDRESS;
            float other = MEMORY.get(FLOAT, (others + (long) t * Float.BYTES) & ADDRESS);
            IntVector both0 = IntVector.fromMemorySegment(INTS, MEMORY, sum, ORDER);
            IntVector both1 = IntVector.fromMemorySegment(INTS, MEMORY, sum + VECTOR_BYTES, ORDER);
            FloatVector sum0 = (FloatVector) both0.lanewise(VectorOperators.LSHL, 16)
                    .lanewise(VectorOperators.ASHR, 16)
                    .add(both0.lanewise(VectorOperators.ASHR, 16))
                    .convert(VectorOperators.I2F, 0);
            FloatVector sum1 = (FloatVector) both1.lanewise(VectorOperators.LSHL, 16)
                    .lanewise(VectorOperators.ASHR, 16)
                    .add(both1.lanewise(VectorOperators.ASHR, 16))
                    .convert(VectorOperators.I2F, 0);
            sum0.fma(scale0.mul(other), FloatVector.fromMemorySegment(FLOATS, MEMORY, before, ORDER))
                    .intoMemorySegment(MEMORY, lane, ORDER);
            sum1.fma(scale1.mul(other), FloatVector.fromMemorySegment(FLOATS, MEMORY, before + VECTOR_BYTES, ORDER))
                    .intoMemorySegment(MEMORY, lane + VECTOR_BYTES, ORDER);
        }
    }

    /** All values are integers below 2^24 until the last step, so the result is exact. */
    private static void addHalves(long sums, long halfScales, long scales, long others, long from, long lanes) {
        for (int vector = 0; vector < ROW_BYTES; vector += VECTOR_BYTES) {
            long half = (halfScales + vector) & ADDRESS;
            FloatVector lowScale = FloatVector.fromMemorySegment(FLOATS, MEMORY, half, ORDER);
            FloatVector highScale = FloatVector.fromMemorySegment(FLOATS, MEMORY, half + ROW_BYTES, ORDER);
            FloatVector scale = FloatVector.fromMemorySegment(FLOATS, MEMORY, (scales + vector) & ADDRESS, ORDER);
            for (int t = 0; t < TOKENS; t++) {
                long sum = (sums + vector + (long) t * ROW_BYTES) & ADDRESS;
                long before = (from + vector + (long) t * ROW_BYTES) & ADDRESS;
                long lane = (lanes + vector + (long) t * ROW_BYTES) & ADDRESS;
                float other = MEMORY.get(FLOAT, (others + (long) t * Float.BYTES) & ADDRESS);
                IntVector low = IntVector.fromMemorySegment(INTS, MEMORY, sum, ORDER);
                IntVector high = IntVector.fromMemorySegment(INTS, MEMORY, sum + TILE_BYTES, ORDER);
                FloatVector lowSum = (FloatVector) low.lanewise(VectorOperators.LSHL, 16)
                        .lanewise(VectorOperators.ASHR, 16)
                        .add(low.lanewise(VectorOperators.ASHR, 16))
                        .convert(VectorOperators.I2F, 0);
                FloatVector highSum = (FloatVector) high.lanewise(VectorOperators.LSHL, 16)
                        .lanewise(VectorOperators.ASHR, 16)
                        .add(high.lanewise(VectorOperators.ASHR, 16))
                        .convert(VectorOperators.I2F, 0);
                lowSum.mul(lowScale)
                        .add(highSum.mul(highScale))
                        .fma(scale.mul(other), FloatVector.fromMemorySegment(FLOATS, MEMORY, before, ORDER))
                        .intoMemorySegment(MEMORY, lane, ORDER);
            }
        }
    }
}
