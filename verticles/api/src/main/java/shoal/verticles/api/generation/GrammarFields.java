package shoal.verticles.api.generation;

import static shoal.verticles.api.http.Fields.isGiven;
import static shoal.verticles.api.http.Fields.kind;

import java.util.List;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.grammar.JsonSchemaGrammar;
import shoal.codec.base.MalformedException;
import shoal.verticles.api.http.ApiException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Reads the fields of a request that constrain its answer: a grammar, or a JSON schema in OpenAI's or llama.cpp's form. */
final class GrammarFields {
    private static final JsonMapper JSON = JsonMapper.shared();
    private static final String FORMAT = "response_format";
    private static final String REMEDY =
            "; send \"response_format\": {\"type\": \"json_schema\", \"json_schema\": {\"schema\": …}}";

    /** Other APIs take a schema here. If it were ignored, the client would get free text without a word. */
    private static final List<String> WRONG_PLACES = List.of(
            "schema",
            "format",
            "guided_json",
            "structured_outputs.json",
            "text.format.schema",
            "response_format.schema",
            "response_format.json_schema");

    private GrammarFields() {}

    /** What may be generated, in GBNF; empty for anything. */
    static String read(ObjectNode body) {
        JsonNode gbnf = body.path("grammar");
        if (isGiven(gbnf) && !gbnf.isString()) {
            throw ApiException.wrong("grammar", "grammar is " + kind(gbnf) + ", it must be a text in GBNF");
        }
        JsonNode schema = body.path("json_schema");
        JsonNode format = schemaOfFormat(body.path(FORMAT));
        List<String> given = Stream.of(
                        gbnf.asString(""),
                        isGiven(schema) ? ofSchema("json_schema", schema) : "",
                        isGiven(format) ? ofSchema(FORMAT, format) : "")
                .filter(grammar -> !grammar.isEmpty())
                .toList();
        if (given.size() > 1) {
            throw ApiException.wrong(
                    "grammar", "of grammar, json_schema and response_format only one can say what may be generated");
        }
        if (!given.isEmpty()) {
            return given.getFirst();
        }
        for (String place : WRONG_PLACES) {
            if (body.at("/" + place.replace('.', '/')) instanceof ObjectNode found && !found.isEmpty()) {
                throw ApiException.wrong(place, "the schema in " + place + " would have no effect" + REMEDY);
            }
        }
        return "";
    }

    /** The JSON schema that the answer must keep to, or null. */
    static @Nullable Object schema(ObjectNode body) {
        JsonNode schema =
                isGiven(body.path("json_schema")) ? body.path("json_schema") : schemaOfFormat(body.path(FORMAT));
        return isGiven(schema) ? JSON.treeToValue(schema, Object.class) : null;
    }

    private static JsonNode schemaOfFormat(JsonNode format) {
        if (!isGiven(format)) {
            return JSON.missingNode();
        }
        String type = format.path("type").asString("");
        if (type.equals("text")) {
            return JSON.missingNode();
        }
        JsonNode wrapper = format.path("json_schema");
        JsonNode schema = isGiven(wrapper.path("schema")) ? wrapper.path("schema") : format.path("schema");
        boolean isJson = type.equals("json_object") || type.equals("json_schema");
        if (isJson && isGiven(schema)) {
            return schema;
        }
        if (looksLikeSchema(format) || looksLikeSchema(wrapper)) {
            String place = looksLikeSchema(format) ? FORMAT : FORMAT + ".json_schema";
            throw ApiException.wrong(FORMAT, "the schema stands directly in " + place + REMEDY);
        }
        return switch (type) {
            case "json_object" -> JSON.createObjectNode().put("type", "object");
            case "json_schema" -> throw ApiException.wrong(FORMAT, "response_format has no schema" + REMEDY);
            default ->
                throw ApiException.wrong(
                        FORMAT,
                        "response_format is " + kind(format)
                                + ", it must be an object whose type is text, json_object or json_schema");
        };
    }

    private static boolean looksLikeSchema(JsonNode node) {
        return Stream.of("properties", "items", "enum", "anyOf", "oneOf", "allOf", "$ref")
                .anyMatch(node::has);
    }

    private static String ofSchema(String field, JsonNode schema) {
        try {
            return JsonSchemaGrammar.gbnf(JSON.treeToValue(schema, Object.class));
        } catch (MalformedException wrong) {
            throw ApiException.wrong(field, field + ": " + wrong.getMessage());
        }
    }
}
