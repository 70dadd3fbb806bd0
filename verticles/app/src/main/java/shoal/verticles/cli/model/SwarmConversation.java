package shoal.verticles.cli.model;

import java.io.IOException;
import java.util.ArrayList;
import java.util.Base64;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.text.reply.ReplyEvent;
import shoal.verticles.cli.common.ErrorLine;
import shoal.verticles.cli.machine.ModelApiClient;
import shoal.verticles.cli.machine.SwarmHttpClient;
import shoal.verticles.environment.Environment;
import shoal.verticles.image.ImageFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** A conversation with a running swarm, through its page's address. */
final class SwarmConversation extends Conversation {
    private static final Pattern CONTEXT_LINE = Pattern.compile("(?m)^num_ctx ([1-9]\\d{0,8})$");

    private final Environment environment;
    private final SwarmHttpClient page;
    private final ObjectNode fields;
    private final List<Object> waitingImages = new ArrayList<>();
    private @Nullable Thread listening;
    private String toldContext = "";

    /** @param fields of each request, unless the settings have others */
    SwarmConversation(Environment environment, SwarmHttpClient page, ObjectNode fields, ChatSettings settings) {
        this.environment = environment;
        super(environment, settings);
        this.page = page;
        this.fields = fields;
    }

    @Override
    JsonNode describe() throws IOException, InterruptedException {
        return swarm().call(
                        "/api/show", ModelApiClient.about(fields.path("model").asString()));
    }

    @Override
    ModelApiClient swarm() {
        return new ModelApiClient(environment, page, null);
    }

    @Override
    void use(String model) {
        fields.put("model", model);
    }

    @Override
    boolean sees() throws IOException, InterruptedException {
        return can("vision");
    }

    @Override
    synchronized void stop() {
        if (listening != null) {
            listening.interrupt();
        }
    }

    /** Returns whether it was stopped. */
    private synchronized boolean listen(@Nullable Thread thread) {
        listening = thread;
        return Thread.interrupted();
    }

    @Override
    void addImage(Attachment file) {
        ImageFile image;
        try {
            image = new ImageFile(file.bytes);
        } catch (MalformedException refused) {
            throw file.named(refused);
        }
        waitingImages.add(Map.of(
                "type",
                "image_url",
                "image_url",
                Map.of("url", "data:image/*;base64," + Base64.getEncoder().encodeToString(file.bytes))));
        environment.note(
                "(" + file.name + ", " + image.width() + " × " + image.height() + " pixels, is shown to the model)");
    }

    @Override
    Object withImages(String question) {
        List<Object> parts = Stream.concat(waitingImages.stream(), Stream.of(Map.of("type", "text", "text", question)))
                .toList();
        return dropWaitingImages() ? parts : question;
    }

    @Override
    boolean dropWaitingImages() {
        boolean any = !waitingImages.isEmpty();
        waitingImages.clear();
        return any;
    }

    @Override
    String shown(@Nullable Object content) {
        return content instanceof List<?> parts
                ? "[picture] ".repeat(parts.size() - 1) + ((Map<?, ?>) parts.getLast()).get("text")
                : String.valueOf(content);
    }

    @Override
    boolean mayVary() {
        return true;
    }

