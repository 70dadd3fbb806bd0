package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Hash256;
import shoal.core.dht.DhtKeys;
import shoal.testkit.lab.Run;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Swarms started role by role, as README shows it, and what a program hears that joins their event bus. */
final class SwarmIT {
    private static final String[] ON_IPV6 = {"--set", "quic.host=::1", "--port", "0"};

    @TempDir
    private Path directory;

    private Testbed testbed;

    @BeforeEach
    void open() {
        testbed = Checkout.processes(directory);
    }

    @AfterEach
    void close() {
        testbed.close();
    }

    /** A seed directory with one unsplit model is enough: the coordinator cuts it, and each node fetches its layers only. */
    @Test
    @Tag("deep")
    @Tag("roles")
    void anUnsplitModelIsCutByLayersOverIpv6BehindASecret() throws Exception {
        Path seeds = Files.createDirectories(directory.resolve("seeds"));
        Files.copy(Checkout.MODEL, seeds.resolve("stories.gguf"));
        Path secret = Files.writeString(directory.resolve("secret"), "correct horse battery staple\n");
        String[] insider = with(ON_IPV6, "--set", "cluster.secretFile=" + secret);
        var rendezvous = testbed.on("rendezvous").role("rendezvous", with(insider, "--seed-dir", seeds.toString()));
        String bootstrap = rendezvous.awaitReady().toString();
        assertTrue(bootstrap.startsWith("["), bootstrap);
        String[] joining = with(insider, "--bootstrap", bootstrap);
        for (String name : List.of("one", "two")) {
            testbed.on(name).role("node", joining);
        }
        var coordinator = testbed.on("coordinator").role("coordinator", with(joining, "--set", "coordinator.nodes=2"));
        String at = coordinator.awaitReady().toString();
        coordinator.awaitEvent("swarm_ready");
        String[] question = {"--prompt", "Once", "--tokens", "8", "--temperature", "0", "--json", "--logprobs", "2"};
        var there = testbed.on("there")
                .attempt(Stream.concat(
                                Stream.of("generate", "--at", at, "--secret-file", secret.toString()),
                                Stream.of(question))
                        .toArray(String[]::new));
        var here = testbed.on("here")
                .attempt(Stream.concat(Stream.of("generate", "--model", Checkout.MODEL.toString()), Stream.of(question))
                        .toArray(String[]::new));
        assertEquals(0, there.awaitExit(), there::said);
        assertEquals(here.json(), there.json());
        for (String name : List.of("one", "two")) {
            JsonNode file = testbed.on("ls-" + name)
                    .attempt(
                            "ls",
                            "--store",
                            directory.resolve(name + "/models_cache").toString(),
                            "--json")
                    .json()
                    .path("files")
                    .get(0);
            assertFalse(file.path("whole").asBoolean(), file.toString());
            assertEquals(1, file.path("used_for").size(), file.toString());
        }
        aThirdNodeTakesSomeOver(
                joining, coordinator.awaitEvent("ready").path("api").asString());
        strangersStayOut(rendezvous, at, secret);
    }

    /** The others drop from memory what they compute no more. */
    private void aThirdNodeTakesSomeOver(String[] joining, String base) throws Exception {
        try (var streams = new Streams(base, 8)) {
            List<String> before = streams.begin(1).texts();
            testbed.on("three").role("node", joining);
            JsonNode swarm =
                    streams.awaitSwarm(now -> Streams.in(now, "serving").size() == 3 && layers(now) == 8);
            assertTrue(swarm.path("ready").asBoolean(), swarm.toString());
            assertEquals(before, streams.begin(1).texts());
        }
    }

    /** Layers that nodes have loaded, all together. */
    private static int layers(JsonNode swarm) {
        int layers = 0;
        for (JsonNode node : swarm.path("nodes")) {
            for (JsonNode range : node.path("layers")) {
                layers += range.path(1).asInt() - range.path(0).asInt() + 1;
            }
        }
        return layers;
    }

