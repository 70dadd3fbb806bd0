package shoal.library;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;

/**
 * The tools of a request.
 *
 * @param offered by name, in OpenAI's form and in the order in which the model sees them
 * @param methods by name; empty if the caller runs the tools
 */
record Toolbox(Map<String, Object> offered, Map<String, ToolMethod> methods, Options.ToolUse use, int maxRounds) {
    static final Toolbox EMPTY = new Toolbox(Map.of(), Map.of(), Options.ToolUse.AUTO, 8);

    Toolbox {
        if (!methods.isEmpty() && methods.size() != offered.size()) {
            throw new IllegalArgumentException(
                    "declared tools and tool methods cannot be mixed, because one reply may call both; use one kind");
        }
    }

    Toolbox withMethodsOf(Object... objects) {
        Map<String, Object> all = new LinkedHashMap<>(offered);
        var runnable = new HashMap<>(methods);
        for (Object object : objects) {
            for (ToolMethod method : ToolMethod.allOf(object)) {
                Map<String, Object> function = function(method.name(), method.description(), method.schema());
                function.put("strict", true);
                offer(all, method.name(), function);
                runnable.put(method.name(), method);
            }
        }
        return new Toolbox(all, runnable, use, maxRounds);
    }

    Toolbox withDeclared(String name, String description, Map<?, ?> parameters) {
        Map<String, Object> all = new LinkedHashMap<>(offered);
        offer(all, name, function(name, description, parameters));
        return new Toolbox(all, methods, use, maxRounds);
    }

    private static Map<String, Object> function(String name, String description, Map<?, ?> parameters) {
        return Json.ordered("name", name, "description", description, "parameters", parameters);
    }

    private static void offer(Map<String, Object> all, String name, Map<String, Object> function) {
        if (all.put(name, Json.ordered("type", "function", "function", function)) != null) {
            throw new IllegalArgumentException("two tools are named " + name + "; rename one of them");
        }
    }

    /** The result for the model. The reply's parser gives calls of offered tools only. */
    String run(ToolCall call) {
        return Objects.requireNonNull(methods.get(call.name())).call(call.arguments());
    }
}
