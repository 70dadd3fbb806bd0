package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import java.io.File;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Executors;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Published coding agents, unmodified, read a file and copy it by two tool calls. Each is started by {@code shoal launch}. */
final class AgentsIT {
    private static final Path SOURCES = ClientPrograms.SOURCES.resolve("agents");
    private static final String TASK = "Read note.txt, then copy it to copy.txt.";

    @TempDir
    private static Path directory;

    private static Testbed testbed;
    private static Computer desk;
    private static Computer laptop;
    private static Path executables;
    private static String url;

    /** Stands as the agents' proxy and serves nothing, so that their own traffic stays on this machine. */
    private static HttpServer deadEnd;

    @TempDir
    private Path home;

    @BeforeAll
    static void serve() throws Exception {
        testbed = Checkout.processes(directory);
        deadEnd = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        deadEnd.start();
        executables = ClientPrograms.installNpm(SOURCES);
        Path model = ScriptedModel.writeInto(directory.resolve("seeds")).resolve(ScriptedModel.NAME + ".gguf");
        desk = testbed.on("desk").up(model.toString(), store("desk"), Checkout.SPLIT);
        laptop = testbed.on("laptop")
                .join(desk.invitation(store("desk")), store("laptop"))
                .awaitLine("the whole model is here");
        url = desk.awaitLine("ready on ").page().toString();
    }

    private static String store(String machine) {
        return "--store=" + directory.resolve(machine).resolve("store");
    }

    @AfterAll
    static void end() {
        deadEnd.stop(0);
        testbed.close();
    }

    @Test
    @Tag("deep")
    @Tag("clients")
    void opencode() throws Exception {
        var variables = Map.of(
                "OPENCODE_DISABLE_MODELS_FETCH",
                "1",
                "OPENCODE_DISABLE_DEFAULT_PLUGINS",
                "1",
                "npm_config_offline",
                "true");
        assertCached("read", finishTask(variables, "opencode", "run", "--format", "json", TASK));
    }

    /** Codex's retries are off, so only the swarm can save the turn. */
    @Test
    @Tag("promise")
    void codexWhileANodeIsKilled() throws Exception {
        Files.writeString(Files.createDirectories(home.resolve(".codex")).resolve("config.toml"), """
                check_for_update_on_startup = false
                analytics.enabled = false
                features.plugins = false

                [model_providers.shoal]
                name = "Shoal"
                request_max_retries = 0
                stream_max_retries = 0
                """);
        try (var swarm = new Streams(url + "/v1", 1);
                var background = Executors.newSingleThreadExecutor()) {
            var killed = background.submit(() -> {
                JsonNode busy =
                        swarm.awaitSwarm(state -> state.path("generations").asInt() > 0);
                laptop.crash();
                return busy;
            });
            assertCached(
                    "cached_input_tokens",
                    finishTask(
                            Map.of(),
                            "codex",
                            "exec",
                            "--json",
                            "--skip-git-repo-check",
                            "--sandbox",
                            "workspace-write",
                            TASK));
            assertEquals(2, Streams.in(killed.get(), "serving").size(), killed.get()::toString);
        }
    }

    @Test
    @Tag("deep")
    @Tag("clients")
    void claudeCode() throws Exception {

        assertCached(
                "cache_read_input_tokens",
                finishTask(Map.of(), "claude", "-p", TASK, "--output-format", "json", "--allowedTools", "Bash"));
    }

    @Test
    @Tag("deep")
    @Tag("clients")
    void qwenCode() throws Exception {
        Files.writeString(Files.createDirectories(home.resolve(".qwen")).resolve("settings.json"), """
                {"privacy": {"usageStatisticsEnabled": false}, "general": {"enableAutoUpdate": false}}""");

        assertCached(
                "cache_read_input_tokens",
                finishTask(
                        Map.of(),
                        "qwen",
                        TASK,
                        "--output-format",
                        "json",
                        "--approval-mode",
                        "auto-edit",
                        "--allowed-tools",
                        "run_shell_command"));
    }

    private String finishTask(Map<String, String> settings, String agent, String... arguments) throws Exception {
        desk.command("ps", store("desk")); // Without a running machine, launch would start one on all addresses.
        Path project = Files.createDirectories(home.resolve("project"));
        Files.writeString(project.resolve("note.txt"), ScriptedModel.NOTE);
        Map<String, String> variables = new HashMap<>(settings);
        variables.put("PATH", executables + File.pathSeparator + System.getenv("PATH"));
        if (!agent.equals("qwen")) { // Qwen Code ignores NO_PROXY.
            variables.put(
                    "HTTPS_PROXY", "http://127.0.0.1:" + deadEnd.getAddress().getPort());
            variables.put("NO_PROXY", "127.0.0.1");
        }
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
