package shoal.bridge.library;

import java.lang.foreign.Arena;
import java.nio.file.Path;

/** Leaves a file when native code calls {@code abort}, for which the JVM writes no fatal error log. */
public final class AbortLog {
    private AbortLog() {}

    /** Does nothing on Windows, or without the native library. */
    public static void writeTo(Path file) {
        if (!Windows.IS_HERE && BaseLibrary.whyAbsent().isEmpty()) {
            install(Arena.global().allocateFrom(file.toString()).address());
        }
    }

    private static native void install(long path);
}
