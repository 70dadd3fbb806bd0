package shoal.codec.text.reply;

import static shoal.codec.text.grammar.GrammarBuilder.literal;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.BiFunction;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.grammar.GrammarBuilder;
import shoal.codec.text.grammar.Schema;
import shoal.codec.text.reply.KeyValueArgumentSyntax.Content;
import shoal.codec.text.reply.KeyValueArgumentSyntax.Notation;
import shoal.codec.text.reply.KeyValueArgumentSyntax.Variant;

/**
 * Writes the GBNF of arguments in a {@link KeyValueArgumentSyntax}. A list or object may always be JSON. The family's own notation is allowed too
 * where the schema says no more than types, properties and items.
 */
final class KeyValueArgumentGrammar {
    private static final String PYTHON_STRING = "\"'\" ([^'\\\\\\n] | \"\\\\\" [^\\n])* \"'\"";
    private static final Pattern BARE_KEY = Pattern.compile("[\\p{L}\\p{N}_.$@-]+");

    private final GrammarBuilder rules;
    private final MarkerGrammar markers;
    private final ToolCallSyntax calls;
    private final KeyValueArgumentSyntax form;

    KeyValueArgumentGrammar(
            GrammarBuilder rules, MarkerGrammar markers, ToolCallSyntax calls, KeyValueArgumentSyntax form) {
        this.rules = rules;
        this.markers = markers;
        this.calls = calls;
        this.form = form;
    }

    String arguments(Schema object) {
        return members(object, markers.of(form.separator()), this::pair);
    }

    /** @param member gives the GBNF of one member from the GBNF of its key and its schema */
    private String members(Schema object, String separator, BiFunction<String, Schema, String> member) {
        var properties = form.sorted()
                ? sorted(object.properties())
                : List.copyOf(object.properties().entrySet());
        if (properties.isEmpty()
                && object.hasOnly("properties", "required", "additionalProperties")
                && !object.otherProperties().cases().isEmpty()) {
            return list(member.apply(rules.rule("[a-zA-Z0-9_.$@-]{1,64}"), object.otherProperties()), separator);
        }
        Set<String> required = object.required();
        String fromHere = "\"\"";
        String afterOne = "\"\"";
        for (Map.Entry<String, Schema> property : properties.reversed()) {
            if (!property.getValue().cases().isEmpty()) {
                String one = rules.rule(member.apply(literal(property.getKey()), property.getValue()));
                boolean must = required.contains(property.getKey());
                fromHere = rules.rule(one + " " + afterOne + (must ? "" : " | " + fromHere));
                afterOne = rules.rule("(" + separator + " " + one + (must ? ") " : ")? ") + afterOne);
            }
        }
        return fromHere;
    }

    private static List<Map.Entry<String, Schema>> sorted(Map<String, Schema> properties) {
        return properties.entrySet().stream()
                .sorted(Map.Entry.comparingByKey(String.CASE_INSENSITIVE_ORDER))
                .toList();
    }

    private String list(String item, String separator) {
        String one = rules.rule(item);
        return rules.rule("(" + one + " (" + separator + " " + one + ")*)?");
    }

    private String pair(String key, Schema schema) {
        List<String> options = new ArrayList<>();
        for (Variant variant : form.variants()) {
            List<Schema> cases =
                    schema.cases().stream().filter(each -> holds(variant, each)).toList();
            if (!cases.isEmpty()) {
                String value = rules.rule(
                        List.of(variant, schema),
                        () -> rules.anyOf(
                                cases.stream().map(each -> value(variant, each)).toList()));
                // White space beside a value is exact, because any more of it would belong to the value.
                String open = variant.open().text();
                String close = variant.close().text();
                options.add(String.join(
                        " ",
                        markers.of(open.stripTrailing(), key),
                        literal(TemplateOutputDiff.trailingSpace(open)),
                        value,
                        literal(TemplateOutputDiff.leadingSpace(close)),
                        markers.of(close.stripLeading(), key)));
            }
        }
        return rules.anyOf(options);
    }

    private boolean holds(Variant variant, Schema schema) {
        return switch (variant.content()) {
            case STRING -> schema.type().equals("string");
            case LITERAL ->
                !schema.type().equals("string") || form.variants().size() == 1 || form.notation() == Notation.PYTHON;
            case UNTYPED -> true;
        };
    }

    private String value(Variant variant, Schema schema) {
        if (!schema.type().equals("string")) {
            return literalValue(schema);
        }
        if (variant.content() == Content.LITERAL) {
            return form.variants().size() == 1 ? literalValue(schema) : rules.json(schema);
        }
        // A lone quotation mark ends a string only before the separator or the end of the call.
        String close = variant.close().text().strip();
        String end = close + calls.tail().text().strip();
        return rules.unquoted(
                schema,
                close.length() > 1
                        ? variant.close().signs()
                        : List.of(
                                close + form.separator().text().strip(),
                                end + initial(calls.next()),
                                end + initial(calls.last())));
    }

    private static String initial(Marker marker) {
        return TemplateOutputDiff.units(marker.text().strip()).stream()
                .findFirst()
                .orElse("");
    }

    private String nested(Schema schema) {
        return rules.rule(
                schema,
                () -> rules.anyOf(
                        schema.cases().stream().map(this::literalValue).toList()));
    }

    private String literalValue(Schema schema) {
        String own = switch (schema.type()) {
            case "null" -> "\"None\"";
            case "boolean" -> schema.hasOnly() ? "\"True\" | \"False\"" : null;
            case "string" -> string(schema);
            case "array" ->
                schema.hasOnly("items") && !(schema.keyword("items") instanceof List) ? array(schema.items()) : null;
            case "object" ->
                schema.hasOnly("properties", "required", "additionalProperties")
                                && schema.properties().keySet().stream().allMatch(BARE_KEY.asMatchPredicate())
                        ? object(schema)
                        : null;
            default -> null;
        };
        return own == null ? rules.json(schema) : rules.anyOf(List.of(rules.json(schema), own));
    }

    private @Nullable String string(Schema schema) {
        return switch (form.notation()) {
            case JSON, NESTED_PAIRS -> null;
            case PYTHON ->
                schema.keyword("const") instanceof String word
                                && BARE_KEY.matcher(word).matches()
                        ? literal("'" + word + "'")
                        : schema.hasOnly() ? rules.rule(PYTHON_STRING) : null;
            case BARE_KEYS -> {
                String quote = markers.of(form.quote(), "");
                yield quote + " " + rules.unquoted(schema, List.of(form.quote())) + " " + quote;
            }
        };
    }

    private @Nullable String array(Schema items) {
        return switch (form.notation()) {
            case JSON -> null;
            case PYTHON, BARE_KEYS -> "\"[\" " + list(nested(items), comma()) + " \"]\"";
            case NESTED_PAIRS -> list(pair(literal(KeyValueArgumentSyntax.ITEM), items), markers.of(form.separator()));
        };
    }

    private @Nullable String object(Schema schema) {
        String keyAndColon = form.notation() == Notation.PYTHON ? "'" + Marker.KEY + "': " : Marker.KEY + ": ";
        return switch (form.notation()) {
            case JSON -> null;
            case PYTHON, BARE_KEYS ->
                "\"{\" " + members(schema, comma(), (key, value) -> markers.of(keyAndColon, key) + " " + nested(value))
                        + " \"}\"";
            case NESTED_PAIRS -> arguments(schema);
        };
    }

    private String comma() {
        return markers.of(", ", "");
    }
}
