package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Trained models are free to call tools, and every call that they write comes back through each API. What they wrote is taken
 * from the tokens that come with log probabilities, and searched with a JSON parser alone. All tasks begin with the same tokens
 * and are asked side by side, so that a model computes their beginning once and their answers in batches.
 */
final class TrainedCallsIT {
    private static final int MAX_TOKENS = 64;

    /** Without one, Granite's template writes the date into the prompt, and the answers could differ from day to day. */
    private static final String SYSTEM =
            "You are a helpful assistant with tools. To use them, respond with <|tool_call|> and a JSON list.";

    private static final JsonNode TOOLS = Checkout.JSON.readTree("""
            [{"name": "weather", "description": "Get the weather in a city",
              "parameters": {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}},
             {"name": "add", "description": "Add two numbers",
              "parameters": {"type": "object", "properties": {"a": {"type": "integer"}, "b": {"type": "integer"}}, "required": ["a", "b"]}},
             {"name": "read", "description": "Read a file",
              "parameters": {"type": "object", "properties": {"path": {"type": "string"}}, "required": ["path"]}}]""");

    private static final List<String> TASKS = List.of(
            "Weather in Oslo?",
            "What is the weather in Lima?",
            "Is it raining in Tokyo?",
            "How warm is it in Cairo?",
            "Get the weather for Zürich.",
            "Is it windy in New York?",
            "Weather in Rome and in Bern?",
            "Add 7 and 5.",
            "What is 12 + 43?",
            "Add -3 and 8.",
            "Use add on 5 and 6.",
            "Read notes.txt.",
            "Show me the file src/main.c.",
            "What is in /etc/hosts?",
            "Open \"my list.md\".",
            "Read a.txt and b.txt.",
            "Read the file README.",
            "Print the file pom.xml.",
            "Name a colour.",
            "Thank you!");

    /** The APIs share the parser of calls. They differ in how they write letters, several calls, numbers, quotes and plain text. */
    private static final List<String> ONE_OF_EACH_KIND = List.of(
            "Get the weather for Zürich.",
            "Weather in Rome and in Bern?",
            "Add -3 and 8.",
            "Open \"my list.md\".",
            "Name a colour.");

    @TempDir
    private Path directory;

    private record Call(String name, JsonNode arguments) {
        static Call of(JsonNode call, String key) {
            JsonNode arguments = call.path(key);
            return new Call(
                    call.path("name").asString(),
                    arguments.isString() ? Checkout.JSON.readTree(arguments.asString()) : arguments);
        }
    }

    private enum Api {
        CHAT("/v1/chat/completions"),
        RESPONSES("/v1/responses"),
        MESSAGES("/v1/messages"),
        OLLAMA("/api/chat");

        private final String path;

        Api(String path) {
            this.path = path;
        }

        ObjectNode request(String task) {
            ObjectNode body = Checkout.JSON.createObjectNode().put("stream", false);
            ArrayNode messages = body.putArray(this == RESPONSES ? "input" : "messages");
            if (this == MESSAGES) {
                body.put("system", SYSTEM);
            } else {
                messages.addObject().put("role", "system").put("content", SYSTEM);
            }
            messages.addObject().put("role", "user").put("content", task);
            for (JsonNode function : TOOLS) {
                ObjectNode tool = body.withArrayProperty("tools").addObject();
                switch (this) {
                    case CHAT, OLLAMA -> tool.put("type", "function").set("function", function);
                    case RESPONSES -> tool.put("type", "function").setAll((ObjectNode) function);
                    case MESSAGES -> tool.setAll((ObjectNode) function).set("input_schema", tool.remove("parameters"));
                }
            }
            switch (this) {
                case CHAT ->
                    body.put("temperature", 0).put("max_tokens", MAX_TOKENS).put("logprobs", true);
                case RESPONSES -> body.put("temperature", 0).put("max_output_tokens", MAX_TOKENS);
                case MESSAGES -> body.put("temperature", 0).put("max_tokens", MAX_TOKENS);
                case OLLAMA -> body.putObject("options").put("temperature", 0).put("num_predict", MAX_TOKENS);
            }
            return body;
        }

        List<Call> calls(JsonNode answer) {
            return switch (this) {
                case CHAT, OLLAMA ->
                    answer.at(this == CHAT ? "/choices/0/message/tool_calls" : "/message/tool_calls")
                            .valueStream()
                            .map(call -> Call.of(call.path("function"), "arguments"))
                            .toList();
                case RESPONSES ->
                    typed(answer.path("output"), "function_call")
                            .map(call -> Call.of(call, "arguments"))
                            .toList();
                case MESSAGES ->
                    typed(answer.path("content"), "tool_use")
                            .map(call -> Call.of(call, "input"))
                            .toList();
            };
        }

