package shoal.verticles.api.openai;

import java.util.Arrays;
import java.util.Optional;
import shoal.verticles.api.generation.ContentBlock;
import shoal.verticles.api.generation.ToolDefinitions;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** A tool as a client of the Responses API knows it. The model knows it as a function. @param namespace empty for none */
record ResponsesApiTool(Kind kind, String name, String namespace) {
    /** Each kind has its own items for calls. */
    enum Kind {
        FUNCTION("function", "function_call", "arguments"),
        CUSTOM("custom", "custom_tool_call", "input"),
        LOCAL_SHELL("local_shell", "local_shell_call", "action"),
        SHELL("shell", "shell_call", "action"),
        APPLY_PATCH("apply_patch", "apply_patch_call", "operation"),
        COMPUTER("computer", "computer_call", "actions"),
        COMPUTER_PREVIEW("computer_use_preview", "computer_call", "action"),
        TOOL_SEARCH("tool_search", "tool_search_call", "arguments");

        private final String tool;
        private final String call;
        private final String field;

        Kind(String tool, String call, String field) {
            this.tool = tool;
            this.call = call;
            this.field = field;
        }

        /** Other vendors' tools are called as functions. */
        static Kind ofTool(JsonNode tool) {
            String type = tool.path("type").asString("");
            return type.equals("computer_use")
                    ? COMPUTER_PREVIEW
                    : Arrays.stream(values())
                            .filter(kind ->
                                    kind.tool.equals(type) && (kind != CUSTOM || ToolDefinitions.isCustom(tool)))
                            .findFirst()
                            .orElse(FUNCTION);
        }

        static Optional<Kind> ofCall(String type) {
            return Arrays.stream(values())
                    .filter(kind -> kind.call.equals(type))
                    .findFirst();
        }
    }

    /** @param named a tool, a call or a choice */
    static ResponsesApiTool of(Kind kind, JsonNode named, String path) {
        String name = switch (kind) {
            case FUNCTION, CUSTOM -> RequestFields.text(named, path, "name");
            case COMPUTER_PREVIEW -> Kind.COMPUTER.tool;
            case LOCAL_SHELL, SHELL, APPLY_PATCH, COMPUTER, TOOL_SEARCH -> kind.tool;
        };
        return new ResponsesApiTool(kind, name, named.path("namespace").asString(""));
    }

    String functionName() {
        return namespace.isEmpty() ? name : namespace + "__" + name;
    }

    /** The function's arguments for a call of the history. */
    JsonNode arguments(JsonNode call, String path) {
        return switch (kind) {
            case CUSTOM -> ToolDefinitions.customArguments(RequestFields.text(call, path, kind.field));
            case COMPUTER, COMPUTER_PREVIEW -> {
                JsonNode actions = call.path("actions");
                yield actions.size() > 1
                        ? JsonResponses.object().set("actions", actions)
                        : actions.isEmpty() ? call.path("action") : actions.path(0);
            }
            case FUNCTION, LOCAL_SHELL, SHELL, APPLY_PATCH, TOOL_SEARCH -> call.path(kind.field);
        };
    }

    /** Fills in the item for a call of the model. */
    ObjectNode write(ObjectNode item, ContentBlock call) {
        item.put("type", kind.call);
        if (!namespace.isEmpty()) {
            item.put("namespace", namespace);
        }
        ObjectNode arguments = call.arguments() instanceof ObjectNode given ? given : JsonResponses.object();
        return switch (kind) {
            case FUNCTION -> item.put("name", name).put(kind.field, call.text());
            case CUSTOM -> item.put("name", name).put(kind.field, ToolDefinitions.customInput(call));
            case LOCAL_SHELL -> {
                arguments.put("type", "exec").putIfAbsent("env", JsonResponses.object());
                yield item.set(kind.field, arguments);
            }
            case SHELL, APPLY_PATCH -> item.set(kind.field, arguments);
            case COMPUTER, COMPUTER_PREVIEW ->
                item.set("pending_safety_checks", item.arrayNode())
                        .set(
                                kind.field,
                                kind == Kind.COMPUTER ? item.arrayNode().add(arguments) : arguments);
            case TOOL_SEARCH -> item.put("execution", "client").set(kind.field, arguments);
        };
    }
}
