package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.list;
import static shoal.codec.text.grammar.SchemaValues.map;
import static shoal.codec.text.grammar.SchemaValues.shortened;
import static shoal.codec.text.grammar.SchemaValues.text;
import static shoal.codec.text.grammar.SchemaValues.without;

import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/**
 * A JSON schema as a grammar of texts that are valid under it (draft 2020-12, and what draft 7 calls otherwise). A
 * keyword that the grammar cannot express is refused by name. The grammar may be narrower than the schema:
 * properties come in the schema's order, and objects with properties are closed unless additionalProperties opens them. It is wider
 * where oneOf is taken as anyOf, and for formats, encodings and unevaluated members that it does not know how to hold.
 */
public final class JsonSchemaGrammar {
    private final SchemaRules rules;
    private final SchemaMerger schemas = new SchemaMerger();
    private final StringGrammar strings;

    /** A schema gets its rule before its body is made, since a reference may lead back to it. */
    private final IdentityHashMap<Object, String> named = new IdentityHashMap<>();

    private final Consumer<String> unknownKeys;
    private @Nullable LooseKeywords loose;
    private int depth;

    JsonSchemaGrammar(SchemaRules rules, Consumer<String> unknownKeys) {
        this.rules = rules;
        this.strings = new StringGrammar(rules);
        this.unknownKeys = unknownKeys;
    }

    /**
     * The grammar in GBNF. @param schema as a JSON reader gives it: maps with texts as keys, lists, texts, numbers, truth values, nulls
     * @throws MalformedException naming what is no schema, or can't be kept to
     */
    public static String gbnf(@Nullable Object schema) {
        return gbnf(schema, _ -> {});
    }

    /** @param unknownKeys receives each keyword that was ignored and may be a typo, perhaps several times */
    public static String gbnf(@Nullable Object schema, Consumer<String> unknownKeys) {
        var made = new JsonSchemaGrammar(new SchemaRules(), unknownKeys);
        return made.rules.gbnf(made.visit(SchemaDocument.read(schema)));
    }

    /** What the schema asks for and its grammar does not enforce, each as a clause such as "format 'uri' is not enforced". */
    public static Set<String> notEnforced(@Nullable Object schema) {
        var made = new JsonSchemaGrammar(new SchemaRules(), _ -> {});
        var keywords = new LooseKeywords();
        made.loose = keywords;
        made.visit(SchemaDocument.read(schema));
        return keywords.found();
    }

    /** Returns the name of the schema's rule. */
    String visit(@Nullable Object schema) {
        if (Boolean.TRUE.equals(schema)) {
            return "value";
        }
        if (Boolean.FALSE.equals(schema)) {
            throw new MalformedException("the JSON schema has a 'false' where something must stand");
        }
        Map<String, @Nullable Object> keywords = map(schema, "a schema");
        String name = named.get(keywords);
        if (name == null) {
            name = rules.reserve();
            named.put(keywords, name);
            rules.define(name, visitMap(keywords));
        }
        return name;
    }

    private String visitMap(Map<String, @Nullable Object> schema) {
        if (++depth > SchemaValues.MAX_DEPTH) {
            throw new MalformedException("the JSON schema is nested deeper than " + SchemaValues.MAX_DEPTH
                    + ", or its references run in a circle");
        }
        try {
            return alternatives(schema);
        } finally {
            depth--;
        }
    }

    private String alternatives(Map<String, @Nullable Object> schema) {
        Keywords.refuseUnsupported(schema);
        schema.keySet().stream().filter(Keywords::isUnknown).forEach(unknownKeys);
        if (loose != null) {
            loose.look(schema);
        }
        if (Boolean.TRUE.equals(schema.get("nullable"))) { // OpenAPI 3.0 has no type "null".
            Map<String, @Nullable Object> rest = without(schema, "nullable");
            return SchemaOptions.exist(rest, schemas) ? alternatives(rest) + " | null" : "null";
        }
        if (schema.containsKey("$ref") && !Keywords.constrain(without(schema, "$ref"))) {
            return visit(schemas.target(schema));
        }
        for (String key : List.of("anyOf", "oneOf")) {
            // These options keep their own rules, which others may share.
            if (schema.containsKey(key) && !Keywords.constrain(without(schema, key))) {
                List<String> options = list(schema.get(key), key).stream()
                        .filter(option -> SchemaOptions.exist(option, schemas))
                        .map(this::visit)
                        .toList();
                if (!options.isEmpty()) {
                    return String.join(" | ", options);
                }
            }
        }
        if (Stream.of("$ref", "allOf", "anyOf", "oneOf").anyMatch(schema::containsKey)) {
            List<Map<String, @Nullable Object>> options = SchemaOptions.of(schema, schemas);
            return options.size() == 1
                    ? visitMap(options.getFirst())
                    : options.stream()
                            .map(option -> rules.add(visitMap(option)))
                            .collect(Collectors.joining(" | "));
        }
        if (schema.containsKey("const") || schema.containsKey("enum")) {
            return ListedValues.of(schema).stream().map(JsonLiteral::gbnf).collect(Collectors.joining(" | "));
        }
        Object type = schema.get("type");
        if (type instanceof List<?> several) {
            List<String> options = new ArrayList<>();
            for (Object one : several) {
                options.add(rules.add(ofType(text(one, "type"), schema)));
            }
            if (options.isEmpty()) {
                throw new MalformedException("the JSON schema's 'type' is empty");
            }
            return String.join(" | ", options);
        }
        return ofType(type == null ? Keywords.impliedType(schema) : text(type, "type"), schema);
    }

    private String ofType(String type, Map<String, @Nullable Object> schema) {
        return switch (type) {
            case "any" -> "value";
            case "null" -> "null";
            case "boolean" -> "boolean";
            case "string" -> strings.gbnf(schema, Set.of());
            case "integer" -> NumberGrammar.integer(schema);
            case "number" -> NumberGrammar.number(schema);
            case "array" -> new ArrayGrammar(rules, schemas, this::visit).gbnf(schema);
            case "object" -> new ObjectGrammar(rules, schemas, strings, this::visit).gbnf(schema);
            default -> throw new MalformedException("the JSON schema's type '" + shortened(type) + "' is not known");
        };
    }
}
