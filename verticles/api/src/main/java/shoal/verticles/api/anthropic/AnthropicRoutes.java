package shoal.verticles.api.anthropic;

import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.util.function.Predicate;
import shoal.core.lifecycle.ModelCard;
import shoal.verticles.api.generation.ChatRequestParser;
import shoal.verticles.api.generation.GenerationRequest;
import shoal.verticles.api.generation.GenerationService;
import shoal.verticles.api.generation.ResponseOptions;
import shoal.verticles.api.generation.StreamFraming;
import shoal.verticles.api.generation.TranslatedRequest;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.node.ObjectNode;

/** The routes and errors of Anthropic's API. */
public record AnthropicRoutes(ModelRouter models, GenerationService generator) {
    public void mount(Router router) {
        // Claude Code names its vendor's models for its side tasks, whichever model its user chose.
        Predicate<String> meansOwn = name -> name.startsWith("claude-");
        var form = new ResponseOptions("msg_", StreamFraming.NAMED_EVENTS, AnthropicResponseWriter::new, null);
        router.post("/v1/messages")
                .handler(models.owning(
                        generator.route((body, warnings) -> new TranslatedRequest(
                                GenerationRequest.chat(AnthropicRequestTranslator.toChat(body), warnings), form)),
                        meansOwn));
        router.post("/v1/messages/count_tokens").handler(models.to(this::countTokens, meansOwn));
    }

    private Future<?> countTokens(RoutingContext request, ObjectNode body, ModelCard model) {
        return generator
                .check(request, body)
                .compose(warnings -> generator
                        .tokenize(
                                request,
                                model,
                                () -> new JobMessage.Tokenize(
                                        ChatRequestParser.read(AnthropicRequestTranslator.toChat(body), warnings),
                                        true,
                                        true,
                                        "",
                                        null))
                        .onSuccess(prompt -> JsonResponses.write(
                                request,
                                200,
                                warnings.addTo(JsonResponses.object()
                                        .put("input_tokens", prompt.ids().size())))));
    }

    public static ObjectNode error(ApiException failure) {
        String type = switch (failure.status()) {
            case 413 -> "request_too_large";
            case 503 -> "overloaded_error";
            default -> failure.status() >= 500 ? "api_error" : failure.type();
        };
        // Claude Code compacts its conversation when it meets this wording.
        JobMessage.PromptTooLong overflow = failure.overflow();
        String message = overflow == null
                ? failure.getMessage()
                : "prompt is too long: " + overflow.promptTokens() + " tokens > " + (overflow.contextLength() - 1)
                        + " maximum." + ApiException.LONGER_CONTEXT;
        ObjectNode json = JsonResponses.object().put("type", "error");
        json.putObject("error").put("type", type).put("message", message);
        return json;
    }
}
