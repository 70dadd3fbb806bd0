package shoal.bridge.kernel;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.foreign.Arena;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.host.HostWeights;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.codec.gguf.GgmlType;

@Tag("kernels")
class ActivationScaleTest {
    private static final long SEED = Long.getLong("shoal.seed", 20_264);
    private static final ScalarOperations SCALAR = new ScalarOperations();

    @Test
    void isTheLeastPowerOfTwoThatSuffices() {
        Random random = new Random(SEED);
        for (int i = 0; i < 100_000; i++) {
            float greatest = (1 + random.nextFloat()) * Math.scalb(1f, random.nextInt(-99, 99));
            float scale = ActivationScale.POWER_OF_TWO.top(greatest) / 127f;
            assertEquals(Math.scalb(1f, Math.getExponent(scale)), scale, "seed " + SEED);
            assertEquals(127, Math.max(127, Math.rint(greatest / scale)), "seed " + SEED);
            assertTrue(greatest / scale > 63, greatest + " / " + scale + ", seed " + SEED);
        }
        for (float none : new float[] {0x1p100f, Float.MAX_VALUE, Float.POSITIVE_INFINITY, Float.NaN}) {
            assertTrue(Float.isNaN(ActivationScale.POWER_OF_TWO.top(none)));
        }
    }

    /** Queries may have weights of another kind than values, and both read the same activations. */
    @Test
    void aBufferServesBothKindsOfWeightsInTurn() {
        Random random = new Random(SEED);
        float[] values = new float[512];
        for (int i = 0; i < values.length; i++) {
            values[i] = (float) random.nextGaussian();
        }
        try (Arena arena = Arena.ofConfined();
                ComputePool alone = new ComputePool(1)) {
            HostBuffer shared = HostBuffer.of(256, values);
            for (GgmlType type : List.of(GgmlType.Q8_0, GgmlType.Q4_K, GgmlType.Q6_K, GgmlType.Q8_0)) {
                var weights =
                        new HostWeights(type, 3, 256, KernelAgreementTest.randomBlocks(type, 3 * 256, random, arena));
                assertArrayEquals(
                        product(weights, HostBuffer.of(256, values), alone),
                        product(weights, shared, alone),
                        "" + type);
            }
        }
    }

    private static float[] product(HostWeights weights, HostBuffer x, ComputePool alone) {
        float[] out = new float[6];
        SCALAR.prepare(weights, x, 2, alone, 1);
        SCALAR.multiply(weights, 0, 3, x, 2, out, 3, 0);
        return out;
    }
}
