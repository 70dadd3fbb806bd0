package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.decimal;
import static shoal.codec.text.grammar.SchemaValues.list;
import static shoal.codec.text.grammar.SchemaValues.shortened;
import static shoal.codec.text.grammar.SchemaValues.text;
import static shoal.codec.text.grammar.SchemaValues.types;

import java.math.BigDecimal;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Finds the values of a schema that has few: an enum, a constant, a boolean, or a short range of integers. */
final class ListedValues {
    private static final int MAX_INTEGERS = 256;
    private static final String NONE = "the JSON schema allows none of the values that it lists";

    private ListedValues() {}

    /** The values that a schema lists, except those that something else in it forbids. */
    static List<@Nullable Object> of(Map<String, @Nullable Object> schema) {
        List<@Nullable Object> allowed = allowed(schema);
        if (allowed.isEmpty()) {
            throw new MalformedException(NONE);
        }
        return allowed;
    }

    /** @throws SchemaMerger.Contradiction if the schema lists values and forbids them all */
    static void requireAny(Map<String, @Nullable Object> schema) {
        if ((schema.containsKey("const") || schema.containsKey("enum"))
                && allowed(schema).isEmpty()) {
            throw new SchemaMerger.Contradiction(NONE);
        }
    }

    static boolean same(@Nullable Object a, @Nullable Object b) {
        return Objects.equals(canonical(a), canonical(b));
    }

    private static List<@Nullable Object> allowed(Map<String, @Nullable Object> schema) {
        List<?> all = schema.containsKey("enum") ? list(schema.get("enum"), "enum") : null;
        if (all != null && all.isEmpty()) {
            throw new MalformedException("the JSON schema's 'enum' is empty");
        }
        List<?> values = all;
        if (schema.containsKey("const")) {
            Object only = schema.get("const");
            values = all == null || all.contains(only) ? Arrays.asList(only) : List.of();
        }
        List<@Nullable Object> allowed = new ArrayList<>(Objects.requireNonNull(values));
        allowed.forEach(JsonLiteral::gbnf); // It refuses what JSON cannot hold.
        allowed.removeIf(value -> !allows(schema, value));
        return allowed;
    }

    /** Returns all values of a schema, each once, or null if they cannot be listed. */
    static @Nullable List<@Nullable Object> finite(@Nullable Object schema, SchemaMerger schemas) {
        List<@Nullable Object> values = new ArrayList<>();
        if (!SchemaOptions.of(schema, schemas).stream().allMatch(option -> collect(option, schemas, values))) {
            return null;
        }
        Set<@Nullable Object> seen = new HashSet<>();
        values.removeIf(value -> !seen.add(canonical(value)));
        return values;
    }

    private static boolean collect(
            Map<String, @Nullable Object> schema, SchemaMerger schemas, List<@Nullable Object> values) {
        Keywords.refuseUnsupported(schema);
        if (schema.containsKey("const") || schema.containsKey("enum")) {
            schemas.charge(schema.get("enum") instanceof List<?> all ? all.size() : 1);
            values.addAll(of(schema));
            return true;
        }
        for (Object type : types(Objects.requireNonNullElse(schema.get("type"), "any"))) {
            List<?> all = switch (text(type, "type")) {
                case "null" -> Arrays.asList((Object) null);
                case "boolean" -> List.of(true, false);
                case "integer" -> NumberGrammar.integers(schema, MAX_INTEGERS);
                default -> null;
            };
            if (all == null) {
                return false;
            }
            schemas.charge(all.size());
            all.stream().filter(value -> allows(schema, value)).forEach(values::add);
        }
        return true;
    }

    /** JSON Schema takes 1 and 1.0 as equal. */
    private static @Nullable Object canonical(@Nullable Object value) {
        return switch (value) {
            case Number number -> decimal(number, "enum").stripTrailingZeros();
            case List<?> all -> {
                List<@Nullable Object> items = new ArrayList<>();
                all.forEach(item -> items.add(canonical(item)));
                yield items;
            }
            case Map<?, ?> all -> {
                Map<Object, @Nullable Object> members = new HashMap<>();
                all.forEach((key, member) -> members.put(key, canonical(member)));
                yield members;
            }
            case null, default -> value;
        };
    }

    private static boolean isMultiple(BigDecimal value, Map<String, @Nullable Object> schema) {
        if (!schema.containsKey("multipleOf")) {
            return true;
        }
        BigDecimal step = decimal(schema.get("multipleOf"), "multipleOf");
        return step.signum() > 0 && value.remainder(step).signum() == 0;
    }

    private static boolean allows(Map<String, @Nullable Object> schema, @Nullable Object value) {
        Object type = schema.get("type");
        if (type != null && types(type).stream().noneMatch(one -> isOf(text(one, "type"), value))) {
            return false;
        }
        return switch (value) {
            case Number number -> {
                BigDecimal found = decimal(number, "enum");
                yield compare(found, schema, "minimum", 1) >= 0
                        && compare(found, schema, "exclusiveMinimum", 1) > 0
                        && compare(found, schema, "maximum", -1) <= 0
                        && compare(found, schema, "exclusiveMaximum", -1) < 0
                        && isMultiple(found, schema);
            }
            case String text -> {
                var length = BigDecimal.valueOf(text.codePointCount(0, text.length()));
                requireUnsaid(schema, "pattern");
                yield compare(length, schema, "minLength", 1) >= 0 && compare(length, schema, "maxLength", -1) <= 0;
            }
            case List<?> _ -> {
                requireUnsaid(schema, "items", "prefixItems", "minItems", "maxItems");
                if (Boolean.TRUE.equals(schema.get("uniqueItems"))) {
                    requireUnsaid(schema, "uniqueItems");
                }
                yield true;
            }
            case Map<?, ?> _ -> {
                requireUnsaid(
                        schema, "properties", "required", "additionalProperties", "propertyNames", "patternProperties");
                yield true;
            }
            case null, default -> true;
        };
    }

    private static boolean isOf(String type, @Nullable Object value) {
        return switch (type) {
            case "null" -> value == null;
            case "boolean" -> value instanceof Boolean;
            case "string" -> value instanceof String;
            case "number" -> value instanceof Number;
            case "integer" ->
                value instanceof Number
                        && decimal(value, "enum").stripTrailingZeros().scale() <= 0;
            case "array" -> value instanceof List<?>;
            case "object" -> value instanceof Map<?, ?>;
            default -> throw new MalformedException("the JSON schema's type '" + shortened(type) + "' is not known");
        };
    }

    /** Compares the value with a limit, or returns absent if there is no limit. */
    private static int compare(BigDecimal value, Map<String, @Nullable Object> schema, String key, int absent) {
        return schema.get(key) == null ? absent : value.compareTo(decimal(schema.get(key), key));
    }

    private static void requireUnsaid(Map<String, @Nullable Object> schema, String... keys) {
        for (String key : keys) {
            if (schema.containsKey(key)) {
                throw new MalformedException("the JSON schema lists values, and has '" + key
                        + "' for them too; leave out what '" + key + "' forbids, and '" + key + "'");
            }
        }
    }
}
