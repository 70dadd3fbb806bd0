package shoal.bridge.library;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.foreign.ValueLayout;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;

/** Calls Windows' own libraries, where speed does not matter. */
public final class Windows {
    public static final boolean IS_HERE = System.getProperty("os.name", "").startsWith("Windows");

    private Windows() {}

    /** This process's program and arguments as they were typed. Java's launcher loses the letters that the ANSI code page lacks. */
    public static List<String> commandLine() throws IOException {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment count = arena.allocate(ValueLayout.JAVA_INT);
            MemorySegment list = pointer("shell32", "CommandLineToArgvW", pointer("kernel32", "GetCommandLineW"), count)
                    .reinterpret(Long.MAX_VALUE);
            var words = new ArrayList<String>();
            for (int i = 0; i < count.get(ValueLayout.JAVA_INT, 0); i++) {
                words.add(list.getAtIndex(ValueLayout.ADDRESS, i)
                        .reinterpret(Long.MAX_VALUE)
                        .getString(0, StandardCharsets.UTF_16LE));
            }
            pointer("kernel32", "LocalFree", list);
            return words;
        }
    }

    /** A program or library that is named without it is looked for in the current folder too. */
    public static Path systemFolder() {
        return Path.of(Objects.requireNonNullElse(System.getenv("SystemRoot"), "C:\\Windows"), "System32");
    }

    public static MemorySegment currentProcess() {
        return MemorySegment.ofAddress(-1);
    }

    /** @param arguments integers and segments */
    public static int kernel32(String function, Object... arguments) throws IOException {
        return (int) call("kernel32", function, ValueLayout.JAVA_INT, arguments);
    }

    static MemorySegment pointer(String library, String function, Object... arguments) throws IOException {
        return (MemorySegment) call(library, function, ValueLayout.ADDRESS, arguments);
    }

    private static Object call(String library, String function, ValueLayout result, Object[] arguments)
            throws IOException {
        var parameters = new ValueLayout[arguments.length];
        Arrays.setAll(parameters, i -> arguments[i] instanceof Integer ? ValueLayout.JAVA_INT : ValueLayout.ADDRESS);
        try {
            return Linker.nativeLinker()
                    .downcallHandle(
                            SymbolLookup.libraryLookup(library, Arena.global()).findOrThrow(function),
                            FunctionDescriptor.of(result, parameters))
                    .invokeWithArguments(arguments);
        } catch (Throwable failure) {
            throw new IOException(function + " cannot be called", failure);
        }
    }
}
