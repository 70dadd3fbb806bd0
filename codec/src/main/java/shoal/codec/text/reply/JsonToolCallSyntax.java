package shoal.codec.text.reply;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * A call as one JSON object, with its keys in any order. A key may come twice if both values agree. An object with any key
 * that no call has is something else, such as a tool's definition, or a call whose arguments have slipped out of their braces.
 */
final class JsonToolCallSyntax {
    static final Set<String> NAME_KEYS = Set.of("name", "tool_name", "tool", "function");
    static final Set<String> ARGUMENT_KEYS = Set.of("arguments", "parameters", "args", "input");
    static final Set<String> OTHER_KEYS = Set.of("id", "tool_call_id", "call_id", "index", "type");

    private final List<String> names = new ArrayList<>();
    private final List<String> arguments = new ArrayList<>();
    private final boolean wellFormed;

    private JsonToolCallSyntax(String written) {
        Optional<String> json = LiteralConverter.parse(written).isObject()
                ? Optional.of(written)
                : LiteralConverter.toJson(written, "").filter(each -> each.startsWith("{"));
        wellFormed = json.isPresent() && addMembers(json.get());
    }

    /**
     * The call with its arguments as JSON text; null if the text is no call of an offered tool.
     *
     * @param tagged whether a tag has announced a call, so that a name alone is one
     */
    static ToolCallSyntax.@Nullable Call parse(String written, ToolSignatures tools, boolean tagged) {
        var object = new JsonToolCallSyntax(written);
        if (!object.wellFormed || object.names.isEmpty() || object.arguments.isEmpty() && !tagged) {
            return null;
        }
        String given = object.names.getFirst();
        String name = tools.named(given);
        String arguments = object.arguments.isEmpty() ? "{}" : object.arguments.getFirst();
        JsonNode parsed = LiteralConverter.parse(arguments);
        return !name.isEmpty() && parsed.isObject() && !isSchema(parsed) && object.agrees(given, parsed)
                ? new ToolCallSyntax.Call(name, arguments)
                : null;
    }

    /** Whether these further members of a call's object say nothing else than the name and arguments before them. */
    static boolean agrees(String members, String name, JsonNode arguments) {
        var object = new JsonToolCallSyntax(members);
        return object.wellFormed && object.agrees(name, arguments);
    }

    private boolean agrees(String name, JsonNode parsed) {
        return names.stream().allMatch(name::equals)
                && arguments.stream().map(LiteralConverter::parse).allMatch(parsed::equals);
    }

    /** A tool's definition has {@code name} and {@code parameters} too. */
    private static boolean isSchema(JsonNode arguments) {
        return arguments.path("type").asString("").equals("object")
                && arguments.path("properties").isObject();
    }

    /** Values are cut from the text, so that numbers keep their digits and a repeated key is seen. */
    private boolean addMembers(String json) {
        try (JsonParser parser = JsonMapper.shared().createParser(json)) {
            parser.nextToken();
            for (String key = parser.nextName(); key != null; key = parser.nextName()) {
                JsonToken kind = parser.nextToken();
                int from = (int) parser.currentTokenLocation().getCharOffset();
                parser.skipChildren();
                String value = kind.isStructStart()
                        ? json.substring(
                                from, (int) parser.currentTokenLocation().getCharOffset() + 1)
                        : parser.getString();
                if (!add(key, kind, value)) {
                    return false;
                }
            }
            return true;
        }
    }

    private boolean add(String key, JsonToken kind, String value) {
        if (key.equals("function") && kind == JsonToken.START_OBJECT) {
            return addMembers(value);
        }
        if (NAME_KEYS.contains(key) && kind == JsonToken.VALUE_STRING) {
            return names.add(value);
        }
        if (ARGUMENT_KEYS.contains(key)) {
            return arguments.add(kind == JsonToken.VALUE_NULL || value.isEmpty() ? "{}" : value);
        }
        return OTHER_KEYS.contains(key) && kind.isScalarValue();
    }
}
