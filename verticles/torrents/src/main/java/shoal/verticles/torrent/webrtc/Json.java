package shoal.verticles.torrent.webrtc;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import shoal.codec.base.MalformedException;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** The JSON of trackers and tabs. */
final class Json {
    private static final int MAX_QUOTED = 300;

    private Json() {}

    static ObjectNode object() {
        return JsonMapper.shared().createObjectNode();
    }

    /** A message for the control channel. */
    static ObjectNode message(String type) {
        return object().put("type", type);
    }

    static ByteBuffer bytes(JsonNode message) {
        return ByteBuffer.wrap(message.toString().getBytes(StandardCharsets.UTF_8));
    }

    /** @throws MalformedException without the text, which may be a prompt */
    static JsonNode parse(String text) {
        try {
            if (JsonMapper.shared().readTree(text) instanceof ObjectNode message) {
                return message;
            }
            throw new MalformedException("it sent JSON that is no object");
        } catch (JacksonException malformed) {
            throw new MalformedException("it sent malformed JSON", malformed);
        }
    }

    /** A whole number from min to max. @throws MalformedException otherwise */
    static int integer(JsonNode parent, String key, int min, int max) {
        JsonNode value = parent.path(key);
        if (!value.isInt() || value.intValue() < min || value.intValue() > max) {
            throw new MalformedException(key + " must be a whole number from " + min + " to " + max);
        }
        return value.intValue();
    }

    /** A stranger's words, fit for one line of the log; empty for what is no text. */
    static String quoted(JsonNode text) {
        String words = text.stringValue("");
        return words.substring(0, Math.min(words.length(), MAX_QUOTED)).replaceAll("\\p{Cc}", " ");
    }
}