    @Test
    @Tag("promise")
    void profilesStartASwarmThatAnswersEnvelopesAndGenerates() throws IOException {
        Path seeds = split(2);
        String bootstrap = "127.0.0.1:" + freePort();
        Path damaged = damagedShard(seeds, "node");
        var early =
                testbed.on("node").role("node", "--set", "bootstrap=" + bootstrap, "--set", "torrent.autoLoad=false");
        early.awaitLog("waiting up to 120 s for [" + bootstrap + "]");
        var rendezvous = testbed.on("rendezvous")
                .role(
                        "rendezvous",
                        "--port",
                        bootstrap.substring(bootstrap.indexOf(':') + 1),
                        "--seed-dir",
                        seeds.toString());
        var coordinator = testbed.on("coordinator")
                .role(
                        "coordinator",
                        "--port",
                        "0",
                        "--bootstrap",
                        "/ip4/127.0.0.1/tcp/" + bootstrap.substring(bootstrap.indexOf(':') + 1));
        String at = coordinator.awaitReady().toString();
        coordinator.awaitEvent("swarm_ready");

        // Only Java's resolver knows this name, as only the system's knows those of mDNS or of a VPN.
        Path hosts = Files.writeString(directory.resolve("hosts"), "127.0.0.1 localhost desk.invalid\n");
        String byName = at.replace("127.0.0.1", "desk.invalid");
        var there = testbed.on("there")
                .variable("JAVA_TOOL_OPTIONS", "-Djdk.net.hosts.file=" + hosts)
                .attempt(
                        "generate",
                        "--at",
                        byName,
                        "--prompt",
                        "Once",
                        "--tokens",
                        "8",
                        "--temperature",
                        "0",
                        "--json");
        var here = testbed.on("here")
                .attempt(
                        "generate",
                        "--model",
                        Checkout.MODEL.toString(),
                        "--prompt",
                        "Once",
                        "--tokens",
                        "8",
                        "--temperature",
                        "0",
                        "--json");
        assertEquals(0, there.awaitExit(), there::said);
        assertEquals(here.json(), there.json());
        assertEquals(-1, Files.mismatch(seeds.resolve("shard-0.gguf"), damaged), "the damaged shard was fetched anew");
        var tooLong = testbed.on("long").attempt("generate", "--at", at, "--prompt", "Once", "--tokens", "5000");
        assertOneLine(tooLong, "context length is 512");

        Path poorShards = Files.createDirectories(directory.resolve("poor/models_cache/shards"));
        Files.copy(seeds.resolve("shard-0.gguf"), poorShards.resolve("shard-0.gguf"));
        var poor = testbed.on("poor")
                .role(
                        "node",
                        "--port",
                        "0",
                        "--bootstrap",
                        bootstrap,
                        "--set",
                        "torrent.enabled=false",
                        "--set",
                        "torrent.autoLoad=false",
                        "--set",
                        "compute.memoryBytes=1000");
        poor.awaitReady();
        String node = id(early);
        var taken =
                testbed.on("taken").attempt("rendezvous", "--port", bootstrap.substring(bootstrap.indexOf(':') + 1));
        assertOneLine(taken, "cannot be used: Address already in use. Choose another with --port");
        try (var member = BusMember.join(rendezvous.awaitReady(), "shoal", null)) {
            envelopes(member, node, id(poor), id(coordinator), here.json());
            assertEquals(
                    Stream.of(rendezvous, early, poor, coordinator)
                            .map(SwarmIT::id)
                            .sorted()
                            .toList(),
                    member.providers(DhtKeys.cluster("shoal")).stream()
                            .filter(id -> !id.equals(member.id()))
                            .toList());
            JsonNode loaded = member.send(node, request("GET_CAPABILITIES", "{}"))
                    .path("result")
                    .path("capabilities")
                    .path("loaded_shards")
                    .get(0);
            assertEquals(
                    Stream.of(rendezvous, early, poor).map(SwarmIT::id).sorted().toList(),
                    member.providers(DhtKeys.file(
                            Hash256.parse(loaded.path("pieces_root").asString()))),
                    "everyone who has a shard, found by one who knows only the rendezvous");
        }
    }

