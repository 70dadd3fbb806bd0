package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import picocli.CommandLine;
import picocli.CommandLine.Model.CommandSpec;
import shoal.codec.base.Endpoint;
import shoal.testkit.lab.Run;
import shoal.verticles.bus.ProofMessage.Proof;
import shoal.verticles.cli.common.CommandFactory;
import shoal.verticles.cli.machine.CoordinatorHttp;
import shoal.verticles.cli.swarm.SwarmChecks;
import shoal.verticles.client.SwarmProbe;
import shoal.verticles.environment.Environment;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Checks {@code plan} and {@code verify} on the swarm of {@link ApiIT}, also when a part of it is damaged, gone, or invented. */
final class PlanAndProofChecks {
    private static final String[] PROOF = {"--tokens", "6", "--json"};

    private final Testbed testbed;
    private final String bootstrap;
    private final String base;

    PlanAndProofChecks(Testbed testbed, String bootstrap, String base) {
        this.testbed = testbed;
        this.bootstrap = bootstrap;
        this.base = base;
    }

    static void withoutCoordinator(Testbed testbed, String bootstrap) {
        var nobody = testbed.on("plan").attempt("plan", "--bootstrap", bootstrap);
        assertEquals(1, nobody.awaitExit(), nobody::said);
        assertTrue(nobody.said().contains("has no coordinator. Start one with: shoal coordinator"), nobody::said);
    }

    void withoutNodes() {
        var early = testbed.on("verify").attempt("verify", "--at", base);
        assertEquals(1, early.awaitExit(), early::said);
        assertTrue(early.said().contains("the swarm is not ready"), early::said);
    }

    /** Leaves the first shard in the seed directory damaged. */
    void withTwoNodes(Path seeds) throws IOException, InterruptedException {
        JsonNode plan = measuredPlan();
        // Which of them computes follows from their measured speeds, and so from this machine's load.
        assertEquals(2, plan.path("nodes").size(), plan::toString);
        JsonNode stages = plan.path("stages");
        assertEquals(
                "0-7",
                stages.at("/0/layers/0") + "-" + stages.path(stages.size() - 1).at("/layers/1"),
                plan::toString);
        assertTrue(plan.path("exact").asBoolean() && plan.path("measured").asBoolean(), plan::toString);
        assertTrue(
                plan.path("ms_per_token").asDouble() > plan.path("slowest_ms").asDouble(), plan::toString);
        JsonNode one = json(testbed.on("plan").attempt("plan", "--at", base, "--sequences", "1", "--json"));
        assertEquals(1, one.path("sequences").asInt(), one::toString);
        assertNoneIsBetter(plan, "slowest_ms");
        assertNoneIsBetter(one, "ms_per_token");
        var told = testbed.on("plan").attempt("plan", "--bootstrap", bootstrap, "--details");
        assertTrue(told.out().contains("minimised: the slowest node"), told::said);
        JsonNode outside =
                json(testbed.on("plan").attempt("plan", "--bootstrap", bootstrap, "--sequences", "1", "--json"));
        assertEquals(one.path("model"), outside.path("model"), outside::toString);
        assertEquals(1, outside.path("sequences").asInt(), outside::toString);
        for (JsonNode node : outside.path("nodes")) {
            assertTrue(node.has("with") && node.has("without") && node.has("why"), node::toString);
        }

        JsonNode verified = json(testbed.on("verify").attempt(arguments()));
        assertTrue(verified.path("ok").asBoolean(), verified::toString);
        for (String check : List.of("files", "DHT", "loaded", "generation", "stages")) {
            assertTrue(rows(verified, check) > 0, check + " in " + verified);
        }
        assertEquals(6, verified.path("tokens").size());

        damage(seeds.resolve("shard-0.gguf"));
        JsonNode damaged = json(testbed.on("verify").attempt(arguments()));
        assertTrue(damaged.path("ok").asBoolean(), () -> "the nodes have it still: " + damaged);
        String before = found(verified, "shard-0.gguf");
        String now = found(damaged, "shard-0.gguf");
        // The rendezvous has one and so has a node, or both nodes if layers have moved.
        assertTrue(before.matches("[23] whole copies.*"), before);
        assertTrue(now.startsWith(before.startsWith("2") ? "1 whole copy" : "2 whole copies"), before + " → " + now);

        inventions(proof(), bootstrap);
    }

