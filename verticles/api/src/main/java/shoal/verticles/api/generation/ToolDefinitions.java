package shoal.verticles.api.generation;

import static shoal.verticles.api.http.RequestFields.flag;
import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.kind;
import static shoal.verticles.api.http.RequestFields.list;
import static shoal.verticles.api.http.RequestFields.text;

import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.text.reply.ToolChoice;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ClasspathResources;
import shoal.verticles.api.http.FieldSupportTable;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * The tools of a request in OpenAI's chat form, and the choice among them. Chat templates know only functions, so every tool that runs at
 * the client becomes one.
 *
 * @param offered those that the choice allows
 */
public record ToolDefinitions(List<JsonNode> offered, ToolChoice choice) {
    /** A vendor's own models know these tools by their type alone. Other models need a description. */
    private static final JsonNode CLIENT_TOOLS =
            JsonMapper.shared().readTree(ClasspathResources.text("api/client-tools.json"));

    private static final JsonNode CUSTOM_PARAMETERS = JsonMapper.shared().readTree("""
        {"type": "object", "properties": {"input": {"type": "string"}}, "required": ["input"]}""");

    /** Whether the request has OpenAI's older {@code functions}, whose answer holds one call. */
    public static boolean areFunctions(JsonNode body) {
        return !list(body, "functions").isEmpty() && list(body, "tools").isEmpty();
    }

    /** @throws ApiException naming the field that is wrong */
    static ToolDefinitions read(ObjectNode body) {
        var tools = new ArrayList<JsonNode>();
        for (JsonNode tool : list(body, "tools")) {
            String path = "tools[" + tools.size() + "].";
            boolean isFunction = tool.has("function")
                    || tool.path("type").asString("function").equals("function") && !tool.has("input_schema");
            tools.add(isFunction ? tool : wrapped(function(tool, path)));
            // Some templates take the function without its wrapper, and their users send it so.
            text(unwrapped(tools.getLast()), path + "function.", "name");
        }
        for (JsonNode function : list(body, "functions")) {
            text(function, "functions[].", "name");
            tools.add(wrapped(function));
        }
        String field = isGiven(body.path("tool_choice")) ? "tool_choice" : "function_call";
        JsonNode choice = body.path(field);
        if (choice.path("type").asString("").equals("allowed_tools")) {
            JsonNode allowed = choice.has("allowed_tools") ? choice.path("allowed_tools") : choice;
            if (!allowed.path("tools").isArray()) {
                throw ApiException.wrong(field, field + " of the type allowed_tools must have a list of tools");
            }
            Set<String> all = names(tools);
            Set<String> names = list(allowed, "tools").stream()
                    .map(tool -> named(tool, "tool_choice.allowed_tools.tools[]", all))
                    .collect(Collectors.toSet());
            tools.removeIf(tool -> !names.contains(name(tool)));
            choice = allowed.path("mode");
        }
        String name = choice.isObject() ? named(choice, field, names(tools)) : null;
        ToolChoice.Mode mode = switch (name != null ? "required" : isGiven(choice) ? choice.asString("") : "auto") {
            case "auto" -> ToolChoice.Mode.AUTO;
            case "none" -> ToolChoice.Mode.NONE;
            case "required", "any" -> ToolChoice.Mode.REQUIRED;
            default ->
                throw ApiException.wrong(
                        field,
                        field + " is " + kind(choice)
                                + ", allowed are auto, none, required, allowed_tools, and an object that names a tool");
        };
        if (mode == ToolChoice.Mode.REQUIRED && tools.isEmpty()) {
            throw ApiException.wrong(field, field + " requires a call, but tools offers no function");
        }
        boolean parallel = !isGiven(body.path("parallel_tool_calls")) || flag(body, "parallel_tool_calls");
        return new ToolDefinitions(tools, new ToolChoice(mode, name, parallel && !areFunctions(body)));
    }

