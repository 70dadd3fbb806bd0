package shoal.verticles.document;

import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.IntFunction;
import java.util.regex.Pattern;

/** Counts the paragraphs of lists. A Word document does not hold their numbers, though its text refers to them. */
final class WordNumbering {
    private static final int LEVELS = 9;
    private static final Pattern LEVEL = Pattern.compile("%([1-9])");
    private static final List<String> ROMAN_ONES = List.of("", "i", "ii", "iii", "iv", "v", "vi", "vii", "viii", "ix");
    private static final List<String> ROMAN_TENS = List.of("", "x", "xx", "xxx", "xl", "l", "lx", "lxx", "lxxx", "xc");

    private final Map<String, WordPart> lists;
    private final Map<String, WordPart> definitions;

    /** The last number at each level, by definition. Lists that share one count on, unless they say where to start. */
    private final Map<String, NavigableMap<Integer, Integer>> counts = new HashMap<>();

    private final Set<String> begun = new HashSet<>();

    WordNumbering(WordPart numbering) {
        lists = numbering.index("num", "numId");
        definitions = numbering.index("abstractNum", "abstractNumId");
    }

    /** What stands before the next paragraph of this list, or nothing if there is no such list. */
    String next(String id, int level) {
        if (!(lists.get(id) instanceof WordPart list) || level >= LEVELS) {
            return "";
        }
        String definition = list.at("abstractNumId").value();
        var levels = new HashMap<>(
                definitions.getOrDefault(definition, WordPart.NONE).index("lvl", "ilvl"));
        levels.putAll(list.index("lvl", "ilvl"));
        IntFunction<WordPart> form = each -> levels.getOrDefault(String.valueOf(each), WordPart.NONE);
        NavigableMap<Integer, Integer> count = counts.computeIfAbsent(definition, _ -> new TreeMap<>());
        count.tailMap(level, false).clear();
        count.merge(level, form.apply(level).at("start").number(1), (last, _) -> last + 1);
        WordPart start = list.index("lvlOverride", "ilvl")
                .getOrDefault(String.valueOf(level), WordPart.NONE)
                .at("startOverride");
        if (begun.add(id + " " + level) && start.exists()) {
            count.put(level, start.number(1));
        }
        String mark = form.apply(level).at("numFmt").value().equals("bullet")
                ? "-"
                : LEVEL.matcher(form.apply(level).at("lvlText").value()).replaceAll(found -> {
                    int named = Integer.parseInt(found.group(1)) - 1;
                    return written(
                            count.getOrDefault(
                                    named, form.apply(named).at("start").number(1)),
                            form.apply(level).at("isLgl").isOn()
                                    ? ""
                                    : form.apply(named).at("numFmt").value());
                });
        return mark.isBlank() ? "" : "  ".repeat(level) + mark + " ";
    }

    private static String written(int number, String format) {
        String lower = number < 1 || number > 99
                ? String.valueOf(number)
                : switch (format) {
                    case "lowerLetter", "upperLetter" ->
                        Character.toString('a' + (number - 1) % 26).repeat((number + 25) / 26);
                    case "lowerRoman", "upperRoman" -> ROMAN_TENS.get(number / 10) + ROMAN_ONES.get(number % 10);
                    case "decimalZero" -> (number < 10 ? "0" : "") + number;
                    case "none" -> "";
                    default -> String.valueOf(number);
                };
        return format.startsWith("upper") ? lower.toUpperCase(Locale.ROOT) : lower;
    }
}
