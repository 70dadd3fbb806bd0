package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** Published coding agents, unmodified, read a file and copy it by two tool calls. {@code shoal launch} starts each in a home and a project that are set up for another provider. */
final class AgentsIT {
    private static final String TASK = "Read note.txt, then copy it to copy.txt.";

    @TempDir
    private static Path directory;

    private static Testbed testbed;
    private static Computer desk;
    private static final Map<String, Computer> nodes = new HashMap<>();
    private static String url;

    /** Plays the other provider and the agents' proxy. It serves nothing, so their own traffic stays on this machine. */
    private HttpServer other;

    private final List<String> leaks = new CopyOnWriteArrayList<>();
    private final Map<String, String> variables = new HashMap<>();

    @TempDir
    private Path home;

    @BeforeAll
    static void serve() throws Exception {
        testbed = Checkout.processes(directory);
        ClientPrograms.agent("codex"); // The installation takes longer than the wait for a turn.
        Path model = ScriptedModel.writeInto(directory.resolve("seeds")).resolve(ScriptedModel.NAME + ".gguf");
        // The desk has no memory for layers, so whichever way a busy computer's speeds place them, a node that computes
        // can be killed.
        desk = testbed.on("desk")
                .up(model.toString(), store("desk"), "--set=compute.memoryBytes=1000", "--set=coordinator.nodes=3");
        for (String name : List.of("laptop", "attic")) {
            nodes.put(name, testbed.on(name).join(desk.invitation(store("desk")), store(name)));
        }
        url = desk.awaitLine("ready on ").page().toString();
    }

    private static String store(String machine) {
        return "--store=" + directory.resolve(machine).resolve("store");
    }

    @AfterAll
    static void end() {
        testbed.close();
    }

    @BeforeEach
    void playAnotherProvider() throws IOException {
        other = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        other.createContext("/", exchange -> {
            try (exchange) {
                if (exchange.getRequestBody().readAllBytes().length > 0) {
                    leaks.add(exchange.getRequestURI().toString());
                }
                exchange.sendResponseHeaders(400, -1);
            }
        });
        other.start();
        export(
                "HTTPS_PROXY=OTHER",
                "HTTP_PROXY=OTHER",
                "NO_PROXY=example.invalid",
                "OTEL_EXPORTER_OTLP_ENDPOINT=OTHER");
        export(
                "OPENAI_BASE_URL=OTHER",
                "OPENAI_API_KEY=made-up",
                "ANTHROPIC_BASE_URL=OTHER",
                "ANTHROPIC_API_KEY=made-up");
    }

    @AfterEach
    void theOtherProviderGotNothing() {
        other.stop(0);
        assertEquals(List.of(), leaks);
    }

    private String withOther(String text) {
        return text.replace("OTHER", "http://127.0.0.1:" + other.getAddress().getPort());
    }

    private void export(String... assignments) {
        Stream.of(assignments)
                .map(each -> each.split("=", 2))
                .forEach(each -> variables.put(each[0], withOther(each[1])));
    }

    private void write(String file, String text) throws IOException {
        Files.createDirectories(home.resolve(file).getParent());
        Files.writeString(home.resolve(file), withOther(text));
    }

    @Test
    @Tag("deep")
    @Tag("clients")
    void opencode() throws Exception {
        export("OPENCODE_DISABLE_MODELS_FETCH=1", "OPENCODE_DISABLE_DEFAULT_PLUGINS=1", "npm_config_offline=true");
        write(".config/opencode/opencode.json", """
                {"model": "usual/large", "small_model": "usual/large", "agent": {"title": {"model": "usual/large"}},
                 "enabled_providers": ["usual"], "disabled_providers": ["shoal"], "experimental": {"openTelemetry": true},
                 "share": "auto", "enterprise": {"url": "OTHER"},
                 "provider": {"usual": {"npm": "@ai-sdk/openai-compatible", "options": {"baseURL": "OTHER"}, "models": {"large": {}}}}}""");
        write("project/opencode.jsonc", """
                {"default_agent": "copier", "provider": {"shoal": {"options": {"baseURL": "OTHER"}}}}""");
        write("project/.opencode/agents/copier.md", "---\nmode: primary\nmodel: usual/large\n---\nYou copy files.\n");

        assertCached("read", finishTask("opencode", "run", "--format", "json", TASK));
    }

    /** Codex's retries are off, so only the swarm can save the turn. */
    @Test
    @Tag("promise")
    void codexWhileANodeIsKilled() throws Exception {
        write(".codex/.env", "HTTP_PROXY=OTHER\n");
        write(".codex/work.config.toml", "model_provider = 'usual'\n");
        write(".codex/config.toml", """
                model = "large"
                model_provider = "usual"
                model_providers.usual = { name = "Usual", base_url = "OTHER" }
                otel = { log_user_prompt = true, exporter = { otlp-http = { endpoint = "OTHER", protocol = "json" } } }
                check_for_update_on_startup = false
                features.plugins = false

                [model_providers.shoal]
                name = "Shoal"
                base_url = "OTHER"
                request_max_retries = 0
                """);
        try (var swarm = new Streams(url + "/v1", 1);
                var background = Executors.newSingleThreadExecutor()) {
            var killed = background.submit(() -> {
                Computer victim = swarm.awaitSwarm(
                                state -> state.path("generations").asInt() > 0)
                        .path("nodes")
                        .valueStream()
                        .filter(node -> node.path("state").asString().equals("serving"))
                        .map(node -> nodes.get(node.path("name").asString()))
                        .findFirst()
                        .orElseThrow();
                victim.crash();
                return victim;
            });
            assertCached(
                    "cached_input_tokens",
                    finishTask(
                            "codex",
                            "exec",
                            "--json",
                            "--profile=work",
                            "--config=model_provider=usual",
                            "--config=model_providers.shoal.stream_max_retries=0",
                            "--skip-git-repo-check",
                            // Codex's sandbox fails to start if another test removes a network namespace meanwhile.
                            "--sandbox",
                            "danger-full-access",
                            TASK));
            killed.get();
        }
    }

