package shoal.verticles.environment;

import java.io.Console;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.Windows;
import shoal.bridge.library.WindowsConsole;

/** The JVM's own streams, on which libraries print too. */
final class ProcessStreams implements Streams {
    private static final int FILE_TYPE_BITS = 0xf000;
    private static final int CHARACTER_DEVICE = 0x2000;

    @Override
    public InputStream in() {
        return System.in;
    }

    @Override
    public PrintStream out() {
        return System.out;
    }

    @Override
    public PrintStream err() {
        return System.err;
    }

    @Override
    public void redirect(PrintStream out, PrintStream err) {
        System.setOut(out);
        System.setErr(err);
    }

    @Override
    public @Nullable Console console() {
        return System.console() instanceof Console console && console.isTerminal() ? console : null;
    }

    @Override
    public boolean isDevice(Kind stream) {
        return switch (stream) {
            case INPUT -> isDevice("/dev/stdin", WindowsConsole.INPUT);
            case OUTPUT -> isDevice("/dev/stdout", WindowsConsole.OUTPUT);
            case ERROR -> isDevice("/dev/stderr", WindowsConsole.ERROR);
        };
    }

    private static boolean isDevice(String stream, WindowsConsole onWindows) {
        try {
            if (Windows.IS_HERE) {
                return onWindows.isConsole();
            }
            return Files.getAttribute(Path.of(stream), "unix:mode") instanceof Integer mode
                    && (mode & FILE_TYPE_BITS) == CHARACTER_DEVICE;
        } catch (IOException | UnsupportedOperationException | IllegalArgumentException unknown) {
            return false;
        }
    }
}
