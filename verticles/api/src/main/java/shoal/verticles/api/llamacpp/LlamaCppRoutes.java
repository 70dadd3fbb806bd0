package shoal.verticles.api.llamacpp;

import static shoal.verticles.api.http.RequestFields.flag;
import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.text;

import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.function.ToLongFunction;
import shoal.core.lifecycle.ModelCard;
import shoal.verticles.api.generation.GenerationService;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Answers {@code /infill}, {@code /tokenize}, {@code /detokenize} and {@code /props}. @param slots how many requests run at a time */
public record LlamaCppRoutes(ModelRouter models, GenerationService generator, int slots) {
    /** What a token takes in the tree of a reply, as {@link RequestFootprint} counts. */
    private static final int BYTES_PER_ID = 4;

    private static final int BYTES_PER_PIECE = 48;

    public void mount(Router router) {
        router.post("/infill").handler(models.owning(generator.route(InfillRequest::translate)));
        router.post("/tokenize").handler(models.to(this::tokenize));
        router.post("/detokenize").handler(models.to(this::detokenize));
        router.get("/props")
                .handler(request -> models.clusterView()
                        .describe(request, request.request().getParam("model", ""))
                        .onFailure(request::fail)
                        .onSuccess(model -> JsonResponses.write(request, 200, props(model))));
    }

    private Future<?> tokenize(RoutingContext request, ObjectNode body, ModelCard model) {
        var prompt = new JobMessage.Prompt.Text(text(body, "", "content"));
        boolean parseSpecial = !isGiven(body.path("parse_special")) || flag(body, "parse_special");
        boolean withPieces = flag(body, "with_pieces");
        return generator
                .tokenize(
                        request,
                        model,
                        () -> new JobMessage.Tokenize(prompt, flag(body, "add_special"), parseSpecial, "", null))
                .map(tokens -> counted(request, tokens, _ -> withPieces ? BYTES_PER_PIECE : BYTES_PER_ID))
                .onSuccess(tokens -> {
                    ObjectNode json = JsonResponses.object();
                    ArrayNode entries = json.putArray("tokens");
                    for (int id : tokens.ids()) {
                        if (withPieces) {
                            putPiece(
                                    entries.addObject().put("id", id),
                                    tokens.vocabulary().apply(id));
                        } else {
                            entries.add(id);
                        }
                    }
                    JsonResponses.write(request, 200, json);
                });
    }

    private static JobMessage.Tokenized counted(
            RoutingContext request, JobMessage.Tokenized tokens, ToLongFunction<Integer> bytes) {
        RequestFootprint.of(request).add(tokens.ids().stream().mapToLong(bytes).sum(), "its reply");
        return tokens;
    }

    /** A part of a character is told as its bytes. */
    private static void putPiece(ObjectNode entry, byte[] bytes) {
        String piece = new String(bytes, StandardCharsets.UTF_8);
        if (Arrays.equals(bytes, piece.getBytes(StandardCharsets.UTF_8))) {
            entry.put("piece", piece);
        } else {
            ArrayNode values = entry.putArray("piece");
            for (byte value : bytes) {
                values.add(value & 0xFF);
            }
        }
    }

    private Future<?> detokenize(RoutingContext request, ObjectNode body, ModelCard model) {
        return generator
                .tokenize(
                        request,
                        model,
                        () -> new JobMessage.Tokenize(
                                new JobMessage.Prompt.Tokens(RequestFields.tokenIds(body.path("tokens"), "tokens")),
                                false,
                                false,
                                "",
                                null))
                .map(tokens ->
                        counted(request, tokens, id -> tokens.vocabulary().apply(id).length))
                .onSuccess(tokens -> JsonResponses.write(
                        request,
                        200,
                        JsonResponses.object().put("content", new String(tokens.bytes(), StandardCharsets.UTF_8))));
    }

    private ObjectNode props(ModelCard model) {
        ObjectNode json = JsonResponses.object()
                .put("model_alias", model.name())
                .put("model_path", model.name())
                .put("total_slots", slots)
                .put("chat_template", model.facts().chatTemplate());
        json.putObject("default_generation_settings").put("n_ctx", model.facts().contextLength());
        json.putObject("modalities").put("vision", model.sees()).put("audio", false);
        return json;
    }
}