    private static void envelopes(BusMember member, String node, String poor, String coordinator, JsonNode alone) {
        JsonNode files = member.send(node, request("LIST_FILES", "{}"));
        assertEquals("LIST_FILES", files.path("command").asString());
        assertEquals("r-LIST_FILES", files.path("request_id").asString());
        assertEquals("success", files.path("status").asString(), files::toString);
        assertEquals(
                List.of("shard-0.gguf", "shard-1.gguf"),
                DemoIT.elements(files.path("result").path("files")).stream()
                        .map(file -> file.path("filename").asString())
                        .filter(name -> name.startsWith("shard"))
                        .sorted()
                        .toList());
        JsonNode capabilities =
                member.send(node, request("GET_CAPABILITIES", "{}")).path("result");
        assertTrue(capabilities.path("capabilities").path("shard_loaded").asBoolean(), capabilities::toString);
        assertEquals(2, capabilities.path("capabilities").path("loaded_shards").size());

        JsonNode again = member.send(node, request("LOAD_SHARD", "{\"shard_id\":1}"));
        assertEquals("loaded", again.path("result").path("status").asString(), again::toString);
        assertEquals(
                "Shard 1 not found. Torrent download required.",
                member.send(poor, request("LOAD_SHARD", "{\"shard_id\":1}"))
                        .path("error")
                        .asString());

        String tooLittle = member.send(poor, request("LOAD_SHARD", "{\"shard_id\":0}"))
                .path("error")
                .asString();
        assertTrue(tooLittle.contains("this machine has 1 kB left of 1 kB. Add a machine"), tooLittle);

        JsonNode generated = member.send(
                coordinator,
                request("GENERATE", "{\"prompt\":\"Once\",\"max_tokens\":8,\"sampling\":{\"temperature\":0}}"));
        assertEquals(alone.path("tokens"), generated.path("result").path("tokens"), generated::toString);
        assertEquals(alone.path("text"), generated.path("result").path("text"));
        assertEquals("length", generated.path("result").path("stopped").asString());

        assertEquals(
                "ready",
                member.send(node, request("STATUS", "{}"))
                        .path("result")
                        .path("state")
                        .asString());
        JsonNode unloaded = member.send(node, request("UNLOAD_SHARD", "{\"shard_id\":1}"));
        assertEquals("unloaded", unloaded.path("result").path("status").asString(), unloaded::toString);
        String zeros = "0".repeat(64);
        JsonNode without = member.send(
                node,
                request(
                        "EXECUTE_TASK",
                        "{\"task_type\":\"ai_inference\",\"pipeline\":\"1\",\"epoch\":0,\"stage\":0,\"shard_id\":1,\"layers\":[2,3],"
                                + "\"info_hash\":\"" + zeros + "\",\"coordinator\":{\"node_id\":\"" + zeros
                                + "\",\"endpoints\":[\"127.0.0.1:9\"]},\"activations\":\"F16\",\"context_length\":512,\"model\":\""
                                + zeros
                                + "\",\"term\":1}"));
        assertEquals("error", without.path("status").asString());
        assertTrue(
                without.path("error").asString().contains("Shard not loaded. Use LOAD_SHARD command first."),
                without::toString);
        JsonNode unknown = member.send(node, request("DANCE", "{}"));
        assertTrue(unknown.path("error").asString().startsWith("Unknown command DANCE."), unknown::toString);
        JsonNode notItsJob = member.send(node, request("GENERATE", "{\"prompt\":\"Once\",\"max_tokens\":2}"));
        assertEquals("error", notItsJob.path("status").asString(), notItsJob::toString);
    }

    private void strangersStayOut(Run rendezvous, String at, Path secret) throws IOException {
        Path other = Files.writeString(directory.resolve("other"), "another horse, another staple\n");
        String bootstrap = rendezvous.awaitReady().toString();
        var wrong = testbed.on("wrong")
                .role("node", with(ON_IPV6, "--bootstrap", bootstrap, "--set", "cluster.secretFile=" + other));
        assertOneLine(wrong, "secret");
        var none = testbed.on("none").role("node", with(ON_IPV6, "--bootstrap", bootstrap));
        assertOneLine(none, "secret");
        var elsewhere = testbed.on("elsewhere")
                .role(
                        "node",
                        with(
                                ON_IPV6,
                                "--bootstrap",
                                bootstrap,
                                "--cluster",
                                "barn",
                                "--set",
                                "cluster.secretFile=" + secret));
        assertOneLine(elsewhere, "serves cluster 'shoal', not 'barn'");
        var told = testbed.on("told")
                .attempt(
                        "generate",
                        "--at",
                        at,
                        "--secret-file",
                        secret.toString(),
                        "--prompt",
                        "Once",
                        "--tokens",
                        "4",
                        "--temperature",
                        "0");
        assertEquals(0, told.awaitExit(), told::said);
        assertEquals(" upon a time,", told.out());
        assertOneLine(testbed.on("untold").attempt("generate", "--at", at, "--prompt", "Once"), "secret");
        try (var member = BusMember.join(rendezvous.awaitReady(), "shoal", ClusterSecret.read(secret))) {
            assertEquals(
                    "rendezvous",
                    member.send(id(rendezvous), request("STATUS", "{}"))
                            .path("result")
                            .path("role")
                            .asString());
        }
    }

