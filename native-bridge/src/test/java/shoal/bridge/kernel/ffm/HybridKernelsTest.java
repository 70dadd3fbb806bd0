package shoal.bridge.kernel.ffm;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Random;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.scalar.ScalarOperations;
import shoal.bridge.library.NativeLibrary;

/** Recurrences, latent attention and element-wise functions in C give the bits of the plain loops, also across several calls. */
class HybridKernelsTest {
    @ParameterizedTest
    @CsvSource({"16, 2100", "20, 9", "48, 35", "128, 70", "576, 3"})
    void agreeWithThePlainLoops(int size, int tokens) {
        Assumptions.assumeTrue(NativeLibrary.get() instanceof NativeLibrary.Loaded, "this build has no native library");
        var library = (NativeLibrary.Loaded) NativeLibrary.get();
        var random = new Random(size);
        float[] values = new float[size * (3 * tokens + size)];
        for (int i = 0; i < values.length; i++) {
            values[i] = random.nextFloat(-4, 4);
        }
        var plain = new ScalarOperations();
        int expected = HybridCheck.hash(plain, values, size, tokens);
        for (InstructionSet level : NativeOperations.levels(library)) {
            assertEquals(
                    expected,
                    HybridCheck.hash(new NativeOperations(library, level, plain), values, size, tokens),
                    level.label());
        }
    }
}
