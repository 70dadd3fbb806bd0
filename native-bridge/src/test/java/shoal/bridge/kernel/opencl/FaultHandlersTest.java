package shoal.bridge.kernel.opencl;

import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("deep")
@Tag("opencl")
final class FaultHandlersTest {
    private static final int SIGILL = 4;
    private static final int NO_DEVICE = 3;

    /** A driver takes the signals only once in a process, so this needs a new one. */
    @Test
    void theJvmKeepsItsHandlersWhenDevicesAreListed() throws Exception {
        assumeFalse(System.getProperty("os.name").startsWith("Windows"), "Windows has no signals");
        int status = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "--enable-native-access=ALL-UNNAMED",
                        "-Xint", // Compiled code could raise a signal, at which the driver would give the handlers
                        // back.
                        "-cp",
                        System.getProperty("java.class.path"),
                        FaultHandlersTest.class.getName())
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start()
                .waitFor();
        assumeTrue(status != NO_DEVICE, "there is no OpenCL device; install pocl-opencl-icd");
        assertEquals(0, status);
    }

    public static void main(String[] args) {
        long before = handler();
        if (!(OpenCl.find() instanceof OpenCl.Found.Here(OpenCl calls))
                || calls.devices().isEmpty()) {
            System.exit(NO_DEVICE);
        }
        System.exit(handler() == before ? 0 : 2);
    }

    private static long handler() {
        MemorySegment action = Arena.ofAuto().allocate(JAVA_LONG, 32);
        new FaultHandlers().exchange(SIGILL, MemorySegment.NULL, action);
        return action.get(JAVA_LONG, 0);
    }
}