    @Test
    @Tag("deep")
    @Tag("roles")
    void aKilledNodeGoesOnWithWhatItHad() throws IOException {
        Path seeds = split(1);
        long size = Files.size(seeds.resolve("shard-0.gguf"));
        var rendezvous = testbed.on("rendezvous")
                .role(
                        "rendezvous",
                        "--port",
                        "0",
                        "--seed-dir",
                        seeds.toString(),
                        "--set",
                        "upload.bytesPerSecond=1500000");
        String bootstrap = rendezvous.awaitReady().toString();
        try (var member = BusMember.join(rendezvous.awaitReady(), "shoal", null)) {
            String[] options = {"--port", "0", "--bootstrap", bootstrap};
            var first = testbed.on("node").role("node", options);
            first.awaitReady();
            member.begin(id(first), request("LOAD_SHARD", "{\"shard_id\":0}"));
            first.awaitEvent("progress", event -> event.path("verified").asLong() > size / 3);
            first.kill();
            long verified = first.last("progress").path("verified").asLong();
            assertTrue(verified < size, "killed too late to see it resume");

            var second = testbed.on("node").role("node", options);
            second.awaitReady();
            assertEquals(id(first), id(second), "the same directory is the same node");
            JsonNode loaded = member.send(id(second), request("LOAD_SHARD", "{\"shard_id\":0}"));
            assertEquals("loaded", loaded.path("result").path("status").asString(), loaded::toString);
            JsonNode done = second.awaitEvent(
                    "progress", event -> event.path("verified").asLong() == size);
            long fetched = done.path("bytes").path("rendezvous").asLong();
            assertTrue(
                    fetched < size - verified + (1 << 20),
                    "fetched " + fetched + " of " + size + ", though " + verified + " were there");
            Path file = second.home.resolve("models_cache/shards/shard-0.gguf");
            assertEquals(-1, Files.mismatch(seeds.resolve("shard-0.gguf"), file));
        }
        Path key = directory.resolve("stranger.pem");
        var push = testbed.on("push")
                .attempt("push", Checkout.MODEL.toString(), "--to", bootstrap, "--identity", key.toString());
        assertOneLine(push, "this key may not push here. Add ");
    }

    // ---------------------------------------------------------------------------------------------- parts

    private Path split(int shards) {
        Path seeds = directory.resolve("seeds");
        var split = testbed.on("split")
                .attempt("split", Checkout.MODEL.toString(), "--shards", "" + shards, "--out", seeds.toString());
        assertEquals(0, split.awaitExit(), split::said);
        return seeds;
    }

    /** Puts a shard with one wrong byte where a node will look for it first. */
    private Path damagedShard(Path seeds, String node) throws IOException {
        Path shards = Files.createDirectories(directory.resolve(node).resolve("models_cache/shards"));
        byte[] bytes = Files.readAllBytes(seeds.resolve("shard-0.gguf"));
        bytes[bytes.length / 2] ^= 1;
        return Files.write(shards.resolve("shard-0.gguf"), bytes);
    }

    private static String id(Run role) {
        return role.awaitEvent("ready").path("id").asString();
    }

    private static String request(String command, String params) {
        return "{\"command\":\"" + command + "\",\"request_id\":\"r-" + command + "\",\"from\":\"test\",\"params\":"
                + params + "}";
    }

    private static String[] with(String[] common, String... more) {
        return Stream.concat(Stream.of(common), Stream.of(more)).toArray(String[]::new);
    }

    private static void assertOneLine(Run ended, String text) {
        assertFalse(ended.awaitExit() == 0, ended::said);
        List<String> complaints = ended.errors().stream()
                .filter(line -> line.startsWith("shoal: "))
                .toList();
        assertEquals(1, complaints.size(), ended::said);
        assertTrue(complaints.getFirst().contains(text), ended::said);
        assertTrue(ended.errors().stream().noneMatch(line -> line.startsWith("\tat ")), ended::said);
    }

    /** A port that was free a moment ago; only for an address that must be named before anybody listens there. */
    private static int freePort() throws IOException {
        try (var socket = new DatagramSocket(0, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }
}
