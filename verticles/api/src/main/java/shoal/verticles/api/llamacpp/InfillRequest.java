package shoal.verticles.api.llamacpp;

import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.list;
import static shoal.verticles.api.http.RequestFields.text;
import static shoal.verticles.api.http.RequestFields.whole;

import java.time.Duration;
import java.util.List;
import shoal.verticles.api.generation.GenerationRequest;
import shoal.verticles.api.generation.ResponseOptions;
import shoal.verticles.api.generation.StreamFraming;
import shoal.verticles.api.generation.TranslatedRequest;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestWarnings;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.JobMessage.Prompt.Gap.Excerpt;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Reads the body of {@code /infill}, with which editors ask for the text at the cursor. */
final class InfillRequest {
    private InfillRequest() {}

    static TranslatedRequest translate(ObjectNode body, RequestWarnings warnings) {
        var gap = new JobMessage.Prompt.Gap(
                text(body, "", "input_prefix") + optional(body, "", "prompt", ""),
                text(body, "", "input_suffix"),
                list(body, "input_extra").stream()
                        .map(each -> new Excerpt(
                                optional(each, "input_extra[].", "filename", "untitled"),
                                text(each, "input_extra[].", "text")))
                        .toList());
        // Editors ask for no token to have their excerpts read ahead of the next keystroke.
        boolean promptOnly = body.path("max_tokens").asInt(-1) == 0;
        if (promptOnly) {
            body.put("max_tokens", 1);
        }
        List<String> samplers = texts(body, "samplers");
        if (samplers.contains("infill")) {
            body.put("temperature", 0); // That sampler too keeps only the likeliest few tokens.
        } else if (!samplers.isEmpty()) {
            throw ApiException.wrong(
                    "samplers", "samplers is not supported without infill in it; the order of the steps is fixed");
        }
        if (!body.hasNonNull("truncate_prompt_tokens")) {
            body.put("truncate_prompt_tokens", -1);
        }
        var options = new InfillResponseWriter.Options(
                promptOnly,
                whole(body, "n_indent", 0, 0, Integer.MAX_VALUE),
                Duration.ofMillis(whole(body, "t_max_predict_ms", 0, -1, Integer.MAX_VALUE)),
                texts(body, "response_fields"));
        return new TranslatedRequest(
                GenerationRequest.of(body, List.of(gap), 0, false, warnings),
                new ResponseOptions(
                        "infill-",
                        StreamFraming.PLAIN_EVENTS,
                        source -> new InfillResponseWriter(source, options),
                        null));
    }

    private static String optional(JsonNode parent, String path, String name, String otherwise) {
        return isGiven(parent.path(name)) ? text(parent, path, name) : otherwise;
    }

    private static List<String> texts(ObjectNode body, String name) {
        if (!list(body, name).stream().allMatch(JsonNode::isString)) {
            throw ApiException.wrong(name, name + " must be a list of texts");
        }
        return list(body, name).stream().map(JsonNode::asString).toList();
    }
}
