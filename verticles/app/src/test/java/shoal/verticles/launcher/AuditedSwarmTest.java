package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.launcher.Interception.intercept;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.StageBatch;
import shoal.codec.base.MalformedException;
import shoal.codec.base.NodeId;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.core.audit.Receipt;
import shoal.core.audit.SignedReceipt;
import shoal.core.audit.Verdict;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.cli.common.CommandFactory;
import shoal.verticles.cli.swarm.VerifyCommand;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.config.JsonText;
import shoal.verticles.environment.Environment;
import shoal.verticles.peer.PeerRefusedException;
import shoal.verticles.proof.ProofJson;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Real stages over QUIC, some of which lie. */
@Timeout(240)
@Tag("deep")
@Tag("audits")
class AuditedSwarmTest {
    private static final Sampling WARM = new Sampling(0.8f, 40, 1, 0, 42);
    private static final String HOLD = "audit.hold=true";
    private static final String OFTEN = "audit.tokens=8";

    @TempDir
    Path directory;

    /** What each node does to the output of its stages, and under "NAME audits" to that of its audits. */
    private final Map<String, Consumer<MemorySegment>> lies = new ConcurrentHashMap<>();

    @Test
    void aLiarIsBarredWithEvidenceAndTheClientSeesOnlyRightText() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            start(swarm, HOLD, OFTEN, "audit.publish=true");
            swarm.assertAnswers(20, WARM.withGrammar("root ::= [a-z ,.]+"), () -> {});
            swarm.assertAnswers(20, WARM.withMirostat(new Sampling.Mirostat(2, 0.5f)), () -> {});
            assertTrue(audits(swarm).confirmed() >= 8);
            assertTrue(swarm.log.rest().stream().noneMatch(line -> line.startsWith("an answer is redone")));

            String liar = stages(swarm).getFirst();
            lies.put(liar, AuditedSwarmTest::flipOneBit);
            swarm.assertAnswers(40, WARM.withPenalties(new Sampling.Penalties(64, 1.3f, 0, 0)), () -> {});
            Verdict verdict = onlyVerdict(swarm, liar);
            swarm.log.awaitLine("coordinator .* has barred this node, .*");

            String id = verdict.node().toHex();
            assertEquals(
                    id,
                    JsonText.parse(swarm.http("/v1/shoal/nodes", ""))
                            .at("/audits/liars/0/id")
                            .asString());
            assertTrue(swarm.http("/metrics", "").contains("shoal_audit_liar{node=\"" + id + "\"} 1"));
            Path evidence =
                    Files.writeString(directory.resolve("evidence.json"), swarm.http("/v1/shoal/evidence/" + id, ""));
            verify(evidence, "--model", SmallSwarm.MODEL.toString());
            assertRefused(
                    "the claim is not signed by node",
                    evidence,
                    json -> json.withObject("/claim/claim")
                            .put("output", verdict.right().toHex()));
            assertRefused(
                    "the input is not the one",
                    evidence,
                    json -> json.withArrayProperty("rows").add(json.at("/rows/0")));

            String ask = "{\"prompt\": \"Once\", \"max_tokens\": 3, \"receipt\": true, ";
            verify(Files.writeString(
                    directory.resolve("whole.json"), swarm.http("/v1/completions", ask + "\"n\": 2}")));
            List<String> events = swarm.http("/v1/completions", ask + "\"stream\": true}")
                    .lines()
                    .filter(line -> line.startsWith("data: {"))
                    .toList();
            verify(Files.writeString(directory.resolve("event.json"), events.getLast()));

