package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Function;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.member.InvitationCode;
import shoal.verticles.lan.HomeRouter;
import shoal.verticles.lan.Namespaces;
import shoal.verticles.machine.Orders;
import tools.jackson.databind.JsonNode;

/** Machines that run in the background with the settings that they were given once. No command is told where they are. */
final class SetUpOnceIT {
    @TempDir
    private Path directory;

    private Program program;

    @BeforeEach
    void begin() {
        program = new Program(directory);
        program.environment("XDG_CONFIG_HOME", directory.toString());
    }

    @AfterEach
    void end() throws IOException {
        program.close();
        for (String store : List.of("kitchen/models_cache/up", "attic/models_cache/join")) {
            Orders.process(directory.resolve(store)).ifPresent(ProcessHandle::destroyForcibly);
        }
    }

    private String run(String machine, String... words) {
        Program.Running run = program.run(machine, words);
        assertEquals(0, run.awaitExit(), run::said);
        return run.out();
    }

    private void refused(String why, String machine, String... words) {
        Program.Running run = program.run(machine, words);
        assertNotEquals(0, run.awaitExit(), run::said);
        assertTrue(run.said().contains(why), run::said);
    }

    private void stayOnLoopback(String machine) {
        run(machine, "config", "set", "quic.host", "127.0.0.1");
        run(machine, "config", "set", "api.port=0");
        run(machine, "config", "set", "coordinator.warmUpSeconds", "0");
    }

    private static String api(String said) {
        return said.replaceFirst("(?s).*page and API  (\\S+).*", "$1/v1");
    }

    @Test
    @Tag("deep")
    @Tag("machines")
    void settingsOutlastRestartsAndTheOwner() throws Exception {
        stayOnLoopback("kitchen");
        run("kitchen", "config", "set", "audit.percent", "100");
        Path key = Files.writeString(directory.resolve("key"), "a-key-of-more-than-16-bytes\r\n");
        run(
                "kitchen",
                "up",
                Program.MODEL.toString(),
                "-d",
                "--name",
                "kitchen",
                "--context",
                "64",
                "--api-key-file",
                key.toString());
        refused("no other machine of \"kitchen\" computes", "kitchen", "pause");
        run("kitchen", "down");
        refused("does not run on this machine", "kitchen", "status");

        String started = run("kitchen", "up", "--background");
        String code = JoinIT.code(started.lines()
                .filter(line -> line.contains("sh1-"))
                .findFirst()
                .orElseThrow());
        try (var api = new Streams(api(started), 1)) {
            assertTrue(api.swarm().has("error"), "the key is still asked for");
        }
        assertTrue(run("kitchen", "plan").contains("kitchen  computes layers 0–7"));
        assertTrue(run("kitchen", "verify").contains("checks of stories-q8_0.gguf passed"));
        assertTrue(run("kitchen", "ls").startsWith("stories-q8_0.gguf"));
        String log = run("kitchen", "logs");
        assertEquals(
                2, log.lines().filter(line -> line.contains("page and API")).count(), log);
        assertFalse(log.contains("sh1-"), log);

        stayOnLoopback("attic");
        String joined = run("attic", "join", code, "--name", "attic", "--background");
        assertEquals("64", run("attic", "config", "get", "context"));
        refused("Start this machine with: shoal join", "attic", "up", "-d");
        refused("Set it on kitchen", "attic", "config", "set", "context", "128");
        try (var api = new Streams(api(joined), 80)) {
            assertTrue(run("kitchen", "pause").startsWith("kitchen rests"));
            run("kitchen", "resume");
            run("kitchen", "down");
            JsonNode swarm = api.awaitSwarm(now -> now.path("ready").asBoolean()
                    && now.at("/coordinator/name").asString("").equals("attic"));
            assertEquals(100, swarm.at("/audits/percent").asInt(0), swarm::toString);
            assertTrue(run("attic", "verify").contains("attic has them loaded"));
            assertTrue(api.chat("{\"messages\":[{\"role\":\"user\",\"content\":\"" + "one two ".repeat(60) + "\"}]}", 9)
                    .toString()
                    .contains(" 64"));
        }
        assertTrue(run(
                        "elsewhere",
                        "status",
                        "--store",
                        directory.resolve("attic/models_cache").toString())
                .matches("(?s).*attic +\\w{8} +coordinator .*"));
    }

