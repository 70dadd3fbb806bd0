package shoal.bridge.library;

import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.foreign.ValueLayout;

/**
 * Ends Shoal's own program, if need be without the destructors of native libraries. Those run in C's {@code exit}, which the JVM calls even
 * to halt. Exit handlers run in the reverse order of their registration, so a later one that calls {@code _exit} keeps them from running.
 */
public final class ProcessEnd {
    /** The code after SIGTERM. It stands for every end that does not pass {@link #exit}, since a handler is not told the code. */
    private static final int BY_SIGNAL = 143;

    private static volatile boolean isOwnProgram;
    private static volatile boolean skipsDestructors;

    private ProcessEnd() {}

    /** Promises that this program ends by {@link #exit} or by a signal. A program that embeds Shoal ends as it likes. */
    public static void claim() {
        isOwnProgram = true;
    }

    public static boolean isClaimed() {
        return isOwnProgram;
    }

    /** Spares the process the destructors that are registered by now. Call it only if {@link #isClaimed}, and not on Windows. */
    public static void skipDestructors() {
        skipsDestructors = true;
        endWith(BY_SIGNAL);
    }

    /** As {@link System#exit}. */
    public static void exit(int code) {
        if (skipsDestructors) {
            endWith(code);
        }
        System.exit(code);
    }

    private static void endWith(int code) {
        atExit("_exit", code);
    }

    /** Has {@code exit} call a function of the C library with this argument. */
    static void atExit(String function, long argument) {
        Linker linker = Linker.nativeLinker();
        SymbolLookup c = linker.defaultLookup();
        try {
            var _ = (int) linker.downcallHandle(
                            c.findOrThrow("__cxa_atexit"),
                            FunctionDescriptor.of(
                                    ValueLayout.JAVA_INT,
                                    ValueLayout.ADDRESS,
                                    ValueLayout.JAVA_LONG,
                                    ValueLayout.ADDRESS))
                    .invokeExact(c.findOrThrow(function), argument, MemorySegment.NULL);
        } catch (Throwable failure) {
            throw new IllegalStateException("no exit handler can be registered", failure);
        }
    }
}
