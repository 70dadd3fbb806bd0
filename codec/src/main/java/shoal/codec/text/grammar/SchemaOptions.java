package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.list;
import static shoal.codec.text.grammar.SchemaValues.map;
import static shoal.codec.text.grammar.SchemaValues.without;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/**
 * Multiplies out a schema's {@code $ref}, {@code allOf}, {@code anyOf}, {@code oneOf} and {@code nullable} into options that
 * have none of them. An option that contradicts itself, such as a string that must be null, is left out.
 */
final class SchemaOptions {
    private static final Map<String, @Nullable Object> NULL = Map.of("type", "null");

    private final SchemaMerger merger;
    private String contradiction = "the JSON schema has a 'false' where something must stand";

    private SchemaOptions(SchemaMerger merger) {
        this.merger = merger;
    }

    /** @throws MalformedException if no option is left */
    static List<Map<String, @Nullable Object>> of(@Nullable Object schema, SchemaMerger merger) {
        var walk = new SchemaOptions(merger);
        List<Map<String, @Nullable Object>> options = walk.options(schema, 0);
        if (options.isEmpty()) {
            throw new MalformedException(walk.contradiction);
        }
        return options;
    }

    static boolean exist(@Nullable Object schema, SchemaMerger merger) {
        return !new SchemaOptions(merger).options(schema, 0).isEmpty();
    }

    private List<Map<String, @Nullable Object>> options(@Nullable Object node, int depth) {
        if (node instanceof Boolean anything) {
            return anything ? List.of(Map.of()) : List.of();
        }
        if (depth > SchemaValues.MAX_DEPTH) {
            throw new MalformedException(
                    "the JSON schema's references and alternatives run in a circle, or deeper than "
                            + SchemaValues.MAX_DEPTH);
        }
        Map<String, @Nullable Object> schema = map(node, "a schema");
        Map<String, @Nullable Object> own = schema;
        for (String key : List.of("nullable", "$ref", "allOf", "anyOf", "oneOf")) {
            own = own.containsKey(key) ? without(own, key) : own;
        }
        List<Map<String, @Nullable Object>> options = both(List.of(own), List.of(Map.of()));
        if (schema.containsKey("$ref")) {
            options = both(options, options(merger.target(schema), depth + 1));
        }
        if (schema.containsKey("allOf")) {
            for (Object part : list(schema.get("allOf"), "allOf")) {
                options = both(options, options(part, depth + 1));
            }
        }
        for (String key : List.of("anyOf", "oneOf")) {
            if (schema.containsKey(key)) {
                options = both(options, union(list(schema.get(key), key), key, depth));
            }
        }
        if (Boolean.TRUE.equals(schema.get("nullable"))) {
            options.add(NULL);
        }
        return options;
    }

    private List<Map<String, @Nullable Object>> union(List<?> parts, String key, int depth) {
        if (parts.isEmpty()) {
            throw new MalformedException("the JSON schema's '" + key + "' is empty");
        }
        List<Map<String, @Nullable Object>> options = new ArrayList<>();
        parts.forEach(part -> options.addAll(options(part, depth + 1)));
        return options;
    }

    private List<Map<String, @Nullable Object>> both(
            List<Map<String, @Nullable Object>> these, List<Map<String, @Nullable Object>> those) {
        List<Map<String, @Nullable Object>> options = new ArrayList<>();
        boolean hasNull = false;
        for (Map<String, @Nullable Object> one : these) {
            for (Map<String, @Nullable Object> other : those) {
                try {
                    Map<String, @Nullable Object> merged = merger.merge(one, other);
                    merger.charge(merged.get("enum") instanceof List<?> values ? values.size() / 10 : 0);
                    ListedValues.requireAny(merged);
                    // Each nullable part would double the options that all mean null.
                    boolean isNull = merged.get("type") != null
                            && SchemaValues.types(merged.get("type")).equals(List.of("null"));
                    if (!isNull || !hasNull) {
                        options.add(merged);
                    }
                    hasNull |= isNull;
                } catch (SchemaMerger.Contradiction found) {
                    contradiction = String.valueOf(found.getMessage());
                }
            }
        }
        return options;
    }
}