    @Test
    @Tag("deep")
    @Tag("machines")
    void chatAndGenerateFindTheRunningMachine() throws Exception {
        stayOnLoopback("kitchen");
        program.environment("OLLAMA_KV_CACHE_TYPE", "f16");
        String page = api(run("kitchen", "up", Program.MODEL.toString(), "-d", "--set", "threads=1"))
                .replace("/v1", "");
        program.environmentAsBefore();
        program.environment("XDG_CONFIG_HOME", directory.toString());
        List<String> wish = List.of("generate", "--prompt", "Once upon a time", "--tokens", "12", "--temperature", "0");
        Function<List<String>, String> generated = where ->
                run("kitchen", Stream.concat(wish.stream(), where.stream()).toArray(String[]::new));
        String alone = generated.apply(List.of("--model", Program.MODEL.toString()));
        assertEquals(alone, generated.apply(List.of("--at")));
        assertEquals(alone, generated.apply(List.of("--at", page)));

        Program.Running chat = program.start("kitchen", "chat", "--tokens", "12", "--temperature", "0");
        chat.process.getOutputStream().write("Once upon a time\n".getBytes(StandardCharsets.UTF_8));
        chat.closeInput();
        assertEquals(0, chat.awaitExit(), chat::said);
        assertFalse(chat.out().isBlank(), chat::said);

        assertEquals(
                "compute.contextLength is 48.",
                run("kitchen", "config", "set", "context", "48").strip());
        Program.await(
                () -> program.run("kitchen", "run", "stories-q8_0.gguf", "one two ".repeat(60))
                        .said()
                        .contains(" 48"),
                () -> "the context is the old one");
        assertEquals(
                "store.quotaBytes is 8GB.",
                run("kitchen", "config", "set", "disk", "8 gb").strip());
        run("kitchen", "config", "set", "keep-alive", "2h");
        run(
                "kitchen",
                "run",
                Program.MODEL.resolveSibling("stories-moe-q4_0.gguf").toString(),
                "Once",
                "--tokens",
                "1");
        assertTrue(run("kitchen", "ps", "--json").matches("(?s).*\"expires_in\":7\\d{3}\\b.*"));
        assertTrue(run("kitchen", "config", "set", "memory", "1.5G").endsWith("shoal restart"));
        assertTrue(run("kitchen", "restart").contains("The last start had OLLAMA_KV_CACHE_TYPE"));
        assertTrue(run("kitchen", "config", "set", "threads", "2").contains("with --set=threads=1, which wins"));
    }

    @Test
    @Tag("deep")
    @Tag("machines")
    void aMachineOnBatteryHandsItsLayersOverAndStepsInWhenItIsNeeded() throws Exception {
        assumeTrue(
                Namespaces.succeeds("unshare -m mount --bind /tmp /sys/class/power_supply"),
                "mount namespaces need Linux and root");
        stayOnLoopback("laptop");
        stayOnLoopback("desk");
        Path battery = Files.createDirectories(directory.resolve("supplies/BAT0"));
        Files.writeString(battery.resolve("type"), "Battery\n");
        Files.writeString(battery.resolve("status"), "Discharging\n");
        var command = new ArrayList<>(List.of(
                "unshare",
                "-m",
                "sh",
                "-ec",
                "mount --bind \"$0\" /sys/class/power_supply; exec \"$@\"",
                directory.resolve("supplies").toString()));
        command.addAll(Program.command("up", Program.MODEL.toString(), "--name", "laptop"));
        var laptop = program.launch("laptop", command);
        var desk = program.start("desk", "join", JoinIT.code(laptop.awaitLine("sh1-")), "--name", "desk");
        try (var api = new Streams(JoinIT.api(laptop), 8)) {
            api.awaitSwarm(swarm -> serving(swarm).equals(List.of("desk")));
            List<String> texts = api.begin(1).texts();
            assertTrue(run("laptop", "plan").contains("laptop  is on battery"));
            desk.kill();
            api.awaitSwarm(swarm -> serving(swarm).equals(List.of("laptop")));
            assertEquals(texts, api.begin(1).texts());
        }
    }

