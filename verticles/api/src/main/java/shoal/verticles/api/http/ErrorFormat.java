package shoal.verticles.api.http;

import tools.jackson.databind.node.ObjectNode;

/** Writes an error as one vendor's clients read it. */
@FunctionalInterface
public interface ErrorFormat {
    /** Shoal's own routes use this form too. */
    ErrorFormat OPENAI = failure -> {
        ObjectNode json = JsonResponses.object();
        json.putObject("error")
                .put("message", failure.getMessage())
                .put("type", failure.type())
                .put("param", failure.parameter())
                .put("code", failure.code())
                .put("status", failure.status());
        return json;
    };

    ObjectNode write(ApiException failure);
}
