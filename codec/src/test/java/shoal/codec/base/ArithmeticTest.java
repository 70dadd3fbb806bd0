package shoal.codec.base;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

final class ArithmeticTest {
    private static final List<LayerRange> CUT = List.of(new LayerRange(0, 1), new LayerRange(2, 3));

    private static Arithmetic pipeline(List<Integer> rounded, String... stages) {
        return Arithmetic.ofPipeline(Stream.of(stages).map(Arithmetic::parse).toList(), CUT, rounded);
    }

    /** The last two columns are what a file stores. */
    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            cpu                              | cpu                        | f16
            cpu, int8 cache                  | cpu                        | int8
            cpu, corrected, int8 cache       | cpu, corrected             | int8
            cpu, q8_0 cache                  | cpu                        | q8_0
            cpu, f32 cache, corrected        | cpu, corrected             | f32
            by batch: ggml:CUDA0, q8_0 cache | by batch: ggml:CUDA0       | q8_0
            cpu, long RoPE, q8_0 cache       | cpu, long RoPE             | q8_0
            cpu, q4_0 cache                  | cpu, q4_0 cache            | f16
            """)
    void storedTextsKeepTheirMeaning(String text, String stored, String cache) {
        Arithmetic arithmetic = Arithmetic.parse(text);
        assertEquals(text, arithmetic.text());
        assertEquals(stored, arithmetic.textBesideCache());
        assertEquals(arithmetic, Arithmetic.parse(stored, cache));
    }

    @Test
    void eachPartHasItsComponent() {
        String text = "by batch: ggml:0, short RoPE, q8_0 cache, corrected";
        assertEquals(
                new Arithmetic("", "ggml:0", true, "q8_0", Arithmetic.Corrected.YES, Arithmetic.Rope.SHORT),
                Arithmetic.parse(text));
        assertEquals("by batch: ggml:0, corrected", Arithmetic.parse(text).textInClaims());
    }

    @Test
    void noStageHasTheNameOfAnOlderFileThatMayHaveBeenMadeOtherwise() {
        Arithmetic older = Arithmetic.parse("opencl:0 (Radeon), corrected");
        Arithmetic whole = older.withDeviceShare("").withRope(Arithmetic.Rope.of(4097, 4096));
        Arithmetic split = older.withDeviceShare("0-3").withRope(Arithmetic.Rope.of(4096, 4096));
        assertEquals("opencl:0 (Radeon), whole, long RoPE, corrected", whole.textInLookups());
        assertTrue(split.textInLookups().matches("opencl:0 .Radeon., split \\w+, short RoPE, corrected"));
        assertEquals(List.of(older, older), List.of(whole.inOlderFiles(), split.inOlderFiles()));
    }

    @Test
    void aCutKeepsTheNameOfItsStoredPrefixes() {
        String stored = "cut " + Hash256.sha256("[cpu, cpu] [0-1, 2-3][1]".getBytes(StandardCharsets.UTF_8));
        Arithmetic rounded = pipeline(List.of(1), "cpu, q8_0 cache", "cpu, q8_0 cache");
        assertEquals(Arithmetic.parse(stored, "q8_0"), rounded);
        assertTrue(rounded.isCut());
    }

    @Test
    void stagesWithOtherPagesKeepNone() {
        for (String other : List.of("cpu, q8_0 cache", "cpu, int8 cache", "cpu, short RoPE")) {
            Arithmetic mixed = pipeline(List.of(), "cpu", other);
            assertFalse(mixed.hasOneKindOfPages());
            assertEquals(mixed, mixed.onAnyKernels());
            assertEquals(mixed, Arithmetic.parse(mixed.text()));
            assertNotEquals(mixed, pipeline(List.of(), other, "cpu"));
        }
    }

    @Test
    void inexactPagesAreSharedWithTheirCorrection() {
        assertEquals(
                "by batch: any",
                pipeline(List.of(), "cpu", "gpu").onAnyKernels().text());
        assertEquals(
                "by batch: any, corrected",
                pipeline(List.of(), "cpu, corrected", "gpu, corrected")
                        .onAnyKernels()
                        .text());
    }
}
