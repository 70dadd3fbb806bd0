package shoal.bridge.kernel.opencl;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.util.HashMap;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The JVM's handlers of the signals by which it checks for null and leaves compiled code. A driver that holds LLVM, such as PoCL,
 * replaces them with handlers that last for one signal. Two threads that then get one at the same moment end the process, without a report.
 */
final class FaultHandlers {
    /** SIGILL, SIGFPE, SIGSEGV and SIGBUS. */
    private static final int[] SIGNALS = {
        4, 8, 11, System.getProperty("os.name").startsWith("Mac") ? 10 : 7
    };

    /** More than any system's {@code struct sigaction}. */
    private static final int ACTION_BYTES = 256;

    /** Null on Windows, which has no such signals. */
    private final @Nullable MethodHandle sigaction = Linker.nativeLinker()
            .defaultLookup()
            .find("sigaction")
            .map(address -> Linker.nativeLinker()
                    .downcallHandle(address, FunctionDescriptor.of(JAVA_INT, JAVA_INT, ADDRESS, ADDRESS)))
            .orElse(null);

    private final Map<Integer, MemorySegment> actions = new HashMap<>();

    /** Notes the handlers as they are now. */
    FaultHandlers() {
        for (int signal : SIGNALS) {
            MemorySegment action = Arena.ofAuto().allocate(ACTION_BYTES, Long.BYTES);
            if (exchange(signal, MemorySegment.NULL, action)) {
                actions.put(signal, action);
            }
        }
    }

    void restore() {
        actions.forEach((signal, action) -> exchange(signal, action, MemorySegment.NULL));
    }

    /** Returns whether the system has done it. Either action may be NULL. */
    boolean exchange(int signal, MemorySegment next, MemorySegment before) {
        try {
            return sigaction != null && (int) sigaction.invokeExact(signal, next, before) == 0;
        } catch (Throwable failure) {
            throw new IllegalStateException("sigaction could not be called", failure);
        }
    }
}
