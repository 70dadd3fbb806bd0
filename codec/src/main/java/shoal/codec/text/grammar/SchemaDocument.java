package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.map;
import static shoal.codec.text.grammar.SchemaValues.shortened;
import static shoal.codec.text.grammar.SchemaValues.without;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Copies a schema into the form that the grammar is made from: references know their scopes, and limits are as in draft 2020-12. */
final class SchemaDocument {
    private static final int MAX_NESTING = 500;

    /** The values of these keywords are data, even where they look like schemas. */
    private static final Set<String> DATA = Set.of("const", "enum");

    /** The keys below these are names, even where they look like keywords. */
    private static final Set<String> NAMED =
            Set.of("properties", "patternProperties", "$defs", "definitions", "schemas");

    /** APIs wrap a schema under these keys. */
    private static final List<String> WRAPPERS =
            List.of("response_format", "json_schema", "schema", "function", "parameters", "input_schema");

    private SchemaDocument() {}

    static @Nullable Object read(@Nullable Object schema) {
        List<String> path = new ArrayList<>();
        Object at = schema;
        while (at instanceof Map<?, ?> outer && wrapperKey(map(outer, "a schema")) instanceof String key) {
            path.add(key);
            at = outer.get(key);
        }
        if (!path.isEmpty()) {
            throw new MalformedException("the JSON schema is wrapped in another object; give only what stands under '"
                    + shortened(String.join(".", path)) + "'");
        }
        return copy(schema, List.of(), 0);
    }

    private static @Nullable String wrapperKey(Map<String, @Nullable Object> outer) {
        return Keywords.constrain(without(outer, "type"))
                ? null
                : WRAPPERS.stream()
                        .filter(key -> outer.get(key) instanceof Map)
                        .findFirst()
                        .orElse(null);
    }

    private static @Nullable Object copy(
            @Nullable Object value, List<Map<String, @Nullable Object>> scopes, int depth) {
        if (depth > MAX_NESTING) {
            throw new MalformedException("the JSON schema is nested deeper than " + MAX_NESTING);
        }
        if (value instanceof List<?> all) {
            List<@Nullable Object> copies = new ArrayList<>();
            for (Object one : all) {
                copies.add(copy(one, scopes, depth + 1));
            }
            return copies;
        }
        if (!(value instanceof Map)) {
            return value;
        }
        Map<String, @Nullable Object> schema = new LinkedHashMap<>(map(value, "a schema"));
        if (depth > 0 && (Map.of().equals(schema.get("not")) || Boolean.TRUE.equals(schema.get("not")))) {
            return false; // zod writes "undefined" so.
        }
        List<Map<String, @Nullable Object>> inner = within(schema, scopes);
        for (Map.Entry<String, @Nullable Object> entry : schema.entrySet()) {
            if (entry.getKey().equals("$ref") && entry.getValue() instanceof String pointer) {
                entry.setValue(new SchemaReference(pointer, inner));
            } else if (NAMED.contains(entry.getKey()) && entry.getValue() instanceof Map) {
                Map<String, @Nullable Object> named = new LinkedHashMap<>(map(entry.getValue(), entry.getKey()));
                named.replaceAll((_, one) -> copy(one, inner, depth + 2));
                entry.setValue(named);
            } else if (!DATA.contains(entry.getKey())) {
                entry.setValue(copy(entry.getValue(), inner, depth + 1));
            }
        }
        if (schema.remove("x-nullable", true)) { // Swagger 2 has no "nullable".
            schema.put("nullable", true);
        }
        moveExclusiveLimit(schema, "minimum", "exclusiveMinimum");
        moveExclusiveLimit(schema, "maximum", "exclusiveMaximum");
        return schema;
    }

    private static List<Map<String, @Nullable Object>> within(
            Map<String, @Nullable Object> schema, List<Map<String, @Nullable Object>> scopes) {
        if (!scopes.isEmpty() && !schema.containsKey("$defs") && !schema.containsKey("definitions")) {
            return scopes;
        }
        boolean isRoot = scopes.isEmpty() || schema.get("$id") instanceof String id && !id.startsWith("#");
        var inner = new ArrayList<>(scopes);
        inner.add(isRoot ? 0 : 1, schema);
        return inner;
    }

    /** Draft 4 and OpenAPI 3.0 mark a limit as exclusive by a flag beside it. */
    private static void moveExclusiveLimit(Map<String, @Nullable Object> schema, String limit, String exclusive) {
        schema.remove(exclusive, false);
        if (schema.remove(exclusive, true) && schema.containsKey(limit)) {
            schema.put(exclusive, schema.remove(limit));
        }
    }
}
