package shoal.verticles.cli.model;

import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import shoal.verticles.environment.Environment;

/** Finds the pictures and documents that a message names by their paths. */
final class NamedFiles {
    private static final String PICTURES = "png|jpe?g|jfif|webp|gif|bmp|hei[cf]|avif|tiff?|dng";

    /** People speak of such files without meaning their content, so a bare name attaches none. */
    private static final String TEXTS = "txt|md|csv|tsv|log|html?";

    /** Also of files that are not read, so that the user is told. */
    private static final Pattern ENDING = Pattern.compile("(?i)\\.(" + PICTURES + "|" + TEXTS
            + "|pdf|docx?|xlsx?|pptx?|od[tsp]|rtf|eml|mbox|msg|mht|mhtml)(?![\\w/\\\\]|\\.\\w)");

    private static final String BEFORE_PATH = " \t\"'`‘“(<[=:,";
    private static final int MAX_LENGTH = 300;
    private static final String PATH = "(\\S.{0," + MAX_LENGTH + "}?(?:" + ENDING + ")[\"'’”]?)";
    private static final Pattern LOOSE_BEFORE = Pattern.compile(PATH + "\\s+(?=[\\p{Lu}\\p{Lo}])");
    private static final Pattern LOOSE_BEHIND = Pattern.compile("(?<=[?.!])\\s+(?!.*[?.!]\\s)" + PATH + "\\s*$");

    /** Each is looked for on disk at several lengths. */
    private static final int MAX_NAMES = 100;

    private NamedFiles() {}

    /** The files that exist, each once. A path may have spaces, so the longest one counts. */
    static List<Path> in(Environment environment, String question) {
        return ENDING.matcher(question)
                .results()
                .limit(MAX_NAMES)
                .flatMap(ending -> IntStream.rangeClosed(
                        Math.max(question.lastIndexOf('\n', ending.start()) + 1, ending.start() - MAX_LENGTH),
                        ending.start())
                        .filter(start -> start == 0
                                || question.charAt(start - 1) == '\n'
                                || BEFORE_PATH.indexOf(question.charAt(start - 1)) >= 0)
                        // What follows the scheme of an address would pass for a path, on Windows for one of another
                        // host.
                        .filter(start -> !question.startsWith("//", start))
                        .mapToObj(start -> question.substring(start, ending.end()))
                        .filter(path ->
                                !ending.group(1).matches("(?i)" + TEXTS) || path.contains("/") || path.contains("\\"))
                        .map(path -> ChatImages.find(environment, path))
                        .flatMap(Optional::stream)
                        .findFirst()
                        .stream())
                .map(path -> path.toAbsolutePath().normalize())
                .distinct()
                .toList();
    }

    /**
     * The question without a path that stands before its first sentence or behind its last, as a dragged file does. Such a
     * path is no part of what is asked, and leads a small model astray.
     */
    static String withoutLoosePath(Environment environment, String question) {
        Matcher before = LOOSE_BEFORE.matcher(question);
        if (before.lookingAt() && ChatImages.find(environment, before.group(1)).isPresent()) {
            return question.substring(before.end());
        }
        Matcher behind =
                LOOSE_BEHIND.matcher(question).region(Math.max(0, question.length() - MAX_LENGTH), question.length());
        return behind.find() && ChatImages.find(environment, behind.group(1)).isPresent()
                ? question.substring(0, behind.start())
                : question;
    }

    /** The first word that can only be meant as such a file's path. */
    static Optional<String> meantIn(String question) {
        return Pattern.compile("(?<!\\S)(\\.{0,2}|~)/[^\\s/]\\S{0," + MAX_LENGTH + "}" + ENDING)
                .matcher(question)
                .results()
                .map(MatchResult::group)
                .findFirst();
    }

    static boolean isOfPicture(String path) {
        return path.matches("(?i).*\\.(" + PICTURES + ")");
    }
}
