package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.FLOATS;
import static shoal.bridge.kernel.vector.Lanes.GROUPS;
import static shoal.bridge.kernel.vector.Lanes.WIDTH;

import java.lang.foreign.MemorySegment;
import jdk.incubator.vector.FloatVector;
import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.VectorOperators;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.LevelProducts;
import shoal.bridge.kernel.host.PowerOfTwo;

/** The inner loops of attention over an int8 cache. */
final class VectorLevelProducts implements LevelProducts {
    @Override
    public void unpack(
            MemorySegment page, long at, int rows, int columns, boolean unsigned, float[] out, int to, int stride) {
        int flipped = unsigned ? 0x8080_8080 : 0;
        for (int row = 0; row < rows; row += 4) {
            for (int c = 0; c < columns; c += WIDTH) {
                IntVector four = IntVector.fromMemorySegment(
                                Lanes.INTS, page, at + (long) row * columns + 4L * c, Lanes.ORDER)
                        .lanewise(VectorOperators.XOR, flipped);
                int place = to + row * stride + c;
                highestByte(four.lanewise(VectorOperators.LSHL, 24)).intoArray(out, place);
                highestByte(four.lanewise(VectorOperators.LSHL, 16)).intoArray(out, place + stride);
                highestByte(four.lanewise(VectorOperators.LSHL, 8)).intoArray(out, place + 2 * stride);
                highestByte(four).intoArray(out, place + 3 * stride);
            }
        }
    }

    private static FloatVector highestByte(IntVector four) {
        return (FloatVector) four.lanewise(VectorOperators.ASHR, 24).convert(VectorOperators.I2F, 0);
    }

    /** Even and odd rows have sums of their own, since each sum waits for its previous step. */
    @Override
    public void multiply(float[] x, float[] matrix, int rows, int columns, float[] out) {
        for (int c = 0; c < columns; c += 2 * WIDTH) {
            FloatVector evenLeft = FloatVector.zero(FLOATS);
            FloatVector evenRight = evenLeft;
            FloatVector oddLeft = evenLeft;
            FloatVector oddRight = evenLeft;
            for (int row = 0; row < rows; row += 2) {
                int at = row * columns + c;
                FloatVector even = FloatVector.broadcast(FLOATS, x[row]);
                FloatVector odd = FloatVector.broadcast(FLOATS, x[row + 1]);
                evenLeft = FloatVector.fromArray(FLOATS, matrix, at).fma(even, evenLeft);
                evenRight = FloatVector.fromArray(FLOATS, matrix, at + WIDTH).fma(even, evenRight);
                oddLeft = FloatVector.fromArray(FLOATS, matrix, at + columns).fma(odd, oddLeft);
                oddRight = FloatVector.fromArray(FLOATS, matrix, at + columns + WIDTH)
                        .fma(odd, oddRight);
            }
            evenLeft.add(oddLeft).intoArray(out, c);
            evenRight.add(oddRight).intoArray(out, c + WIDTH);
        }
    }

    @Override
    public void multiply(float[][] x, float[] matrix, int rows, int columns, float[][] out) {
        for (int column = 0; column < columns; column += 2 * WIDTH) {
            multiplyTile(x, matrix, rows, columns, column, out);
        }
    }

    /** Four vectors times two lanes' widths of columns: the eight sums leave AVX2 enough registers for the rest. */
    private static void multiplyTile(float[][] x, float[] matrix, int rows, int columns, int column, float[][] out) {
        float[] a = x[0];
        float[] b = x[1];
        float[] c = x[2];
        float[] d = x[3];
        FloatVector zero = FloatVector.zero(FLOATS);
        FloatVector aLeft = zero;
        FloatVector aRight = zero;
        FloatVector bLeft = zero;
        FloatVector bRight = zero;
        FloatVector cLeft = zero;
        FloatVector cRight = zero;
        FloatVector dLeft = zero;
        FloatVector dRight = zero;
        for (int row = 0, at = column; row < rows; row++, at += columns) {
            FloatVector left = FloatVector.fromArray(FLOATS, matrix, at);
            FloatVector right = FloatVector.fromArray(FLOATS, matrix, at + WIDTH);
            FloatVector factor = FloatVector.broadcast(FLOATS, a[row]);
            aLeft = left.fma(factor, aLeft);
            aRight = right.fma(factor, aRight);
            factor = FloatVector.broadcast(FLOATS, b[row]);
            bLeft = left.fma(factor, bLeft);
            bRight = right.fma(factor, bRight);
            factor = FloatVector.broadcast(FLOATS, c[row]);
            cLeft = left.fma(factor, cLeft);
            cRight = right.fma(factor, cRight);
            factor = FloatVector.broadcast(FLOATS, d[row]);
            dLeft = left.fma(factor, dLeft);
            dRight = right.fma(factor, dRight);
        }
        aLeft.intoArray(out[0], column);
        aRight.intoArray(out[0], column + WIDTH);
        bLeft.intoArray(out[1], column);
        bRight.intoArray(out[1], column + WIDTH);
        cLeft.intoArray(out[2], column);
        cRight.intoArray(out[2], column + WIDTH);
        dLeft.intoArray(out[3], column);
        dRight.intoArray(out[3], column + WIDTH);
    }

