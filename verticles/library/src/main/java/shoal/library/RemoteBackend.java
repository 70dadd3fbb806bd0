package shoal.library;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.reply.ReplyEvent;
import shoal.codec.wire.Sampling;
import shoal.library.ShoalException.Reason;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/** A model that a swarm serves, asked by the routes in docs/embed/API.md. */
final class RemoteBackend implements Backend {
    /** A request for vectors stays far below the API's 2,048 inputs, its million tokens and its 8 MiB. */
    private static final int BATCH_TEXTS = 256;

    private static final int BATCH_CHARACTERS = 250_000;

    private final CoordinatorApi api;
    private final @Nullable String model;
    private final Duration timeout;

    RemoteBackend(CoordinatorApi api, @Nullable String model, Duration timeout) {
        this.api = api;
        this.model = model;
        this.timeout = timeout;
    }

    @Override
    public ExecutorService newThreads() {
        return Executors.newThreadPerTaskExecutor(
                Thread.ofVirtual().name("shoal-call-", 1).factory());
    }

    /** Checks the address and the key. The model's name is not checked, because a swarm that is starting lists none yet. */
    void greet(Job job) {
        if (!whole("/v1/models", null, job).path("data").isArray()) {
            throw api.notUnderstood(null);
        }
    }

    @Override
    public Job.Ended generate(Request request, Job job) {
        return exchange(request.isChat() ? "/v1/chat/completions" : "/v1/completions", body(request), job, lines -> {
            boolean cutOff = false;
            for (String line = lines.next(); line != null; line = lines.next()) {
                if (line.startsWith("data: {")) {
                    JsonNode chunk = api.read(line.substring("data: ".length()));
                    JsonNode choice = chunk.at("/choices/0");
                    events(choice).forEach(event -> job.send(new Job.Piece(event)));
                    cutOff |= choice.path("finish_reason").asString("").equals("length");
                    if (chunk.path("usage").isObject()) {
                        lines.skipRest(); // A connection that is read to its end is used again.
                        return new Job.Ended(
                                cutOff,
                                usage(chunk.path("usage")),
                                chunk.path("model").asString(""));
                    }
                }
            }
            throw new IOException("the stream ended before the answer did");
        });
    }

    private Map<String, Object> body(Request request) {
        Options options = request.options();
        Map<String, Object> body = body(options.fields());
        body.put("stream", true);
        body.put("stream_options", Map.of("include_usage", true));
        body.put("default_temperature", Sampling.GREEDY.temperature());
        if (request.schema() instanceof Object schema) {
            body.put("response_format", Map.of("type", "json_schema", "json_schema", Map.of("schema", schema)));
        }
        if (request.prompt() instanceof String prompt) {
            body.put("prompt", prompt);
            return body;
        }
        body.put("messages", request.messageObjects());
        body.put("chat_template_kwargs", options.variables());
        if (request.tools() instanceof List<?> tools) {
            body.put("tools", tools);
            body.put("tool_choice", request.requiresCall() ? "required" : "auto");
        }
        return body;
    }

    private Map<String, Object> body(Map<String, Object> fields) {
        var body = new HashMap<>(fields);
        if (model != null) {
            body.put("model", model);
        }
        return body;
    }

    private static List<ReplyEvent> events(JsonNode choice) {
        var events = new ArrayList<ReplyEvent>();
        text(choice.at("/delta/reasoning_content")).map(ReplyEvent.Thought::new).ifPresent(events::add);
        text(choice.at("/delta/content"))
                .or(() -> text(choice.path("text")))
                .map(ReplyEvent.Text::new)
                .ifPresent(events::add);
        for (JsonNode call : choice.at("/delta/tool_calls")) {
            text(call.at("/function/name")).map(ReplyEvent.CallStart::new).ifPresent(events::add);
            text(call.at("/function/arguments")).map(ReplyEvent.Arguments::new).ifPresent(events::add);
        }
        return events;
    }

    private static Optional<String> text(JsonNode field) {
        return field.stringValueOpt().filter(text -> !text.isEmpty());
    }

    private static Answer.Usage usage(JsonNode usage) {
        return new Answer.Usage(
                usage.path("prompt_tokens").asInt(0),
                usage.at("/prompt_tokens_details/cached_tokens").asInt(0),
                usage.path("completion_tokens").asInt(0));
    }

    @Override
    public List<float[]> embed(List<String> texts, boolean truncates, Job job) {
        var vectors = new ArrayList<float[]>();
        while (vectors.size() < texts.size()) {
            List<String> batch = firstBatch(texts.subList(vectors.size(), texts.size()));
            JsonNode data = whole("/v1/embeddings", body(Map.of("input", batch, "truncate", truncates)), job)
                    .path("data");
            if (data.size() != batch.size()) {
                throw api.notUnderstood(null);
            }
            data.forEach(entry -> vectors.add(Json.PLAIN.treeToValue(entry.path("embedding"), float[].class)));
        }
        return vectors;
    }

    private static List<String> firstBatch(List<String> texts) {
        int count = 1;
        long characters = texts.getFirst().length();
        while (count < Math.min(BATCH_TEXTS, texts.size())
                && (characters += texts.get(count).length()) <= BATCH_CHARACTERS) {
            count++;
        }
        return texts.subList(0, count);
    }

    private JsonNode whole(String path, @Nullable Object body, Job job) {
        return exchange(path, body, job, lines -> {
            var json = new StringBuilder();
            for (String line = lines.next(); line != null; line = lines.next()) {
                json.append(line);
            }
            return api.read(json.toString());
        });
    }

    private interface Lines {
        /** Null at the end. */
        @Nullable String next() throws IOException;

        default void skipRest() throws IOException {
            while (next() != null) {}
        }
    }

    private interface Reading<T> {
        T read(Lines lines) throws IOException;
    }

    /** A job that fails interrupts this thread. That closes the connection, which cancels the generation in the swarm. */
    private <T> T exchange(String path, @Nullable Object body, Job job, Reading<T> reading) {
        job.onFailure(Thread.currentThread()::interrupt);
        Runnable giveUp = () -> job.fail(
                Reason.UNAVAILABLE,
                api + " has sent nothing for " + timeout.toMillis() / 1000.0
                        + " s; look at it with 'shoal status', or set a longer timeout");
        try (var silence = new SilenceTimer(timeout, giveUp);
                var in = new BufferedReader(new InputStreamReader(api.send(path, body), StandardCharsets.UTF_8))) {
            return reading.read(() -> {
                silence.reset();
                return in.readLine();
            });
        } catch (IOException failure) {
            throw api.unreachable(failure);
        } catch (JacksonException noJson) {
            throw api.notUnderstood(noJson);
        } catch (InterruptedException cancelled) {
            throw new ShoalException(Reason.CANCELLED, "the call was cancelled", cancelled);
        }
    }

    @Override
    public void close() {
        api.close();
    }
}
