package shoal.verticles.cli.common;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.nio.charset.Charset;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.Streams;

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
    public static PrintStream forModelText(Environment environment) {
        return isDevice(environment, Streams.Kind.OUTPUT)
                ? escaping(environment.out(), StandardCharsets.UTF_8)
                : new PrintStream(environment.out(), true, StandardCharsets.UTF_8);
    }

    /** Prints on standard output, in lines that fit the terminal. */
    public static void printWrapped(Environment environment, String text) {
        environment.println(TerminalSize.now(environment).wrap(text));
    }

    /** The same on standard error. */
    public static void noteWrapped(Environment environment, String text) {
        environment.note(TerminalSize.now(environment).wrap(text));
    }

    public static boolean isInputTyped(Environment environment) {
        return isDevice(environment, Streams.Kind.INPUT);
    }

    /** Java's console is missing as soon as one of input and output is a pipe, even if the other is a terminal. */
    private static boolean isDevice(Environment environment, Streams.Kind stream) {
        return environment.isInteractive() || environment.streams().isDevice(stream);
    }

    /** Whether a terminal that obeys control sequences shows standard output, wherever the input comes from. */
    public static boolean showsOutput(Environment environment) {
        return isDevice(environment, Streams.Kind.OUTPUT)
                && !"dumb".equals(environment.variables().get(Variable.TERM.name()));
    }

    /** Whether it shows standard error too. */
    public static boolean showsErrors(Environment environment) {
        return showsOutput(environment) && environment.streams().isDevice(Streams.Kind.ERROR);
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

    /** Asks a question whose default is no. */
    public static boolean confirms(Environment environment, BufferedReader keyboard, String question)
            throws IOException {
        environment.out().print(question + " [y/N] ");
        environment.out().flush();
        return keyboard.readLine() instanceof String line
                && List.of("y", "yes").contains(line.strip().toLowerCase(Locale.ROOT));
    }

    /** The same for a command that reads nothing else. */
    public static boolean confirms(Environment environment, String question) throws IOException {
        return confirms(
                environment,
                new BufferedReader(new InputStreamReader(environment.in(), StandardCharsets.UTF_8)),
                question);
    }
}
