package shoal.verticles.api.generation;

import java.util.List;
import java.util.Set;
import shoal.verticles.api.http.RequestWarnings;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Shows the model the schema of a {@code response_format}, as OpenAI and Anthropic do. A grammar holds only its form, and programs say in
 * its descriptions what they want. It follows the last question: a system message would replace the model's own, and a change there
 * would void the whole prefix cache.
 */
final class SchemaInstruction {
    /** The library says the same before it asks, and is not repeated. */
    private static final String INSTRUCTION = "Answer in JSON that keeps to this schema: ";

    private static final Set<String> WORDS =
            Set.of("description", "markdownDescription", "title", "examples", "example", "default");

    private SchemaInstruction() {}

    /** @param messages whose contents are texts or lists of parts */
    static void addTo(ArrayNode messages, JsonNode format) {
        JsonNode schema = StructuredOutputParser.schemaOfFormat(format);
        String purpose = (format.has("json_schema") ? format.path("json_schema") : format)
                .path("description")
                .asString("");
        if (schema.isMissingNode() || purpose.isEmpty() && !hasWords(schema)) {
            return;
        }
        List<JsonNode> newestFirst = messages.valueStream().toList().reversed();
        ObjectNode message = (ObjectNode) newestFirst.stream()
                .filter(each -> each.path("role").asString().equals("user"))
                .findFirst()
                .orElse(messages.get(0));
        JsonNode content = message.path("content");
        if (content.asString("").contains(INSTRUCTION)) {
            return;
        }
        String text = "\n\n" + (purpose.isEmpty() ? "" : purpose + "\n") + INSTRUCTION + schema;
        if (content instanceof ArrayNode parts) {
            parts.add(ImagePartTranslator.text(text));
        } else {
            message.put("content", content.asString("") + text);
        }
    }

    /** A prompt that is no conversation is continued as it is. */
    static void warnIfUnseen(JsonNode format, RequestWarnings warnings) {
        if (hasWords(StructuredOutputParser.schemaOfFormat(format))) {
            warnings.ignored("a schema's description", "only a chat shows it to the model, so put it into the prompt");
        }
    }

    /** The keys below "properties" are names, even where they look like keywords. */
    private static boolean hasWords(JsonNode schema) {
        return schema.isArray()
                ? schema.valueStream().anyMatch(SchemaInstruction::hasWords)
                : schema.propertyStream()
                        .anyMatch(entry -> entry.getKey().equals("properties")
                                ? entry.getValue().valueStream().anyMatch(SchemaInstruction::hasWords)
                                : WORDS.contains(entry.getKey()) || hasWords(entry.getValue()));
    }
}
