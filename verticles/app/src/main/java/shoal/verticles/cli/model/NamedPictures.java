package shoal.verticles.cli.model;

import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.IntStream;

/** Finds the pictures that a message names by their paths. */
final class NamedPictures {
    private static final Pattern ENDING = Pattern.compile("(?i)\\.(png|jpe?g|webp|gif|bmp)(?![\\w/\\\\]|\\.\\w)");
    private static final String BEFORE_PATH = " \t\"'`‘“(<[=:,";
    private static final int MAX_LENGTH = 300;

    /** Each is looked for on disk at several lengths. */
    private static final int MAX_NAMES = 100;

    private NamedPictures() {}

    /** The files that exist, each once. A path may have spaces, so the longest one counts. */
    static List<Path> in(String question) {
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
                        .mapToObj(start -> ChatImages.find(question.substring(start, ending.end())))
                        .flatMap(Optional::stream)
                        .findFirst()
                        .stream())
                .map(path -> path.toAbsolutePath().normalize())
                .distinct()
                .toList();
    }

    /** The first word that can only be meant as a picture's path. */
    static Optional<String> meantIn(String question) {
        return Pattern.compile("(?<!\\S)(\\.{0,2}|~)/[^\\s/]\\S{0," + MAX_LENGTH + "}" + ENDING)
                .matcher(question)
                .results()
                .map(MatchResult::group)
                .findFirst();
    }
}
