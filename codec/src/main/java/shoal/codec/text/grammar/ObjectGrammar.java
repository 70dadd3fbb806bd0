package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.list;
import static shoal.codec.text.grammar.SchemaValues.map;
import static shoal.codec.text.grammar.SchemaValues.shortened;
import static shoal.codec.text.grammar.SchemaValues.text;
import static shoal.codec.text.grammar.SchemaValues.without;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Writes the GBNF of an object. Its properties come in the schema's order, and other keys after them. */
final class ObjectGrammar {
    private final SchemaRules rules;
    private final SchemaMerger schemas;
    private final StringGrammar strings;
    private final Function<@Nullable Object, String> visit;

    /** @param visit names the rule of a nested schema */
    ObjectGrammar(
            SchemaRules rules, SchemaMerger schemas, StringGrammar strings, Function<@Nullable Object, String> visit) {
        this.rules = rules;
        this.schemas = schemas;
        this.strings = strings;
        this.visit = visit;
    }

    String gbnf(Map<String, @Nullable Object> schema) {
        return object(schema.containsKey("patternProperties") ? withKeyPattern(schema) : schema);
    }

    /** pydantic writes a dictionary with constrained keys as one entry of patternProperties. */
    private Map<String, @Nullable Object> withKeyPattern(Map<String, @Nullable Object> schema) {
        Map<String, @Nullable Object> patterns = map(schema.get("patternProperties"), "patternProperties");
        if (patterns.size() != 1 || schema.containsKey("properties") || schema.containsKey("additionalProperties")) {
            throw new MalformedException(
                    "the JSON schema's 'patternProperties' must have one pattern, and no 'properties' or 'additionalProperties' beside it");
        }
        String pattern = patterns.keySet().iterator().next();
        Map<String, @Nullable Object> same = schemas.merge(schema, Map.of("propertyNames", Map.of("pattern", pattern)));
        same.put("additionalProperties", patterns.get(pattern));
        return same;
    }

    /** Returns the schema of the keys, or null if any string will do. */
    private @Nullable Map<String, @Nullable Object> keySchema(Map<String, @Nullable Object> schema) {
        if (schema.get("propertyNames") == null) {
            return null;
        }
        List<Map<String, @Nullable Object>> options =
                SchemaOptions.of(Map.of("type", "string", "allOf", List.of(schema.get("propertyNames"))), schemas);
        Map<String, @Nullable Object> keys = options.size() == 1 ? options.getFirst() : Map.of("anyOf", options);
        Keywords.refuseUnsupported(keys);
        if (options.size() > 1 && ListedValues.finite(keys, schemas) == null) {
            throw new MalformedException(
                    "the JSON schema's 'propertyNames' has alternatives; list the names, or give one pattern");
        }
        return Keywords.constrain(without(keys, "type")) ? keys : null;
    }

    private String object(Map<String, @Nullable Object> schema) {
        Map<String, @Nullable Object> properties =
                schema.get("properties") == null ? Map.of() : map(schema.get("properties"), "properties");
        schemas.charge(properties.size());
        Set<String> required = new LinkedHashSet<>();
        if (schema.get("required") != null) {
            for (Object name : list(schema.get("required"), "required")) {
                required.add(text(name, "required"));
            }
        }
        Object additional = schema.get("additionalProperties");
        Map<String, @Nullable Object> keys = keySchema(schema);
        if (keys == null
                && properties.isEmpty()
                && required.isEmpty()
                && (additional == null || additional.equals(true))) {
            return "object";
        }
        if (additional == null && keys != null && properties.isEmpty()) {
            additional = true;
        }
        boolean open = additional != null && !additional.equals(false);
        Map<String, @Nullable Object> members = new LinkedHashMap<>(properties);
        for (String name : required) { // These properties are required, but have no schema.
            if (!members.containsKey(name)) {
                if (Boolean.FALSE.equals(additional)) {
                    throw new MalformedException(
                            "the JSON schema requires '" + shortened(name) + "' and does not allow it");
                }
                members.put(name, open ? additional : true);
            }
        }
        if (keys != null) {
            List<@Nullable Object> listed = ListedValues.finite(keys, schemas);
            if (listed == null) {
                members.replaceAll((name, member) -> strings.allows(keys, name) ? member : false);
            } else {
                Set<@Nullable Object> allowed = new HashSet<>(listed);
                members.replaceAll((name, member) -> allowed.contains(name) ? member : false);
                for (Object name : listed) { // As optional properties, they cannot come twice.
                    members.putIfAbsent(text(name, "propertyNames"), open ? additional : false);
                }
                open = false;
            }
        }
        String rest = "";
        String begin = "";
        if (open) {
            String key = keys == null ? otherKey(members.keySet()) : strings.gbnf(keys, members.keySet());
            String member = rules.add(key + " ws \":\" ws " + visit.apply(additional) + " ws");
            rest = rules.add("(\",\" ws " + member + ")*");
            begin = rules.add("(" + member + " " + rest + ")?");
        }
        List<String> names = new ArrayList<>(members.keySet());
        for (int i = names.size() - 1; i >= 0; i--) {
            String name = names.get(i);
            Object member = members.get(name);
            boolean must = required.contains(name);
            if (Boolean.FALSE.equals(member)) {
                if (must) {
                    throw new MalformedException(
                            "the JSON schema requires '" + shortened(name) + "' and does not allow it");
                }
                continue;
            }
            String pair = rules.add(JsonLiteral.gbnf(name) + " ws \":\" ws " + visit.apply(member) + " ws");
            String first = pair + " " + rest;
            String more = "\",\" ws " + pair;
            begin = rules.add(must ? first : first + " | " + (begin.isEmpty() ? "\"\"" : begin));
            rest = rules.add((must ? more : "(" + more + ")?") + " " + rest);
        }
        return "\"{\" ws " + begin + " \"}\"";
    }

    /**
     * Returns the rule for a key other than these names. It allows no escapes, since an escaped key could equal one of
     * them.
     */
    private String otherKey(Set<String> names) {
        var trie = new Branch();
        for (String name : names) {
            Branch at = trie;
            for (int c : name.codePoints().toArray()) {
                at = at.next.computeIfAbsent(c, _ -> new Branch());
            }
            at.isName = true;
        }
        return "\"\\\"\" " + rules.add(other(trie, 0)) + " \"\\\"\"";
    }

    private static final class Branch {
        private final Map<Integer, Branch> next = new TreeMap<>();
        private boolean isName;
    }

    private String other(Branch at, int deep) {
        if (deep > 500) {
            throw new MalformedException("the JSON schema has a property with a name of more than 500 characters");
        }
        List<String> options = new ArrayList<>();
        var taken = new ArrayList<CodePoints.Range>();
        at.next.forEach((c, branch) -> {
            taken.add(new CodePoints.Range(c, c));
            if (c != '"' && c != '\\' && c >= ' ' && c != 0x7F) {
                options.add(PatternGrammar.characterClass(CodePoints.of(c)) + " " + rules.add(other(branch, deep + 1)));
            }
        });
        CodePoints free = CodePoints.of(taken).complement().and(PatternGrammar.PLAIN);
        options.add(PatternGrammar.characterClass(free) + " plain*");
        if (!at.isName) {
            options.add("\"\"");
        }
        return String.join(" | ", options);
    }
}
