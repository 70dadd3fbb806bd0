package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.FLOATS;
import static shoal.bridge.kernel.vector.Lanes.WIDTH;

import java.lang.foreign.MemorySegment;
import jdk.incubator.vector.FloatVector;
import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.VectorOperators;
import shoal.bridge.internal.kernel.host.LevelProducts;
import shoal.bridge.kernel.SumOrder;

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
    public float dot(float[] x, float[] y, int at, int size, float[] lanes) {
        for (int lane = 0; lane < SumOrder.LANES; lane += WIDTH) {
            FloatVector sum = FloatVector.zero(FLOATS);
            for (int c = lane; c < size; c += SumOrder.LANES) {
                sum = FloatVector.fromArray(FLOATS, x, c).fma(FloatVector.fromArray(FLOATS, y, at + c), sum);
            }
            sum.intoArray(lanes, lane);
        }
        return SumOrder.tree(lanes, 0);
    }
}