    /** By the plan's own measurements, neither adding a node nor leaving one out lowers this time. */
    private static void assertNoneIsBetter(JsonNode plan, String time) {
        for (JsonNode node : plan.path("nodes")) {
            for (String other : List.of("with", "without")) {
                assertTrue(
                        plan.path(time).asDouble()
                                <= node.path(other).path(time).asDouble() + 0.001,
                        plan::toString);
            }
        }
    }

    /** Nodes are measured while they have nothing else to do. */
    private JsonNode measuredPlan() {
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        while (true) {
            JsonNode plan = json(testbed.on("plan").attempt("plan", "--at", base, "--json"));
            if (plan.path("measured").asBoolean() || System.nanoTime() > end) {
                return plan;
            }
        }
    }

    private String[] arguments() {
        return new String[] {"verify", "--at", base, PROOF[0], PROOF[1], PROOF[2]};
    }

    /** A coordinator that tells what is not so. */
    private static void inventions(JsonNode proof, String bootstrap) {
        var first = List.of(Endpoint.parse(bootstrap));
        try (var probe = new SwarmProbe(Environment.ofProcess(), null, "a test", _ -> null)) {
            assertEquals(List.of(), wrong(probe, first, proof));
            ObjectNode noFile = (ObjectNode) proof.deepCopy();
            ((ObjectNode) noFile.path("files").get(1)).put("pieces_root", "ab".repeat(32));
            assertEquals(List.of("files", "DHT"), wrong(probe, first, noFile));
            ObjectNode otherNode = (ObjectNode) proof.deepCopy();
            ((ArrayNode) otherNode.path("files").get(0).path("nodes"))
                    .removeAll()
                    .add("cd".repeat(32));
            assertEquals(List.of("DHT"), wrong(probe, first, otherNode));
        }
    }

    private static List<String> wrong(SwarmProbe probe, List<Endpoint> first, JsonNode proof) {
        var checks = new SwarmChecks(OrderCodec.read(Proof.class, proof), new Random(5));
        checks.filesAndRecords(probe, first);
        return checks.rows().stream()
                .filter(row -> !row.ok())
                .map(SwarmChecks.Row::check)
                .toList();
    }

    private JsonNode proof() throws IOException, InterruptedException {
        var door = new CoordinatorHttp(Environment.ofProcess());
        var spec = CommandSpec.create()
                .addMixin("door", CommandSpec.forAnnotatedObject(door, new CommandFactory(Environment.ofProcess())));
        new CommandLine(spec).parseArgs("--at", base);
        return door.page()
                .post(
                        "proof",
                        Checkout.JSON
                                .createObjectNode()
                                .put("prompt", "Once upon")
                                .put("tokens", 3));
    }

    private static void damage(Path file) throws IOException {
        try (var bytes = new RandomAccessFile(file.toFile(), "rw")) {
            byte[] noise = new byte[(int) bytes.length()];
            new Random(3).nextBytes(noise);
            bytes.write(noise);
        }
    }

    private static int rows(JsonNode verified, String check) {
        int count = 0;
        for (JsonNode row : verified.path("rows")) {
            count += row.path("check").asString().equals(check) ? 1 : 0;
        }
        return count;
    }

    private static String found(JsonNode verified, String file) {
        for (JsonNode row : verified.path("rows")) {
            if (row.path("check").asString().equals("files")
                    && row.path("what").asString().equals(file)) {
                return row.path("found").asString();
            }
        }
        return "no row";
    }

    private static JsonNode json(Run command) {
        JsonNode json = command.json();
        assertNotEquals(0, json.size(), command::said);
        assertFalse(command.said().contains("shoal: "), command::said);
        return json;
    }
}
