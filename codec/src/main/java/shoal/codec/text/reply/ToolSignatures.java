package shoal.codec.text.reply;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.type.TypeReference;
import tools.jackson.databind.json.JsonMapper;

/** What a parser must know of a request's tools: their names, and their parameters' types if the model's form leaves those open. */
public final class ToolSignatures {
    public static final ToolSignatures NONE = new ToolSignatures(Map.of());

    /** gpt-oss and Kimi K2 see their tools under this namespace, and other models imitate them. */
    static final String NAMESPACE = "functions.";

    private static final int NESTED_DEPTH = 6;

    private final Map<String, JsonSchemaTypes> byName;

    private ToolSignatures(Map<String, JsonSchemaTypes> byName) {
        this.byName = byName;
    }

    static ToolSignatures of(List<ToolDefinition> tools, @Nullable KeyValueArgumentSyntax pairs) {
        Map<String, JsonSchemaTypes> byName = new TreeMap<>();
        for (ToolDefinition tool : tools) {
            byName.put(
                    tool.name(),
                    pairs == null
                            ? JsonSchemaTypes.ANY
                            : tool.type(
                                    pairs.notation() == KeyValueArgumentSyntax.Notation.NESTED_PAIRS
                                            ? NESTED_DEPTH
                                            : 1));
        }
        return new ToolSignatures(byName);
    }

    /** @throws JacksonException if {@link #toJson} did not write the text */
    public static ToolSignatures fromJson(String json) {
        return new ToolSignatures(
                JsonMapper.shared().readValue(json, new TypeReference<Map<String, JsonSchemaTypes>>() {}));
    }

    /** One line, from which another process can parse the same reply. */
    public String toJson() {
        return JsonMapper.shared().writeValueAsString(byName);
    }

    public boolean isEmpty() {
        return byName.isEmpty();
    }

    /** Matches the name of any offered tool, the longest first. */
    String regex() {
        return byName.keySet().stream()
                .sorted(Comparator.comparingInt(String::length).reversed())
                .map(Pattern::quote)
                .collect(Marker.anyOf());
    }

    /** The offered tool that a model means by this name, or the empty string. */
    String named(String written) {
        String name = byName.containsKey(written) || !written.startsWith(NAMESPACE)
                ? written
                : written.substring(NAMESPACE.length());
        return byName.containsKey(name) ? name : "";
    }

    JsonSchemaTypes parameters(String name) {
        return byName.getOrDefault(name, JsonSchemaTypes.ANY);
    }
}
