package shoal.verticles.cli.model;

import java.io.File;
import java.nio.file.Path;
import java.text.Normalizer;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.base.LinkText;
import shoal.verticles.environment.Environment;

/** Finds the files that a message names by their paths, and decides which of them the model gets. */
final class NamedFiles {
    /** What becomes of a name in the message. */
    sealed interface Mention {}

    /** @param isDocument whether its name promises a picture or a document, so that it is an error if it is none */
    record Sent(Path file, boolean isDocument) implements Mention {}

    /** The message may only speak of this file, so the user is told how to send it. */
    record Held(String typed, boolean isBare) implements Mention {}

    record Missing(String typed) implements Mention {}

    private static final String PICTURES = "png|jpe?g|jfif|webp|gif|bmp|hei[cf]|avif|tiff?|dng";

    /** A bare name is enough for these. People speak of other files without meaning their content. */
    private static final String DOCUMENTS = PICTURES + "|pdf|docx?|xlsx?|pptx?|od[tsp]|rtf|eml|mbox|msg|mht|mhtml";

    private static final String KNOWN = DOCUMENTS + "|txt|md|csv|tsv|log|html?";
    private static final String END = "(?![\\w/\\\\]|\\.\\w)";

    /** Also of files that are not read, so that the user is told. */
    private static final Pattern ENDING = Pattern.compile("(?i)\\.(" + KNOWN + ")" + END);

    /** Any other ending, or the last name of a path. */
    private static final Pattern OTHER_ENDING = Pattern.compile(
            "(?i)\\.(?!(?:" + KNOWN + ")" + END + ")[a-z]\\w{0,11}" + END + "|(?<=[^\\s/:])/[\\w-]++" + END);

    /** Keys and passwords lie in such files, and everybody who computes a layer could learn of them. */
    private static final Pattern PRIVATE = Pattern.compile("(?i)(^|[/\\\\])\\.\\w|\\.(pem|key|env|p12|pfx|kdbx)$");

    private static final Pattern CLEARLY_A_PATH = Pattern.compile("(\\.{1,2}|~)[/\\\\]\\S|/[^\\s/]|[A-Za-z]:\\\\");

    /** A name within a web address, or within another host's path, is not that of a file here. */
    private static final Pattern ELSEWHERE = Pattern.compile("(://|\\w@[\\w.-]{1,80}:)[!-~]*+$");

    private static final String BEFORE_PATH = " \t\n\"'`‘“(<[=:,@";
    private static final int MAX_LENGTH = 300;
    private static final String PATH = "(\\S.{0," + MAX_LENGTH + "}?(?:" + ENDING + ")[\"'’”]?)";
    private static final Pattern LOOSE_BEFORE = Pattern.compile(PATH + "\\s+(?=[\\p{Lu}\\p{Lo}])");
    private static final Pattern LOOSE_BEHIND = Pattern.compile("(?<=[?.!])\\s+(?!.*[?.!]\\s)" + PATH + "\\s*$");

    /** Each is looked for on disk at several lengths. */
    private static final int MAX_NAMES = 100;

    private NamedFiles() {}

    /** Each file once, in the message's order. */
    static List<Mention> in(Environment environment, String question) {
        List<Mention> all = Stream.of(ENDING, OTHER_ENDING)
                .flatMap(ending -> ending.matcher(question).results().limit(MAX_NAMES))
                .sorted(Comparator.comparingInt(MatchResult::start))
                .flatMap(ending -> mention(environment, question, ending).stream())
                .distinct()
                .toList();
        // A message may give a path once, and the bare name afterwards.
        return all.stream()
                .filter(each -> !(each instanceof Held held
                        && held.isBare()
                        && all.stream()
                                .anyMatch(other -> other instanceof Sent sent
                                        && sent.file().endsWith(held.typed()))))
                .toList();
    }

