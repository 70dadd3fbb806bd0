package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.shortened;

import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Sorts the keywords of JSON Schema into constraints, annotations, and those that a grammar cannot hold. */
final class Keywords {
    /** Constraints that a grammar without memory can't keep. */
    private static final Set<String> REFUSED = Set.of(
            "not",
            "if",
            "then",
            "else",
            "minProperties",
            "maxProperties",
            "dependentRequired",
            "dependentSchemas",
            "dependencies",
            "contains",
            "minContains",
            "maxContains",
            "$dynamicRef",
            "$recursiveRef");

    /** These keywords do not affect validity. */
    private static final Set<String> NOTES = Set.of(
            "title",
            "description",
            "default",
            "examples",
            "example",
            "$schema",
            "$id",
            "id",
            "$comment",
            "$anchor",
            "$vocabulary",
            "$defs",
            "definitions",
            "deprecated",
            "discriminator",
            "nullable",
            "externalDocs",
            "markdownDescription",
            "xml",
            "readOnly",
            "writeOnly",
            "contentEncoding",
            "contentMediaType",
            "unevaluatedProperties",
            "unevaluatedItems");

    private static final Set<String> OF_ANY_TYPE = Set.of("type", "enum", "const", "$ref", "allOf", "anyOf", "oneOf");

    private Keywords() {}

    static void refuseUnsupported(Map<String, @Nullable Object> schema) {
        for (String key : schema.keySet()) {
            if (REFUSED.contains(key)) {
                throw new MalformedException(
                        "the JSON schema's '" + key + "' can't be kept to by a grammar; leave it out");
            }
        }
    }

    /** An unknown keyword is an annotation (JSON Schema Core 2020-12, section 6.5). */
    static boolean isConstraint(String key) {
        return OF_ANY_TYPE.contains(key) || REFUSED.contains(key) || typeOf(key) != null;
    }

    static boolean isUnknown(String key) {
        return !isConstraint(key) && !NOTES.contains(key) && !key.startsWith("x-");
    }

    static boolean constrain(Map<String, @Nullable Object> schema) {
        return schema.keySet().stream().anyMatch(Keywords::isConstraint);
    }

    /** Returns the type that the constraints speak of. A schema without any is refused for an unknown key, which is likely a typo. */
    static String impliedType(Map<String, @Nullable Object> schema) {
        for (String key : schema.keySet()) {
            if (typeOf(key) instanceof String type) {
                return type;
            }
        }
        for (String key : schema.keySet()) {
            if (isUnknown(key)) {
                throw new MalformedException("the JSON schema has '" + shortened(key) + "', which is not known");
            }
        }
        return "any";
    }

    private static @Nullable String typeOf(String key) {
        return switch (key) {
            case "properties", "required", "additionalProperties", "propertyNames", "patternProperties" -> "object";
            case "items", "prefixItems", "minItems", "maxItems", "additionalItems", "uniqueItems" -> "array";
            case "pattern", "format", "minLength", "maxLength" -> "string";
            case "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf" -> "number";
            default -> null;
        };
    }
}