    private static List<String> serving(JsonNode swarm) {
        return swarm.path("nodes")
                .valueStream()
                .filter(node -> node.path("state").asString().equals("serving"))
                .map(node -> node.path("name").asString())
                .toList();
    }

    @Test
    @Tag("deep")
    @Tag("machines")
    void anInvitationHasTheAddressThatTheMachineHasNow() throws Exception {
        String shoal = Program.quoted(Program.launcher());
        String script = """
        %1$s up '%2$s' --no-port-mapping --no-invitation --log-level info --set coordinator.warmUpSeconds=0 2>&1 | while read -r line; do
          case $line in
            'page and API'*) ip address del 10.88.0.1/24 dev here; ip address add 10.88.0.7/24 dev here ;;
            *'address is now 10.88.0.7'*) %1$s invite </dev/null ;;
          esac
        done""".formatted(shoal, Program.MODEL);
        String line = program.launch("mover", BrowserPrograms.offline("sh", "-c", script))
                .awaitLine("sh1-");
        assertEquals(
                List.of(Endpoint.parse("10.88.0.7:51820")),
                InvitationCode.parse(JoinIT.code(line)).addresses());
    }

    @Test
    @Tag("promise")
    void aRouterThatComesUpLateIsAskedAgainAndAnotherHomeVerifiesTheSwarm() throws Exception {
        try (var lab = new Namespaces("home", "router", "world")) {
            var router = HomeRouter.between(lab, directory, "11.0.0.1");
            String home = "--store=" + directory.resolve("home");
            String world = "--store=" + directory.resolve("world");
            String code = JoinIT.code(lab.start(
                            "home",
                            Program.command(
                                    "up", Program.MODEL.toString(), home, "--name=desk", "--advertise-addr=11.0.0.1"))
                    .await("sh1-"));
            router.start("yes", "no").await("51820");

            lab.start("world", Program.command("join", code, world, "--name=far"))
                    .await("the whole model is here");
            var verify = lab.start("world", Program.command("verify", world));
            assertTrue(verify.await("checks").startsWith("all "), verify::output);
            assertFalse(verify.output().contains("not from"), verify::output);
        }
    }

    @Test
    @Tag("deep")
    @Tag("machines")
    void aStartThatFailsInTheBackgroundSaysWhy() throws Exception {
        stayOnLoopback("kitchen");
        Files.writeString(
                Files.createDirectories(directory.resolve("kitchen/models_cache/up/node"))
                        .resolve("partial"),
                "in the way");
        refused("partial", "kitchen", "up", Program.MODEL.toString(), "--background");
    }

    @Test
    @Tag("deep")
    @Tag("machines")
    void aMemberWithAFullDiskServesItsUserAndStandsByOnceThereIsRoom() throws Exception {
        assumeTrue(Namespaces.succeeds("unshare -m mount -t tmpfs tmpfs /tmp"), "mount namespaces need Linux and root");
        stayOnLoopback("kitchen");
        var kitchen = program.start("kitchen", "up", Program.MODEL.toString());
        String disk = Files.createDirectories(directory.resolve("disk")).toString();
        var command = new ArrayList<>(
                List.of("unshare", "-m", "sh", "-ec", "mount -t tmpfs -o size=64k tmpfs \"$0\"; exec \"$@\"", disk));
        command.addAll(Program.command(
                "join",
                JoinIT.code(kitchen.awaitLine("sh1-")),
                "--store=" + disk,
                "--listen-addr=127.0.0.1",
                "--port=0",
                "--log-level=info"));
        var attic = program.launch("attic", command);
        attic.awaitLog("Make room there");
        try (var api = new Streams(JoinIT.api(attic), 5)) {
            assertFalse(api.begin(1).texts().getFirst().isEmpty());
        }
        assertTrue(Namespaces.succeeds(
                "nsenter -m -t " + attic.process.pid() + " mount -o remount,size=32m '" + disk + "'"));
        attic.awaitLog("stands by for ");

        kitchen.kill();
        Path note = directory.resolve("kitchen/models_cache/up/node/running.json");
        Files.writeString(note, Files.readString(note).replaceFirst("\\d+", String.valueOf(attic.process.pid())));
        assertTrue(
                run("kitchen", "down").contains("did not run here"), "after a reboot, another program has its number");
    }
}
