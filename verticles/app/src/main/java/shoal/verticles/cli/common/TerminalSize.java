package shoal.verticles.cli.common;

import java.io.File;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.function.IntSupplier;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import shoal.bridge.library.Windows;
import shoal.bridge.library.WindowsConsole;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;

/** How much the terminal shows at once. */
public record TerminalSize(int rows, int columns) {
    private static final TerminalSize USUAL = new TerminalSize(24, 80);
    private static final long MEASURE_NANOS = 500_000_000;

    public static boolean isTerminal(Environment environment) {
        return environment.isInteractive()
                && !"dumb".equals(environment.variables().get(Variable.TERM.name()));
    }

    /** A file or a program takes lines of any length. */
    public static TerminalSize now(Environment environment) {
        return isTerminal(environment)
                ? measure(ProcessBuilder.Redirect.INHERIT)
                : new TerminalSize(Integer.MAX_VALUE, Integer.MAX_VALUE);
    }

    /** The columns of the process's terminal, also where the input is a pipe. Measuring starts a process, so it is done twice a second at most. */
    public static IntSupplier followColumns() {
        return new IntSupplier() {
            private long dueNanos = System.nanoTime();
            private int columns;

            @Override
            public int getAsInt() {
                if (System.nanoTime() - dueNanos >= 0) {
                    columns = measure(ProcessBuilder.Redirect.from(new File("/dev/tty"))).columns;
                    dueNanos = System.nanoTime() + MEASURE_NANOS;
                }
                return columns;
            }
        };
    }

    private static TerminalSize measure(ProcessBuilder.Redirect terminal) {
        try {
            if (Windows.IS_HERE) {
                WindowsConsole.Window window = WindowsConsole.OUTPUT.window();
                return new TerminalSize(window.rows(), window.columns());
            }
            Process stty = new ProcessBuilder("stty", "size")
                    .redirectInput(terminal)
                    .redirectError(ProcessBuilder.Redirect.DISCARD)
                    .start();
            Matcher size = Pattern.compile("([1-9]\\d{0,4}) ([1-9]\\d{0,4})\\s*")
                    .matcher(new String(stty.getInputStream().readAllBytes(), StandardCharsets.US_ASCII));
            return size.matches()
                    ? new TerminalSize(Integer.parseInt(size.group(1)), Integer.parseInt(size.group(2)))
                    : USUAL;
        } catch (IOException noStty) {
            return USUAL;
        }
    }

    /** Breaks lines at spaces, so that no address or word is cut. */
    public String wrap(String text) {
        return columns == Integer.MAX_VALUE
                ? text
                : text.lines()
                        .map(line -> line.length() <= columns
                                ? line
                                : line.replaceAll("(.{1," + columns + "}(?<=\\S)|\\S+)(?: +|$)", "$1\n")
                                        .stripTrailing())
                        .collect(Collectors.joining("\n"));
    }

    /** As {@link #wrap(String)}, with all lines of the text to the right of a head. */
    public String wrap(String head, String text) {
        if (columns == Integer.MAX_VALUE || columns < 2 * head.length()) {
            return wrap(head + text);
        }
        return head
                + new TerminalSize(rows, columns - head.length())
                        .wrap(text)
                        .replace("\n", "\n" + " ".repeat(head.length()));
    }
}
