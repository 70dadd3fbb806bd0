package shoal.engine.gpu;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.device.KernelCache;

class CrashRecordTest {
    @ParameterizedTest
    @CsvSource({
        "SIGSEGV, (0x7f): JavaThread \"shoal-ggml\" daemon, true",
        "EXCEPTION_ACCESS_VIOLATION, is native thread, true",
        "SIGBUS, is native thread, false",
        "SIGSEGV, (0x7f): JavaThread \"C2 CompilerThread0\", false"
    })
    void blamesTheDriverForItsOwnCrashesForADay(String signal, String thread, boolean blamed, @TempDir Path folder)
            throws IOException {
        Path log = folder.resolve("hs_err_pid1.log");
        Files.writeString(folder.resolve("card.1.user"), log.toString());
        var record = new CrashRecord(new KernelCache(folder), "card");
        assertNull(record.find());
        Path aborted = folder.resolve("1.aborted");
        Files.writeString(folder.resolve("card.1.user"), log + "\n" + aborted);
        Files.writeString(aborted, "after the log");
        Files.writeString(
                log,
                "#\r\n#  " + signal + " at pc=0x7f\r\nCurrent thread " + thread + "\r\n  SIGBUS: javaSignalHandler");
        assertNull(new CrashRecord(new KernelCache(folder), "other").find());
        assertEquals(blamed ? log.toString() : null, record.find());
        assertEquals(
                blamed,
                folder.resolve("card.crash")
                        .toFile()
                        .setLastModified(
                                Instant.now().minus(Duration.ofHours(25)).toEpochMilli()));
        assertNull(record.find());
    }
}
