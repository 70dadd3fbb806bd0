package shoal.codec.text.reply;

import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import shoal.codec.base.MalformedException;
import shoal.codec.text.grammar.Schema;

/**
 * The JSON types that a schema allows for a value. They decide whether an unquoted {@code 7} is a number or a string.
 *
 * @param types empty if nothing is known
 * @param members by key, with list items and undeclared keys under {@link #OTHERS}
 */
record JsonSchemaTypes(Set<String> types, Map<String, JsonSchemaTypes> members) {
    static final String OTHERS = "*";
    static final JsonSchemaTypes ANY = new JsonSchemaTypes(Set.of(), Map.of());

    /** A schema that cannot be read says nothing, since a tool that is not strict may have any. @param depth levels of members */
    static JsonSchemaTypes of(Schema schema, int depth) {
        Set<String> types = new TreeSet<>();
        Map<String, JsonSchemaTypes> members = new TreeMap<>();
        try {
            for (Schema each : schema.cases()) {
                types.add(each.type().toLowerCase(Locale.ROOT).replace("integer", "number"));
                if (depth > 0) {
                    each.properties()
                            .forEach((key, member) -> members.merge(key, of(member, depth - 1), JsonSchemaTypes::or));
                    if (each.keyword("items") instanceof Map) {
                        members.put(OTHERS, of(each.items(), depth - 1));
                    } else if (each.keyword("additionalProperties") instanceof Map) {
                        members.put(OTHERS, of(each.otherProperties(), depth - 1));
                    }
                }
            }
        } catch (MalformedException unreadable) {
            return ANY;
        }
        return new JsonSchemaTypes(types, members);
    }

    private JsonSchemaTypes or(JsonSchemaTypes other) {
        Set<String> both = new TreeSet<>(types);
        both.addAll(other.types);
        return new JsonSchemaTypes(both, members.isEmpty() ? other.members : members);
    }

    JsonSchemaTypes member(String key) {
        return members.getOrDefault(key, members.getOrDefault(OTHERS, ANY));
    }

    boolean allows(String type) {
        return types.isEmpty() || types.contains(type);
    }

    boolean onlyString() {
        return types.equals(Set.of("string"));
    }

    /** The JSON of an unquoted value. It is a string unless it reads as another type that fits better. */
    String json(String text) {
        return LiteralConverter.toJson(text, "")
                .filter(json -> {
                    String type =
                            LiteralConverter.parse(json).getNodeType().name().toLowerCase(Locale.ROOT);
                    return !allows("string") || !type.equals("string") && allows(type);
                })
                .orElseGet(() -> LiteralConverter.json(text));
    }
}
