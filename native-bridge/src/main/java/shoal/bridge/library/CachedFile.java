package shoal.bridge.library;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.ValueLayout;
import java.lang.invoke.MethodHandle;
import java.nio.file.Path;

/** A file's pages in the system's cache; on Linux alone. */
public final class CachedFile implements AutoCloseable {
    /** Whether one can be made on this system. */
    public static final boolean IS_POSSIBLE = "Linux".equals(System.getProperty("os.name"));

    /** POSIX_FADV_DONTNEED of posix_fadvise(2). */
    private static final int DROP = 4;

    private static final int READ_ONLY = 0;

    /** Looked up when the first file is opened, since other systems lack them. */
    private static final class Calls {
        static final MethodHandle OPEN = c("open", ValueLayout.ADDRESS, ValueLayout.JAVA_INT);
        static final MethodHandle CLOSE = c("close", ValueLayout.JAVA_INT);
        static final MethodHandle ADVISE = c(
                "posix_fadvise",
                ValueLayout.JAVA_INT,
                ValueLayout.JAVA_LONG,
                ValueLayout.JAVA_LONG,
                ValueLayout.JAVA_INT);
    }

    private int descriptor;

    public CachedFile(Path file) {
        try (Arena arena = Arena.ofConfined()) {
            descriptor = (int) Calls.OPEN.invokeExact(arena.allocateFrom(file.toString()), READ_ONLY);
        } catch (Throwable failure) {
            throw new IllegalStateException("open can't be called", failure);
        }
    }

    private static MethodHandle c(String name, MemoryLayout... arguments) {
        Linker linker = Linker.nativeLinker();
        return linker.downcallHandle(
                linker.defaultLookup().findOrThrow(name), FunctionDescriptor.of(ValueLayout.JAVA_INT, arguments));
    }

    /** Has the system forget what it keeps of a file in memory, but for the pages that are mapped. It does nothing outside Linux. */
    public static void evict(Path file) {
        if (IS_POSSIBLE) {
            try (var open = new CachedFile(file)) {
                open.letGo(0, 0); // A size of 0 means all.
            }
        }
    }

    boolean isOpen() {
        return descriptor >= 0;
    }

    /** Drops the pages of these bytes that are on the disk already, and that nothing has mapped. */
    public void letGo(long offset, long size) {
        try {
            int _ = (int) Calls.ADVISE.invokeExact(descriptor, offset, size, DROP);
        } catch (Throwable failure) {
            throw new IllegalStateException("posix_fadvise can't be called", failure);
        }
    }

    @Override
    public void close() {
        try {
            int open = descriptor;
            descriptor = -1; // the system may give the same number to another file now
            int _ = open < 0 ? -1 : (int) Calls.CLOSE.invokeExact(open);
        } catch (Throwable failure) {
            throw new IllegalStateException("close can't be called", failure);
        }
    }
}
