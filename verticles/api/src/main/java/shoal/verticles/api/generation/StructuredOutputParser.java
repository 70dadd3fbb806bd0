package shoal.verticles.api.generation;

import static shoal.verticles.api.http.RequestFields.flag;
import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.kind;

import java.util.HexFormat;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.text.grammar.JsonSchemaGrammar;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestWarnings;
import shoal.verticles.bus.JobMessage;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Reads the fields of a request that constrain its answer: a grammar, a list of choices, or a JSON schema. */
final class StructuredOutputParser {
    private static final JsonMapper JSON = JsonMapper.shared();
    private static final String FORMAT = "response_format";
    private static final String REMEDY =
            "; send \"response_format\": {\"type\": \"json_schema\", \"json_schema\": {\"schema\": …}}";

    /** Other APIs take a schema here. If it were ignored, the client would get free text without a word. */
    private static final List<String> WRONG_PLACES =
            List.of("schema", "format", "text.format.schema", "response_format.schema", "response_format.json_schema");

    private StructuredOutputParser() {}

    /** What may be generated, in GBNF; empty for anything. */
    static String read(ObjectNode body, RequestWarnings warnings) {
        JsonNode gbnf = either(body.path("grammar"), body.at("/structured_outputs/grammar"));
        if (isGiven(gbnf) && !gbnf.isString()) {
            throw ApiException.wrong("grammar", "grammar is " + kind(gbnf) + ", it must be a text in GBNF");
        }
        JsonNode schema = ownSchema(body);
        JsonNode format = schemaOfFormat(body.path(FORMAT));
        List<String> given = Stream.of(
                        gbnf.asString(""),
                        ofChoices(either(body.path("guided_choice"), body.at("/structured_outputs/choice"))),
                        isGiven(schema) ? ofSchema("json_schema", schema, warnings) : "",
                        isGiven(format) ? ofSchema(FORMAT, format, warnings) : "")
                .filter(grammar -> !grammar.isEmpty())
                .toList();
        if (given.size() > 1) {
            throw ApiException.wrong(
                    "grammar",
                    "of grammar, json_schema, a list of choices and response_format only one can say what may be generated");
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
        JsonNode schema = either(ownSchema(body), schemaOfFormat(body.path(FORMAT)));
        return isGiven(schema) ? JSON.treeToValue(schema, Object.class) : null;
    }

    /** By llama.cpp's name or vLLM's. vLLM takes a schema's JSON text too. */
    private static JsonNode ownSchema(ObjectNode body) {
        JsonNode schema = either(body.path("json_schema"), body.at("/structured_outputs/json"));
        if (!isGiven(schema) && flag(body.path("structured_outputs"), "json_object")) {
            return JSON.createObjectNode().put("type", "object");
        }
        try {
            return schema.isString() ? JSON.readTree(schema.asString()) : schema;
        } catch (JacksonException noJson) {
            throw ApiException.wrong("json_schema", "json_schema is " + kind(schema) + ", it must be a JSON schema");
        }
    }

    private static JsonNode either(JsonNode first, JsonNode second) {
        return isGiven(first) ? first : second;
    }

    private static String ofChoices(JsonNode choices) {
        if (isGiven(choices) && !(choices.isArray() && choices.valueStream().allMatch(JsonNode::isString))) {
            throw ApiException.wrong(
                    "guided_choice",
                    "guided_choice or structured_outputs.choice is " + kind(choices) + ", it must be a list of texts");
        }
        return choices.isEmpty()
                ? ""
                : choices.valueStream()
                        .map(choice -> choice.asString()
                                .codePoints()
                                .mapToObj(point -> "\\U" + HexFormat.of().toHexDigits(point))
                                .collect(Collectors.joining("", "\"", "\"")))
                        .collect(Collectors.joining(" | ", "root ::= ", ""));
    }

    static JsonNode schemaOfFormat(JsonNode format) {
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

    private static String ofSchema(String field, JsonNode schema, RequestWarnings warnings) {
        try {
            String grammar = JsonSchemaGrammar.gbnf(JSON.treeToValue(schema, Object.class));
            warnOfLooseKeywords("the JSON schema", schema, warnings);
            return grammar;
        } catch (MalformedException wrong) {
            throw ApiException.wrong(field, field + ": " + wrong.getMessage());
        }
    }

    /** A strict tool promises what a response's schema does. */
    static void checkStrict(JsonNode function, RequestWarnings warnings) {
        try {
            if (function.path("strict").asBoolean(false)
                    && function.path("parameters").isObject()) {
                warnOfLooseKeywords(
                        "the tool '" + function.path("name").asString() + "'", function.path("parameters"), warnings);
            }
        } catch (MalformedException _) {
            // The coordinator refuses it, by the tool's name.
        }
    }

    private static void warnOfLooseKeywords(String place, JsonNode schema, RequestWarnings warnings) {
        JsonSchemaGrammar.notEnforced(JSON.treeToValue(schema, Object.class))
                .forEach(remark -> warnings.add(JobMessage.Warning.ignored("in " + place + ", " + remark)));
    }
}
