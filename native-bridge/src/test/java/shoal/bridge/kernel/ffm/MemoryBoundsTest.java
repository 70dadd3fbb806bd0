package shoal.bridge.kernel.ffm;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.util.List;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.library.NativeLibrary;
import shoal.codec.gguf.GgmlType;

/**
 * Products in C with all memory ending where a page begins that nobody may touch. Whoever reads or writes beyond an end ends the JVM,
 * and its hs_err file names the function.
 */
@EnabledOnOs(OS.LINUX)
class MemoryBoundsTest {
    private static final long PAGE = 65_536; // a multiple of every system's
    private static final int NO_ACCESS = 0;
    private static final int READ_AND_WRITE = 3;
    private static final int PRIVATE_AND_ANONYMOUS = 0x22;

    /** Some tokens by rows or in bands, then tiles of every size, a last one that is not full, and more than one. */
    private static final int[] TOKENS = {1, 2, 4, 5, 7, 8, 10, 12, 13, 27, 49};

    static List<InstructionSet> levels() {
        return NativeLibrary.get() instanceof NativeLibrary.Loaded library
                ? NativeOperations.levels(library)
                : List.of();
    }

    /** Memory of the system that ends before a page without access. */
    private static final class Fenced implements AutoCloseable {
        private static final MethodHandle MAP = call(
                "mmap", FunctionDescriptor.of(JAVA_LONG, ADDRESS, JAVA_LONG, JAVA_INT, JAVA_INT, JAVA_INT, JAVA_LONG));
        private static final MethodHandle PROTECT =
                call("mprotect", FunctionDescriptor.of(JAVA_INT, JAVA_LONG, JAVA_LONG, JAVA_INT));
        private static final MethodHandle UNMAP = call("munmap", FunctionDescriptor.of(JAVA_INT, JAVA_LONG, JAVA_LONG));

        private final long start;
        private final long usable;

        Fenced(long atMost) throws Throwable {
            usable = (atMost + PAGE - 1) / PAGE * PAGE;
            start = (long)
                    MAP.invokeExact(MemorySegment.NULL, usable + PAGE, READ_AND_WRITE, PRIVATE_AND_ANONYMOUS, -1, 0L);
            assertEquals(0, (int) PROTECT.invokeExact(start + usable, PAGE, NO_ACCESS));
        }

        private static MethodHandle call(String name, FunctionDescriptor type) {
            Linker linker = Linker.nativeLinker();
            return linker.downcallHandle(linker.defaultLookup().findOrThrow(name), type);
        }

        MemorySegment last(long bytes) {
            return MemorySegment.ofAddress(start + usable - bytes).reinterpret(bytes);
        }

        @Override
        public void close() throws Exception {
            try {
                assertEquals(0, (int) UNMAP.invokeExact(start, usable + PAGE));
            } catch (Throwable failure) {
                throw new IllegalStateException(failure);
            }
        }
    }

    @ParameterizedTest(allowZeroInvocations = true)
    @MethodSource("levels")
    void productsStayWithinTheirMemory(InstructionSet level) throws Throwable {
        var symbols = new KernelSymbols((NativeLibrary.Loaded) NativeLibrary.get());
        try (var weights = new Fenced(1 << 20);
                var values = new Fenced(1 << 20);
                var packed = new Fenced(1 << 20);
                var results = new Fenced(1 << 20);
                var scratch = new Fenced(1 << 20)) {
            for (GgmlType type : NativeOperations.TYPES) {
                int block = type.blockValues();
                for (int columns : new int[] {block, 3 * block, 512, 768, 1024 + block}) {
                    for (int tokens : TOKENS) {
                        MemorySegment x = values.last(4L * columns * tokens);
                        MemorySegment levels = block == 1 ? x : packed.last(symbols.packedBytes(columns, tokens));
                        Layout layout = Layout.of(level, type, columns, tokens);
                        if (block > 1) {
                            symbols.pack(
                                    level, layout, x, columns, tokens, 0, tokens, ActivationScale.of(type), levels);
                        }
                        for (int rows : new int[] {1, 15, 16, 17, 33}) {
                            symbols.multiply(
                                    level,
                                    layout,
                                    type.id(),
                                    weights.last(rows * type.sizeBytes(columns)),
                                    rows,
                                    columns,
                                    levels,
                                    tokens,
                                    results.last(4L * rows * tokens),
                                    rows,
                                    scratch.last(symbols.scratchBytes(columns)));
                        }
                    }
                }
            }
        }
    }
}