    private static String named(JsonNode reference, String path, Set<String> offered) {
        String wrapper = Stream.of("function", "custom")
                .filter(reference::has)
                .findFirst()
                .orElse("");
        String name = wrapper.isEmpty()
                ? text(reference, path + ".", "name")
                : text(reference.path(wrapper), path + "." + wrapper + ".", "name");
        if (!offered.contains(name)) {
            throw ApiException.wrong(
                    path,
                    path + " names '" + name + "', but tools offers "
                            + (offered.isEmpty() ? "no function" : "only " + String.join(", ", offered)));
        }
        return name;
    }

    private static Set<String> names(List<JsonNode> tools) {
        return tools.stream().map(ToolDefinitions::name).collect(Collectors.toCollection(LinkedHashSet::new));
    }

    private static String name(JsonNode tool) {
        return unwrapped(tool).path("name").asString();
    }

    private static JsonNode unwrapped(JsonNode tool) {
        return tool.has("name") && !tool.has("function") ? tool : tool.path("function");
    }

    static ObjectNode wrapped(JsonNode function) {
        return JsonResponses.object().put("type", "function").set("function", function);
    }

    /** Whether a tool takes free text. Its function has that as its one argument. */
    public static boolean isCustom(JsonNode tool) {
        return tool.path("type").asString("").equals("custom") && !tool.has("input_schema");
    }

    public static ObjectNode customArguments(String input) {
        return JsonResponses.object().put("input", input);
    }

    /** The free text of a call; all that the model wrote if that is no such call. */
    public static String customInput(ContentBlock call) {
        return call.arguments() instanceof JsonNode arguments
                ? arguments.path("input").asString(call.text())
                : call.text();
    }

    /** The function for a tool in any vendor's form. @throws ApiException if nothing tells what its arguments are */
    public static ObjectNode function(JsonNode given, String path) {
        String type = isGiven(given.path("type")) ? text(given, path, "type") : "function";
        JsonNode tool = given.path(isCustom(given) ? "custom" : "function") instanceof ObjectNode inner ? inner : given;
        JsonNode known =
                CLIENT_TOOLS.path(FieldSupportTable.family(type.replaceFirst("^computer_use(_preview)?$", "computer")));
        JsonNode parameters = isCustom(given)
                ? CUSTOM_PARAMETERS
                : first(tool.path("parameters"), tool.path("input_schema"), known.path("parameters"));
        if (!isGiven(parameters) && !type.equals("function")) {
            throw ApiException.wrong(
                    path + "type",
                    "a tool of type " + kind(given.path("type"))
                            + " is not known; offer it as a function with a schema");
        }
        ObjectNode function = JsonResponses.object()
                .put("name", text(isGiven(known) && !tool.hasNonNull("name") ? known : tool, path, "name"))
                .put("description", description(tool, known));
        if (isGiven(parameters)) {
            function.set("parameters", parameters);
        }
        return flag(tool, "strict") ? function.put("strict", true) : function;
    }

    /** A function has no other place for what else a tool says about its use. */
    private static String description(JsonNode tool, JsonNode known) {
        var text = new StringBuilder(
                first(tool.path("description"), known.path("description")).asString(""));
        JsonNode width = first(tool.path("display_width_px"), tool.path("display_width"));
        if (isGiven(width)) {
            JsonNode height = first(tool.path("display_height_px"), tool.path("display_height"));
            text.append("\nThe screen has " + width + " by " + height + " pixels.");
        }
        if (first(tool.at("/format/definition"), tool.at("/format/grammar/definition")) instanceof JsonNode grammar
                && grammar.isString()) {
            text.append("\nThe input must match this grammar:\n").append(grammar.asString());
        }
        list(tool, "input_examples")
                .forEach(example -> text.append("\nExample: ").append(example));
        return text.toString();
    }

    private static JsonNode first(JsonNode... values) {
        return Stream.of(values).filter(RequestFields::isGiven).findFirst().orElse(values[0]);
    }
}
