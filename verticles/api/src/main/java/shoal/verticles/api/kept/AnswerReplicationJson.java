package shoal.verticles.api.kept;

import java.util.function.Predicate;
import shoal.core.kept.AnswerReplicationReply;
import shoal.core.kept.AnswerReplicationRequest;
import shoal.verticles.api.http.JsonResponses;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** The JSON of a {@link AnswerReplicationReply}.  */
final class AnswerReplicationJson {
    private AnswerReplicationJson() {}

    static ObjectNode write(AnswerReplicationReply reply) {
        ObjectNode json = JsonResponses.object();
        return switch (reply) {
            case AnswerReplicationReply.Unknown() -> json;
            case AnswerReplicationReply.Taken() -> json.put("taken", true);
            case AnswerReplicationReply.Withheld() -> json.put("withheld", true);
            case AnswerReplicationReply.Stopped() -> json.put("stopped", true);
            case AnswerReplicationReply.Whole whole -> {
                if (whole.copy() instanceof AnswerReplicationRequest copy) {
                    json.put("copy", copy.toBytes());
                }
                yield json.put("whole", true);
            }
            case AnswerReplicationReply.Unfinished(int term, int reach, boolean writes, boolean follows) ->
                json.put("term", term).put("reach", reach).put("writes", writes).put("follows", follows);
        };
    }

    /** An error counts as {@link AnswerReplicationReply.Unknown}. @throws RuntimeException if a copy within the reply is malformed */
    static AnswerReplicationReply read(JsonNode json) {
        Predicate<String> is = flag -> json.path(flag).asBoolean(false);
        if (is.test("taken")) {
            return new AnswerReplicationReply.Taken();
        }
        if (is.test("stopped")) {
            return new AnswerReplicationReply.Stopped();
        }
        if (is.test("whole")) {
            return new AnswerReplicationReply.Whole(
                    json.has("copy")
                                    && AnswerReplicationRequest.read(
                                                    json.get("copy").binaryValue())
                                            instanceof AnswerReplicationRequest.Push copy
                            ? copy
                            : null);
        }
        if (json.has("term")) {
            return new AnswerReplicationReply.Unfinished(
                    Math.clamp(json.path("term").asInt(0), 0, AnswerReplicationRequest.MAX_TERM),
                    json.path("reach").asInt(0),
                    is.test("writes"),
                    is.test("follows"));
        }
        return is.test("withheld") ? new AnswerReplicationReply.Withheld() : new AnswerReplicationReply.Unknown();
    }
}
