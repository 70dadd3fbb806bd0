package shoal.verticles.cli.machine;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.node.StringNode;

/** How each coding agent is told of a swarm for one run: by variables, options and a temporary file, and never in its own settings. */
enum CodingAgent {
    CLAUDE("@anthropic-ai/claude-code", 24_000),
    CODEX("@openai/codex", 16_000),
    OPENCODE("opencode-ai", 16_000),
    QWEN("@qwen-code/qwen-code", 24_000),
    PI("@mariozechner/pi-coding-agent", 8_000);

    /** A CPU may read a long prompt for hours, and Shoal itself ends a request that makes no progress. */
    private static final long PATIENCE_MILLIS = Duration.ofHours(12).toMillis();

    private static final String PROVIDER = "shoal";

    /** Other users can read a command line, so the key goes by this variable. */
    private static final String KEY = "OPENAI_API_KEY";

    final String npmPackage;

    /** Its first prompt, and room for a few turns. */
    final int leastContext;

    CodingAgent(String npmPackage, int leastContext) {
        this.npmPackage = npmPackage;
        this.leastContext = leastContext;
    }

    /** @param address without a path */
    record Swarm(String address, String key, String model, int context) {
        String v1() {
            return address + "/v1";
        }

        /** Agents keep so much of the context free, and their defaults would be all of a short one. */
        int answerTokens() {
            return Math.min(16_384, context / 8);
        }
    }

    /** @param options go before the user's own */
    record Start(List<String> options, Map<String, String> variables) {}

    String program() {
        return name().toLowerCase(Locale.ROOT);
    }

    /** @param scratch a folder that lasts while the agent runs */
    Start start(Swarm swarm, Path scratch) throws IOException {
        return switch (this) {
            case CLAUDE -> claude(swarm);
            case CODEX -> codex(swarm);
            case OPENCODE -> opencode(swarm);
            case QWEN -> qwen(swarm, scratch);
            case PI -> pi(swarm, scratch);
        };
    }

    private static Start claude(Swarm swarm) {
        var variables = new HashMap<>(Map.of(
                "ANTHROPIC_BASE_URL",
                swarm.address(),
                "ANTHROPIC_AUTH_TOKEN",
                swarm.key(),
                "ANTHROPIC_API_KEY",
                "",
                "ANTHROPIC_MODEL",
                swarm.model(),
                "CLAUDE_CODE_MAX_CONTEXT_TOKENS",
                String.valueOf(swarm.context()),
                "CLAUDE_CODE_MAX_OUTPUT_TOKENS",
                String.valueOf(swarm.answerTokens()),
                "CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC",
                "1"));
        Stream.of("HAIKU", "SONNET", "OPUS")
                .forEach(size -> variables.put("ANTHROPIC_DEFAULT_" + size + "_MODEL", swarm.model()));
        Stream.of("API", "CLAUDE_STREAM_IDLE", "CLAUDE_STREAM_FIRST_BYTE")
                .forEach(wait -> variables.put(wait + "_TIMEOUT_MS", String.valueOf(PATIENCE_MILLIS)));
        return new Start(List.of(), variables);
    }

    private static Start codex(Swarm swarm) {
        String provider = "model_providers." + PROVIDER;
        return new Start(
                Stream.of(
                                "model=" + StringNode.valueOf(swarm.model()),
                                "model_provider=" + PROVIDER,
                                "model_context_window=" + swarm.context(),
                                provider + ".name=Shoal",
                                provider + ".base_url=" + swarm.v1(),
                                provider + ".env_key=" + KEY,
                                provider + ".stream_idle_timeout_ms=" + PATIENCE_MILLIS)
                        .flatMap(setting -> Stream.of("-c", setting))
                        .toList(),
                Map.of(KEY, swarm.key()));
    }

    private static Start opencode(Swarm swarm) {
        String model = PROVIDER + "/" + swarm.model();
        ObjectNode config = object().put("model", model).put("small_model", model);
        ObjectNode provider = config.putObject("provider").putObject(PROVIDER).put("npm", "@ai-sdk/openai-compatible");
        provider.putObject("options")
                .put("baseURL", swarm.v1())
                .put("apiKey", swarm.key())
                .put("timeout", PATIENCE_MILLIS);
        provider.putObject("models")
                .putObject(swarm.model())
                .putObject("limit")
                .put("context", swarm.context())
                .put("output", swarm.answerTokens());
        return new Start(List.of(), Map.of("OPENCODE_CONFIG_CONTENT", config.toString()));
    }

    private static Start qwen(Swarm swarm, Path scratch) throws IOException {
        ObjectNode defaults = object();
        defaults.putObject("model").putObject("generationConfig").put("contextWindowSize", swarm.context());
        return new Start(
                List.of("--auth-type", "openai", "--model", swarm.model()),
                Map.of(
                        "OPENAI_BASE_URL",
                        swarm.v1(),
                        KEY,
                        swarm.key(),
                        "OPENAI_MODEL",
                        swarm.model(),
                        "QWEN_CODE_API_TIMEOUT_MS",
                        String.valueOf(PATIENCE_MILLIS),
                        "QWEN_CODE_SYSTEM_DEFAULTS_PATH",
                        Files.writeString(scratch.resolve("qwen.json"), defaults.toString())
                                .toString()));
    }

    /** Pi sets no limit on a stream that has begun. */
    private static Start pi(Swarm swarm, Path scratch) throws IOException {
        ObjectNode provider =
                object().put("baseUrl", swarm.v1()).put("apiKey", KEY).put("api", "openai-completions");
        ObjectNode model = provider.putArray("models")
                .addObject()
                .put("id", swarm.model())
                .put("name", swarm.model())
                .put("reasoning", false)
                .put("contextWindow", swarm.context())
                .put("maxTokens", swarm.answerTokens());
        model.putArray("input").add("text");
        model.putObject("cost")
                .put("input", 0)
                .put("output", 0)
                .put("cacheRead", 0)
                .put("cacheWrite", 0);
        Path extension = Files.writeString(
                scratch.resolve("shoal.js"),
                "export default (pi) => pi.registerProvider('" + PROVIDER + "', " + provider + ");\n");
        return new Start(
                List.of("--extension", extension.toString(), "--provider", PROVIDER, "--model", swarm.model()),
                Map.of(KEY, swarm.key()));
    }

    private static ObjectNode object() {
        return JsonMapper.shared().createObjectNode();
    }
}
