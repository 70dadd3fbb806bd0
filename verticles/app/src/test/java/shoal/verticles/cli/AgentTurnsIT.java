package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertAll;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.OutputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.agents.CodingAgent;
import shoal.verticles.agents.SwarmEndpoint;
import shoal.verticles.api.http.KeepAliveTimer;
import shoal.verticles.environment.Environment;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/**
 * The published agents read ten files, with the settings of {@code shoal launch} and the least context that it accepts. Their time limits
 * run on their own clocks, so the first token is really late. They run side by side, to share that wait.
 */
@Tag("deep")
@Tag("agent-turns")
final class AgentTurnsIT {
    /** The agents' usual limits are four and five minutes. */
    private static final Duration LATE = Duration.ofSeconds(Long.getLong("shoal.agents.lateSeconds", 310));

    /** By default, Codex tries a stream six times, with five requests each. */
    private static final int CODEX_ATTEMPTS = 30;

    private static final int FAILOVER_TURN = 5;
    private static final String TASK = "Read part0, and the parts that follow.";

    /** With its call, a part takes about 1,000 tokens. */
    private static final String TEXT = "The boats come home with herring at noon.\n".repeat(90);

    @TempDir
    private Path directory;

    private final CountDownLatch crashed = new CountDownLatch(1);

    @Test
    void noAgentSummarisesOrGivesUp() throws Exception {
        Path model =
                ScriptedModel.writeReader(directory.resolve(ScriptedModel.NAME + ".gguf"), project(CodingAgent.QWEN));
        var threads = Executors.newVirtualThreadPerTaskExecutor();
        try (Testbed testbed = Checkout.processes(directory).withOwnHomes()) {
            Computer desk = startSwarm(testbed, model);
            var arrivals = new ArrayList<CountDownLatch>();
            var runs = new ArrayList<Future<?>>();
            for (CodingAgent agent : CodingAgent.values()) {
                arrivals.add(new CountDownLatch(1));
                runs.add(threads.submit(prepare(agent, desk, arrivals.getLast())));
            }
            for (CountDownLatch arrival : arrivals) {
                arrival.await();
            }
            JsonNode serving = desk.get("/v1/shoal/nodes")
                    .path("nodes")
                    .valueStream()
                    .filter(node -> node.path("state").asString().equals("serving"))
                    .findFirst()
                    .orElseThrow(() -> new AssertionError(desk.said()));
            testbed.on(serving.path("name").asString()).crash();
            crashed.countDown();
            assertAll(runs.stream().map(run -> run::get));
        } finally {
            threads.shutdownNow();
            threads.close();
        }
    }

    /** The agents' machine rests, so whichever machine computes can be killed. */
    private static Computer startSwarm(Testbed testbed, Path model) throws Exception {
        testbed.withOptions(
                "--set=coordinator.warmUpSeconds=0", "--set=compute.threads=1", "--set=compute.givesWay=false");
        Computer desk = testbed.on("desk").up(model.toString());
        for (String name : List.of("laptop", "box")) {
            testbed.on(name).join(desk.invitation("--no-standby")).awaitStart();
        }
        testbed.await(() -> desk.get("/v1/shoal/nodes")
                        .path("nodes")
                        .valueStream()
                        .filter(node -> node.path("role").asString().equals("node"))
                        .count()
                == 3);
        desk.command("pause");
        testbed.await(() -> !Streams.in(desk.get("/v1/shoal/nodes"), "resting").isEmpty()
                && desk.request("GET", "/health", "").statusCode() == 200);
        return desk;
    }

    /** @param arrival opens when the agent has reached the failover, or has ended */
    private Callable<?> prepare(CodingAgent agent, Computer desk, CountDownLatch arrival) throws Exception {
        String path = ClientPrograms.pathWithAgent(agent.program());
        return () -> {
            try (var proxy = new AgentProxy(desk.page(), (turn, stream) -> disturb(turn, stream, arrival))) {
                proxy.refusals.set(agent == CodingAgent.CODEX ? CODEX_ATTEMPTS : 1);
                String output = ClientPrograms.run(command(agent, path, proxy.address()));
                assertEquals(
                        IntStream.rangeClosed(0, ScriptedModel.PARTS).boxed().toList(),
                        proxy.turns,
                        () -> agent + " has summarised, asked again or given up:\n" + String.join("\n", proxy.exchanges)
                                + desk.said());
                assertTrue(output.contains(ScriptedModel.READ_ALL), output);
                return output;
            } finally {
                arrival.countDown();
            }
        };
    }

    /** While it waits, the agent gets only comments, as in a queue or while its model loads. */
    private void disturb(int turn, OutputStream stream, CountDownLatch arrival)
            throws IOException, InterruptedException {
        if (turn == FAILOVER_TURN) {
            arrival.countDown();
        }
        long beats = turn == 0 ? LATE.dividedBy(KeepAliveTimer.INTERVAL) : turn == FAILOVER_TURN ? Long.MAX_VALUE : 0;
        for (long beat = 0; beat < beats; beat++) {
            stream.write(": keep-alive\n".getBytes(StandardCharsets.UTF_8));
            stream.flush();
            if (crashed.await(KeepAliveTimer.INTERVAL.toMillis(), TimeUnit.MILLISECONDS)) {
                return;
            }
        }
    }

    private Path project(CodingAgent agent) {
        return directory.resolve(agent.program()).resolve("project");
    }

    private ProcessBuilder command(CodingAgent agent, String path, URI proxy) throws Exception {
        Path home = Files.createDirectory(directory.resolve(agent.program()));
        Path project = Files.createDirectory(project(agent));
        for (int part = 0; part < ScriptedModel.PARTS; part++) {
            Files.writeString(project.resolve("part" + part), TEXT + ScriptedModel.pointerTo(part + 1));
        }
        // Qwen Code's notes for its memory would count as summaries.
        Files.writeString(Files.createDirectory(home.resolve(".qwen")).resolve("settings.json"), """
                {"general": {"enableAutoUpdate": false}, "memory": {"enableManagedAutoMemory": false, "enableAutoSkill": false}}""");
        var variables = new HashMap<>(Map.of("PATH", path, "HOME", home.toString(), "TMPDIR", home.toString()));
        variables.put("HTTPS_PROXY", proxy.toString()); // It opens no tunnels, so the agents reach nothing else.
        Stream.of(
                        "PI_OFFLINE",
                        "OPENCODE_DISABLE_AUTOUPDATE",
                        "OPENCODE_DISABLE_MODELS_FETCH",
                        "OPENCODE_DISABLE_DEFAULT_PLUGINS",
                        "npm_config_offline")
                .forEach(name -> variables.put(name, "true"));
        List<String> arguments = switch (agent) {
            case CLAUDE -> List.of("-p", TASK, "--allowedTools", "Bash");
            case CODEX ->
                List.of(
                        "exec",
                        "--skip-git-repo-check",
                        "--config=check_for_update_on_startup=false",
                        "--config=features.plugins=false",
                        TASK);
            case OPENCODE -> List.of("run", TASK);
            case QWEN -> List.of(TASK, "--approval-mode", "auto-edit", "--allowed-tools", "run_shell_command");
            case PI -> List.of("-p", TASK);
        };
        return agent.command(
                        Environment.ofProcess().withVariables(variables),
                        ClientPrograms.agent(agent.program()),
                        agent.check(arguments),
                        new SwarmEndpoint(proxy, "unused", ScriptedModel.NAME, agent.leastContext),
                        home)
                .directory(project.toFile());
    }
}
