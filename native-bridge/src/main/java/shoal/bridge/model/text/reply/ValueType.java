package shoal.bridge.model.text.reply;

import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import shoal.bridge.model.text.grammar.Schema;
import shoal.codec.base.MalformedException;

/**
 * The JSON types that a schema allows for a value. They decide whether an unquoted {@code 7} is a number or a string.
 *
 * @param types empty if nothing is known
 * @param members by key, with list items and undeclared keys under {@link #OTHERS}
 */
record ValueType(Set<String> types, Map<String, ValueType> members) {
    static final String OTHERS = "*";
    static final ValueType ANY = new ValueType(Set.of(), Map.of());

    /** A schema that cannot be read says nothing, since a tool that is not strict may have any. @param depth levels of members */
    static ValueType of(Schema schema, int depth) {
        Set<String> types = new TreeSet<>();
        Map<String, ValueType> members = new TreeMap<>();
        try {
            for (Schema each : schema.cases()) {
                types.add(each.type().toLowerCase(Locale.ROOT).replace("integer", "number"));
                if (depth > 0) {
                    each.properties()
                            .forEach((key, member) -> members.merge(key, of(member, depth - 1), ValueType::or));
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
        return new ValueType(types, members);
    }

    private ValueType or(ValueType other) {
        Set<String> both = new TreeSet<>(types);
        both.addAll(other.types);
        return new ValueType(both, members.isEmpty() ? other.members : members);
    }

    ValueType member(String key) {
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
        return Literals.toJson(text, "")
                .filter(json -> {
                    String type = Literals.parse(json).getNodeType().name().toLowerCase(Locale.ROOT);
                    return !allows("string") || !type.equals("string") && allows(type);
                })
                .orElseGet(() -> Literals.json(text));
    }
}
