package shoal.verticles.api.ollama;

import shoal.core.lifecycle.ModelCard;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.api.http.RequestWarnings;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Ollama's {@code num_ctx}. A model is loaded with all the context that fits, so this only bounds a prompt, and reloads nothing. */
final class ContextWindow {
    private static final String FIELD = "num_ctx";

    private ContextWindow() {}

    /** The model's own, which a Modelfile may have set. */
    static int of(ModelCard model) {
        return model.preset()
                .parameters()
                .getOrDefault(FIELD, (double) model.facts().contextLength())
                .intValue();
    }

    static ObjectNode apply(ObjectNode body, ModelCard model, RequestWarnings warnings) {
        JsonNode given = body.path("options").has(FIELD) ? body.path("options").path(FIELD) : body.path(FIELD);
        if (RequestFields.isGiven(given) && !given.canConvertToInt()) {
            throw ApiException.wrong(
                    FIELD, FIELD + " is " + RequestFields.kind(given) + ", it must be a number of tokens");
        }
        int wanted = given.asInt(0) > 0 ? given.asInt() : of(model);
        int served = model.facts().contextLength();
        if (wanted > served) {
            warnings.ignored(FIELD, "the swarm holds " + served + " tokens of this model's context");
        } else if (wanted > 0
                && wanted < served
                && !body.hasNonNull("truncate_prompt_tokens")
                && (!RequestFields.isGiven(body.path("truncate")) || RequestFields.flag(body, "truncate"))) {
            body.put("truncate_prompt_tokens", wanted).put(FIELD, wanted);
        }
        return body;
    }
}
