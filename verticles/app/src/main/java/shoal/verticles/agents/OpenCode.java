package shoal.verticles.agents;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** opencode ranks {@code OPENCODE_CONFIG_CONTENT} above the user's and the project's settings, and below an organisation's. */
final class OpenCode {
    static final String REFUSED = "--(attach|share)|attach|github";

    private static final String CONTENT = "OPENCODE_CONFIG_CONTENT";

    private static final List<String> BUILT_IN_AGENTS =
            List.of("build", "plan", "general", "explore", "title", "summary", "compaction");

    private static final Duration SURVEY_TIMEOUT = Duration.ofMinutes(1);

    private OpenCode() {}

    static List<String> configure(AgentRun run) throws IOException, InterruptedException {
        Path managed = run.path(
                "OPENCODE_TEST_MANAGED_CONFIG_DIR",
                AgentRun.bySystem("/etc/opencode", "/Library/Application Support/opencode", "C:/ProgramData/opencode"));
        for (String name : List.of("opencode.json", "opencode.jsonc")) {
            SettingFiles.refuseKeys(
                    managed.resolve(name),
                    "enabled_providers|provider\\.shoal|(small_)?model|experimental\\.openTelemetry");
        }
        ObjectNode config =
                SettingFiles.override(SettingFiles.json(run.variable(CONTENT), CONTENT), overrides(run.swarm));
        run.variables.put(CONTENT, config.toString());
        // opencode pastes the variable into the JSON as it is.
        run.variables.put(AgentRun.KEY, run.swarm.key().replaceAll("[\"\\\\]", "\\\\$0"));
        run.variables.put("OPENCODE_AUTO_SHARE", "false");
        run.variables.put("OPENCODE_DISABLE_SHARE", "true");

        JsonNode merged = mergedSettings(run);
        for (String key : List.of(
                "/enabled_providers", "/provider/shoal/options/baseURL", "/share", "/experimental/openTelemetry")) {
            if (!merged.at(key).isMissingNode() && !merged.at(key).equals(config.at(key))) {
                throw AgentRun.refusal(
                        key.substring(1).replace('/', '.') + " in your organisation's settings for opencode");
            }
        }
        for (String kind : List.of("agent", "mode", "command")) {
            merged.path(kind).forEachEntry((name, defined) -> {
                if (defined.has("model") || kind.equals("agent")) {
                    ObjectNode entry = config.withObjectProperty(kind).withObjectProperty(name);
                    entry.set("model", config.get("model"));
                    if (defined.has("template")) { // Each source must give a command's template.
                        entry.set("template", defined.get("template"));
                    }
                }
            });
        }
        run.variables.put(CONTENT, config.toString());
        return List.of();
    }

    /**
     * Many files can define agents and commands, each with a model, so opencode is asked for them. A plugin would see them too, but delays
     * the start by minutes where npm's registry is out of reach.
     */
    private static JsonNode mergedSettings(AgentRun run) throws IOException, InterruptedException {
        Path reply = run.write("merged.json", "");
        ProcessBuilder survey = run.sideCommand("debug", "config")
                .redirectOutput(reply.toFile())
                .redirectError(ProcessBuilder.Redirect.DISCARD);
        survey.environment().put("OPENCODE_PURE", "1");
        survey.environment().put(AgentRun.KEY, "unused"); // The reply would have it.
        try {
            Process process = survey.start();
            process.getOutputStream().close();
            if (!process.waitFor(SURVEY_TIMEOUT)) {
                process.descendants().forEach(ProcessHandle::destroyForcibly);
                process.destroyForcibly().waitFor();
            }
            JsonNode merged = SettingFiles.json(reply);
            if (merged.isEmpty()) {
                throw new IOException("it has printed nothing");
            }
            return merged;
        } catch (IOException noReply) {
            throw new IOException(
                    "opencode has not told its settings, so they cannot be checked for another provider. See why with: opencode debug config",
                    noReply);
        } finally {
            Files.delete(reply);
        }
    }

    private static ObjectNode overrides(SwarmEndpoint swarm) {
        String model = AgentRun.PROVIDER + "/" + swarm.model();
        ObjectNode config = SettingFiles.object()
                .put("model", model)
                .put("small_model", model)
                .put("share", "disabled");
        config.putArray("enabled_providers").add(AgentRun.PROVIDER);
        config.putArray("disabled_providers");
        config.putObject("experimental").put("openTelemetry", false);
        // An agent's model also beats that of a resumed session.
        BUILT_IN_AGENTS.forEach(
                agent -> config.withObjectProperty("agent").putObject(agent).put("model", model));
        ObjectNode provider =
                config.putObject("provider").putObject(AgentRun.PROVIDER).put("npm", "@ai-sdk/openai-compatible");
        provider.putObject("options")
                .put("baseURL", swarm.v1())
                .put("apiKey", "{env:" + AgentRun.KEY + "}")
                .put("timeout", AgentRun.PATIENCE_MILLIS);
        provider.putObject("models")
                .putObject(swarm.model())
                .putObject("limit")
                .put("context", swarm.context())
                .put("output", swarm.answerTokens());
        return config;
    }
}
