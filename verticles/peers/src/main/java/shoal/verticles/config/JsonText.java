package shoal.verticles.config;

import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.core.JsonToken;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Parses JSON that a person wrote, and notices repeated keys, of which Jackson silently keeps the last. */
public final class JsonText {
    private JsonText() {}

    /** A repeated key, dotted from the root. It is {@code merged} if both its values are objects. */
    record Repeat(String key, int line, boolean merged) {
        String describe() {
            return key + " stands twice (again in line " + line + ")";
        }
    }

    /**
     * @throws JacksonException if the text is no JSON; {@link JsonFault} words it
     * @throws MalformedException if an object has a key twice; the caller adds the file's name
     */
    public static JsonNode parse(String text) {
        return parse(text, repeat -> {
            throw new MalformedException(repeat.describe() + ". Keep one of them.");
        });
    }

    /** Merges repeated objects. Of other repeated values the last one counts. */
    static JsonNode parse(String text, Consumer<Repeat> repeats) {
        JsonNode plain = JsonMapper.shared().readTree(text); // This checks syntax, depth and trailing text.
        if (!plain.isContainer()) {
            return plain;
        }
        try (JsonParser parser = JsonMapper.shared().createParser(text)) {
            parser.nextToken();
            return value(parser, null, repeats);
        }
    }

    private static JsonNode value(JsonParser parser, @Nullable JsonNode earlier, Consumer<Repeat> repeats) {
        if (parser.isExpectedStartArrayToken()) {
            ArrayNode array = JsonMapper.shared().createArrayNode();
            while (parser.nextToken() != JsonToken.END_ARRAY) {
                array.add(value(parser, null, repeats));
            }
            return array;
        }
        if (!parser.isExpectedStartObjectToken()) {
            return parser.readValueAsTree();
        }
        ObjectNode object = earlier instanceof ObjectNode first
                ? first
                : JsonMapper.shared().createObjectNode();
        for (String key = parser.nextName(); key != null; key = parser.nextName()) {
            JsonNode before = object.get(key);
            boolean isObject = parser.nextToken() == JsonToken.START_OBJECT;
            if (before != null) {
                String dotted = parser.streamReadContext()
                        .pathAsPointer()
                        .toString()
                        .substring(1)
                        .replace('/', '.');
                repeats.accept(
                        new Repeat(dotted, parser.currentTokenLocation().getLineNr(), isObject && before.isObject()));
            }
            object.set(key, value(parser, before, repeats));
        }
        return object;
    }

    /**
     * @param what the object in the user's words, such as "a node"
     * @throws MalformedException if it is no object, or has other keys than the known ones
     */
    public static void requireKnownKeys(JsonNode object, String what, String... known) {
        if (!object.isObject()) {
            throw new MalformedException(
                    what + " must be a JSON object with the keys " + String.join(", ", known) + ".");
        }
        for (String key : object.propertyNames()) {
            if (!List.of(known).contains(key)) {
                throw new MalformedException(
                        key + " is no key of " + what + "; known here are " + String.join(", ", known) + ".");
            }
        }
    }
}
