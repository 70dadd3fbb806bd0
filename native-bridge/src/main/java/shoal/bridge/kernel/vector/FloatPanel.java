package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.ADDRESS;
import static shoal.bridge.kernel.vector.Lanes.FLOAT;
import static shoal.bridge.kernel.vector.Lanes.FLOATS;
import static shoal.bridge.kernel.vector.Lanes.MEMORY;
import static shoal.bridge.kernel.vector.Lanes.ORDER;
import static shoal.bridge.kernel.vector.Lanes.WIDTH;

import jdk.incubator.vector.FloatVector;
import jdk.incubator.vector.VectorMask;
import jdk.incubator.vector.VectorShuffle;

/** The panel for 8-bit levels, which it keeps as F32. Products and their sums are integers below 2^24, and so exact. */
final class FloatPanel extends Panel {
    private static final VectorShuffle<Float> BY_8 = swap(8);
    private static final VectorShuffle<Float> BY_4 = swap(4);
    private static final VectorShuffle<Float> BY_2 = swap(2);
    private static final VectorShuffle<Float> BY_1 = swap(1);
    private static final VectorMask<Float> BIT_8 = VectorMask.fromLong(FLOATS, 0xff00);
    private static final VectorMask<Float> BIT_4 = VectorMask.fromLong(FLOATS, 0xf0f0);
    private static final VectorMask<Float> BIT_2 = VectorMask.fromLong(FLOATS, 0xcccc);
    private static final VectorMask<Float> BIT_1 = VectorMask.fromLong(FLOATS, 0xaaaa);

    /** 256 KiB with 512 bits. */
    private static final int WIDTH_COLUMNS = 2048;

    private final float[] square = new float[WIDTH * WIDTH];

    FloatPanel(Unpacker unpacker) {
        super(unpacker, Tiles.SINGLE, WIDTH_COLUMNS, ROW_BYTES);
    }

    private static VectorShuffle<Float> swap(int distance) {
        return VectorShuffle.fromOp(FLOATS, lane -> (lane ^ distance) % WIDTH);
    }

    @Override
    int turned() {
        return WIDTH;
    }

    @Override
    void turn(int row, int column, int to) {
        for (int i = 0; i < WIDTH; i++) {
            Lanes.floats(rows.levels, (row + i) * rows.stride + column).intoArray(square, i * WIDTH);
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
            long at = levels + (long) (to + i) * ROW_BYTES + (long) row * Float.BYTES;
            FloatVector.fromArray(FLOATS, square, i * WIDTH).intoMemorySegment(MEMORY, at & ADDRESS, ORDER);
        }
    }

    /** Exchanges the off-diagonal quarters of each square of twice the distance. */
    private static void exchange(float[] square, int distance, VectorShuffle<Float> swap, VectorMask<Float> bit) {
        for (int k = 0; k < WIDTH / 2; k++) {
            int i = (k / distance * 2 * distance + k % distance) * WIDTH;
            int j = i + distance * WIDTH;
            FloatVector a = FloatVector.fromArray(FLOATS, square, i);
            FloatVector b = FloatVector.fromArray(FLOATS, square, j);
            a.blend(b.rearrange(swap), bit).intoArray(square, i);
            a.rearrange(swap).blend(b, bit).intoArray(square, j);
        }
    }

    @Override
    void multiply(int part, long others, long from, long lane) {
        long column = levels + (long) part * BLOCK * ROW_BYTES;
        if (MANY_REGISTERS) {
            eight(column, others, sums);
        } else {
            four(column, others, sums);
            four(column, others + HALF_TILE * Float.BYTES, sums + HALF_TILE * ROW_BYTES);
        }
        long tail = others + tiles.levelBytes;
        add(sums, scales + 2L * part * ROW_BYTES, tail + Tiles.SCALES, from, lane);
        addConstants(part, tail, lane);
    }

