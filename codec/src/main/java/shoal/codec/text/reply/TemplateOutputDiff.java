package shoal.codec.text.reply;

import java.util.List;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Compares rendered text in units (tags, words, single characters), so that a common prefix never ends inside a tag. */
final class TemplateOutputDiff {
    /** Matches {@code </think>}, {@code <|call|>} and {@code [ARGS]}. A tag holds none of {@link Marker}'s placeholders. */
    static final Pattern TAG = Pattern.compile("<[^<>\\s\\p{Co}]{1,64}>|\\[/?[A-Z_]{3,64}]");

    private static final Pattern UNIT = Pattern.compile(TAG + "|\\w+|.", Pattern.DOTALL);

    private static final Pattern PLAIN_TAG = Pattern.compile("<([|｜]?)(/?)([a-zA-Z][\\w▁:]*)\\1>");

    private TemplateOutputDiff() {}

    /**
     * A regular expression for a tag as models misspell it when they write it letter by letter: in either case, with or without
     * bars and blanks, and with anything or nothing between its words.
     */
    static String anySpelling(String tag) {
        Matcher parts = PLAIN_TAG.matcher(tag);
        if (!parts.matches()) {
            return Pattern.quote(tag);
        }
        String words = String.join("(?:[ _▁:-]|\\\\_)?", parts.group(3).split("[_▁:]"));
        return "(?i:<[|｜]? ?" + (parts.group(2).isEmpty() ? "" : "/ ?") + words + " ?[|｜]?>)";
    }

    static List<String> units(String text) {
        return UNIT.matcher(text).results().map(MatchResult::group).toList();
    }

    static List<String> tags(String text) {
        return TAG.matcher(text).results().map(MatchResult::group).toList();
    }

    static String commonPrefix(String a, String b) {
        return a.substring(0, commonLength(units(a), units(b)));
    }

    static String commonSuffix(String a, String b) {
        return a.substring(a.length() - commonLength(units(a).reversed(), units(b).reversed()));
    }

    private static int commonLength(List<String> a, List<String> b) {
        int length = 0;
        for (int i = 0; i < Math.min(a.size(), b.size()) && a.get(i).equals(b.get(i)); i++) {
            length += a.get(i).length();
        }
        return length;
    }

    /** The text before the first occurrence, or all of it. */
    static String before(String text, String sought) {
        int at = text.indexOf(sought);
        return at < 0 ? text : text.substring(0, at);
    }

    /** The text after the first occurrence, or all of it. */
    static String after(String text, String sought) {
        int at = text.indexOf(sought);
        return at < 0 ? text : text.substring(at + sought.length());
    }

    static String between(String text, String from, String to) {
        return before(after(text, from), to);
    }

    static String withoutSuffix(String text, String suffix) {
        return text.endsWith(suffix) ? text.substring(0, text.length() - suffix.length()) : text;
    }

    static String leadingSpace(String text) {
        return withoutSuffix(text, text.stripLeading());
    }

    static String trailingSpace(String text) {
        return text.substring(text.stripTrailing().length());
    }
}
