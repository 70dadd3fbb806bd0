package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.decimal;
import static shoal.codec.text.grammar.SchemaValues.list;
import static shoal.codec.text.grammar.SchemaValues.map;
import static shoal.codec.text.grammar.SchemaValues.shortened;
import static shoal.codec.text.grammar.SchemaValues.text;
import static shoal.codec.text.grammar.SchemaValues.types;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Joins schemas that must all hold into one, within a bound on the work. */
final class SchemaMerger {
    private static final int MAX_VALUES = 200_000;

    /** Stands as the value of "pattern" where several must match. */
    record Patterns(List<String> all) {
        static List<String> of(@Nullable Object pattern) {
            return pattern instanceof Patterns several ? several.all : List.of(text(pattern, "pattern"));
        }
    }

    /** No value fits an option. Other options of its schema may remain, so {@link SchemaOptions} decides. */
    static final class Contradiction extends RuntimeException {
        Contradiction(String message) {
            super(message, null, false, false);
        }
    }

    private int valuesRead;

    /** Returns what the schema's $ref points to. */
    Object target(Map<String, @Nullable Object> schema) {
        if (!(schema.get("$ref") instanceof SchemaReference reference)) {
            throw new MalformedException("the JSON schema's '$ref' must be a text that points to a schema");
        }
        charge(size(reference.toString()));
        return reference.target();
    }

    /**
     * Adjusts schema a for a merge with b, where b constrains all additional properties or items, and a names some that
     * b does not.
     */
    private Map<String, @Nullable Object> asOthers(Map<String, @Nullable Object> a, Map<String, @Nullable Object> b) {
        Map<String, @Nullable Object> result = new LinkedHashMap<>(a);
        Object additional = b.get("additionalProperties");
        if (additional != null && a.get("properties") != null) {
            Set<?> named = b.get("properties") instanceof Map<?, ?> own ? own.keySet() : Set.of();
            Map<String, @Nullable Object> properties = new LinkedHashMap<>(map(a.get("properties"), "properties"));
            charge(properties.size());
            properties.replaceAll((name, schema) -> named.contains(name) ? schema : both(schema, additional));
            result.put("properties", properties);
        }
        Object items = b.get("items");
        if (items != null && !b.containsKey("prefixItems") && a.get("prefixItems") instanceof List<?> first) {
            charge(first.size());
            List<@Nullable Object> all = new ArrayList<>();
            first.forEach(schema -> all.add(both(schema, items)));
            result.put("prefixItems", all);
        }
        return result;
    }

    private static @Nullable Object both(@Nullable Object a, Object b) {
        if (b.equals(true) || Boolean.FALSE.equals(a)) {
            return a;
        }
        return b.equals(false) ? b : Map.of("allOf", Arrays.asList(a, b));
    }

    /** What both allow; neither has references or alternatives. @throws Contradiction if that is nothing */
    Map<String, @Nullable Object> merge(Map<String, @Nullable Object> a, Map<String, @Nullable Object> b) {
        charge(1 + a.size() + b.size());
        if (a.containsKey("const") && b.containsKey("const") && !ListedValues.same(a.get("const"), b.get("const"))) {
            throw new Contradiction("the JSON schema wants two different constants at once");
        }
        Map<String, @Nullable Object> merged = new LinkedHashMap<>(asOthers(a, b));
        asOthers(b, a).forEach((key, value) -> {
            Object mine = merged.putIfAbsent(key, value);
            if (key.startsWith("unevaluated") && Boolean.TRUE.equals(mine)) {
                merged.put(key, value); // It is named as not enforced.
            }
            if (mine == null || value == null || !Keywords.isConstraint(key)) {
                return;
            }
            charge(size(mine) + size(value));
            if (mine.equals(value)) {
                return;
            }
            merged.put(
                    key,
                    switch (key) {
                        case "properties" -> {
                            Map<String, @Nullable Object> all = new LinkedHashMap<>(map(mine, key));
                            map(value, key).forEach((name, schema) -> {
                                Object had = all.get(name);
                                all.put(name, had == null ? schema : Map.of("allOf", Arrays.asList(had, schema)));
                            });
                            yield all;
                        }
                        case "required" -> {
                            Set<Object> all = new LinkedHashSet<>(list(mine, key));
                            all.addAll(list(value, key));
                            yield new ArrayList<>(all);
                        }
                        case "type" -> {
                            Set<Object> both = new LinkedHashSet<>();
                            Set<?> others = new HashSet<>(types(value));
                            for (Object one : types(mine)) {
                                if (others.contains(one) || "integer".equals(one) && others.contains("number")) {
                                    both.add(one);
                                } else if ("number".equals(one) && others.contains("integer")) {
                                    both.add("integer");
                                }
                            }
                            if (both.isEmpty()) {
                                throw new Contradiction("the JSON schema wants the types "
                                        + shortened(types(mine) + " and " + types(value)) + " at once");
                            }
                            yield new ArrayList<>(both);
                        }
                        case "const" -> mine;
                        case "enum" -> {
                            List<Object> both = new ArrayList<>(list(mine, key));
                            both.retainAll(new HashSet<>(list(value, key)));
                            if (both.isEmpty()) {
                                throw new Contradiction("the JSON schema wants values from two lists that share none");
                            }
                            yield both;
                        }
                        case "minimum", "exclusiveMinimum", "minLength", "minItems" ->
                            decimal(mine, key).max(decimal(value, key));
                        case "maximum", "exclusiveMaximum", "maxLength", "maxItems" ->
                            decimal(mine, key).min(decimal(value, key));
                        case "uniqueItems" -> mine.equals(true) || value.equals(true);
                        case "pattern" -> {
                            List<String> all = new ArrayList<>(Patterns.of(mine));
                            all.addAll(Patterns.of(value));
                            yield new Patterns(all);
                        }
                        case "items", "propertyNames" -> Map.of("allOf", List.of(mine, value));
                        case "additionalProperties" -> {
                            if (mine.equals(true)) {
                                yield value;
                            }
                            if (mine.equals(false) || Boolean.TRUE.equals(value)) {
                                yield mine;
                            }
                            yield Boolean.FALSE.equals(value) ? value : Map.of("allOf", List.of(mine, value));
                        }
                        default ->
                            throw new MalformedException("the JSON schema says '" + shortened(key)
                                    + "' in two places that must both hold; say it once");
                    });
        });
        return merged;
    }

    /** What is referred to is read again each time, so a small schema may ask for endless work. */
    void charge(int more) {
        valuesRead += more;
        if (valuesRead > MAX_VALUES) {
            throw new MalformedException("the JSON schema is too large: more than " + MAX_VALUES
                    + " values, with those that $ref, allOf and anyOf repeat");
        }
    }

    /** Returns the size of a value with all its content. A long string counts as several values. */
    private static int size(@Nullable Object value) {
        return switch (value) {
            case Map<?, ?> map ->
                1
                        + map.entrySet().stream()
                                .mapToInt(entry -> size(entry.getKey()) + size(entry.getValue()))
                                .sum();
            case List<?> list -> 1 + list.stream().mapToInt(SchemaMerger::size).sum();
            case Patterns(List<String> all) -> size(all);
            case String text -> 1 + text.length() / 100;
            case null, default -> 1;
        };
    }
}