    /** A block of the panel times half a tile. */
    private static void four(long levels, long others, long to) {
        FloatVector a0 = FloatVector.zero(FLOATS);
        FloatVector a1 = a0;
        FloatVector b0 = a0;
        FloatVector b1 = a0;
        FloatVector c0 = a0;
        FloatVector c1 = a0;
        FloatVector d0 = a0;
        FloatVector d1 = a0;
        for (int i = 0; i < BLOCK; i++) {
            long column = (levels + (long) i * ROW_BYTES) & ADDRESS;
            long x = (others + (long) i * Tiles.STEP) & ADDRESS;
            FloatVector w0 = FloatVector.fromMemorySegment(FLOATS, MEMORY, column, ORDER);
            FloatVector w1 = FloatVector.fromMemorySegment(FLOATS, MEMORY, column + VECTOR_BYTES, ORDER);
            FloatVector v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x));
            a0 = w0.fma(v, a0);
            a1 = w1.fma(v, a1);
            v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x + 4));
            b0 = w0.fma(v, b0);
            b1 = w1.fma(v, b1);
            v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x + 8));
            c0 = w0.fma(v, c0);
            c1 = w1.fma(v, c1);
            v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x + 12));
            d0 = w0.fma(v, d0);
            d1 = w1.fma(v, d1);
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

    /** The same for a whole tile: 16 sums in registers, 10 loads for 16 multiplications. */
    private static void eight(long levels, long others, long to) {
        FloatVector a0 = FloatVector.zero(FLOATS);
        FloatVector a1 = a0;
        FloatVector b0 = a0;
        FloatVector b1 = a0;
        FloatVector c0 = a0;
        FloatVector c1 = a0;
        FloatVector d0 = a0;
        FloatVector d1 = a0;
        FloatVector e0 = a0;
        FloatVector e1 = a0;
        FloatVector f0 = a0;
        FloatVector f1 = a0;
        FloatVector g0 = a0;
        FloatVector g1 = a0;
        FloatVector h0 = a0;
        FloatVector h1 = a0;
        for (int i = 0; i < BLOCK; i++) {
            long column = (levels + (long) i * ROW_BYTES) & ADDRESS;
            long x = (others + (long) i * Tiles.STEP) & ADDRESS;
            FloatVector w0 = FloatVector.fromMemorySegment(FLOATS, MEMORY, column, ORDER);
            FloatVector w1 = FloatVector.fromMemorySegment(FLOATS, MEMORY, column + VECTOR_BYTES, ORDER);
            FloatVector v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x));
            a0 = w0.fma(v, a0);
            a1 = w1.fma(v, a1);
            v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x + 4));
            b0 = w0.fma(v, b0);
            b1 = w1.fma(v, b1);
            v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x + 8));
            c0 = w0.fma(v, c0);
            c1 = w1.fma(v, c1);
            v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x + 12));
            d0 = w0.fma(v, d0);
            d1 = w1.fma(v, d1);
            v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x + 16));
            e0 = w0.fma(v, e0);
            e1 = w1.fma(v, e1);
            v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x + 20));
            f0 = w0.fma(v, f0);
            f1 = w1.fma(v, f1);
            v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x + 24));
            g0 = w0.fma(v, g0);
            g1 = w1.fma(v, g1);
            v = FloatVector.broadcast(FLOATS, MEMORY.get(FLOAT, x + 28));
            h0 = w0.fma(v, h0);
            h1 = w1.fma(v, h1);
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
            FloatVector.fromMemorySegment(FLOATS, MEMORY, sum, ORDER)
                    .fma(scale0.mul(other), FloatVector.fromMemorySegment(FLOATS, MEMORY, before, ORDER))
                    .intoMemorySegment(MEMORY, lane, ORDER);
            FloatVector.fromMemorySegment(FLOATS, MEMORY, sum + VECTOR_BYTES, ORDER)
                    .fma(scale1.mul(other), FloatVector.fromMemorySegment(FLOATS, MEMORY, before + VECTOR_BYTES, ORDER))
                    .intoMemorySegment(MEMORY, lane + VECTOR_BYTES, ORDER);
        }
    }
}
