package shoal.codec.gguf;

import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * A piece of a model file that was cut by bytes to fit an upload limit. Only its name tells it from a broken download.
 *
 * @param whole the name of the file that was cut
 * @param allParts a shell word that expands to all parts in order
 */
public record RawPart(String whole, String allParts) {
    private static final Pattern COUNTED = Pattern.compile("(?i)((.+?)[._-]part)(\\d{1,4})(of(\\d{1,4})(?:\\.gguf)?)");

    /** Leaves out {@code .part} and {@code .1}, which downloaders append, and endings such as {@code .gz}. */
    private static final Pattern SUFFIXED = Pattern.compile(
            "(?i)((.+\\.gguf)(?:[._-](?:split|part)[._-]?|[._-]?(?=a[a-z]$|\\d\\d)))([a-z]{1,2}|\\d{1,5})");

    /** Null unless the name ends like {@code .part1of2}, {@code .gguf.aa}, {@code .gguf-split-a} or {@code .gguf.001}. */
    public static @Nullable RawPart of(String fileName) {
        Matcher counted = COUNTED.matcher(fileName);
        if (counted.matches()) {
            String count = counted.group(5);
            String first = counted.group(3).startsWith("0")
                    ? "0".repeat(counted.group(3).length() - 1) + "1"
                    : "1";
            return new RawPart(
                    counted.group(2).replaceFirst("(?i)\\.gguf$", "") + ".gguf",
                    quoted(counted.group(1)) + "{" + first + ".." + count + "}" + counted.group(4));
        }
        Matcher suffixed = SUFFIXED.matcher(fileName);
        return suffixed.matches()
                ? new RawPart(
                        suffixed.group(2),
                        quoted(suffixed.group(1)) + "?".repeat(suffixed.group(3).length()))
                : null;
    }

    public String joinCommand() {
        return "cat " + allParts + " > " + quoted(whole);
    }

    private static String quoted(String word) {
        return word.matches("[\\w.+-]+") ? word : "'" + word.replace("'", "'\\''") + "'";
    }
}
