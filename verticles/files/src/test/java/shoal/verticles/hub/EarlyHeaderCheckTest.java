package shoal.verticles.hub;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class EarlyHeaderCheckTest {
    @ParameterizedTest
    @CsvSource({"llama, 0,", "novel, 0, architecture novel", "llama, 24, tensor type I8"})
    void warnsOnceFromTheBeginningOfALargeFile(
            String architecture, int type, @Nullable String cause, @TempDir Path directory) throws IOException {
        ByteBuffer start =
                ByteBuffer.allocate((int) EarlyHeaderCheck.FIRST_LOOK_BYTES).order(ByteOrder.LITTLE_ENDIAN);
        start.put("GGUF".getBytes(StandardCharsets.US_ASCII))
                .putInt(3)
                .putLong(1)
                .putLong(1);
        text(start, "general.architecture").putInt(8);
        text(start, architecture);
        text(start, "output.weight").putInt(1).putLong(1 << 30).putInt(type).putLong(0);
        var warnings = new ArrayList<String>();
        var watch = new EarlyHeaderCheck(
                "m.gguf",
                Files.write(directory.resolve("part"), start.array()),
                warnings::add,
                EarlyHeaderCheck::requireRunnable);
        watch.arrived(start.capacity());
        watch.arrived(start.capacity());
        assertEquals(
                cause == null
                        ? List.of()
                        : List.of("Shoal cannot run m.gguf: " + cause
                                + " is not supported. The download goes on; Ctrl-C ends it."),
                warnings);
    }

    private static ByteBuffer text(ByteBuffer into, String text) {
        return into.putLong(text.length()).put(text.getBytes(StandardCharsets.US_ASCII));
    }
}
