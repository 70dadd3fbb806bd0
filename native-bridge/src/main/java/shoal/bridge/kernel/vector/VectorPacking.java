package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.group.Packing.BLOCK;
import static shoal.bridge.kernel.group.Packing.BLOCK_BYTES;

import jdk.incubator.vector.ByteVector;
import jdk.incubator.vector.FloatVector;
import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.VectorOperators;
import jdk.incubator.vector.VectorSpecies;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.group.Packing;

/** {@link Packing} on vectors of eight lanes or more, with the same bytes and the same values. */
final class VectorPacking {
    /** Four levels would not fill the shortest vector of bytes. */
    static final boolean FITS = Lanes.WIDTH >= 8;

    private static final VectorSpecies<Byte> BYTES = Lanes.WIDTH == 16 ? ByteVector.SPECIES_128 : ByteVector.SPECIES_64;

    private VectorPacking() {}

    static void pack(float[] values, int from, int blocks, ActivationScale scale, byte[] out, int at) {
        for (int block = 0; block < blocks; block++) {
            int first = from + block * BLOCK;
            IntVector bits = IntVector.zero(Lanes.INTS);
            for (int i = 0; i < BLOCK; i += Lanes.WIDTH) {
                bits = bits.max(FloatVector.fromArray(Lanes.FLOATS, values, first + i)
                        .reinterpretAsInts()
                        .and(Integer.MAX_VALUE));
            }
            float greatest = Float.intBitsToFloat(bits.reduceLanes(VectorOperators.MAX));
            float inverse = Packing.begin(greatest, scale, out, at + block * BLOCK_BYTES);
            for (int i = 0; i < BLOCK; i += Lanes.WIDTH) {
                // The addition leaves the rounded level in the lowest bits.
                FloatVector rounded = FloatVector.fromArray(Lanes.FLOATS, values, first + i)
                        .mul(inverse)
                        .add(Exponential.ROUND);
                ((ByteVector) rounded.reinterpretAsInts().convertShape(VectorOperators.I2B, BYTES, 0))
                        .intoArray(out, at + block * BLOCK_BYTES + Float.BYTES + i);
            }
        }
    }

    static void unpack(byte[] in, int at, int blocks, ActivationScale scale, float[] values, int from) {
        for (int block = 0; block < blocks; block++) {
            int first = at + block * BLOCK_BYTES;
            float greatest = Packing.greatest(in, first);
            float top = scale.top(greatest);
            if (greatest == 0 || !Float.isFinite(top)) {
                Packing.unpack(in, first, 1, scale, values, from + block * BLOCK);
                continue;
            }
            float highest = Packing.level(greatest, 127f / top);
            float step = top / 127f;
            for (int i = 0; i < BLOCK; i += Lanes.WIDTH) {
                var levels = (FloatVector) ByteVector.fromArray(BYTES, in, first + Float.BYTES + i)
                        .convertShape(VectorOperators.B2F, Lanes.FLOATS, 0);
                levels.mul(step)
                        .blend(greatest, levels.eq(highest))
                        .blend(-greatest, levels.eq(-highest))
                        .intoArray(values, from + block * BLOCK + i);
            }
        }
    }
}
