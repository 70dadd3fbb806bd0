package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.cli.Endings.assertRefused;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Machines that run in the background with the settings that they were given once. No command is told where they are. */
final class SettingsStoryTest {
    @TempDir
    private Path directory;

    private Testbed testbed;

    @BeforeEach
    void begin() throws IOException {
        testbed = Checkout.story(directory);
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    @Test
    @Tag("machines")
    void settingsOutlastRestartsAndTheOwner() throws Exception {
        var kitchen = testbed.on("kitchen");
        kitchen.command("config", "set", "coordinator.warmUpSeconds=0");
        kitchen.command("config", "set", "audit.percent", "100");
        Path key = Files.writeString(directory.resolve("key"), "a-key-of-more-than-16-bytes\r\n");
        kitchen.command(
                "up",
                Checkout.MODEL.toString(),
                "-d",
                "--name",
                "kitchen",
                "--context",
                "64",
                "--api-key-file",
                key.toString());
        assertRefused("no other machine of \"kitchen\" computes", kitchen.attempt("pause"));
        kitchen.command("down");
        assertRefused("does not run on this machine", kitchen.attempt("status"));

        String started = kitchen.command("serve", "--background");
        String code = Computer.code(started);
        try (var api = new Streams(kitchen.api(), 1)) {
            assertTrue(api.swarm().has("error"), "the key is still asked for");
        }
        assertTrue(kitchen.command("plan").contains("kitchen  computes layers 0–7"));
        assertTrue(kitchen.command("verify").contains("checks of stories-q8_0.gguf passed"));
        assertTrue(kitchen.command("ls").startsWith("stories-q8_0.gguf"));
        String log = kitchen.command("logs");
        assertEquals(
                2, log.lines().filter(line -> line.contains("page and API")).count(), log);
        assertFalse(log.contains("sh1-"), log);

        var attic = testbed.on("attic");
        attic.command("config", "set", "coordinator.warmUpSeconds=0");
        attic.command("join", code, "--name", "attic", "--background");
        assertEquals("64", attic.command("config", "get", "context"));
        assertRefused("Start this machine with: shoal join", attic.attempt("up", "-d"));
        assertRefused("Set it on kitchen", attic.attempt("config", "set", "context", "128"));
        try (var api = new Streams(attic.api(), 80)) {
            assertTrue(kitchen.command("pause").startsWith("kitchen rests"));
            kitchen.command("resume");
            kitchen.command("down");
            JsonNode swarm = api.awaitSwarm(now -> now.path("ready").asBoolean()
                    && now.at("/coordinator/name").asString("").equals("attic"));
            assertEquals(100, swarm.at("/audits/percent").asInt(0), swarm::toString);
            assertTrue(attic.command("verify").contains("attic has them loaded"));
            assertTrue(api.chat("{\"messages\":[{\"role\":\"user\",\"content\":\"" + "one two ".repeat(60) + "\"}]}", 9)
                    .toString()
                    .contains(" 64"));
        }
        assertTrue(testbed.on("elsewhere")
                .command("status", "--store", directory.resolve("attic/.shoal").toString())
                .matches("(?s).*attic +\\w{8} +coordinator .*"));
    }

    @Test
    @Tag("machines")
    void chatAndGenerateFindTheRunningMachine() throws Exception {
        var kitchen = testbed.on("kitchen");
        kitchen.command("config", "set", "coordinator.warmUpSeconds=0");
        testbed.variable("OLLAMA_KV_CACHE_TYPE", "f16");
        kitchen.command("up", Checkout.MODEL.toString(), "-d", "--set", "threads=1");
        String page = kitchen.page().toString();
        testbed.forgetVariables();

        List<String> wish = List.of("generate", "--prompt", "Once upon a time", "--tokens", "12", "--temperature", "0");
        Function<List<String>, String> generated = where ->
                kitchen.command(Stream.concat(wish.stream(), where.stream()).toArray(String[]::new));
        String alone = generated.apply(List.of("--model", Checkout.MODEL.toString()));
        assertEquals(alone, generated.apply(List.of("--at")));
        assertEquals(alone, generated.apply(List.of("--at", page)));

        Run chat = kitchen.start("chat", "--tokens", "12", "--temperature", "0");
        chat.process.getOutputStream().write("Once upon a time\n".getBytes(StandardCharsets.UTF_8));
        chat.closeInput();
        assertEquals(0, chat.awaitExit(), chat::said);
        assertFalse(chat.out().isBlank(), chat::said);

        assertEquals(
                "compute.contextLength is 48.",
                kitchen.command("config", "set", "context", "48").strip());
        Testbed.await(
                () -> kitchen.attempt("run", "stories-q8_0.gguf", "one two ".repeat(60))
                        .said()
                        .contains(" 48"),
                () -> "the context is the old one");
        assertEquals(
                "store.quotaBytes is 8GB.",
                kitchen.command("config", "set", "disk", "8 gb").strip());
        kitchen.command("config", "set", "keep-alive", "2h");
        kitchen.command(
                "run", Checkout.MODEL.resolveSibling("stories-moe-q4_0.gguf").toString(), "Once", "--tokens", "1");
        assertTrue(kitchen.command("ps", "--json").matches("(?s).*\"expires_in\":7\\d{3}\\b.*"));
        assertTrue(kitchen.command("config", "set", "compute.copyBytes", "1.5G").endsWith("shoal restart"));
        assertTrue(kitchen.command("restart").contains("The last start had OLLAMA_KV_CACHE_TYPE"));
        assertTrue(kitchen.command("config", "set", "threads", "2").contains("with --set=threads=1, which wins"));
    }

    @Test
    @Tag("machines")
    void autoWinsOverAVariableOfOllama() {
        var kitchen = testbed.on("kitchen");
        testbed.variable("OLLAMA_KV_CACHE_TYPE", "q8_0");
        assertEquals("q8_0", kitchen.command("config", "get", "compute.cache").strip());
        kitchen.command("config", "set", "compute.cache", "auto");
        assertEquals("auto", kitchen.command("config", "get", "compute.cache").strip());
    }

    @Test
    @Tag("machines")
    void eachMachineLogsAtItsOwnLevel() {
        var kitchen = testbed.on("kitchen").up("--log-level=info").awaitStart();
        var attic = testbed.on("attic").up().awaitStart();

        attic.command("config", "set", "threads", "1");
        kitchen.command("config", "set", "threads", "1");

        kitchen.machine().awaitNext("kernels: ");
        kitchen.machine().awaitNext("kernels: ");
        assertEquals(List.of(), attic.machine().errors());
    }

    @Test
    @Tag("machines")
    void aStartThatFailsInTheBackgroundSaysWhy() throws Exception {
        var kitchen = testbed.on("kitchen");
        kitchen.command("config", "set", "coordinator.warmUpSeconds=0");
        Files.writeString(
                Files.createDirectories(directory.resolve("kitchen/.shoal/up/node"))
                        .resolve("partial"),
                "in the way");
        assertRefused("partial", kitchen.attempt("up", Checkout.MODEL.toString(), "--background"));
    }
}
