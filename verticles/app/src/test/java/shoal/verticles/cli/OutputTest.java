package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;

/** Real processes whose standard output takes nothing more. */
@Timeout(value = 120, unit = TimeUnit.SECONDS, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
@Tag("deep")
@Tag("demos")
final class OutputTest {
    private static final String MODEL =
            System.getProperty("shoal.repository") + "/verticles/src/main/resources/models/stories-q8_0.gguf";

    /** It goes on for days, if nobody stops it: the token that ends a text is never taken. */
    private static final List<String> ENDLESS = List.of(
            "generate",
            "--model",
            MODEL,
            "--prompt",
            "Once",
            "--tokens",
            "1000000000",
            "--context-shift",
            "--logit-bias",
            "2=-inf");

    private final List<Process> processes = new ArrayList<>();

    @AfterEach
    void end() throws InterruptedException {
        for (Process process : processes) {
            process.destroyForcibly().waitFor();
        }
    }

    @Test
    @EnabledOnOs(value = OS.LINUX, disabledReason = "there is no /dev/full")
    void aFullDiskIsAFailureInOneLine() throws Exception {
        for (List<String> command : List.of(List.of("inspect", "--json", MODEL), ENDLESS)) {
            Process process = start(ProcessBuilder.Redirect.to(new File("/dev/full")), command);
            String said = errors(process);
            assertEquals(1, process.waitFor(), said);
            assertEquals(1, said.lines().count(), said);
            assertTrue(said.startsWith("shoal: standard output cannot be written: "), said);
        }
    }

    /** No command knows of the escape here: the streams themselves remove it. */
    @Test
    @DisabledOnOs(value = OS.WINDOWS, disabledReason = "a file's name cannot hold a control character")
    void aControlCharacterReachesNeitherStream(@TempDir Path directory) throws Exception {
        Path out = Files.createDirectory(directory.resolve("a\u001b[2Jb")).resolve("m.gguf");
        Process process = start(
                ProcessBuilder.Redirect.PIPE, List.of("quantize", MODEL, out.toString(), "Q4_0", "--allow-requantize"));
        String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8) + errors(process);
        assertEquals(0, process.waitFor(), said);
        assertTrue(said.contains("a\\u001b[2Jb") && !said.contains("\u001b"), said);
    }

    @Test
    void aReaderThatHasGoneEndsItQuietly() throws Exception {
        Process process = start(ProcessBuilder.Redirect.PIPE, ENDLESS);
        try (InputStream text = process.getInputStream()) {
            assertEquals(10, text.readNBytes(10).length);
        }
        assertEquals("", errors(process));
        assertEquals(1, process.waitFor());
    }

    private Process start(ProcessBuilder.Redirect output, List<String> arguments) throws IOException {
        var command = new ArrayList<String>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(Relaunch.FLAGS);
        String classes = System.getProperty("surefire.test.class.path", System.getProperty("java.class.path"));
        command.addAll(List.of("-Xmx512m", "-Dshoal.relaunched=true", "-cp", classes, Main.class.getName()));
        command.addAll(arguments);
        Process process = new ProcessBuilder(command).redirectOutput(output).start();
        processes.add(process);
        return process;
    }

    /** What it says on standard error, but for the JVM's own word on its incubator module. */
    private static String errors(Process process) throws IOException {
        String all = new String(process.getErrorStream().readAllBytes(), StandardCharsets.UTF_8);
        return String.join(
                "\n", all.lines().filter(line -> !line.startsWith("WARNING: ")).toList());
    }
}