        private static Stream<JsonNode> typed(JsonNode items, String type) {
            return items.valueStream()
                    .filter(item -> item.path("type").asString().equals(type));
        }
    }

    @Test
    @Tag("deep")
    @Tag("granite-calls")
    void everyCallOfGraniteComesBack() throws IOException {
        assertEveryCallComesBack("hf.co/ibm-granite/granite-3.1-1b-a400m-instruct:Q8_0");
    }

    @Test
    @Tag("deep")
    @Tag("smollm-calls")
    void everyCallOfSmolLm2ComesBack() throws IOException {
        assertEveryCallComesBack("hf.co/HuggingFaceTB/SmolLM2-1.7B-Instruct:Q8_0");
    }

    private void assertEveryCallComesBack(String model) throws IOException {
        PublishedModels.require(model);
        try (var testbed = Checkout.processes(directory);
                var http = HttpClient.newBuilder()
                        .version(HttpClient.Version.HTTP_1_1)
                        .build()) {
            var up = testbed.on("up").up(model, "--store=store", "--set", "quic.port=0", "--set", "compute.device=cpu");
            up.awaitLine("ready on ");
            String url = up.page().toString();

            // The first task goes alone, and leaves the common beginning in the cache.
            List<JsonNode> chats = new ArrayList<>(ask(http, url, Api.CHAT, TASKS.subList(0, 1)));
            chats.addAll(ask(http, url, Api.CHAT, TASKS.subList(1, TASKS.size())));
            List<String> written = chats.stream().map(TrainedCallsIT::tokens).toList();
            long withCalls =
                    written.stream().filter(text -> !callsIn(text).isEmpty()).count();
            assertTrue(4 * withCalls >= 3 * TASKS.size(), () -> "too few calls to prove anything: " + written);

            for (Api api : Api.values()) {
                List<String> tasks = api == Api.CHAT ? TASKS : ONE_OF_EACH_KIND;
                List<JsonNode> answers = api == Api.CHAT ? chats : ask(http, url, api, tasks);
                for (int i = 0; i < tasks.size(); i++) {
                    String text = written.get(TASKS.indexOf(tasks.get(i)));
                    assertEquals(
                            callsIn(text), api.calls(answers.get(i)), api + ": " + text + " came as " + answers.get(i));
                }
            }
        }
    }

    private static List<JsonNode> ask(HttpClient http, String url, Api api, List<String> tasks) {
        List<CompletableFuture<HttpResponse<String>>> underWay = tasks.stream()
                .map(task -> HttpRequest.newBuilder(URI.create(url + api.path))
                        .header("Content-Type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofString(
                                api.request(task).toString())))
                .map(request -> http.sendAsync(request.build(), HttpResponse.BodyHandlers.ofString()))
                .toList();
        List<JsonNode> answers = new ArrayList<>();
        for (var each : underWay) {
            HttpResponse<String> response = each.orTimeout(10, TimeUnit.MINUTES).join();
            assertEquals(200, response.statusCode(), response::body);
            answers.add(Checkout.JSON.readTree(response.body()));
        }
        return answers;
    }

    private static String tokens(JsonNode chat) {
        var bytes = new ByteArrayOutputStream();
        chat.at("/choices/0/logprobs/content")
                .forEach(token -> token.path("bytes").forEach(each -> bytes.write(each.asInt())));
        return bytes.toString(StandardCharsets.UTF_8);
    }

    /** Every JSON object in the text that names one of the tools and has arguments, whatever stands around it. */
    private static List<Call> callsIn(String text) {
        List<Call> calls = new ArrayList<>();
        for (int at = text.indexOf('{'); at >= 0; at = text.indexOf('{', at + 1)) {
            JsonNode object = objectAt(text.substring(at));
            if (object.path("arguments").isObject()
                    && TOOLS.valueStream().anyMatch(tool -> tool.path("name").equals(object.path("name")))) {
                calls.add(Call.of(object, "arguments"));
            }
        }
        return calls;
    }

    private static JsonNode objectAt(String text) {
        try {
            return Checkout.JSON
                    .reader()
                    .without(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
                    .readTree(text);
        } catch (JacksonException noJson) {
            return Checkout.JSON.missingNode();
        }
    }
}
