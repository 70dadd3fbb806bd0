package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.LongStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.core.audit.Claim;
import shoal.core.audit.SignedReceipt;
import shoal.engine.model.ModelFile;
import shoal.verticles.cli.common.CommandFactory;
import shoal.verticles.cli.swarm.VerifyCommand;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.config.JsonText;
import shoal.verticles.environment.Environment;
import shoal.verticles.proof.ProofJson;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.store.Rot;
import tools.jackson.databind.JsonNode;

/** A real group of a leader and a helper, under audits. One of the two computes from a damaged file. */
@Timeout(240)
@Tag("deep")
@Tag("audits")
class AuditedGroupTest {
    private static final Sampling WARM = new Sampling(0.8f, 40, 1, 0, 42);

    @TempDir
    Path directory;

    @Test
    void aWrongHelperEndsItsGroupAndNobodyIsBarred() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            start(swarm, "audit.hold=true");
            swarm.assertAnswers(20, WARM, () -> {});
            JsonNode helper = JsonText.parse(swarm.http("/v1/shoal/proof", "{\"prompt\": \"Lily\", \"tokens\": 8}"))
                    .at("/helpers/0");
            assertTrue(helper.at("/tokens_by_helper/0").asInt() >= 7, helper::toString);
            assertEquals(0, status(swarm).at("/audits/redone").asInt());
            assertEquals(
                    "helping", status(swarm).at("/groups/0/members/1/state").asString());
            assertTrue(swarm.http("/metrics", "")
                    .contains("node=\"" + swarm.id("helper").toHex() + "\"} 0."));

            damage(swarm, "helper");
            swarm.assertAnswers(40, WARM, () -> {});
            JsonNode status = status(swarm);
            assertEquals(1, status.at("/audits/dissolved").asInt(), status::toString);
            assertEquals(2, status.at("/audits/excluded").size());
            assertTrue(status.at("/audits/liars").isEmpty(), status::toString);
            assertTrue(status.path("groups").isEmpty(), status::toString);

            String alone = receipt(swarm, 8, () -> {});
            assertTrue(alone.contains("\"receipt 2\"") && !alone.contains("helpers"), alone);
        }
    }

    @Test
    void aWrongLeaderIsBarredOnceItComputesAlone() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            start(swarm, "audit.hold=true", "coordinator.spares=true");
            damage(swarm, "leader");
            swarm.assertAnswers(40, WARM, () -> {});
            JsonNode audits = status(swarm).path("audits");
            assertEquals(1, audits.path("dissolved").asInt(), audits::toString);
            assertEquals(
                    List.of(swarm.id("leader").toHex()),
                    audits.path("liars")
                            .valueStream()
                            .map(liar -> liar.path("id").asString())
                            .toList());
            verify(Files.readString(Path.of(audits.at("/liars/0/evidence").asString())));
        }
    }

    @Test
    void aReceiptNamesAHelperThatLeftInTheMiddle() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            start(swarm, "audit.hold=true");
            String receipt = receipt(swarm, 400, () -> swarm.end("helper"));
            verify(receipt);
            Claim claim = ProofJson.read(JsonText.parse(receipt), SignedReceipt.class)
                    .receipt()
                    .legs()
                    .getFirst()
                    .stages()
                    .getFirst()
                    .claim()
                    .claim();
            assertEquals(
                    List.of(swarm.id("helper")),
                    claim.helpers().stream().map(Claim.Help::node).toList());
            assertTrue(claim.helpers().getFirst().positions() >= 8, receipt);

            String hidden = receipt.replaceFirst(",\"helpers\":\\[.*?]", "");
            assertFalse(hidden.contains("helpers"));
            var refusal = assertThrows(MalformedException.class, () -> verify(hidden));
            assertTrue(refusal.getMessage().contains("is not signed by node"), refusal::getMessage);
        }
    }

    private void start(SmallSwarm swarm, String... keys) throws Exception {
        swarm.start(Role.NODE, "leader");
        swarm.start(
                Role.COORDINATOR,
                "coordinator",
                Stream.concat(
                                Stream.of(
                                        "coordinator.groups=always",
                                        "coordinator.spares=false",
                                        "audit.byCoordinator=true",
                                        "audit.tokens=8"),
                                Stream.of(keys))
                        .toArray(String[]::new));
        swarm.awaitReady("leader");
        swarm.start(Role.NODE, "helper");
        swarm.log.awaitLine("computes layers .* together with .*");
    }

    /** Changes one weight in each Q8_0 block of a matrix. The node has the file mapped, and so computes with it at once. */
    private static void damage(SmallSwarm swarm, String node) throws IOException {
        ModelFileStore store = swarm.running(node).store();
        try (ModelFile model = ModelFile.open(SmallSwarm.MODEL)) {
            var tensor = model.header().tensor("blk.1.ffn_up.weight");
            long first = model.header().fileOffset(tensor);
            // A store that saw the file's time change would find the damage before any audit does.
            synchronized (store) {
                Rot.at(
                        store.list().getFirst().path(),
                        LongStream.range(0, tensor.sizeBytes() / 34)
                                .map(block -> first + 34 * block + 2)
                                .toArray());
            }
        }
    }

    private static JsonNode status(SmallSwarm swarm) throws Exception {
        return JsonText.parse(swarm.http("/v1/shoal/nodes", ""));
    }

    private static String receipt(SmallSwarm swarm, int tokens, Runnable afterEight) throws IOException {
        var heard = new AtomicInteger();
        try (var client = new GenerateClient(Environment.ofProcess(), null, "test")) {
            client.askForReceipts();
            var request = new GenerationFrame.Generate(
                    "Once upon a time", tokens, WARM.withGrammar("root ::= [a-z ,.]{2000}"));
            return client.generate(List.of(swarm.address("coordinator")), request, _ -> {
                        if (heard.incrementAndGet() == 8) {
                            afterEight.run();
                        }
                    })
                    .receipt();
        }
    }

    private void verify(String json) throws Exception {
        var command = new VerifyCommand(Environment.ofProcess());
        new CommandLine(command, new CommandFactory(Environment.ofProcess()))
                .parseArgs(
                        Files.writeString(directory.resolve("proof.json"), json).toString(),
                        "--model",
                        SmallSwarm.MODEL.toString());
        assertEquals(0, command.call());
    }
}
