package shoal.codec.text.grammar;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/**
 * Writes one GBNF grammar out of several JSON schemas and the text around them. Each method returns an expression for use in further
 * rules, and throws {@link MalformedException} when a schema can't be kept to or the grammar grows too large.
 */
public final class GrammarBuilder {
    private final SchemaRules rules = new SchemaRules();
    private final JsonSchemaGrammar json = new JsonSchemaGrammar(rules, _ -> {});
    private final StringGrammar strings = new StringGrammar(rules);
    private final Map<Object, String> names = new HashMap<>();

    /** Equal bodies share one rule. */
    public String rule(String body) {
        return rule(body, () -> body);
    }

    /** Makes the rule of a key once. Its body may ask for the same key again, which gives a recursive rule. */
    public String rule(Object key, Supplier<String> body) {
        String name = names.get(key);
        if (name == null) {
            name = rules.reserve();
            names.put(key, name);
            rules.define(name, body.get());
        }
        return name;
    }

    /** Without options it matches nothing. */
    public String anyOf(List<String> options) {
        return rule(options.isEmpty() ? "[]" : String.join(" | ", options));
    }

    public String json(Schema schema) {
        return json.visit(schema.keywords());
    }

    public static String literal(String text) {
        return '"'
                + text.replace("\\", "\\\\")
                        .replace("\"", "\\\"")
                        .replace("\n", "\\n")
                        .replace("\r", "\\r")
                + '"';
    }

    /** Any text, also the empty one, in which none of the given texts occurs. */
    public String textWithout(List<String> forbidden) {
        return textWithout(new Search(forbidden, "", true));
    }

    /** A state of the search for forbidden texts. @param matched the longest end of the text so far that begins one of them */
    private record Search(List<String> forbidden, String matched, boolean mayEnd) {}

    private String textWithout(Search state) {
        return rule(state, () -> {
            List<String> options = new ArrayList<>(state.mayEnd ? List.of("\"\"") : List.of());
            List<CodePoints.Range> special = new ArrayList<>();
            for (int c :
                    String.join("", state.forbidden).codePoints().distinct().toArray()) {
                String longer = state.matched + Character.toString(c);
                String matched = longestStart(longer, state.forbidden);
                if (!matched.isEmpty()) {
                    special.add(new CodePoints.Range(c, c));
                    if (state.forbidden.stream().noneMatch(longer::endsWith)) {
                        options.add(literal(Character.toString(c)) + " "
                                + textWithout(new Search(state.forbidden, matched, true)));
                    }
                }
            }
            options.add(PatternGrammar.characterClass(CodePoints.of(special).complement()) + " "
                    + textWithout(state.forbidden));
            return String.join(" | ", options);
        });
    }

    private static String longestStart(String text, List<String> forbidden) {
        return IntStream.range(0, text.length())
                .mapToObj(text::substring)
                .filter(end -> forbidden.stream().anyMatch(each -> each.startsWith(end)))
                .findFirst()
                .orElse("");
    }

    /**
     * A string of the schema without quotes or escapes, which holds none of the texts that would end it. Under a pattern or a length it
     * cannot hold their first characters at all: counting and searching at once would multiply the number of rules.
     */
    public String unquoted(Schema string, List<String> ends) {
        if (string.keyword("const") instanceof String constant) {
            return literal(constant);
        }
        if (string.hasOnly("minLength")
                && string.keyword("minLength") instanceof Number min
                && min.doubleValue() == 1) {
            return textWithout(new Search(ends, "", false));
        }
        CodePoints first = CodePoints.of(ends.stream()
                .map(end -> new CodePoints.Range(end.codePointAt(0), end.codePointAt(0)))
                .toList());
        String constrained = strings.unquoted(string.keywords(), first.complement());
        return constrained == null ? textWithout(ends) : rule(constrained);
    }

    /** The whole grammar. */
    public String gbnf(String root) {
        return rules.gbnf(root);
    }
}
