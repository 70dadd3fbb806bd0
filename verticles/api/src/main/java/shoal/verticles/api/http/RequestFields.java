package shoal.verticles.api.http;

import java.util.List;
import java.util.Locale;
import tools.jackson.databind.JsonNode;

/** Reads a request's fields. One that is left out or null has its default; a wrong one gives an {@link ApiException} that names it. */
public final class RequestFields {
    private RequestFields() {}

    public static boolean isGiven(JsonNode value) {
        return !value.isMissingNode() && !value.isNull();
    }

    public static boolean flag(JsonNode body, String name) {
        JsonNode value = body.path(name);
        if (isGiven(value) && !value.isBoolean()) {
            throw ApiException.wrong(name, name + " is " + kind(value) + ", it must be true or false");
        }
        return value.asBoolean(false);
    }

    public static int whole(JsonNode body, String name, int otherwise, int min, int max) {
        JsonNode value = body.path(name);
        if (!isGiven(value)) {
            return otherwise;
        }
        if (!value.canConvertToExactIntegral()
                || !value.canConvertToInt()
                || value.asInt() < min
                || value.asInt() > max) {
            throw ApiException.wrong(
                    name,
                    name + " is " + kind(value) + ", allowed "
                            + (min == max ? "is " + min : "are " + min + ".." + max));
        }
        return value.asInt();
    }

    public static float number(JsonNode body, String name, double otherwise, double min, double max) {
        JsonNode value = body.path(name);
        if (!isGiven(value)) {
            return (float) otherwise;
        }
        if (!value.isNumber() || !(value.asDouble() >= min && value.asDouble() <= max)) {
            throw ApiException.wrong(name, name + " is " + kind(value) + ", allowed are " + min + ".." + max);
        }
        return (float) value.asDouble();
    }

    /** Reads a text that must be there. @param path of the parent with its dot, or empty */
    public static String text(JsonNode parent, String path, String name) {
        JsonNode value = parent.path(name);
        if (!value.isString()) {
            throw ApiException.wrong(path + name, path + name + " is " + kind(value) + ", it must be a text");
        }
        return value.asString();
    }

    /** Reads a list, which is empty if it is left out. */
    public static List<JsonNode> list(JsonNode parent, String name) {
        JsonNode value = parent.path(name);
        if (isGiven(value) && !value.isArray()) {
            throw ApiException.wrong(name, name + " is " + kind(value) + ", it must be a list");
        }
        return value.valueStream().toList();
    }

    public static List<Integer> tokenIds(JsonNode value, String name) {
        if (!value.isArray() || !value.valueStream().allMatch(JsonNode::isInt)) {
            throw ApiException.wrong(name, name + " is " + kind(value) + ", it must be a list of token ids");
        }
        return value.valueStream().map(JsonNode::asInt).toList();
    }

    /** Reads vLLM's {@code truncate_prompt_tokens}: 0 if it is left out, and the largest int for its -1, which means the context. */
    public static int truncateAt(JsonNode body) {
        int most = whole(body, "truncate_prompt_tokens", 0, -1, Integer.MAX_VALUE);
        return most < 0 ? Integer.MAX_VALUE : most;
    }

    /** A value, short enough for an error message. */
    public static String kind(JsonNode value) {
        if (value.isMissingNode()) {
            return "missing";
        }
        String text = value.toString();
        return text.length() <= 60
                ? text
                : "of type " + value.getNodeType().name().toLowerCase(Locale.ROOT);
    }

    /** Whether the client has said that nothing of its request is to be stored. */
    public static boolean isUnstored(JsonNode body) {
        return isGiven(body.path("store")) && !body.path("store").asBoolean(true);
    }
}
