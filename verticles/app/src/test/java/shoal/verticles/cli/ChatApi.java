package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.verticles.testbed.Computer;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Asks one question without sampling in each vendor's form, and adds the answer up, streamed or not. */
enum ChatApi {
    CHAT("/v1/chat/completions"),
    RESPONSES("/v1/responses"),
    MESSAGES("/v1/messages"),
    OLLAMA("/api/chat");

    /** @param tools functions, each with a name, a description and parameters */
    record Question(
            String model,
            String system,
            String text,
            @Nullable Path picture,
            List<JsonNode> tools,
            boolean thinks,
            int maxTokens) {
        Question(String model, String text, @Nullable Path picture, int maxTokens) {
            this(model, "", text, picture, List.of(), false, maxTokens);
        }
    }

    record Call(String name, JsonNode arguments) {}

    record Answer(String thought, String text, List<Call> calls) {}

    final String path;

    ChatApi(String path) {
        this.path = path;
    }

    Answer ask(Computer machine, Question question, boolean streams) throws IOException, InterruptedException {

        var sum = new Sum();
        send(machine, path, request(question).put("stream", streams), event -> read(event, streams, sum));
        return sum.answer();
    }

    /** Gives the listener the reply, or each of its events. */
    static void send(Computer machine, String path, ObjectNode body, Consumer<JsonNode> listener)
            throws IOException, InterruptedException {
        HttpRequest request = HttpRequest.newBuilder(URI.create(machine.api()).resolve(path))
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body.toString()))
                .build();
        try (var http =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()) {
            HttpResponse<Stream<String>> response = http.send(request, HttpResponse.BodyHandlers.ofLines());
            assertEquals(
                    200,
                    response.statusCode(),
                    () -> String.join("\n", response.body().toList()));
            response.body()
                    .map(line -> line.replaceFirst("^(data:)? +", "")) // Spaces keep a slow stream of JSON lines alive.
                    .filter(line -> line.startsWith("{"))
                    .map(Checkout.JSON::readTree)
                    .forEach(event -> {
                        assertEquals(
                                "",
                                event.path("error").isNull()
                                        ? ""
                                        : event.path("error").toString());
                        listener.accept(event);
                    });
        }
    }

    ObjectNode request(Question question) throws IOException {
        ObjectNode body = Checkout.JSON.createObjectNode().put("model", question.model());
        ArrayNode messages = body.putArray(this == RESPONSES ? "input" : "messages");
        if (!question.system().isEmpty() && this == MESSAGES) {
            body.put("system", question.system());
        } else if (!question.system().isEmpty()) {
            messages.addObject().put("role", "system").put("content", question.system());
        }
        ObjectNode message = messages.addObject().put("role", "user").put("content", question.text());
        if (question.picture() != null) {
            addPicture(
                    message,
                    question.text(),
                    Base64.getEncoder().encodeToString(Files.readAllBytes(question.picture())));
        }
        for (JsonNode function : question.tools()) {
            ObjectNode tool = body.withArrayProperty("tools").addObject();
            switch (this) {
                case CHAT, OLLAMA -> tool.put("type", "function").set("function", function);
                case RESPONSES -> tool.put("type", "function").setAll((ObjectNode) function);
                case MESSAGES -> tool.setAll((ObjectNode) function).set("input_schema", tool.remove("parameters"));
            }
        }
        String effort = question.thinks() ? "medium" : "none";
        int most = question.maxTokens();
        switch (this) {
            case CHAT -> body.put("temperature", 0).put("max_tokens", most).put("reasoning_effort", effort);
            case RESPONSES ->
                body.put("temperature", 0)
                        .put("max_output_tokens", most)
                        .putObject("reasoning")
                        .put("effort", effort);
            case MESSAGES ->
                body.put("temperature", 0)
                        .put("max_tokens", most)
                        .putObject("thinking")
                        .put("type", question.thinks() ? "adaptive" : "disabled");
            case OLLAMA ->
                body.put("think", question.thinks())
                        .putObject("options")
                        .put("temperature", 0)
                        .put("num_predict", most);
        }
        return body;
    }

    private void addPicture(ObjectNode message, String text, String png) {
        if (this == OLLAMA) {
            message.putArray("images").add(png);
            return;
        }
        ArrayNode parts = message.putArray("content");
        String url = "data:image/png;base64," + png;
        if (this == MESSAGES) {
            parts.addObject()
                    .put("type", "image")
                    .putObject("source")
                    .put("type", "base64")
                    .put("media_type", "image/png")
                    .put("data", png);
        } else if (this == RESPONSES) {
            parts.addObject().put("type", "input_image").put("image_url", url);
        } else {
            parts.addObject().put("type", "image_url").putObject("image_url").put("url", url);
        }
        parts.addObject().put("type", this == RESPONSES ? "input_text" : "text").put("text", text);
    }

    private void read(JsonNode event, boolean streams, Sum sum) {
        String type = event.path("type").asString("");
        switch (this) {
            case CHAT ->
                sum.message(event.at(streams ? "/choices/0/delta" : "/choices/0/message"), "reasoning_content");
            case OLLAMA -> sum.message(event.path("message"), "thinking");
            case MESSAGES -> {
                event.path("content").forEach(sum::block);
                if (type.startsWith("content_block")) {
                    sum.block(event.path(type.endsWith("start") ? "content_block" : "delta"));
                }
            }
            case RESPONSES -> {
                event.path("output").forEach(sum::item);
                switch (type) {
                    case "response.output_item.added" -> sum.item(event.path("item"));
                    case "response.output_text.delta" ->
                        sum.text.append(event.path("delta").asString());
                    case "response.reasoning_summary_text.delta" ->
                        sum.thought.append(event.path("delta").asString());
                    case "response.function_call_arguments.delta" ->
                        sum.call(Checkout.JSON.missingNode(), event.path("delta"));
                    default -> {}
                }
            }
        }
    }

    private static final class Sum {
        final StringBuilder thought = new StringBuilder();
        final StringBuilder text = new StringBuilder();
        private final List<String> names = new ArrayList<>();
        private final List<StringBuilder> arguments = new ArrayList<>();

        void message(JsonNode message, String thoughtKey) {
            thought.append(message.path(thoughtKey).asString(""));
            text.append(message.path("content").asString(""));
            message.path("tool_calls").forEach(each -> call(each.at("/function/name"), each.at("/function/arguments")));
        }

        void block(JsonNode block) {
            thought.append(block.path("thinking").asString(""));
            text.append(block.path("text").asString(""));
            call(block.path("name"), block.path(block.has("input") ? "input" : "partial_json"));
        }

        void item(JsonNode item) {
            item.path("summary")
                    .forEach(part -> thought.append(part.path("text").asString("")));
            item.path("content").forEach(part -> text.append(part.path("text").asString("")));
            call(item.path("name"), item.path("arguments"));
        }

        /** A name begins a call. Its arguments come as an object, or as pieces of text. */
        void call(JsonNode name, JsonNode more) {
            if (name.isString()) {
                names.add(name.asString());
                arguments.add(new StringBuilder());
            }
            if (more.isString() || !more.isEmpty()) {
                arguments.getLast().append(more.isString() ? more.asString() : more.toString());
            }
        }

        Answer answer() {
            var calls = new ArrayList<Call>();
            for (int i = 0; i < names.size(); i++) {
                calls.add(new Call(
                        names.get(i), Checkout.JSON.readTree(arguments.get(i).toString())));
            }
            return new Answer(thought.toString(), text.toString(), calls);
        }
    }

    /** Streams a completion or a chat from the desk, and kills the laptop, which must have had layers, at the first text. */
    static String answerThroughAKill(Computer desk, Computer laptop, String path, ObjectNode request)
            throws IOException, InterruptedException {
        send(
                desk,
                path,
                request.deepCopy().put("max_tokens", 1),
                reply -> assertEquals(
                        2,
                        Set.copyOf(reply.at("/shoal/stages").findValuesAsString("node"))
                                .size(),
                        desk::said));
        var text = new StringBuilder();
        send(desk, path, request.put("stream", true), event -> {
            text.append(event.at("/choices/0/text").asString(""))
                    .append(event.at("/choices/0/delta/content").asString(""));
            if (!text.isEmpty()) {
                laptop.machine().process.destroyForcibly();
            }
        });
        return text.toString();
    }
}
