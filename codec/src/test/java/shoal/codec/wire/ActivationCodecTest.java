package shoal.codec.wire;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.lang.foreign.MemorySegment;
import java.util.HexFormat;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import shoal.codec.base.MalformedException;
import shoal.codec.base.SeedSource;

@Tag("serving-seeds")
class ActivationCodecTest {
    @ParameterizedTest
    @SeedSource(30)
    void ordinaryValuesKeepTheirPrecisionBesideOutliersAtAnyMagnitude(long seed) {
        var random = new Random(seed);
        int width = 32 * random.nextInt(1, 40);
        float[] units = new float[3];
        float[] values = new float[units.length * width];
        for (int row = 0; row < units.length; row++) {
            units[row] = Math.scalb(1f, random.nextInt(-90, 90));
            for (int i = 0; i < width; i++) {
                values[row * width + i] = units[row] * random.nextFloat(-1, 1);
            }
            for (int i = 0; i < ActivationType.outliers(width); i++) {
                values[row * width + random.nextInt(width)] = units[row] * random.nextFloat(-1e5f, 1e5f);
            }
        }
        float[] halves = decode(ActivationType.F16_SCALED, width, encode(ActivationType.F16_SCALED, width, values));
        float[] bytes =
                decode(ActivationType.Q8_0_OUTLIERS, width, encode(ActivationType.Q8_0_OUTLIERS, width, values));
        for (int i = 0; i < values.length; i++) {
            float unit = units[i / width];
            assertEquals(values[i], halves[i], Math.max(unit / 1000, Math.abs(values[i])) / 2048, "seed " + seed);
            assertEquals(values[i], bytes[i], unit / 220, "seed " + seed);
        }
    }

    @ParameterizedTest
    @EnumSource
    void zerosStayZeros(ActivationType type) {
        assertArrayEquals(new float[64], decode(type, 32, encode(type, 32, new float[64])));
    }

    @Test
    void rowsHaveTheDocumentedLayout() {
        assertEquals(
                "00008041" + "0074" + "00b8",
                HexFormat.of().formatHex(encode(ActivationType.F16_SCALED, 2, 262_144, -8)));
        float[] row = new float[32];
        System.arraycopy(new float[] {127, 256, -512, 256, 1024, -1}, 0, row, 0, 6);
        assertEquals(
                "0000803b" + "005c" + "7f00000000ff" + "00".repeat(26) + "0400000000008044" + "02000000000000c4"
                        + "0100000000008043" + "0300000000008043",
                HexFormat.of().formatHex(encode(ActivationType.Q8_0_OUTLIERS, 32, row)));
    }

    @Test
    void anOutlierOutsideTheRowIsRefused() {
        byte[] wire = encode(ActivationType.Q8_0_OUTLIERS, 32, new float[32]);
        wire[wire.length - ActivationType.OUTLIER_BYTES] = 32;
        var refused = assertThrows(MalformedException.class, () -> decode(ActivationType.Q8_0_OUTLIERS, 32, wire));
        assertEquals("an outlier's column is 32, allowed 0..31", refused.getMessage());
    }

    private static byte[] encode(ActivationType type, int width, float... values) {
        int rows = values.length / width;
        byte[] wire = new byte[rows * type.sizeBytes(width)];
        new ActivationCodec(width).encode(type, MemorySegment.ofArray(values), rows, MemorySegment.ofArray(wire));
        return wire;
    }

    private static float[] decode(ActivationType type, int width, byte[] wire) {
        int rows = wire.length / type.sizeBytes(width);
        float[] values = new float[rows * width];
        new ActivationCodec(width).decode(type, MemorySegment.ofArray(wire), rows, MemorySegment.ofArray(values));
        return values;
    }
}