    @Override
    public void score(float[] products, int at, float scale, float[] scales, float ofAnchor, float[] multiples) {
        for (int group = 0; group < GROUPS; group++) {
            int p = at + group * WIDTH;
            FloatVector.fromArray(FLOATS, products, p)
                    .mul(scale)
                    .fma(
                            FloatVector.fromArray(FLOATS, scales, p),
                            FloatVector.fromArray(FLOATS, multiples, p).mul(ofAnchor))
                    .intoArray(products, p);
        }
    }

    @Override
    public float highest(float[] scores, int from, int to) {
        if (to - from < RUN) {
            return LevelProducts.super.highest(scores, from, to);
        }
        FloatVector highest = FloatVector.fromArray(FLOATS, scores, 0);
        for (int p = WIDTH; p < RUN; p += WIDTH) {
            highest = highest.max(FloatVector.fromArray(FLOATS, scores, p));
        }
        return highest.reduceLanes(VectorOperators.MAX);
    }

    @Override
    public void weigh(float[] scores, int from, int to, float reference, float[] scales, float[] totals) {
        if (to - from < RUN) {
            LevelProducts.super.weigh(scores, from, to, reference, scales, totals);
        } else {
            weighRun(scores, reference, scales, totals);
        }
    }

    /** It follows {@link PowerOfTwo}, which is written out here since a call that is not inlined would box its vectors. */
    private static void weighRun(float[] scores, float reference, float[] scales, float[] totals) {
        for (int p = 0; p < RUN; p += WIDTH) {
            FloatVector x = FloatVector.fromArray(FLOATS, scores, p).sub(reference);
            FloatVector power = x.blend(PowerOfTwo.LOWEST, x.lt(PowerOfTwo.LOWEST));
            FloatVector rounded = power.add(PowerOfTwo.TO_EXPONENT);
            FloatVector r = power.sub(rounded.sub(PowerOfTwo.TO_EXPONENT));
            FloatVector share = r.fma(PowerOfTwo.C3, PowerOfTwo.C2)
                    .fma(r, FloatVector.broadcast(FLOATS, PowerOfTwo.C1))
                    .fma(r, FloatVector.broadcast(FLOATS, 1f))
                    .mul(rounded.reinterpretAsInts()
                            .lanewise(VectorOperators.LSHL, 23)
                            .reinterpretAsFloats());
            int lane = p % ReductionOrder.LANES;
            FloatVector.fromArray(FLOATS, totals, lane).add(share).intoArray(totals, lane);
            share.mul(FloatVector.fromArray(FLOATS, scales, p)).intoArray(scores, p);
        }
    }

    @Override
    public void quantise(float[] weights, float inverse) {
        for (int p = 0; p < RUN; p += WIDTH) {
            IntVector level = FloatVector.fromArray(FLOATS, weights, p)
                    .fma(inverse, Exponential.ROUND)
                    .reinterpretAsInts()
                    .sub(Float.floatToRawIntBits(Exponential.ROUND));
            ((FloatVector) level.convert(VectorOperators.I2F, 0)).intoArray(weights, p);
        }
    }

    @Override
    public float dot(float[] x, float[] y, int at, int size, float[] lanes) {
        for (int lane = 0; lane < ReductionOrder.LANES; lane += WIDTH) {
            FloatVector sum = FloatVector.zero(FLOATS);
            for (int c = lane; c < size; c += ReductionOrder.LANES) {
                sum = FloatVector.fromArray(FLOATS, x, c).fma(FloatVector.fromArray(FLOATS, y, at + c), sum);
            }
            sum.intoArray(lanes, lane);
        }
        return ReductionOrder.tree(lanes, 0);
    }
}
