package shoal.verticles.cli.common;

import java.util.regex.Pattern;
import shoal.core.member.InvitationCode;
import shoal.verticles.disk.MissingDisk;

/** Turns a failure into the one line that the user reads. */
public final class ErrorLine {
    private static final Pattern CONTROL = Pattern.compile("\\p{Cc}");

    private ErrorLine() {}

    public static String of(Throwable failure) {
        Throwable told = failure;
        while ((told instanceof java.util.concurrent.CompletionException
                        || told instanceof java.util.concurrent.ExecutionException
                        || told instanceof java.io.UncheckedIOException)
                && told.getCause() != null) {
            told = told.getCause();
        }
        String message = told.getMessage();
        if (MissingDisk.behind(told) instanceof String why) {
            message = why;
        } else if (told instanceof java.nio.file.NoSuchFileException) {
            message = message + " does not exist.";
        } else if (told instanceof java.nio.file.AccessDeniedException) {
            message = message + " may not be read or written by this user.";
        } else if (told instanceof java.nio.file.FileAlreadyExistsException) {
            message = message + " exists already, and is not what is needed there. Move it aside, or name another.";
        } else if (message == null || message.isBlank()) {
            message = told.getClass().getSimpleName() + " (run with --log-level debug for its origin)";
        }
        String line = message.lines().findFirst().orElse(message).strip();
        line = line.startsWith("Error: ")
                ? line.substring("Error: ".length())
                : line; // Picocli writes this prefix for groups of options.
        line = line.replace("option option ", "option "); // Picocli writes this for options that are a map.
        line = line.replaceFirst("^Unmatched arguments? (at|from) index \\d+: ", "not understood: ");
        line = printable(InvitationCode.redact(line));
        return line.endsWith(".") || line.endsWith("?") ? line : line + ".";
    }

    /** Control characters of a hostile file, such as a template's complaint, must not reach the terminal. */
    public static String printable(String text) {
        return CONTROL.matcher(text).replaceAll("?");
    }
}
