package shoal.engine.gpu;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BundledRuntimeTest {
    @ParameterizedTest
    @CsvSource({"29, true", "39, true", "40, false", "44, false"})
    void aJdkWithAnOldCppLibraryIsNamed(int minor, boolean isOld, @TempDir Path jdk) throws IOException {
        assertEquals(Optional.empty(), BundledRuntime.fault(jdk));
        ByteBuffer bytes = ByteBuffer.allocate(1_001).order(ByteOrder.LITTLE_ENDIAN);
        bytes.position(600).putInt(0xFEEF04BD).putInt(1 << 16).putInt(14 << 16 | minor);
        Path file = Files.write(Files.createDirectory(jdk.resolve("bin")).resolve("msvcp140.dll"), bytes.array());
        assertEquals(
                isOld,
                BundledRuntime.fault(jdk)
                        .orElse("")
                        .startsWith(file + " is version 14." + minor + ", and ggml needs 14.40"));
    }
}
