package shoal.verticles.api.llamacpp;

import java.time.Duration;
import java.util.List;
import java.util.Objects;
import shoal.verticles.api.generation.CompletionChoice;
import shoal.verticles.api.generation.ContentBlock;
import shoal.verticles.api.generation.LogprobJson;
import shoal.verticles.api.generation.ResponseWriter;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ErrorFormat;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Writes an answer in the form of llama.cpp's own routes, and ends it where an editor has no use for more. */
final class InfillResponseWriter implements ResponseWriter {
    /**
     * @param promptOnly whether no text is wanted
     * @param indent a later line that begins with fewer blanks than this ends the answer
     * @param timeout once this has passed since the first token, the next line end is the last; none unless positive
     * @param fields the paths of the fields that the whole answer is cut down to; empty for all
     */
    record Options(boolean promptOnly, int indent, Duration timeout, List<String> fields) {}

    private static final String LOGPROBS = "completion_probabilities";

    private final ResponseWriter.Source source;
    private final Options options;
    private final StringBuilder content = new StringBuilder();
    private final ArrayNode logprobs = JsonResponses.object().arrayNode();
    private int sent;
    private int tokens;
    private long firstTokenNanos;

    /** How many blanks the present line has begun with; -1 once it has more than blanks, and in the first line. */
    private int blanks = -1;

    private boolean enough;

    InfillResponseWriter(ResponseWriter.Source source, Options options) {
        this.source = source;
        this.options = options;
        enough = options.promptOnly;
    }

    @Override
    public void grew(CompletionChoice choice, ContentBlock block, String text) {
        for (int at = 0; at < text.length() && !enough; at++) {
            char next = text.charAt(at);
            boolean isBlank = next == ' ' || next == '\t';
            enough = !isBlank && blanks >= 0 && blanks < options.indent;
            if (!enough) {
                content.append(next);
                blanks = next == '\n' ? 0 : isBlank && blanks >= 0 ? blanks + 1 : -1;
                enough = next == '\n' && isLate();
            }
        }
    }

    private boolean isLate() {
        return options.timeout.isPositive()
                && tokens > 0
                && System.nanoTime() - firstTokenNanos > options.timeout.toNanos();
    }

    @Override
    public void token(CompletionChoice choice, List<JobMessage.Logprob> weighed) {
        if (tokens++ == 0) {
            firstTokenNanos = System.nanoTime();
        }
        if (enough && sent == content.length()) {
            return;
        }
        ObjectNode event = unsent().put("stop", false);
        if (!weighed.isEmpty()) {
            ObjectNode entry =
                    LogprobJson.entry(weighed).put("id", weighed.getFirst().token());
            logprobs.add(entry);
            event.putArray(LOGPROBS).add(entry);
        }
        source.send(event);
    }

    private ObjectNode unsent() {
        ObjectNode event = JsonResponses.object().put("index", 0).put("content", content.substring(sent));
        sent = content.length();
        return event;
    }

    @Override
    public boolean hasEnough() {
        return enough;
    }

    @Override
    public ObjectNode finish() {
        CompletionChoice choice = source.first();
        JobMessage.GenerationEvent.Ended ended = choice.ended();
        int prompt = choice.accepted().promptTokens();
        ObjectNode end = unsent().put("stop", true)
                .put("model", source.model())
                .put("stop_type", enough || !ended.stopped() ? "limit" : ended.stopText() == null ? "eos" : "word")
                .put("stopping_word", Objects.requireNonNullElse(ended.stopText(), ""))
                .put("tokens_evaluated", prompt)
                .put("tokens_cached", ended.cachedTokens())
                .put("tokens_predicted", options.promptOnly ? 0 : ended.tokens())
                .put("truncated", choice.accepted().isTruncated());
        ObjectNode timings = end.putObject("timings").put("cache_n", ended.cachedTokens());
        time(timings, "prompt", prompt - ended.cachedTokens(), ended.firstTokenMicros());
        time(timings, "predicted", ended.tokens(), ended.totalMicros() - ended.firstTokenMicros());
        source.send(end);
        ObjectNode whole = end.deepCopy().put("content", content.toString());
        return chosen(logprobs.isEmpty() ? whole : whole.set(LOGPROBS, logprobs));
    }

    private static void time(ObjectNode timings, String part, int count, long micros) {
        timings.put(part + "_n", count)
                .put(part + "_ms", micros / 1e3)
                .put(part + "_per_token_ms", micros / 1e3 / Math.max(1, count))
                .put(part + "_per_second", count * 1e6 / Math.max(1, micros));
    }

    /** A path such as {@code timings/prompt_n} becomes one key. */
    private ObjectNode chosen(ObjectNode whole) {
        if (options.fields.isEmpty()) {
            return whole;
        }
        ObjectNode chosen = JsonResponses.object();
        for (String path : options.fields) {
            JsonNode value = whole;
            for (String step : path.split("/", -1)) {
                value = value.path(step);
            }
            if (!value.isMissingNode()) {
                chosen.set(path, value);
            }
        }
        return chosen;
    }

    @Override
    public ObjectNode broken(ApiException failure) {
        return ErrorFormat.OPENAI.write(failure);
    }
}
