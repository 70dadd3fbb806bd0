package shoal.bridge.library;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

@DisabledOnOs(OS.WINDOWS)
class ProcessEndTest {
    static final class Program {
        public static void main(String[] args) {
            ProcessEnd.atExit("_exit", 99); // It stands for a library's destructor that fails.
            if (!args[0].equals("plain")) {
                ProcessEnd.skipDestructors();
            }
            if (args[0].equals("halt")) {
                Runtime.getRuntime().halt(143);
            }
            ProcessEnd.exit(0);
        }
    }

    @ParameterizedTest
    @CsvSource({"plain, 99", "exit, 0", "halt, 143"})
    void destructorsAreSkippedAndTheExitCodeIsKept(String end, int code) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "--enable-native-access=ALL-UNNAMED",
                        "-cp",
                        System.getProperty("java.class.path"),
                        Program.class.getName(),
                        end)
                .start();
        assertEquals(code, process.waitFor());
    }
}
