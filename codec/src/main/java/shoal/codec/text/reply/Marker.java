package shoal.codec.text.reply;

import java.util.ArrayList;
import java.util.List;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Collector;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The fixed text that a model writes at one place of a reply. Private-use characters stand for the parts that vary.
 *
 * @param spellings the template's own comes first; a marker without any never matches
 */
record Marker(List<String> spellings) {
    static final String NAME = "\uE000";
    static final String KEY = "\uE001";
    static final String ID = "\uE002";
    static final String INDEX = "\uE003";

    /** Stands for the name of a JSON type other than string. */
    static final String TYPE = "\uE004";

    static final List<String> TYPES = List.of("number", "integer", "boolean", "null", "array", "object");
    static final Marker NONE = new Marker(List.of());

    /** Optional white space. Every repetition in a marker is bounded, which keeps the parser linear. */
    static final String GAP = "\\s{0,64}+";

    static final String NEVER = "(?!)";

    /** Matches where the model has ended its turn, and not where the reply was cut off; see {@link LookaheadBuffer#end}. */
    static final String END = "\\z";

    private static final String ANY_NAME = "[\\w.-]{1,128}+";

    /** Joins regular expressions as alternatives. */
    static Collector<CharSequence, ?, String> anyOf() {
        return Collectors.collectingAndThen(
                Collectors.joining("|"), options -> options.isEmpty() ? NEVER : "(?:" + options + ")");
    }

    static Marker of(String... spellings) {
        return new Marker(Stream.of(spellings).distinct().toList());
    }

    static Marker unlessBlank(String spelling) {
        return spelling.isBlank() ? NONE : of(spelling);
    }

    boolean exists() {
        return !spellings.isEmpty();
    }

    String text() {
        return exists() ? spellings.getFirst() : "";
    }

    /** Adds a changed copy of each spelling. */
    Marker or(UnaryOperator<String> change) {
        return of(Stream.concat(spellings.stream(), spellings.stream().map(change))
                .toArray(String[]::new));
    }

    /** Adds the spellings that lack one of the tags. */
    Marker orOneTagLess() {
        Stream<String> shorter = spellings.stream()
                .flatMap(each -> TemplateOutputDiff.TAG
                        .matcher(each)
                        .results()
                        .map(tag -> each.substring(0, tag.start()) + each.substring(tag.end())));
        return of(Stream.concat(spellings.stream(), shorter).toArray(String[]::new));
    }

    /** For each spelling the piece that gives it away: its first tag, or else its beginning. */
    List<String> signs() {
        return spellings.stream()
                .map(each -> TemplateOutputDiff.tags(each).stream()
                        .findFirst()
                        .orElseGet(() -> each.strip().split("\\p{Co}", -1)[0]))
                .filter(sign -> !sign.isEmpty())
                .distinct()
                .toList();
    }

    /** As {@link #regex(String)}, with any name. */
    String regex() {
        return regex(ANY_NAME);
    }

    /** The same with tags that are spelt otherwise or written twice. */
    String looseRegex() {
        UnaryOperator<String> loose = tag -> tag.chars().anyMatch(Character::isLetter)
                ? TemplateOutputDiff.anySpelling(tag) + "(?:" + GAP + Pattern.quote(tag) + ")?"
                : Pattern.quote(tag);
        return spellings.stream().map(each -> regex(each, ANY_NAME, loose)).collect(anyOf());
    }

    /** Matches from the first to the last visible character, with any spacing between units. Only names and keys are captured. */
    String regex(String names) {
        return spellings.stream()
                .map(each -> regex(each, names, Pattern::quote))
                .collect(anyOf());
    }

    private static String regex(String spelling, String names, UnaryOperator<String> tags) {
        List<String> units = TemplateOutputDiff.units(spelling).stream()
                .filter(unit -> !unit.isBlank())
                .toList();
        List<String> parts = new ArrayList<>();
        for (int i = 0; i < units.size(); i++) {
            parts.add(
                    switch (units.get(i)) {
                        case NAME -> "(" + names + ")(?![\\w.-])";
                        case KEY -> i == 0 ? "([\\p{L}\\p{N}_.$@-]{1,128}+)" : "(?!/)([^<>\"\\n]{1,128}?)";
                        case ID -> "[\\w.:-]{1,64}+";
                        case INDEX -> "\\d{1,6}";
                        case TYPE -> "(?:" + String.join("|", TYPES) + ")";
                        default ->
                            TemplateOutputDiff.TAG.matcher(units.get(i)).matches()
                                    ? tags.apply(units.get(i))
                                    : Pattern.quote(units.get(i));
                    });
        }
        return "(?:" + String.join(GAP, parts) + ")";
    }
}
