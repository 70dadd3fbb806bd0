package shoal.codec.text.grammar;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/**
 * A place in a JSON schema, for code that walks its structure. Two are equal if they are the same place, so a walk can
 * notice recursion. Every method may throw {@link MalformedException}. This class is not thread-safe.
 */
public final class Schema {
    private static final List<String> TYPES = List.of("string", "number", "boolean", "null", "array", "object");
    private static final Map<String, @Nullable Object> ANYTHING = Map.of();

    private final Object node;
    private final SchemaMerger merger;

    private Schema(@Nullable Object node, SchemaMerger merger) {
        this.node = node == null || node.equals(true) ? ANYTHING : node;
        this.merger = merger;
    }

    /** @param document as a JSON reader gives it */
    public static Schema of(Object document) {
        return new Schema(SchemaDocument.read(document), new SchemaMerger());
    }

    /** Resolves references, unions and enums into alternatives of one type each. The other methods are meant for these. */
    public List<Schema> cases() {
        List<Schema> cases = new ArrayList<>();
        if (!node.equals(false)) {
            SchemaOptions.of(node, merger).forEach(option -> collect(option, cases));
        }
        return cases;
    }

    private void collect(Map<String, @Nullable Object> schema, List<Schema> cases) {
        merger.charge(1 + schema.size());
        if (schema.containsKey("const") || schema.containsKey("enum")) {
            for (Object value : ListedValues.of(schema)) {
                merger.charge(1);
                cases.add(typed(Collections.singletonMap("const", value), typeOf(value)));
            }
        } else {
            Object type = Objects.requireNonNullElseGet(schema.get("type"), () -> Keywords.impliedType(schema));
            for (Object one : type.equals("any") ? TYPES : SchemaValues.types(type)) {
                cases.add(typed(schema, SchemaValues.text(one, "type")));
            }
        }
    }

    private Schema typed(Map<String, @Nullable Object> schema, String type) {
        Map<String, @Nullable Object> copy = new LinkedHashMap<>(schema);
        copy.put("type", type);
        return new Schema(copy, merger);
    }

    /** The name that JSON Schema has for the type of a value. */
    public static String typeOf(@Nullable Object value) {
        return switch (value) {
            case null -> "null";
            case Boolean _ -> "boolean";
            case Number _ -> "number";
            case List<?> _ -> "array";
            case Map<?, ?> _ -> "object";
            default -> "string";
        };
    }

    public String type() {
        return String.valueOf(keywords().get("type"));
    }

    public @Nullable Object keyword(String name) {
        return keywords().get(name);
    }

    /** Whether the schema has no constraint but its type and these keywords. */
    public boolean hasOnly(String... allowed) {
        return keywords().keySet().stream()
                .filter(Keywords::isConstraint)
                .allMatch(key -> key.equals("type") || List.of(allowed).contains(key));
    }

    /** The properties that are described or required, in the schema's order. */
    public Map<String, Schema> properties() {
        Map<String, Schema> properties = new LinkedHashMap<>();
        if (keyword("properties") != null) {
            SchemaValues.map(keyword("properties"), "properties")
                    .forEach((name, schema) -> properties.put(name, new Schema(schema, merger)));
        }
        required().forEach(name -> properties.putIfAbsent(name, otherProperties()));
        merger.charge(properties.size());
        return properties;
    }

    public Set<String> required() {
        Set<String> names = new LinkedHashSet<>();
        if (keyword("required") instanceof List<?> listed) {
            listed.forEach(name -> names.add(String.valueOf(name)));
        }
        return names;
    }

    public Schema otherProperties() {
        return new Schema(keyword("additionalProperties"), merger);
    }

    public Schema items() {
        return new Schema(keyword("items"), merger);
    }

    Map<String, @Nullable Object> keywords() {
        return SchemaValues.map(node, "a schema");
    }

    @Override
    public boolean equals(@Nullable Object other) {
        return other instanceof Schema schema && schema.node == node;
    }

    @Override
    public int hashCode() {
        return System.identityHashCode(node);
    }
}
