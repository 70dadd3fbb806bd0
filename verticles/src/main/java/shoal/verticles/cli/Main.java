package shoal.verticles.cli;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.slf4j.LoggerFactory;
import picocli.CommandLine;
import shoal.codec.base.MalformedException;
import shoal.codec.base.WebAddress;
import shoal.verticles.config.Home;
import shoal.verticles.config.ProfileException;

/** The program, once the JVM has what it needs ({@link Relaunch}). Every failure that a user can cause ends as one line and an exit code other than 0. */
public final class Main {
    /** A failure that the user can mend. */
    public static final int EXIT_FAILURE = 1;

    /** The command line itself is wrong. */
    public static final int EXIT_USAGE = 2;

    /** The property that tells which level the user has asked for. */
    static final String LEVEL_SET = "shoal.log.level.set";

    private static final Pattern CONTROL = Pattern.compile("\\p{Cc}");

    private Main() {}

    public static void main(String[] args) {
        Locale.setDefault(Locale.ROOT); // Libraries format numbers and fold case in the default locale.
        // Vert.x would make a cache folder for files of the class path, which a killed process leaves behind.
        System.setProperty("vertx.disableFileCPResolving", "true");
        if (Relaunch.isTransfer(args)) {
            CommandPeer.beginBeforehand();
        }
        Output output = Output.install();
        System.exit(output.end(run(args)));
    }

    static int run(String[] args) {
        CommandLine line = ShoalCommand.line(args);
        line.setCaseInsensitiveEnumValuesAllowed(true);
        line.setExpandAtFiles(false); // a prompt may begin with @, and --json-schema reads @FILE itself
        line.registerConverter(Path.class, Main::path);
        registerNumber(line, int.class, Integer.class, Integer::valueOf, "whole number");
        registerNumber(line, long.class, Long.class, Long::valueOf, "whole number");
        registerNumber(line, float.class, Float.class, Float::valueOf, "number");
        line.setParameterExceptionHandler((failure, _) -> {
            System.err.println("shoal: " + WebAddress.redact(oneLine(failure)) + " Try: shoal "
                    + (failure.getCommandLine().getCommandName().equals("shoal")
                            ? ""
                            : failure.getCommandLine().getCommandName() + " ")
                    + "--help");
            return EXIT_USAGE;
        });
        line.setExecutionExceptionHandler((failure, _, _) -> {
            if (failure instanceof Output.Lost) {
                return EXIT_FAILURE;
            }
            System.err.println("shoal: " + oneLine(failure));
            if (isBug(failure)) {
                LoggerFactory.getLogger(Main.class).debug("the failure's origin", failure);
            }
            return failure instanceof ProfileException ? EXIT_USAGE : EXIT_FAILURE;
        });
        return line.execute(args);
    }

    /** Sets the level of Shoal's own log; libraries speak from debug on. */
    static void logLevel(String level) {
        ((Logger) LoggerFactory.getLogger("shoal")).setLevel(Level.toLevel(level));
        boolean deep = List.of("debug", "trace").contains(level);
        ((Logger) LoggerFactory.getLogger(org.slf4j.Logger.ROOT_LOGGER_NAME)).setLevel(deep ? Level.WARN : Level.ERROR);
    }

    /** Keeps one part of Shoal to warnings, unless the user has asked for a level. */
    static void onlyWarnings(String logger) {
        if (System.getProperty(LEVEL_SET) == null) {
            ((Logger) LoggerFactory.getLogger(logger)).setLevel(Level.WARN);
        }
    }

    private static Path path(String typed) {
        try {
            return Home.path(typed);
        } catch (ProfileException noHome) {
            throw new CommandLine.TypeConversionException(noHome.getMessage());
        }
    }

    private static <N> void registerNumber(
            CommandLine line, Class<N> primitive, Class<N> boxed, Function<String, N> parse, String kind) {
        CommandLine.ITypeConverter<N> converter = text -> {
            try {
                return parse.apply(text);
            } catch (NumberFormatException notANumber) {
                throw new CommandLine.TypeConversionException("'" + text + "' is no " + kind + ".");
            }
        };
        line.registerConverter(primitive, converter);
        line.registerConverter(boxed, converter);
    }

    private static boolean isBug(Throwable failure) {
        return !(failure instanceof ProfileException || failure instanceof MalformedException);
    }

    static String oneLine(Throwable failure) {
        Throwable told = failure;
        while ((told instanceof java.util.concurrent.CompletionException
                        || told instanceof java.util.concurrent.ExecutionException
                        || told instanceof java.io.UncheckedIOException)
                && told.getCause() != null) {
            told = told.getCause();
        }
        String message = told.getMessage();
        if (told instanceof java.nio.file.NoSuchFileException) {
            message = message + " does not exist.";
        } else if (told instanceof java.nio.file.AccessDeniedException) {
            message = message + " may not be read or written by this user.";
        } else if (told instanceof java.nio.file.FileAlreadyExistsException) {
            message = message + " exists already, and is not what is needed there. Move it aside, or name another.";
        } else if (message == null || message.isBlank()) {
            message = told.getClass().getSimpleName() + " (run with --log-level debug for its origin)";
        }
        String line = message.lines().findFirst().orElse(message).strip();
        line = line.startsWith("Error: ") ? line.substring("Error: ".length()) : line; // picocli's, of groups
        line = line.replace("option option ", "option "); // picocli's, of options that are a map
        line = line.replaceFirst("^Unmatched arguments? (at|from) index \\d+: ", "not understood: ");
        line = printable(line);
        return line.endsWith(".") || line.endsWith("?") ? line : line + ".";
    }

    /** Control characters of a hostile file, such as a template's complaint, must not reach the terminal. */
    static String printable(String text) {
        return CONTROL.matcher(text).replaceAll("?");
    }
}
