package shoal.verticles.document;

import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import shoal.verticles.document.WordStyles.Format;

/** Counts the paragraphs of lists. A Word document does not hold their numbers, though its text refers to them. */
final class WordNumbering {
    private static final int LEVELS = 9;
    private static final Pattern LEVEL = Pattern.compile("%([1-9])");

    /** Bullets that say nothing. A box or a tick is an answer. */
    private static final Pattern PLAIN_BULLET = Pattern.compile("[-−–—*o·•∙◦○●▪■§‣⁃]");

    private final Map<String, WordPart> lists;
    private final Map<String, WordPart> definitions;
    private final WordStyles styles;
    private final Omissions omissions;

    /** The last number at each level, by definition. Lists that share one count on, unless they say where to start. */
    private final Map<String, Map<Integer, Integer>> counts = new HashMap<>();

    private final Map<String, Levels> resolved = new HashMap<>();

    private record Levels(
            String definition, Map<String, WordPart> forms, Map<String, WordPart> overrides, Set<Integer> begun) {
        WordPart form(int level) {
            return forms.getOrDefault(String.valueOf(level), WordPart.NONE);
        }

        WordPart restart(int level) {
            return overrides.getOrDefault(String.valueOf(level), WordPart.NONE).at("startOverride");
        }

        int start(int level) {
            return restart(level).number(form(level).at("start").number(0));
        }
    }

    WordNumbering(WordPart numbering, WordStyles styles, Omissions omissions) {
        lists = numbering.index("num", "numId");
        definitions = numbering.index("abstractNum", "abstractNumId");
        this.styles = styles;
        this.omissions = omissions;
    }

    /** Counts the paragraph, and returns what stands before it. */
    String next(Format paragraph) {
        String id = paragraph.at("pPr", "numPr", "numId").value();
        if (!lists.containsKey(id)) {
            return "";
        }
        Levels list = resolved.computeIfAbsent(id, this::levels);
        int level = paragraph.at("pPr", "numPr", "ilvl").number(levelOfStyle(list, paragraph));
        if (!list.form(level).exists()) {
            return "";
        }
        String mark = mark(list, level, count(list, level), paragraph);
        return mark.isBlank() ? "" : "  ".repeat(level) + mark + " ";
    }

    private Levels levels(String id) {
        String definition = definitionOf(id);
        WordPart link = definitions.getOrDefault(definition, WordPart.NONE).at("numStyleLink");
        if (link.exists()) {
            definition = definitionOf(
                    styles.style(link.value()).at("pPr", "numPr", "numId").value());
        }
        WordPart list = lists.getOrDefault(id, WordPart.NONE);
        var forms = new HashMap<>(
                definitions.getOrDefault(definition, WordPart.NONE).index("lvl", "ilvl"));
        forms.putAll(list.index("lvl", "ilvl"));
        if (forms.isEmpty() && link.exists()) {
            omissions.add(UnreadContent.NUMBERING, link.value());
        }
        return new Levels(definition, forms, list.index("lvlOverride", "ilvl"), new HashSet<>());
    }

    private String definitionOf(String id) {
        return lists.getOrDefault(id, WordPart.NONE).at("abstractNumId").value();
    }

    /** A level may name the style whose paragraphs it numbers. */
    private static int levelOfStyle(Levels list, Format paragraph) {
        return paragraph.layers().stream()
                .map(layer -> layer.get("styleId"))
                .filter(style -> !style.isEmpty())
                .flatMapToInt(style -> IntStream.range(0, LEVELS)
                        .filter(level -> list.form(level).at("pStyle").value().equals(style)))
                .findFirst()
                .orElse(0);
    }

    private Map<Integer, Integer> count(Levels list, int level) {
        Map<Integer, Integer> count = counts.computeIfAbsent(list.definition(), _ -> new HashMap<>());
        // A level that was skipped has used its first number.
        for (int above = 0; above < level; above++) {
            count.putIfAbsent(above, list.form(above).at("start").number(0));
        }
        if (list.begun().add(level) && list.restart(level).exists()) {
            count.remove(level);
        }
        count.merge(level, list.start(level), (last, _) -> last + 1);
        count.keySet()
                .removeIf(below -> below > level
                        && level < list.form(below).at("lvlRestart").number(LEVELS));
        return count;
    }

    private String mark(Levels list, int level, Map<Integer, Integer> count, Format paragraph) {
        WordPart form = list.form(level);
        Format run =
                styles.ofRun(form, styles.ofRun(paragraph.layers().getFirst().at("pPr"), paragraph));
        if (run.at("rPr", "vanish").isOn()) {
            return "";
        }
        if (form.at("lvlPicBulletId").exists()) {
            omissions.picture("");
            return "-";
        }
        if (format(form).equals("bullet")) {
            String bullet = styles.shown(form.at("lvlText").value(), run);
            return PLAIN_BULLET.matcher(bullet).matches() ? "-" : bullet;
        }
        return styles.shown(
                LEVEL.matcher(form.at("lvlText").value()).replaceAll(found -> {
                    int named = Integer.parseInt(found.group(1)) - 1;
                    String format = format(list.form(named));
                    return Matcher.quoteReplacement(NumberFormats.written(
                            count.getOrDefault(named, list.start(named)),
                            format.equals("bullet")
                                    ? "none"
                                    : form.at("isLgl").isOn() && !format.equals("decimalZero") ? "" : format,
                            run.at("rPr", "lang").value(),
                            omissions));
                }),
                run);
    }

    /** A custom format stands in the first branch of an {@code AlternateContent}. */
    private static String format(WordPart form) {
        WordPart format = form.all("numFmt").findFirst().orElse(WordPart.NONE);
        return format.value().equals("custom") ? format.get("format") : format.value();
    }
}
