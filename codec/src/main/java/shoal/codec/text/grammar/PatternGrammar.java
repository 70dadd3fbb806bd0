package shoal.codec.text.grammar;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Translates a pattern, operator by operator, into GBNF for what stands between the quotes of a JSON string. */
final class PatternGrammar {
    /** Stands in a JSON text as it is. */
    static final CodePoints PLAIN = CodePoints.of(List.of(
                    new CodePoints.Range(0, 0x1F),
                    new CodePoints.Range('"', '"'),
                    new CodePoints.Range('\\', '\\'),
                    new CodePoints.Range(0x7F, 0x7F)))
            .complement();

    private static final Map<Integer, String> ESCAPED = Map.of(
            (int) '"', "\"\\\\\\\"\"",
            (int) '\\', "\"\\\\\\\\\"",
            (int) '\n', "\"\\\\n\"",
            (int) '\r', "\"\\\\r\"",
            (int) '\t', "\"\\\\t\"",
            (int) '\b', "\"\\\\b\"",
            (int) '\f', "\"\\\\f\"");

    /** These are the characters that {@link #inJson} can write. */
    static final CodePoints WRITABLE = PLAIN.or(CodePoints.of(
            ESCAPED.keySet().stream().map(c -> new CodePoints.Range(c, c)).toList()));

    private PatternGrammar() {}

    /** Returns null for a pattern that needs a {@link PatternAutomaton}. An alternative without anchors may match anywhere. */
    static @Nullable String gbnf(Regex.Choice pattern) {
        List<String> options = new ArrayList<>();
        for (Regex.Sequence option : pattern.options()) {
            List<Regex> parts = option.parts();
            boolean fromStart = !parts.isEmpty() && parts.getFirst() == Regex.Anchor.START;
            boolean toEnd = !parts.isEmpty() && parts.getLast() == Regex.Anchor.END;
            String body = joined(parts.subList(fromStart ? 1 : 0, parts.size() - (toEnd ? 1 : 0)), " ");
            if (body == null) {
                return null;
            }
            options.add((fromStart ? "" : "char* ") + body + (toEnd ? "" : " char*"));
        }
        return String.join(" | ", options);
    }

    private static @Nullable String joined(List<? extends Regex> parts, String separator) {
        List<String> all = new ArrayList<>();
        for (Regex part : parts) {
            String one = translated(part);
            if (one == null) {
                return null;
            }
            all.add(one);
        }
        return all.isEmpty() ? "\"\"" : String.join(separator, all);
    }

    private static @Nullable String translated(Regex regex) {
        return switch (regex) {
            case Regex.Characters(CodePoints set) -> set.and(WRITABLE).ranges().isEmpty() ? null : inJson(set);
            case Regex.Sequence(List<Regex> parts) -> joined(parts, " ");
            case Regex.Choice choice -> joined(choice.options(), " | ") instanceof String all ? "(" + all + ")" : null;
            case Regex.Repeat(Regex repeated, int min, int max) -> {
                boolean endless = max == Regex.UNBOUNDED;
                String once =
                        endless && mayBeEmpty(repeated) ? null : translated(repeated); // GBNF cannot loop over nothing.
                yield once == null ? null : once + "{" + min + "," + (endless ? "" : max) + "}";
            }
            case Regex.LookAhead _, Regex.Anchor _ -> null;
        };
    }

    private static boolean mayBeEmpty(Regex regex) {
        return switch (regex) {
            case Regex.Characters _ -> false;
            case Regex.Sequence(List<Regex> parts) -> parts.stream().allMatch(PatternGrammar::mayBeEmpty);
            case Regex.Choice choice -> choice.options().stream().anyMatch(PatternGrammar::mayBeEmpty);
            case Regex.Repeat repeat -> repeat.min() == 0 || mayBeEmpty(repeat.repeated());
            case Regex.LookAhead _, Regex.Anchor _ -> true;
        };
    }

    /** Writes one of these characters as it stands in a JSON string. At least one must be {@link #WRITABLE}. */
    static String inJson(CodePoints set) {
        List<String> options = new ArrayList<>();
        CodePoints plain = set.and(PLAIN);
        if (!plain.ranges().isEmpty()) {
            options.add(characterClass(plain));
        }
        ESCAPED.entrySet().stream()
                .sorted(Map.Entry.comparingByKey())
                .filter(entry -> set.contains(entry.getKey()))
                .forEach(entry -> options.add(entry.getValue()));
        return options.size() == 1 ? options.getFirst() : "(" + String.join(" | ", options) + ")";
    }

    /** In GBNF. */
    static String characterClass(CodePoints set) {
        var out = new StringBuilder("[");
        for (CodePoints.Range range : set.ranges()) {
            out.append(one(range.first()));
            if (range.last() > range.first()) {
                out.append('-').append(one(range.last()));
            }
        }
        return out.append(']').toString();
    }

    private static String one(int c) {
        boolean plain = c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z';
        return plain ? String.valueOf((char) c) : String.format(Locale.ROOT, "\\U%08X", c);
    }
}
