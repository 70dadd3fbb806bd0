package shoal.verticles.api.generation;

import java.nio.charset.StandardCharsets;
import java.util.List;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Writes a token's log probability in the form that OpenAI's chat, its Responses and Ollama share. */
public final class LogprobJson {
    private LogprobJson() {}

    /** @param logprobs the token's own, then those of the likeliest tokens */
    public static ObjectNode entry(List<JobMessage.Logprob> logprobs) {
        ObjectNode token = one(logprobs.getFirst());
        token.putArray("top_logprobs")
                .addAll(logprobs.stream().skip(1).map(LogprobJson::one).toList());
        return token;
    }

    private static ObjectNode one(JobMessage.Logprob logprob) {
        ObjectNode entry = JsonResponses.object()
                .put("token", new String(logprob.bytes(), StandardCharsets.UTF_8))
                .put("logprob", logprob.logProbability());
        ArrayNode bytes = entry.putArray("bytes");
        for (byte value : logprob.bytes()) {
            bytes.add(value & 0xFF);
        }
        return entry;
    }
}