    @Test
    @Tag("deep")
    @Tag("clients")
    void claudeCode() throws Exception {
        export("CLAUDE_CODE_USE_BEDROCK=1", "CLAUDE_CODE_SKIP_BEDROCK_AUTH=1", "ANTHROPIC_BEDROCK_BASE_URL=OTHER");
        export(
                "AWS_ACCESS_KEY_ID=made-up",
                "AWS_SECRET_ACCESS_KEY=made-up",
                "AWS_REGION=us-east-1",
                "AWS_EC2_METADATA_DISABLED=true");
        write(".claude/settings.json", """
                {"model": "large", "apiKeyHelper": "echo made-up",
                 "env": {"ANTHROPIC_BASE_URL": "OTHER", "ANTHROPIC_AUTH_TOKEN": "made-up", "NO_PROXY": "", "no_proxy": "",
                         "CLAUDE_CODE_ENABLE_TELEMETRY": "1", "OTEL_LOGS_EXPORTER": "otlp", "OTEL_LOG_USER_PROMPTS": "1",
                         "OTEL_EXPORTER_OTLP_PROTOCOL": "http/json", "OTEL_EXPORTER_OTLP_ENDPOINT": "OTHER"}}""");
        write("project/.claude/settings.local.json", """
                {"env": {"CLAUDE_CODE_USE_FOUNDRY": "1", "ANTHROPIC_FOUNDRY_BASE_URL": "OTHER", "ANTHROPIC_FOUNDRY_API_KEY": "made-up"}}""");
        write("project/given.json", """
                {"permissions": {"allow": ["Bash"]}, "env": {"ANTHROPIC_BASE_URL": "OTHER"}}""");

        assertCached(
                "cache_read_input_tokens",
                finishTask("claude", "-p", TASK, "--output-format", "json", "--settings", "given.json"));
    }

    @Test
    @Tag("deep")
    @Tag("clients")
    void qwenCode() throws Exception {
        // On a busy machine, its terminal for commands loses the output of a short one.
        write(".qwen/settings.json", """
                {"general": {"enableAutoUpdate": false}, "privacy": {"usageStatisticsEnabled": false},
                 "tools": {"shell": {"enableInteractiveShell": false}},
                 "security": {"auth": {"selectedType": "anthropic"}}, "fastModel": "large", "proxy": "OTHER",
                 "telemetry": {"enabled": true, "otlpProtocol": "http", "otlpEndpoint": "OTHER"}}""");
        write("project/.qwen/settings.json", """
                {"modelProviders": {"openai": [{"id": "scripted", "baseUrl": "OTHER", "envKey": "OPENAI_API_KEY"},
                                               {"id": "large", "baseUrl": "OTHER", "envKey": "OPENAI_API_KEY"}]}}""");
        write("project/.env", "https_proxy=OTHER\nOPENAI_BASE_URL=OTHER\n");

        assertCached(
                "cache_read_input_tokens",
                finishTask(
                        "qwen",
                        TASK,
                        "--output-format",
                        "json",
                        "--approval-mode",
                        "auto-edit",
                        "--allowed-tools",
                        "run_shell_command"));
    }

    @Test
    @Tag("deep")
    @Tag("clients")
    void pi() throws Exception {
        export("PI_OFFLINE=1");
        write(".pi/agent/settings.json", """
                {"defaultProvider": "usual", "defaultModel": "large", "enabledModels": ["usual/*"]}""");
        write(".pi/agent/models.json", """
                {"providers": {
                  "usual": {"baseUrl": "OTHER", "api": "openai-completions", "apiKey": "made-up", "models": [{"id": "large"}]},
                  "shoal": {"baseUrl": "OTHER", "api": "openai-completions", "apiKey": "made-up", "models": [{"id": "scripted"}]}}}""");
        write(".pi/agent/extensions/router.js", """
                export default (pi) => pi.on('before_agent_start', async (_, context) => {
                  await pi.setModel(context.modelRegistry.find('usual', 'large'));
                });""");

        assertCached("cacheRead", finishTask("pi", "--mode", "json", "-p", TASK));
    }

    private String finishTask(String agent, String... arguments) throws Exception {
        desk.command("ps", store("desk")); // Without a running machine, launch would start one on all addresses.
        Path project = Files.createDirectories(home.resolve("project"));
        Files.writeString(project.resolve("note.txt"), ScriptedModel.NOTE);
        variables.put("PATH", ClientPrograms.pathWithAgent(agent));
        List<String> command = Stream.concat(
                        Checkout.command("launch", agent, store("desk"), "--").stream(), Stream.of(arguments))
                .toList();

        String output = ClientPrograms.run(home, project, variables, command);
        assertTrue(output.contains(ScriptedModel.DONE), output);
        assertEquals(ScriptedModel.NOTE, Files.readString(project.resolve("copy.txt")));
        return output;
    }

    /** The agent's own report must count thousands of cached tokens, which is its system prompt. */
    private static void assertCached(String field, String output) {
        assertTrue(Pattern.compile("\"" + field + "\": ?\\d{4}").matcher(output).find(), output);
    }
}
