package shoal.verticles.api.generation;

import java.util.List;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;

/** Reads {@code suffix}, with which a completion asks for the text between its prompt and what follows. */
public final class InfillParamsParser {
    private InfillParamsParser() {}

    /** Clients send it empty where they do not use it. */
    public static boolean hasSuffix(JsonNode body) {
        return RequestFields.isGiven(body.path("suffix"))
                && !RequestFields.text(body, "", "suffix").isEmpty();
    }

    /** The text alone if there is no suffix. */
    public static JobMessage.Prompt prompt(String text, JsonNode body) {
        return hasSuffix(body)
                ? new JobMessage.Prompt.Gap(text, RequestFields.text(body, "", "suffix"), List.of())
                : new JobMessage.Prompt.Text(text);
    }
}
