package shoal.codec.text.reply;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.text.grammar.JsonSchemaGrammar;
import shoal.codec.text.grammar.Schema;

/** A function that a request offers. @param parameters its JSON schema */
record ToolDefinition(String name, Map<?, ?> parameters, boolean strict) {
    static final int MAX_TOOLS = 1024;
    static final int MAX_NAME = 256;

    private static final Map<String, Object> NO_PARAMETERS = Map.of("type", "object", "additionalProperties", false);

    /**
     * Reads tools in OpenAI's form, and returns those that the choice allows.
     *
     * @throws MalformedException if the choice demands a call that no tool can answer
     */
    static List<ToolDefinition> callable(@Nullable List<?> offered, ToolChoice choice) {
        List<ToolDefinition> tools = new ArrayList<>();
        for (Object each : offered == null || choice.mode() == ToolChoice.Mode.NONE ? List.of() : offered) {
            if (function(each).get("name") instanceof String name
                    && (choice.name() == null || name.equals(choice.name()))) {
                if (name.isBlank() || name.length() > MAX_NAME) {
                    throw new MalformedException("a tool's name must have 1.." + MAX_NAME + " characters");
                }
                tools.add(new ToolDefinition(
                        name,
                        parameters(function(each)),
                        Boolean.TRUE.equals(function(each).get("strict"))));
            }
        }
        if (tools.size() > MAX_TOOLS) {
            throw new MalformedException("the request has " + tools.size() + " tools, allowed 0.." + MAX_TOOLS);
        }
        if (tools.isEmpty() && choice.mode() == ToolChoice.Mode.REQUIRED) {
            throw new MalformedException("tool_choice demands a call of a tool that is not offered; add it to tools");
        }
        return tools;
    }

    /** The part of a tool or a call that holds its name. Some clients leave the wrapper out. */
    static Map<?, ?> function(@Nullable Object wrapper) {
        if (!(wrapper instanceof Map<?, ?> fields)) {
            return Map.of();
        }
        return fields.get("function") instanceof Map<?, ?> function ? function : fields;
    }

    /** An empty list of properties is how clients declare a function without parameters. */
    private static Map<?, ?> parameters(Map<?, ?> function) {
        if (!(function.get("parameters") instanceof Map<?, ?> given) || given.isEmpty()) {
            return NO_PARAMETERS;
        }
        Map<Object, Object> schema = new LinkedHashMap<>(given);
        if (Map.of().equals(given.get("properties"))) {
            schema.putIfAbsent("additionalProperties", false);
        }
        return schema;
    }

    JsonSchemaTypes type(int depth) {
        try {
            return JsonSchemaTypes.of(Schema.of(parameters), depth);
        } catch (MalformedException unreadable) {
            return JsonSchemaTypes.ANY;
        }
    }

    /**
     * The alternatives for the arguments. For a tool that is not strict, a parameter whose schema no grammar can hold keeps only its
     * types: agents offer dozens of tools from many authors, and one of them must not fail the request.
     *
     * @throws MalformedException if the tool is strict and no grammar can hold its schema
     */
    List<Schema> arguments() {
        try {
            return objects(parameters);
        } catch (MalformedException refused) {
            if (strict) {
                throw new MalformedException("the strict tool '" + name + "': " + refused.getMessage());
            }
        }
        Map<Object, Object> properties = new LinkedHashMap<>();
        JsonSchemaTypes type = type(1);
        if (parameters.get("properties") instanceof Map<?, ?> given) {
            given.forEach((key, schema) -> {
                Object typesOnly = Map.of(
                        "type", List.copyOf(type.member(String.valueOf(key)).types()));
                properties.put(
                        key,
                        Stream.of(schema, typesOnly)
                                .filter(ToolDefinition::fitsGrammar)
                                .findFirst()
                                .orElse(true));
            });
        }
        List<?> required = parameters.get("required") instanceof List<?> names
                ? names.stream().filter(properties::containsKey).toList()
                : List.of();
        return objects(Map.of("type", "object", "properties", properties, "required", required));
    }

    private static boolean fitsGrammar(@Nullable Object property) {
        try {
            JsonSchemaGrammar.gbnf(Map.of("properties", Collections.singletonMap("property", property)));
            return true;
        } catch (MalformedException refused) {
            return false;
        }
    }

    private static List<Schema> objects(Map<?, ?> schema) {
        JsonSchemaGrammar.gbnf(schema); // A trial, because a failure would leave the shared grammar half written.
        List<Schema> objects = Schema.of(schema).cases().stream()
                .filter(each -> each.type().equals("object"))
                .toList();
        if (objects.isEmpty()) {
            throw new MalformedException("its parameters must have the type 'object'");
        }
        return objects;
    }
}