    private ObjectNode request() throws InterruptedException {
        ObjectNode body = fields.deepCopy().setAll(settings.parameters());
        body.set("messages", JsonMapper.shared().valueToTree(messages));
        body.putObject("stream_options").put("include_usage", true);
        if (body.remove("num_predict") instanceof JsonNode most) {
            body.put("max_tokens", most.asInt(0) > 0 ? most.asInt() : -1);
        }
        if (body.path("seed").asLong(-1) >= 0) {
            body.put("seed", body.path("seed").asLong() + variation);
        }
        if (!settings.isStored) {
            body.put("store", false);
        }
        if (settings.keepAlive != null) {
            body.put("keep_alive", settings.keepAlive);
        }
        if (settings.effort != null) {
            body.put("reasoning_effort", settings.effort);
        }
        if (settings.budget != null) {
            body.put("thinking_budget", settings.budget);
        }
        if (settings.schema != null) {
            body.without("grammar").set("json_schema", settings.schema);
        }
        int window = body.remove(ChatSettings.CONTEXT) instanceof JsonNode given ? given.asInt() : Integer.MAX_VALUE;
        JsonNode model = describeIfKnown();
        if (model.has("messages") // A saved chat brings its earlier turns.
                || messages.stream().anyMatch(message -> "assistant".equals(message.get("role")))) {
            Matcher told = CONTEXT_LINE.matcher(model.path("parameters").asString(""));
            window = told.find() ? Math.min(window, Integer.parseInt(told.group(1))) : window;
            // With num_ctx beside it, the limit refuses no question that is longer by itself.
            int most = window - window / ANSWER_PART;
            body.put("truncate_prompt_tokens", most).put(ChatSettings.CONTEXT, most);
        }
        return body;
    }

    /** It is asked each time, since a model is loaded with as much context as then fits. */
    private JsonNode describeIfKnown() throws InterruptedException {
        try {
            return describe();
        } catch (IOException unknown) {
            // The failure is the request's to report.
            return fields.objectNode();
        }
    }

    @Override
    boolean reply() throws IOException {
        var reply = new ChatReply(environment, settings);
        var told = new LinkedHashMap<String, Object>();
        listen(Thread.currentThread());
        try (var notice = new LoadNotice(environment, page, fields.path("model").asString())) {
            page.stream(
                    "/v1/chat/completions",
                    request(),
                    chunk -> {
                        notice.end();
                        tellWarnings(chunk);
                        if (take(chunk, reply, told)) {
                            notice.wrote();
                        }
                    },
                    notice::awaits);
        } catch (InterruptedException stopped) {
            told.put("stopped", "cancelled");
        } catch (IOException failure) {
            if (!listen(null)) {
                reply.breakOff();
                if (failure instanceof SwarmHttpClient.SwarmFailure) {
                    messages.add(reply.message());
                }
                throw failure;
            }
            told.put("stopped", "cancelled");
        } finally {
            listen(null);
        }
        messages.add(reply.message());
        reply.end(told);
        if (!settings.json && "cancelled".equals(told.get("stopped"))) {
            tell(environment, "(stopped)");
        } else if (!settings.json && "length".equals(told.get("stopped"))) {
            tell(
                    environment,
                    "(ended at " + told.get("tokens") + " tokens, by --tokens, num_predict or the context's length)");
        }
        return "cancelled".equals(told.get("stopped")) && reply.message().equals(ChatPrompt.message("assistant", ""));
    }

    private void tellWarnings(JsonNode chunk) {
        for (JsonNode warning : chunk.path("warnings")) {
            String message = warning.path("message").asString("");
            if (warning.path("code").asString("").equals("short_context") && !message.equals(toldContext)) {
                toldContext = message;
                tell(environment, "(" + ErrorLine.printable(message) + ")");
            } else if (warning.path("code").asString("").equals("truncated")) {
                tellForgetting();
            }
        }
    }

    /** Returns whether the chunk had words. */
    private static boolean take(JsonNode chunk, ChatReply reply, Map<String, Object> told) {
        JsonNode choice = chunk.at("/choices/0");
        String thought = choice.at("/delta/reasoning_content").asString("");
        String text = choice.at("/delta/content").asString("");
        reply.add(thought.isEmpty() ? List.of() : List.of(new ReplyEvent.Thought(thought)));
        reply.add(text.isEmpty() ? List.of() : List.of(new ReplyEvent.Text(text)));
        if (choice.path("finish_reason").isString()) {
            told.put("stopped", choice.path("finish_reason").asString());
        }
        if (chunk.path("usage").isObject()) {
            told.put("prompt_tokens", chunk.at("/usage/prompt_tokens").asInt());
            told.put("tokens", chunk.at("/usage/completion_tokens").asInt());
        }
        return !thought.isEmpty() || !text.isEmpty();
    }
}
