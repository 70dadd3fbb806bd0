package shoal.bridge.kernel;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;

import java.util.Random;
import org.junit.jupiter.api.Test;
import shoal.bridge.kernel.group.Packing;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.host.HostOperations;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.bridge.kernel.vector.VectorOperations;
import shoal.codec.gguf.GgmlType;

class PackingTest {
    private static final int BLOCKS = 600;

    /** Each block's greatest value lies at, or a few bits beside, a magnitude at which the scale or the highest level changes. */
    private static float[] nearBoundaries() {
        var random = new Random(1);
        float[] edges = {127f, 126.5f, 64f, 63.5f, 100.5f, 1e-30f, 0f, 0x1p98f};
        float[] values = new float[BLOCKS * Packing.BLOCK];
        for (int block = 0; block < BLOCKS; block++) {
            float edge = edges[block % edges.length];
            edge = edge > 1 && edge < 128 ? Math.scalb(edge, random.nextInt(-30, 30)) : edge;
            float greatest = edge == 0 ? 0 : Float.intBitsToFloat(Float.floatToIntBits(edge) + random.nextInt(-3, 4));
            for (int i = 0; i < Packing.BLOCK; i++) {
                float part =
                        i == block % Packing.BLOCK ? 1 : i % 4 == 0 ? random.nextFloat(0.98f, 1) : random.nextFloat();
                values[block * Packing.BLOCK + i] = (random.nextBoolean() ? part : -part) * greatest;
            }
        }
        return values;
    }

    private static HostBuffer rounded(float[] values, GgmlType weights) {
        var buffer = HostBuffer.of(values.length, values);
        buffer.scaleFor(weights);
        buffer.quantise(1, new ComputePool(1), 1);
        return buffer;
    }

    @Test
    void unpackedValuesRoundAsTheOriginalsDo() {
        float[] values = nearBoundaries();
        for (GgmlType weights : new GgmlType[] {GgmlType.Q8_0, GgmlType.Q4_K}) {
            for (HostOperations sender : new HostOperations[] {new ScalarOperations(), new VectorOperations()}) {
                for (HostOperations receiver : new HostOperations[] {new ScalarOperations(), new VectorOperations()}) {
                    byte[] packed = new byte[BLOCKS * Packing.BLOCK_BYTES];
                    float[] back = new float[values.length];
                    sender.pack(values, 0, BLOCKS, ActivationScale.of(weights), packed, 0);
                    receiver.unpack(packed, 0, BLOCKS, ActivationScale.of(weights), back, 0);
                    assertArrayEquals(
                            rounded(values, weights).scales(),
                            rounded(back, weights).scales());
                    assertArrayEquals(
                            rounded(values, weights).levels8(),
                            rounded(back, weights).levels8());
                }
            }
        }
    }
}
