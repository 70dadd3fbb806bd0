package shoal.bridge.kernel.group;

import java.lang.invoke.MethodHandles;
import java.lang.invoke.VarHandle;
import java.nio.ByteOrder;
import java.util.Arrays;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.Exponential;

/**
 * Activations as the 8-bit levels to which a quantised product rounds them anyway: for each 32 values their greatest magnitude in F32, and
 * then their levels. The unpacked values round to the same levels and the same scale again, so the product keeps its bits.
 */
public final class Packing {
    public static final int BLOCK = 32;
    public static final int BLOCK_BYTES = Float.BYTES + BLOCK;

    /** Kernels take a block below this magnitude for zeros. */
    private static final float TINY = 1e-30f;

    private static final VarHandle FLOAT = MethodHandles.byteArrayViewVarHandle(float[].class, ByteOrder.LITTLE_ENDIAN);

    private Packing() {}

    public static void pack(float[] values, int from, int blocks, ActivationScale scale, byte[] out, int at) {
        for (int end = from + blocks * BLOCK; from < end; from += BLOCK, at += BLOCK_BYTES) {
            int bits = 0;
            for (int i = 0; i < BLOCK; i++) {
                bits = Math.max(bits, Float.floatToRawIntBits(values[from + i]) & Integer.MAX_VALUE);
            }
            float inverse = begin(Float.intBitsToFloat(bits), scale, out, at);
            for (int i = 0; i < BLOCK; i++) {
                out[at + Float.BYTES + i] = (byte) level(values[from + i], inverse);
            }
        }
    }

    /** Writes a block's greatest magnitude, and returns the factor that turns its values into levels. */
    public static float begin(float greatest, ActivationScale scale, byte[] out, int at) {
        FLOAT.set(out, at, greatest);
        return greatest < TINY ? 0 : 127f / scale.top(greatest);
    }

    public static float greatest(byte[] in, int at) {
        float greatest = (float) FLOAT.get(in, at);
        return greatest < TINY ? 0 : greatest;
    }

    public static float level(float value, float inverse) {
        return (value * inverse + Exponential.ROUND) - Exponential.ROUND;
    }

    /** The values of the highest level become the greatest magnitude itself, since that decides the scale. */
    public static void unpack(byte[] in, int at, int blocks, ActivationScale scale, float[] values, int from) {
        for (int end = from + blocks * BLOCK; from < end; from += BLOCK, at += BLOCK_BYTES) {
            float greatest = greatest(in, at);
            float top = scale.top(greatest);
            if (greatest == 0 || !Float.isFinite(top)) {
                Arrays.fill(values, from, from + BLOCK, greatest == 0 ? 0 : Float.NaN);
                continue;
            }
            int highest = (int) level(greatest, 127f / top);
            float step = top / 127f;
            for (int i = 0; i < BLOCK; i++) {
                int level = in[at + Float.BYTES + i];
                values[from + i] = level == highest ? greatest : level == -highest ? -greatest : level * step;
            }
        }
    }
}
