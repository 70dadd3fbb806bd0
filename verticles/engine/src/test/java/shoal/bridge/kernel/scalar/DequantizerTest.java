package shoal.bridge.kernel.scalar;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.zip.CRC32;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.SharedData;
import shoal.codec.gguf.GgmlType;
import tools.jackson.databind.JsonNode;

/** Blocks become the floats that ggml's to_float makes of them, bit for bit. */
class DequantizerTest {
    @TestFactory
    List<DynamicTest> dequantisesAsGgml() {
        List<DynamicTest> tests = new ArrayList<>();
        for (JsonNode entry : SharedData.json("testdata/quants/dequant.json").get("types")) {
            GgmlType type = GgmlType.fromId(entry.get("ggml_type_id").asInt());
            if (type != null && new ScalarOperations().types().contains(type)) {
                tests.add(dynamicTest(type.name(), () -> check(type, entry.get("blocks"))));
            }
        }
        assertEquals(22, tests.size(), "types with vectors");
        return tests;
    }

    private static void check(GgmlType type, JsonNode blocks) {
        for (JsonNode block : blocks) {
            byte[] bytes = HexFormat.of().parseHex(block.get("hex").asString());
            JsonNode expected = block.get("values");
            float[] values = new float[expected.size()];
            ScalarOperations.dequantizer(type).dequantise(MemorySegment.ofArray(bytes), 0, values.length, values, 0);
            for (int i = 0; i < values.length; i++) {
                // the parser reads -0 as the integer 0: add 0, so that zeros have no sign
                assertEquals(Float.parseFloat(expected.get(i).asString()), values[i] + 0f, type + " value " + i);
            }
        }
    }

    /** The checksums are of what ggml's dequantize_row_* (llama.cpp v0.9.0) makes of these bytes, as little-endian floats. */
    @ParameterizedTest
    @CsvSource({"Q1_0, 461047345", "Q2_0, 1512915083", "NVFP4, 2775213409"})
    void soDoTheNewestTypes(GgmlType type, long checksum) {
        byte[] bytes = new byte[64 * type.blockBytes()];
        for (int i = 0; i < bytes.length; i++) {
            boolean isExponent = type != GgmlType.NVFP4 && i % type.blockBytes() == 1;
            bytes[i] = (byte) ((i * i * 7 + i * 29 + 3) % 251 & (isExponent ? 0xbf : 0xff));
        }
        float[] values = new float[64 * type.blockValues()];
        ScalarOperations.dequantizer(type).dequantise(MemorySegment.ofArray(bytes), 0, values.length, values, 0);
        ByteBuffer all = ByteBuffer.allocate(Float.BYTES * values.length).order(ByteOrder.LITTLE_ENDIAN);
        for (float value : values) {
            all.putFloat(value + 0f);
        }
        var crc = new CRC32();
        crc.update(all.array());
        assertEquals(checksum, crc.getValue());
    }

    @Test
    void eachNumberOfE4m3HasItsValue() {
        for (int bits = 0; bits < 256; bits++) {
            int exponent = bits >> 3 & 15;
            float magnitude = exponent == 0 ? Math.scalb(bits & 7, -9) : Math.scalb(8 + (bits & 7), exponent - 10);
            float[] value = new float[1];
            ScalarOperations.dequantizer(GgmlType.F8_E4M3)
                    .dequantise(MemorySegment.ofArray(new byte[] {(byte) bits}), 0, 1, value, 0);
            assertEquals(bits < 128 ? magnitude : -magnitude, value[0], "byte " + bits);
        }
    }
}
