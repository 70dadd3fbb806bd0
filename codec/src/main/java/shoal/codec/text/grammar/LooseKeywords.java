package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.shortened;
import static shoal.codec.text.grammar.SchemaValues.without;

import java.util.Arrays;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Names the keywords of a schema that its grammar takes, but does not enforce. Refusing them would fail ordinary requests. */
final class LooseKeywords {
    private static final List<String> NEVER_HELD = List.of(
            "contentEncoding", "contentMediaType", "contentSchema", "unevaluatedProperties", "unevaluatedItems");

    /** OpenAPI's hints for the storage of a number, and for the display of a text. */
    private static final Set<String> FORMATS_WITHOUT_RULES =
            Set.of("int32", "int64", "uint32", "uint64", "float", "double", "password");

    private final Set<String> loose = new LinkedHashSet<>();

    /** Its budget bounds the comparisons of a whole document. */
    private final SchemaMerger merger = new SchemaMerger();

    Set<String> found() {
        return loose;
    }

    void look(Map<String, @Nullable Object> schema) {
        NEVER_HELD.stream()
                .filter(key -> schema.containsKey(key) && !Boolean.TRUE.equals(schema.get(key)))
                .forEach(key -> loose.add("'" + key + "' is not enforced"));
        if (schema.get("format") instanceof String format
                && !FORMATS_WITHOUT_RULES.contains(format)
                && !StringGrammar.holdsFormat(schema)) {
            loose.add("format '" + shortened(format) + "' is not enforced"
                    + (schema.containsKey("pattern") ? ", only the pattern beside it" : "; give a pattern instead"));
        }
        if (schema.get("oneOf") instanceof List<?> branches && mayOverlap(without(schema, "oneOf"), branches)) {
            loose.add("'oneOf' is taken as 'anyOf', so a value may fit several branches");
        }
        schema.keySet().stream()
                .filter(key -> Keywords.isUnknown(key) && !NEVER_HELD.contains(key))
                .forEach(key -> loose.add("'" + shortened(key) + "' is not known, and is not enforced"));
    }

    private boolean mayOverlap(Map<String, @Nullable Object> common, List<?> branches) {
        try {
            for (int i = 0; i < branches.size(); i++) {
                for (int j = 0; j < i; j++) {
                    Object both = Map.of("allOf", Arrays.asList(common, branches.get(i), branches.get(j)));
                    if (SchemaOptions.exist(both, merger)
                            && SchemaOptions.of(both, merger).stream().anyMatch(this::hasMembers)) {
                        return true;
                    }
                }
            }
            return false;
        } catch (MalformedException cannotBeTold) {
            return true;
        }
    }

    /** Tagged unions differ in the constant of a required property. */
    private boolean hasMembers(Map<String, @Nullable Object> option) {
        return !(option.get("type") instanceof Object type
                        && SchemaValues.types(type).equals(List.of("object"))
                        && option.get("required") instanceof List<?> required
                        && option.get("properties") instanceof Map<?, ?> properties)
                || required.stream()
                        .allMatch(name ->
                                !properties.containsKey(name) || SchemaOptions.exist(properties.get(name), merger));
    }
}
