package shoal.verticles.api.http;

import shoal.core.lifecycle.RequestStatus;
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
        if (failure.waitedFor() instanceof RequestStatus wait) {
            json.withObject("error").set("wait", RequestStatusJson.write(wait));
        }
        return json;
    };

    ObjectNode write(ApiException failure);
}
