package shoal.verticles.torrent.webrtc;

import io.vertx.core.Promise;
import java.util.List;
import java.util.Objects;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.base.Quota;
import shoal.verticles.config.Profile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Answers one tab's requests for text, one at a time. */
final class TabGenerations {
    private static final int MAX_REQUEST_BYTES = 64 << 10;
    private static final int MAX_ID_LENGTH = 64;
    private static final int MAX_TOP_K = 1 << 20;

    /** What all tabs share. */
    record Offer(TabGenerator generator, int maxTokens, Quota<Object> places) {
        Offer(TabGenerator generator, Profile.WebRtc settings) {
            this(generator, settings.generatedTokens(), new Quota<>(settings.generations(), 1));
        }
    }

    private final @Nullable Offer offer;
    private final String model;
    private final Consumer<JsonNode> say;
    private @Nullable Promise<Void> running;
    private String runningId = "";

    /** @param offer null if this process generates for no tab */
    TabGenerations(@Nullable Offer offer, String model, Consumer<JsonNode> say) {
        this.offer = offer;
        this.model = model;
        this.say = say;
    }

    List<String> models() {
        return offer == null ? List.of() : List.of(model);
    }

    /** @throws MalformedException if it has no id to answer under */
    void request(JsonNode message, int bytes) {
        String id = message.path("requestId").stringValue("");
        if (id.isEmpty() || id.length() > MAX_ID_LENGTH) {
            throw new MalformedException("requestId must have 1 to " + MAX_ID_LENGTH + " characters");
        }
        try {
            if (offer == null) {
                refuse(id, "it does not generate for tabs; its operator can set webrtc.generate");
            } else if (bytes > MAX_REQUEST_BYTES) {
                refuse(id, "the request is over 64 KiB");
            } else {
                start(id, read(message, offer.maxTokens), offer);
            }
        } catch (MalformedException wrong) {
            refuse(id, wrong.getMessage());
        }
    }

    private void start(String id, TabGenerator.Request request, Offer shared) {
        if (!shared.places.take(this)) {
            refuse(id, "it is busy");
            return;
        }
        Promise<Void> ended = Promise.promise();
        ended.future().onComplete(_ -> shared.places.release(this));
        running = ended;
        runningId = id;
        Consumer<TabGenerator.Token> heard = token -> {
            if (!ended.future().isComplete()) {
                ObjectNode told = token(id, token.text(), false).put("token", token.id());
                say.accept(token.thought().isEmpty() ? told : told.put("thought", token.thought()));
            }
        };
        shared.generator.generate(request, heard, ended.future()).onComplete((cut, failure) -> {
            if (!ended.tryComplete()) {
                return;
            }
            if (failure == null) {
                say.accept(token(id, "", true).put("reason", cut ? "length" : "stop"));
            } else {
                refuse(id, failure.getMessage());
            }
        });
    }

    void cancel(JsonNode message) {
        if (runningId.equals(message.path("requestId").stringValue(""))) {
            close();
        }
    }

    void close() {
        if (running != null) {
            running.tryComplete();
        }
    }

    private TabGenerator.Request read(JsonNode message, int maxTokens) {
        if (!message.path("modelId").stringValue(model).equals(model)) {
            throw new MalformedException("it has only the model " + model);
        }
        List<TabGenerator.Message> messages = message.path("messages")
                .valueStream()
                .map(turn -> new TabGenerator.Message(text(turn, "role"), text(turn, "content")))
                .toList();
        JsonNode options = message.path("options");
        return new TabGenerator.Request(
                model,
                messages.isEmpty() ? text(message, "prompt") : "",
                messages,
                message.hasNonNull("maxTokens")
                        ? Math.min(Json.integer(message, "maxTokens", 1, Integer.MAX_VALUE), maxTokens)
                        : maxTokens,
                number(options, "temperature", 100),
                number(options, "topP", 1),
                options.hasNonNull("topK") ? Json.integer(options, "topK", 0, MAX_TOP_K) : null);
    }

    private static String text(JsonNode parent, String key) {
        if (!parent.path(key).isString()) {
            throw new MalformedException("a request needs a prompt, or messages with a role and a content");
        }
        return parent.path(key).asString();
    }

    private static @Nullable Float number(JsonNode parent, String key, int max) {
        JsonNode value = parent.path(key);
        if (!parent.hasNonNull(key)) {
            return null;
        }
        if (!value.isNumber() || value.asDouble(-1) < 0 || value.asDouble(-1) > max) {
            throw new MalformedException(key + " must be a number from 0 to " + max);
        }
        return (float) value.asDouble();
    }

    private static ObjectNode token(String id, String text, boolean finished) {
        return Json.message("inference_token")
                .put("requestId", id)
                .put("text", text)
                .put("finished", finished);
    }

    private void refuse(String id, @Nullable String reason) {
        say.accept(Json.message("inference_error")
                .put("requestId", id)
                .put("message", Objects.requireNonNullElse(reason, "it failed")));
    }
}
