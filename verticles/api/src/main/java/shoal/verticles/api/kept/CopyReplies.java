package shoal.verticles.api.kept;

import java.util.function.Predicate;
import shoal.codec.internal.kept.CopyMessage;
import shoal.codec.internal.kept.CopyReply;
import shoal.verticles.api.http.Replies;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** The JSON of a {@link CopyReply}. Shoal 0.5 knows by the field {@code term} that a machine has the answer. */
final class CopyReplies {
    private CopyReplies() {}

    static ObjectNode write(CopyReply reply) {
        ObjectNode json = Replies.object();
        return switch (reply) {
            case CopyReply.Unknown() -> json;
            case CopyReply.Taken() -> json.put("taken", true);
            case CopyReply.Withheld() -> json.put("withheld", true);
            case CopyReply.Stopped() -> json.put("term", 0).put("reach", -1).put("stopped", true);
            case CopyReply.Whole whole -> {
                if (whole.copy() instanceof CopyMessage copy) {
                    json.put("copy", copy.toBytes());
                }
                yield json.put("term", 0).put("reach", Integer.MAX_VALUE).put("whole", true);
            }
            case CopyReply.Unfinished(int term, int reach, boolean writes, boolean follows) ->
                json.put("term", term).put("reach", reach).put("writes", writes).put("follows", follows);
        };
    }

    /** An error counts as {@link CopyReply.Unknown}. @throws RuntimeException if a copy within the reply is malformed */
    static CopyReply read(JsonNode json) {
        Predicate<String> is = flag -> json.path(flag).asBoolean(false);
        if (is.test("taken")) {
            return new CopyReply.Taken();
        }
        if (is.test("stopped")) {
            return new CopyReply.Stopped();
        }
        if (is.test("whole")) {
            return new CopyReply.Whole(
                    json.has("copy")
                                    && CopyMessage.read(json.get("copy").binaryValue()) instanceof CopyMessage.Push copy
                            ? copy
                            : null);
        }
        if (json.has("term")) {
            return new CopyReply.Unfinished(
                    Math.clamp(json.path("term").asInt(0), 0, CopyMessage.MAX_TERM),
                    json.path("reach").asInt(0),
                    is.test("writes"),
                    is.test("follows"));
        }
        return is.test("withheld") ? new CopyReply.Withheld() : new CopyReply.Unknown();
    }
}
