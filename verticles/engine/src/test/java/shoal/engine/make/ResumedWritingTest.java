package shoal.engine.make;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CancellationException;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;

class ResumedWritingTest {
    private static final int MIB = 1 << 20;

    @TempDir
    private Path folder;

    private final AtomicLong computed = new AtomicLong();

    private final ModelWriter.Source source = (tensor, first, count, into) -> {
        computed.addAndGet(count);
        for (int i = 0; i < count; i++) {
            into[i] = (first + i + tensor.length()) % 251;
        }
    };

    /** The stride of so small a file is 2 MiB. */
    @ParameterizedTest
    @ValueSource(ints = {1, 3, 5, 7})
    void aFileThatWasEndedTwiceHasTheSameBytesAndLosesAStrideAtMost(int mebibytes) throws IOException {
        var writer = new ModelWriter(
                GgufWriter.write(
                                new LinkedHashMap<>(Map.of("general.architecture", new MetadataValue.Text("llama"))),
                                List.of(
                                        new TensorInfo("a.weight", List.of(96L, 9_001L), GgmlType.F32, 0),
                                        new TensorInfo("bb.weight", List.of(96L, 17_003L), GgmlType.F32, 0)))
                        .gguf(),
                FileType.F32,
                true);
        Path whole = folder.resolve("whole.gguf");
        writer.write(whole, source, 2, _ -> {});
        Path out = folder.resolve("out.gguf");
        Path partial = folder.resolve("out.part");
        for (int round = 0; round < 2; round++) {
            assertThrows(
                    CancellationException.class,
                    () -> writer.resume(out, partial, source, 2, done -> {
                        if (done >= mebibytes * MIB + 2 * MIB) {
                            throw new CancellationException();
                        }
                    }));
        }
        assertFalse(Files.exists(out));
        try (var torn = new RandomAccessFile(partial.toFile(), "rw")) { // A power cut spoils what was not forced.
            torn.seek(torn.length() - 1000);
            torn.write(new byte[1000]);
        }
        computed.set(0);
        writer.resume(out, partial, source, 2, _ -> {});
        assertEquals(-1, Files.mismatch(whole, out));
        assertTrue(computed.get() * Float.BYTES <= writer.sizeBytes() - (mebibytes - 2L) * MIB, computed::toString);
        assertFalse(Files.exists(partial));
    }
}
