package shoal.verticles.cli.model;

import java.io.File;
import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Stack;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.IParameterPreprocessor;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import shoal.codec.base.Bounds;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.ThinkingBudget;
import shoal.verticles.config.Suggestion;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** What the options of {@code run} and {@code chat} choose, and {@code /set} changes. What is not set is left to the model. */
final class ChatSettings {
    static final String CONTEXT = "num_ctx";
    static final List<String> PARAMETERS = List.of(
            "temperature",
            "top_k",
            "top_p",
            "min_p",
            "typical_p",
            "seed",
            "num_predict",
            CONTEXT,
            "stop",
            "repeat_penalty",
            "repeat_last_n",
            "presence_penalty",
            "frequency_penalty",
            "mirostat",
            "mirostat_tau",
            "mirostat_eta");

    /** The words for thinking, and the {@code reasoning_effort} of each. */
    private static final Map<String, String> EFFORTS =
            Map.of("true", "medium", "false", "none", "low", "low", "medium", "medium", "high", "high", "max", "high");

    private static final String TOKENS = "[0-9]{1,9}";

    private static final Pattern STOP_TEXT = Pattern.compile("\"(.+?)\"(?=\\s|$)|(\\S+)");

    @Option(names = "--system", paramLabel = "TEXT", description = "What the model is told before all.")
    @Nullable String system;

    @Option(names = "--hidethinking", description = "Do not show the model's thoughts.")
    boolean hidesThoughts;

    @Option(names = "--nowordwrap", description = "Let the terminal break lines, also within words.")
    boolean leavesLines;

    @Option(names = "--verbose", description = "Tell the speed of each reply.")
    boolean verbose;

    @Option(names = "--json", description = "Print one JSON object for each reply, and nothing else.")
    boolean json;

    @Option(
            names = {"--keep-alive", "--keepalive"},
            paramLabel = "TIME",
            description = "How long the idle model stays loaded, such as 1h; -1 for ever (default: 5m).")
    @Nullable String keepAlive;

    @Option(
            names = "--think",
            arity = "0..1",
            paramLabel = "LEVEL",
            preprocessor = LevelOrNothing.class,
            description =
                    "Whether a model that can think does so: true (also without a value), false, low, medium, high, or the most tokens.")
    private @Nullable String thinkOption;

    @Option(
            names = "--format",
            paramLabel = "FORMAT",
            description = "Answer in JSON: json, a JSON schema, or a file that has one.")
    private @Nullable String formatOption;

    /** Null to leave it to the model. */
    @Nullable String effort;

    /** The most tokens of a thought; null for no limit. */
    @Nullable Integer budget;

    /** The JSON schema of answers; null for any text. */
    @Nullable JsonNode schema;

    /** Whether the swarm may write the chat's KV cache to its disks. */
    boolean isStored;

    private final Environment environment;
    private final Map<String, Double> parameters = new TreeMap<>();
    private List<String> stop = List.of();

    ChatSettings(Environment environment) {
        this.environment = environment;
        isStored = ChatHistory.isWanted(environment);
    }

    /** Keeps a bare {@code --think} from taking the model's name or the prompt for its value. */
    static final class LevelOrNothing implements IParameterPreprocessor {
        @Override
        @SuppressWarnings("JdkObsolete") // picocli's signature
        public boolean preprocess(Stack<String> words, CommandSpec command, ArgSpec option, Map<String, Object> info) {
            if (!"=".equals(info.get("separator"))
                    && (words.isEmpty()
                            || !EFFORTS.containsKey(words.peek())
                                    && !words.peek().matches(TOKENS))) {
                words.push("true");
            }
            return false;
        }
    }

    /** Call it before anything is started for the chat. */
    void readOptions() throws IOException {
        if (thinkOption != null) {
            think(thinkOption);
        }
        if (formatOption != null && !formatOption.isEmpty()) {
            format(formatOption);
        }
    }

    /** Templates have two names for the switch, and some know only an effort. */
    Map<String, Object> variables() {
        var variables = new HashMap<String, Object>();
        if (effort != null) {
            boolean thinks = !effort.equals("none");
            variables.putAll(
                    Map.of("reasoning_effort", thinks ? effort : "low", "enable_thinking", thinks, "thinking", thinks));
        }
        if (budget != null) {
            variables.put(ThinkingBudget.VARIABLE, budget);
        }
        return variables;
    }

    void think(String level) {
        if (level.matches(TOKENS)) {
            budget = Integer.valueOf(level);
            effort = budget == 0 ? "none" : effort == null || effort.equals("none") ? "medium" : effort;
            return;
        }
        if (!(EFFORTS.get(level.toLowerCase(Locale.ROOT)) instanceof String known)) {
            throw new IllegalArgumentException(
                    "think is '" + level + "', allowed are true, false, low, medium, high, and a number of tokens");
        }
        effort = known;
        budget = null;
    }

    void format(String typed) throws IOException {
        String given = typed.equalsIgnoreCase("json") ? "{\"type\":\"object\"}" : typed.strip();
        if (!given.startsWith("{") && !given.startsWith("@")) {
            if (!new File(environment.home().expand(given)).isFile()) {
                throw new IllegalArgumentException("format is '" + Bounds.abridge(typed, 40)
                        + "', allowed are json, a JSON schema, or a file that has one");
            }
            given = "@" + given;
        }
        JsonNode read = SamplingOptions.schema(environment, given);
        SamplingOptions.gbnf(
                environment, read); // A schema that no grammar holds is refused now, and not at each message.
        schema = read;
    }

    void parameter(String name, String value) {
        if (!PARAMETERS.contains(name)) {
            throw new IllegalArgumentException("there is no parameter " + name + " here; /set parameter lists them."
                    + Suggestion.of(name, PARAMETERS));
        }
        if (name.equals("stop")) {
            List<String> texts = STOP_TEXT
                    .matcher(value)
                    .results()
                    .map(each -> each.group(each.group(1) == null ? 2 : 1))
                    .toList();
            stop = preset(texts).stop();
            return;
        }
        double number = value.matches("[-+]?(\\d+\\.?\\d*|\\.\\d+)([eE][-+]?\\d{1,2})?")
                ? Double.parseDouble(value)
                : Double.NaN;
        if (Double.isNaN(number)
                || !(name.equals(CONTEXT) ? number > 0 && number == (int) number : ModelPreset.takes(name, number))) {
            throw new IllegalArgumentException(
                    name + " cannot be '" + value + "'; give a number in its range, written as 0.7 or 4096");
        }
        parameters.put(name, number);
    }

    /** The parameters of {@code /set}, which come before those of the options and of the model. */
    ModelPreset preset() {
        return preset(stop);
    }

    private ModelPreset preset(List<String> stops) {
        return new ModelPreset(List.of(), "", List.of(), parameters, stops, "");
    }

    /** Replaces all parameters by those that {@link #parameters} has given. */
    void take(ObjectNode saved) {
        parameters.clear();
        saved.propertyStream()
                .filter(each -> each.getValue().isNumber())
                .forEach(each -> parameters.put(each.getKey(), each.getValue().asDouble()));
        stop = saved.path("stop").valueStream().map(JsonNode::asString).toList();
    }

    /** The same by Ollama's names. */
    ObjectNode parameters() {
        ObjectNode all = JsonMapper.shared().createObjectNode();
        parameters.forEach((name, value) -> {
            if (value == value.longValue()) {
                all.put(name, value.longValue());
            } else {
                all.put(name, value);
            }
        });
        stop.forEach(text -> all.withArrayProperty("stop").add(text));
        return all;
    }
}
