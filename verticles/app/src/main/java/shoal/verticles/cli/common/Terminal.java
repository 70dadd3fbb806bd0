package shoal.verticles.cli.common;

import java.io.IOException;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.Windows;
import shoal.bridge.library.WindowsConsole;

/**
 * Keeps text from steering the terminal. Names, messages and a model's words come from other machines and from files, so the
 * standard streams escape control characters in all that is printed, and Shoal's own sequences go past that by {@link #control}.
 */
public final class Terminal {
    /** Tabs and line ends are layout, and do no harm. */
    private static final Pattern CONTROL = Pattern.compile("[\\p{Cc}&&[^\\t\\n\\r]]|\\r(?!\\n)");

    /** In one line of a log, a line break or a change of the writing direction could forge another. */
    private static final Pattern CONTROL_IN_LINE =
            Pattern.compile("[\\p{Cc}\\p{Zl}\\p{Zp}\\x{202a}-\\x{202e}\\x{2066}-\\x{2069}]");

    private static final int FILE_TYPE_BITS = 0xf000;
    private static final int CHARACTER_DEVICE = 0x2000;

    private Terminal() {}

    /** Writes each control character as JSON would, so that JSON keeps its meaning. */
    public static String escape(String text) {
        return escape(CONTROL, text);
    }

    static String escapeLine(String text) {
        return escape(CONTROL_IN_LINE, text);
    }

    private static String escape(Pattern controls, String text) {
        return controls.matcher(text)
                .replaceAll(found -> Matcher.quoteReplacement(String.format(
                        Locale.ROOT, "\\u%04x", (int) found.group().charAt(0))));
    }

    /** A stream that escapes all text that is printed. Bytes pass as they are. */
    public static PrintStream escaping(OutputStream out, Charset charset) {
        return new Escaping(out, charset);
    }

    /** Prints text with Shoal's own control sequences. What others wrote must be {@link #escape escaped} already. */
    public static void control(PrintStream out, String sequences) {
        out.writeBytes(sequences.getBytes(out.charset()));
        out.flush();
    }

    /** Standard output for a model's answer or prompt, in UTF-8: exact for a file or a program, and escaped for a terminal. */
    public static PrintStream forModelText() {
        return isDevice("/dev/stdout", WindowsConsole.OUTPUT)
                ? escaping(System.out, StandardCharsets.UTF_8)
                : new PrintStream(System.out, true, StandardCharsets.UTF_8);
    }

    public static boolean isInputTyped() {
        return isDevice("/dev/stdin", WindowsConsole.INPUT);
    }

    /** Java's console is missing as soon as one of input and output is a pipe, even if the other is a terminal. */
    private static boolean isDevice(String stream, WindowsConsole onWindows) {
        return System.console() != null && System.console().isTerminal() || isOwnDevice(stream, onWindows);
    }

    /** Whether a terminal that obeys control sequences shows standard output, wherever the input comes from. */
    public static boolean showsOutput() {
        return isDevice("/dev/stdout", WindowsConsole.OUTPUT) && !"dumb".equals(System.getenv("TERM"));
    }

    /** Whether it shows standard error too. */
    public static boolean showsErrors() {
        return showsOutput() && isOwnDevice("/dev/stderr", WindowsConsole.ERROR);
    }

    private static boolean isOwnDevice(String stream, WindowsConsole onWindows) {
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

    /** In a subclass, {@code println}, {@code printf} and {@code append} all end in these methods. */
    private static final class Escaping extends PrintStream {
        Escaping(OutputStream out, Charset charset) {
            super(out, true, charset);
        }

        @Override
        public void print(@Nullable String text) {
            super.print(escape(String.valueOf(text)));
        }

        @Override
        public void print(@Nullable Object value) {
            print(String.valueOf(value));
        }

        @Override
        public void print(char character) {
            print(String.valueOf(character));
        }

        @Override
        public void print(char[] text) {
            print(String.valueOf(text));
        }
    }
}
