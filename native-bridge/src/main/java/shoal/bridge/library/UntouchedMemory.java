package shoal.bridge.library;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.invoke.MethodHandle;
import java.util.Locale;

/** Memory that takes no pages before it is written, and large pages then. An arena's own memory is zeroed, and so taken at once. */
public final class UntouchedMemory {
    private static final MethodHandle MALLOC =
            function("malloc", FunctionDescriptor.of(ValueLayout.ADDRESS, ValueLayout.JAVA_LONG));
    private static final MethodHandle FREE = function("free", FunctionDescriptor.ofVoid(ValueLayout.ADDRESS));

    /** MADV_DONTNEED of madvise(2). */
    private static final int DONT_NEED = 4;

    private UntouchedMemory() {}

    /**
     * Begins at a multiple of {@link LargePages#BYTES}, and lasts as long as the arena.
     *
     * @throws IllegalStateException if the system refuses
     */
    public static MemorySegment allocate(long bytes, Arena arena) {
        MemorySegment raw = malloc(bytes + LargePages.BYTES);
        if (raw.address() == 0) {
            throw new IllegalStateException(
                    String.format(Locale.ROOT, "the system refuses %,d bytes of memory", bytes));
        }
        MemorySegment aligned = raw.reinterpret(bytes + LargePages.BYTES, arena, UntouchedMemory::free)
                .asSlice(Math.floorMod(-raw.address(), LargePages.BYTES), bytes);
        LargePages.ask(aligned);
        return aligned;
    }

    /** Returns whole pages to the system where it can; their contents are lost, unless they are a file's. */
    public static void discard(MemorySegment pages) {
        LargePages.advise(pages, DONT_NEED);
    }

    private static MemorySegment malloc(long bytes) {
        try {
            return (MemorySegment) MALLOC.invokeExact(bytes);
        } catch (Throwable failure) {
            throw new IllegalStateException("malloc can't be called", failure);
        }
    }

    private static void free(MemorySegment raw) {
        try {
            FREE.invokeExact(raw);
        } catch (Throwable failure) {
            throw new IllegalStateException("free can't be called", failure);
        }
    }

    private static MethodHandle function(String name, FunctionDescriptor descriptor) {
        Linker linker = Linker.nativeLinker();
        return linker.downcallHandle(linker.defaultLookup().findOrThrow(name), descriptor);
    }
}