    /** A path may have spaces, so the longest one that exists counts. None begins within what clearly is another. */
    private static Optional<Mention> mention(Environment environment, String question, MatchResult ending) {
        int line = question.lastIndexOf('\n', ending.start()) + 1;
        boolean isKnown = ENDING.matcher(ending.group()).matches();
        List<String> paths = IntStream.rangeClosed(Math.max(line, ending.start() - MAX_LENGTH), ending.start())
                .filter(start -> mayBegin(question, start))
                .mapToObj(start -> question.substring(start, ending.end()))
                .toList();
        for (String typed : paths) {
            if (find(environment, typed).orElse(null) instanceof Path file) {
                boolean isBare = !typed.contains("/") && !typed.contains("\\");
                // The paths within a pasted trace or listing are not named by the user.
                boolean isOwnLine = line == 0 || question.stripTrailing().indexOf('\n', line) < 0;
                boolean isSent = isKnown
                        ? !isBare || ending.group(1).matches("(?i)" + DOCUMENTS)
                        : !isBare
                                && isOwnLine
                                && !PRIVATE.matcher(typed).find()
                                && (ending.group().startsWith(".") || typed.startsWith("."));
                return Optional.of(
                        isSent ? new Sent(file.toAbsolutePath().normalize(), isKnown) : new Held(typed, isBare));
            }
            if (CLEARLY_A_PATH.matcher(typed).lookingAt()
                    && (!typed.replace("\\ ", "").contains(" ")
                            || isQuoted(question, ending.end() - typed.length(), ending.end()))) {
                return missing(environment, List.of(typed), ending, isKnown);
            }
        }
        return missing(environment, paths, ending, isKnown);
    }

    /** @param paths the longest first */
    private static Optional<Mention> missing(
            Environment environment, List<String> paths, MatchResult ending, boolean isKnown) {
        return paths.reversed().stream()
                .filter(typed -> CLEARLY_A_PATH.matcher(typed).lookingAt())
                .findFirst()
                .filter(typed -> isKnown
                        ? ENDING.matcher(typed).results().count() == 1
                        : ending.group().startsWith(".") && typed.matches("[.~]\\S+"))
                .filter(typed -> !new File(environment.home().expand(typed)).exists())
                .map(Missing::new);
    }

    private static boolean isQuoted(String question, int start, int end) {
        return start > 0
                && end < question.length()
                && (question.charAt(start - 1) + "" + question.charAt(end)).matches("''|\"\"|‘’|“”");
    }

    private static boolean mayBegin(String question, int start) {
        if (start == 0) {
            return true;
        }
        char before = question.charAt(start - 1);
        // What follows the scheme of an address would pass for a path, on Windows for one of another host.
        if (question.startsWith("//", start) || question.startsWith("\\ ", start - 2)) {
            return false;
        }
        if (ELSEWHERE
                .matcher(question)
                .region(Math.max(0, start - MAX_LENGTH), start)
                .find()) {
            return false;
        }
        // Chinese, Japanese and Thai have no spaces between their words.
        return BEFORE_PATH.indexOf(before) >= 0
                || question.charAt(start) < 128
                        && (Character.getType(before) == Character.OTHER_LETTER
                                ? !ENDING.matcher(question)
                                        .region(start, question.length())
                                        .lookingAt()
                                : before > 127 && !Character.isLetterOrDigit(before));
    }

    /**
     * A file that is dragged into a terminal comes in quotes, with escaped blanks, or as a URL. A typed name may only look like the
     * file's: a Mac puts a narrow space into those of its screenshots, and accents have two spellings.
     */
    static Optional<Path> find(Environment environment, String typed) {
        String bare = typed.replaceFirst("^[\"'‘“](.*)[\"'’”]$", "$1");
        return Stream.of(
                        typed,
                        bare,
                        bare.replace("'\\''", "'").replaceAll("\\\\(.)", "$1"),
                        LinkText.decode(bare.replaceFirst("^file://(/(?=\\w:))?", "")))
                .flatMap(form -> Stream.of(
                        form,
                        form.replaceAll("(?<=\\d) (?=[AP]M)", "\u202f"),
                        Normalizer.normalize(form, Normalizer.Form.NFC),
                        Normalizer.normalize(form, Normalizer.Form.NFD)))
                .distinct()
                .filter(form -> new File(environment.home().expand(form)).isFile())
                .findFirst()
                .map(environment::path);
    }

    /**
     * The question without a path that stands before its first sentence or behind its last, as a dragged file does. Such a
     * path is no part of what is asked, and leads a small model astray.
     */
    static String withoutLoosePath(Environment environment, String question) {
        Matcher before = LOOSE_BEFORE.matcher(question);
        if (before.lookingAt() && find(environment, before.group(1)).isPresent()) {
            return question.substring(before.end());
        }
        Matcher behind =
                LOOSE_BEHIND.matcher(question).region(Math.max(0, question.length() - MAX_LENGTH), question.length());
        return behind.find() && find(environment, behind.group(1)).isPresent()
                ? question.substring(0, behind.start())
                : question;
    }

    static boolean isOfPicture(String path) {
        return path.matches("(?i).*\\.(" + PICTURES + ")");
    }
}