            Path receipt = receipt(swarm, new GenerationFrame.Generate("Once upon a time", 30, WARM, List.of(".")));
            verify(receipt, "--model", SmallSwarm.MODEL.toString());
            verify(Files.writeString(
                    directory.resolve("floats.json"),
                    Files.readString(receipt).replaceAll("([\\[,]\\d+)(?=[,\\]])", "$1.0")));
            assertFalse(Files.readString(receipt).contains(swarm.id(liar).toHex()));
            assertFalse(Files.readString(receipt).contains("\"audit\":null"));
            assertRefused(
                    "given other tokens", receipt, json -> ((ArrayNode) json.at("/receipt/prompt_tokens")).set(1, 7));
            assertRefused("other tokens", receipt, json -> ((ArrayNode) json.at("/receipt/tokens")).set(0, 7));
            assertRefused(
                    "other settings",
                    receipt,
                    json -> json.withObject("/receipt/sampling").put("seed", "43"));
            assertRefused(
                    "is not signed by node " + swarm.id(liar).toShortHex(),
                    receipt,
                    json -> json.withObject("/receipt/legs/0/stages/0")
                            .put("node", verdict.node().toHex()));
            assertRefused(
                    "did not sign this",
                    receipt,
                    json -> json.withObject("/receipt").put("text", "other"));
            assertRefused(
                    "did not sign this",
                    receipt,
                    json -> json.withObject("/coordinator")
                            .set("value", json.at("/receipt/legs/0/stages/0/claim/signature/value")));
            assertRefused("its field coordinator is missing", receipt, json -> json.remove("coordinator"));
        }
    }

    @Test
    void aBarOutlastsRestartsReachesTheStandbyAndEndsWithItsFile() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            start(swarm, "audit.percent=100", OFTEN);
            swarm.start(Role.COORDINATOR, "standby", "coordinator.standby=true");
            swarm.log.awaitLine("stands by for coordinator .*");
            String liar = stages(swarm).getLast(); // Layers may have moved while the standby started.
            lies.put(liar, output -> {
                // By its measured speed, the node may also have the first layers, whose rows are shorter than logits.
                if (output.byteSize() > 300 * Float.BYTES) {
                    output.setAtIndex(ValueLayout.JAVA_FLOAT_UNALIGNED, 300, 1000f);
                }
            });
            var wrong = assertThrows(PeerRefusedException.class, () -> swarm.assertAnswers(40, WARM, () -> {}));
            assertTrue(wrong.getMessage().contains("wrong from its token 1 on"), wrong::getMessage);
            swarm.assertAnswers(40, WARM, () -> {});
            verify(Path.of(onlyVerdict(swarm, liar).evidence()), "--model", SmallSwarm.MODEL.toString());
            Path file = directory.resolve("coordinator/liars/" + swarm.id(liar).toHex() + ".json");

            swarm.stop("coordinator");
            swarm.log.awaitLine("works under term 2");
            assertFalse(swarm.log
                    .awaitLine("ready: .*")
                    .getLast()
                    .contains(swarm.id(liar).toShortHex()));
            swarm.stop("standby");
            swarm.stop(liar);
            lies.clear();
            node(swarm, liar);
            swarm.start(Role.COORDINATOR, "coordinator", HOLD);
            assertFalse(swarm.log
                    .awaitLine("ready: .*")
                    .getLast()
                    .contains(swarm.id(liar).toShortHex()));
            onlyVerdict(swarm, liar);
            Files.delete(file);
            swarm.log.awaitLine("is let in again: .*");
            assertEquals(List.of(), audits(swarm).liars());
        }
    }

    @Test
    void aLyingAuditorConvictsOnlyItself() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            List<String> stages = start(swarm, HOLD, OFTEN);
            // The node that computes no stage has a stage's layers loaded, so it is that stage's auditor.
            String idle = Stream.of("spare", "one", "other")
                    .filter(name -> !stages.contains(name))
                    .findFirst()
                    .orElseThrow();
            lies.put(idle + " audits", AuditedSwarmTest::flipOneBit);
            swarm.assertAnswers(40, WARM, () -> {});
            assertTrue(swarm.http("/v1/shoal/evidence/" + swarm.id(idle).toHex(), "")
                    .contains("set audit.publish"));
            verify(Path.of(onlyVerdict(swarm, idle).evidence()), "--model", SmallSwarm.MODEL.toString());
        }
    }

    @Test
    void rowsThatChangeBetweenTwoStagesHaveTheAnswerRedoneAndNobodyBarred() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            start(swarm, HOLD, OFTEN);
            var changed = new AtomicBoolean();
            swarm.onFrame = frame -> {
                if (frame instanceof BatchFrame.Activation rows
                        && rows.head().tokenCount() == 5
                        && rows.head().slices().getFirst().firstPosition() == 0
                        && !changed.getAndSet(true)) {
                    int at = rows.values().position() + 2;
                    rows.values().put(at, (byte) ~rows.values().get(at));
                }
            };
            swarm.assertAnswers(40, WARM, () -> {});
            swarm.log.awaitLine("an answer is redone: layers .* signed for another input .*");
            assertEquals(List.of(), audits(swarm).liars());
        }
    }

    @Test
    void privateLayersRoundedRowsAndDraftsAccuseNobodyAndLeakNothing() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            swarm.start(
                    Role.COORDINATOR,
                    "coordinator",
                    "coordinator.privateNodes=" + swarm.id("own").toHex(),
                    "coordinator.draft=" + SmallSwarm.MODEL,
                    "coordinator.activations=q8_0",
                    HOLD,
                    OFTEN);
            var audited = new AtomicBoolean();
            swarm.aroundKernels("stranger", decorator("stranger"));
            lies.put("stranger audits", _ -> audited.set(true));
            swarm.node("stranger", 3);
            swarm.node("own", 3, SmallSwarm.BOTH_ENDS);
            swarm.awaitReady("own", "stranger", "own");
            String prompt =
                    "Once upon a time there was a little girl who liked to play in the garden with her dog and her cat, and";
            for (Sampling sampling : List.of(Sampling.GREEDY, WARM.withMirostat(new Sampling.Mirostat(2, 0.5f)))) {
                verify(
                        receipt(swarm, new GenerationFrame.Generate(prompt, 60, sampling)),
                        "--model",
                        SmallSwarm.MODEL.toString());
            }
            ProofMessage.AuditState audits = audits(swarm);
            assertEquals(List.of(), audits.liars());
            assertEquals(0, audits.redos());
            assertTrue(audits.confirmed() > 2 * audits.checkpoints(), audits::toString);
            assertFalse(audited.get(), "the stranger audited private layers");
        }
    }

    @Test
    void aReceiptTellsOfAFailoverAndOfKernelsThatCannotBeAudited() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            UnaryOperator<Kernels> flipping = decorator("one");
            swarm.aroundKernels(
                    "one",
                    kernels -> intercept(
                            Kernels.class,
                            flipping.apply(kernels),
                            (method, _, result) -> method.equals("keepsSumOrder") ? false : result));
            lies.put("one", AuditedSwarmTest::flipOneBit);
            List<String> stages = start(swarm, "audit.percent=100", OFTEN);

            String dies = stages.contains("other") ? "other" : "spare";
            var heard = new AtomicInteger();
            GenerateClient.Answer answer;
            try (var client = new GenerateClient(Environment.ofProcess(), null, "test")) {
                client.askForReceipts();
                answer = client.generate(
                        List.of(swarm.address("coordinator")),
                        new GenerationFrame.Generate(
                                "Once upon a time", 300, WARM.withGrammar("root ::= [a-z ,.]{2000}")),
                        _ -> {
                            if (heard.incrementAndGet() == 20) {
                                swarm.end(dies);
                            }
                        });
            }
            verify(Files.writeString(directory.resolve("receipt.json"), answer.receipt()));
            Receipt receipt = ProofJson.read(JsonText.parse(answer.receipt()), SignedReceipt.class)
                    .receipt();
            assertEquals(answer.tokens(), receipt.tokens());
            assertTrue(nodes(receipt.legs().getFirst()).contains(swarm.id(dies)), answer::receipt);
            assertFalse(nodes(receipt.legs().getLast()).contains(swarm.id(dies)), answer::receipt);
            assertEquals(List.of(), audits(swarm).liars());
            swarm.log.awaitLine("layers .* are not audited: its kernels add in an order of their own");
        }
    }

    @Test
    void prefixesThatWereKeptBeforeAConvictionAreDeleted() throws Exception {
        try (var swarm = new SmallSwarm(directory)) {
            node(swarm, "one", "prefix.minTokens=64");
            node(swarm, "other", "prefix.minTokens=64");
            swarm.start(Role.COORDINATOR, "coordinator", "coordinator.nodes=2", "prefix.minTokens=64");
            swarm.log.awaitLine("ready: .*");
            swarm.http("/v1/completions", "{\"max_tokens\": 2, \"prompt\": \"" + "The cat sat. ".repeat(80) + "\"}");
            swarm.log.awaitLine(".* is kept on the disk"); // By both nodes, unless one was measured far faster.
            swarm.stop("coordinator");
            swarm.start(Role.COORDINATOR, "coordinator", "coordinator.nodes=2", HOLD);
            swarm.log.awaitLine("ready: .*");
            assertTrue(keptPrefixes() > 0);
            String liar = stages(swarm).getLast(); // One bit of its logits changes no token.
            lies.put(liar, AuditedSwarmTest::flipOneBit);
            swarm.assertAnswers(40, WARM, () -> {});
            onlyVerdict(swarm, liar);
            assertEquals(0, keptPrefixes());
        }
    }

    private long keptPrefixes() throws IOException {
        long count = 0;
        for (String node : List.of("one", "other")) {
            try (Stream<Path> files = Files.list(directory.resolve(node).resolve("kept"))) {
                count += files.count();
            }
        }
        return count;
    }

    /** Two nodes that compute and a spare. Returns the node of each stage; one of the two may have both ends. */
    private List<String> start(SmallSwarm swarm, String... keys) throws Exception {
        node(swarm, "one", SmallSwarm.FIVE_LAYERS);
        node(swarm, "other", SmallSwarm.FIVE_LAYERS);
        swarm.start(
                Role.COORDINATOR,
                "coordinator",
                Stream.concat(Stream.of("coordinator.nodes=2", "coordinator.placedFor=1"), Stream.of(keys))
                        .toArray(String[]::new));
        swarm.log.awaitLine("ready: .*");
        node(swarm, "spare", SmallSwarm.FIVE_LAYERS);
        swarm.log.awaitLine(swarm.id("spare").toShortHex() + " stands by for layers .*");
        return stages(swarm);
    }

    private static List<String> stages(SmallSwarm swarm) throws Exception {
        Map<NodeId, String> names =
                Map.of(swarm.id("one"), "one", swarm.id("other"), "other", swarm.id("spare"), "spare");
        var stages = new ArrayList<String>();
        try (var client = new GenerateClient(Environment.ofProcess(), null, "test")) {
            client.generate(
                            List.of(swarm.address("coordinator")),
                            new GenerationFrame.Generate("A", 1, Sampling.GREEDY),
                            _ -> {})
                    .stages()
                    .forEach(stage -> stages.add(names.get(stage.node())));
        }
        return stages;
    }

    private static List<NodeId> nodes(Receipt.Leg leg) {
        return leg.stages().stream().map(Receipt.Share::node).toList();
    }

    private void node(SmallSwarm swarm, String name, String... keys) throws Exception {
        swarm.aroundKernels(name, decorator(name));
        swarm.start(Role.NODE, name, keys);
    }

    /** A node opens the kernels of its stages first, and those of its audits later. */
    private UnaryOperator<Kernels> decorator(String name) {
        var opened = new AtomicInteger();
        return kernels -> {
            String role = opened.getAndIncrement() == 0 ? name : name + " audits";
            return intercept(
                    Kernels.class,
                    kernels,
                    (_, _, result) -> !(result instanceof CompiledStage stage)
                            ? result
                            : intercept(CompiledStage.class, stage, (method, arguments, same) -> {
                                if (method.equals("run")
                                        && ((StageBatch) arguments[0]).output().byteSize() > 0) {
                                    lies.getOrDefault(role, _ -> {}).accept(((StageBatch) arguments[0]).output());
                                }
                                return same;
                            }));
        };
    }

    private static void flipOneBit(MemorySegment output) {
        output.set(ValueLayout.JAVA_BYTE, 0, (byte) (output.get(ValueLayout.JAVA_BYTE, 0) ^ 1));
    }

    private static ProofMessage.AuditState audits(SmallSwarm swarm) throws Exception {
        return swarm.bus("coordinator")
                .ask(BusAddresses.WORK, new StatusMessage.AskWork())
                .toCompletionStage()
                .toCompletableFuture()
                .get()
                .audits();
    }

    private static Verdict onlyVerdict(SmallSwarm swarm, String liar) throws Exception {
        List<Verdict> verdicts = audits(swarm).liars();
        assertEquals(
                List.of(swarm.id(liar)),
                verdicts.stream().map(Verdict::node).toList(),
                () -> String.join("\n", swarm.log.rest()));
        return verdicts.getFirst();
    }

    private Path receipt(SmallSwarm swarm, GenerationFrame.Generate request) throws IOException {
        try (var client = new GenerateClient(Environment.ofProcess(), null, "test")) {
            client.askForReceipts();
            GenerateClient.Answer answer = client.generate(List.of(swarm.address("coordinator")), request, _ -> {});
            assertEquals(
                    answer.tokens(),
                    ProofJson.read(JsonText.parse(answer.receipt()), SignedReceipt.class)
                            .receipt()
                            .tokens());
            return Files.writeString(directory.resolve("receipt.json"), answer.receipt());
        }
    }

    private static void verify(Path file, String... options) throws Exception {
        var command = new VerifyCommand(Environment.ofProcess());
        new CommandLine(command, new CommandFactory(Environment.ofProcess()))
                .parseArgs(Stream.concat(Stream.of(file.toString()), Stream.of(options))
                        .toArray(String[]::new));
        assertEquals(0, command.call());
    }

    private void assertRefused(String words, Path file, Consumer<ObjectNode> change) throws IOException {
        var json = (ObjectNode) JsonText.parse(Files.readString(file));
        change.accept(json);
        Path changed = Files.writeString(directory.resolve("changed.json"), json.toPrettyString());
        var refusal = assertThrows(MalformedException.class, () -> verify(changed));
        assertTrue(refusal.getMessage().contains(words), refusal::getMessage);
    }
}
