package shoal.verticles.api.generation;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.verticles.api.http.JsonResponses;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Rewrites each vendor's image to the one part that the coordinator reads: {@code {"type": "image_url", "image_url": URL}}. */
public final class ImagePartTranslator {
    private static final List<String> TYPES = List.of("image_url", "input_image", "image", "computer_screenshot");

    /** Where OpenAI's chat, its Responses, Anthropic and MCP keep the URL or the base64. */
    private static final List<String> PLACES =
            List.of("/image_url/url", "/image_url", "/source/data", "/source/url", "/data");

    private ImagePartTranslator() {}

    /** @param url may be bare base64 too */
    public static ObjectNode of(String url) {
        return JsonResponses.object().put("type", "image_url").put("image_url", url);
    }

    public static ObjectNode text(String text) {
        return JsonResponses.object().put("type", "text").put("text", text);
    }

    /** Null for any other part, and for an image that is only a vendor's file id. */
    static @Nullable ObjectNode read(JsonNode part) {
        return !TYPES.contains(part.path("type").asString(""))
                ? null
                : PLACES.stream()
                        .map(part::at)
                        .filter(JsonNode::isString)
                        .findFirst()
                        .map(url -> of(url.asString()))
                        .orElse(null);
    }
}
