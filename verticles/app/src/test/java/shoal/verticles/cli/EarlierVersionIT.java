package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.verticles.lab.Run;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import shoal.verticles.trace.Collector;
import tools.jackson.databind.JsonNode;

/** Machines of the earlier versions and of today work together, and a swarm survives its upgrade. */
final class EarlierVersionIT {
    @TempDir
    private Path directory;

    /** The first version signs nothing and cannot audit, so audits must neither accuse it nor wait for it. */
    @ParameterizedTest
    @CsvSource({"FIRST, true", "SECOND, false"})
    @Tag("deep")
    @Tag("first-releases")
    void itsNodeComputesBetweenTodaysNodes(EarlierVersion version, boolean traces) throws Exception {
        computeBetweenTodaysNodes(version, true, traces);
    }

    @Test
    @Tag("deep")
    @Tag("first-releases")
    void theFirstDoesSoWithDefaultSettings() throws Exception {
        computeBetweenTodaysNodes(EarlierVersion.FIRST, false, false);
    }

    private void computeBetweenTodaysNodes(EarlierVersion earlier, boolean audits, boolean traces) throws Exception {
        String secret = "cluster.secretFile=" + Files.writeString(directory.resolve("secret"), "sixteen bytes or more");
        try (var collector = new Collector();
                var testbed = Checkout.processes(directory)) {
            String tracing = "trace.endpoint=" + (traces ? collector.endpoint() : "null");
            var up = testbed.on("up")
                    .up(
                            Checkout.MODEL.toString(),
                            "--set",
                            secret,
                            "--set",
                            "coordinator.nodes=3",
                            "--set",
                            "audit.hold=" + audits,
                            "--set",
                            tracing);
            String code = up.firstInvitation();
            String bootstrap = up.machine().awaitLine("listens on ").replaceFirst(".* on (.*)\\.", "$1");
            testbed.on("member").join(code, "--set", secret, "--set", tracing);
            String id = testbed.on("old")
                    .launch(earlier.command(
                            "node",
                            "--config",
                            earlier.profile("node"),
                            "--bootstrap",
                            bootstrap,
                            "--set",
                            secret,
                            "--events"))
                    .awaitEvent("ready")
                    .path("id")
                    .asString();
            String alone = testbed.on("alone")
                    .attempt(
                            "generate",
                            "--model",
                            Checkout.MODEL.toString(),
                            "--prompt",
                            "Once upon a time number 0",
                            "--tokens",
                            "40",
                            "--cache-type=f16",
                            "--temperature",
                            "0",
                            "--json")
                    .json()
                    .path("text")
                    .asString();
            try (var api = new Streams(up.api(), 40)) {
                api.awaitSwarm(swarm -> Streams.in(swarm, "serving").size() == 3
                        && Streams.state(swarm, id).equals("serving"));
                assertEquals(List.of(alone), api.begin(1).texts());
                api.awaitSwarm(swarm -> swarm.at("/audits/liars").isEmpty()
                        && swarm.at("/audits/confirmed").asInt() > 0 == audits);
                if (traces) {
                    assertTraced(collector, id);
                }
            }
        }
    }

    @Test
    @Tag("deep")
    @Tag("first-releases")
    void aSwarmOfTheSecondIsUpgraded() throws Exception {
        upgradeOneMachineAtATime(EarlierVersion.SECOND);
    }

    @Test
    @Tag("deep")
    @Tag("third-release")
    void aSwarmOfTheThirdIsUpgraded() throws Exception {
        upgradeOneMachineAtATime(EarlierVersion.THIRD);
    }

    @Test
    @Tag("deep")
    @Tag("fourth-release")
    void aSwarmOfTheFourthIsUpgraded() throws Exception {
        upgradeOneMachineAtATime(EarlierVersion.FOURTH);
    }

    @Test
    @Tag("deep")
    @Tag("fifth-release")
    void aSwarmOfTheFifthIsUpgraded() throws Exception {
        upgradeOneMachineAtATime(EarlierVersion.FIFTH);
    }

    @Test
    @Tag("deep")
    @Tag("sixth-release")
    void aSwarmOfTheSixthIsUpgraded() throws Exception {
        upgradeOneMachineAtATime(EarlierVersion.SIXTH);
    }

    @Test
    @Tag("promise")
    void aSwarmOfTheSeventhIsUpgraded() throws Exception {
        upgradeOneMachineAtATime(EarlierVersion.SEVENTH);
    }

    @Test
    @Tag("deep")
    @Tag("fifth-release")
    void aMachineOfTheFifthAnswersAsAReplica() throws Exception {
        answerAsAReplica(EarlierVersion.FIFTH, false);
    }

    @Test
    @Tag("deep")
    @Tag("sixth-release")
    void aMachineOfTheSixthAnswersAsAReplica() throws Exception {
        answerAsAReplica(EarlierVersion.SIXTH, true);
    }

    @Test
    @Tag("promise")
    void aMachineOfTheSeventhAnswersAsAReplica() throws Exception {
        answerAsAReplica(EarlierVersion.SEVENTH, true);
    }

    private void answerAsAReplica(EarlierVersion version, boolean hasInt8Cache) throws Exception {
        String prompt = "Once upon a time number 0";
        try (var testbed = Checkout.processes(directory)) {
            Computer desk = testbed.on("desk")
                    .up(
                            Checkout.MODEL.toString(),
                            "--log-level=info",
                            "--set=coordinator.sequences=1",
                            "--set=compute.threads=1",
                            "--set=compute.givesWay=false")
                    .awaitLine("ready on ");
            try (var api = new Streams(Computer.api(desk.machine()), 100)) {
                Run alone = testbed.on("alone")
                        .launch(version.command(
                                "generate",
                                "--model=" + Checkout.MODEL,
                                "--prompt=" + prompt,
                                "--tokens=20",
                                "--temperature=0",
                                "--logprobs=1",
                                "--json"));
                assertEquals(0, alone.awaitExit(), alone::said);
                List<Float> itsBits = Streams.logprobs(alone.json());
                assertEquals(
                        hasInt8Cache,
                        itsBits.equals(Streams.logprobs(desk, prompt, 20)),
                        "the desk alone has an int8 cache");
                testbed.on("old")
                        .launch(version.command(
                                "join",
                                desk.invitation(),
                                "--port=0",
                                "--listen-addr=127.0.0.1",
                                "--set=compute.threads=1",
                                "--set=compute.givesWay=false"));
                desk.awaitLog("stands by for layers");
                if (!hasInt8Cache) {
                    desk.awaitLog("the KV cache is f16 from now on");
                }
                assertEquals(itsBits, Streams.logprobs(desk, prompt, 20));
                List<String> expected = api.begin(1).texts();
                // Each pipeline has a stage 0, and a canary has fewer than a hundred tokens.
                var atWork = Pattern.compile("(?m)^shoal_stage_tokens_total.*stage=\"0\".* \\d{3,}$");
                // The release is built without optimisation, so only a long queue at the desk makes it the quicker way.
                for (int rush = 1;
                        atWork.matcher(desk.request("GET", "/metrics", "").body())
                                        .results()
                                        .count()
                                < 2;
                        rush++) {
                    assertTrue(rush <= 12, desk.machine()::output);
                    for (Streams.UnderWay each :
                            Stream.generate(() -> api.begin(1)).limit(8L * rush).toList()) {
                        assertEquals(expected, each.texts());
                    }
                }
            }
        }
    }

    /** It expects reports from all members, and gets them from those that are no controllers too. */
    @Test
    @Tag("deep")
    @Tag("office")
    void aMachineOfTheFifthWorksInALargeSwarm() throws Exception {
        try (var testbed = Checkout.processes(directory)) {
            Computer desk = testbed.on("desk").up(Checkout.MODEL.toString()).awaitLine("ready on ");
            for (int number = 1; number < 6; number++) {
                testbed.on("pc" + number).join(desk.invitation()).awaitStart();
            }
            Run old = testbed.on("old")
                    .launch(EarlierVersion.FIFTH.command(
                            "join", desk.invitation(), "--port=0", "--listen-addr=127.0.0.1"));
            try (var api = new Streams(Computer.api(old), 20)) {
                api.awaitSwarm(swarm -> swarm.path("nodes").size() == 7);
                api.awaitHealth();
                List<String> expected = api.begin(1).texts();
                String members = testbed.on("old")
                        .launch(EarlierVersion.FIFTH.command("members"))
                        .awaitSuccess()
                        .out();
                assertEquals(
                        6,
                        members.lines()
                                .filter(line -> line.contains(" online "))
                                .count(),
                        members);
                desk.crash();
                assertEquals(expected, api.begin(1).texts());
                assertEquals(expected.getFirst(), Streams.answer(testbed.on("pc5"), 20));
            }
        }
    }

    /** The stores keep the swarm, so no step needs a new invitation. Each layout is asked at the member's own port. */
    private void upgradeOneMachineAtATime(EarlierVersion version) throws Exception {
        Function<String[], List<String>> old = version::command;
        Function<String[], List<String>> today = Checkout::command;
        String code;
        List<String> expected;
        try (var testbed = Checkout.processes(directory)) {
            var up = machine(testbed, old, "up", Checkout.MODEL.toString());
            code = Computer.code(up.awaitLine("sh1-"));
            expected = askUnderAnOldOwner(machine(testbed, old, "join", code));
        }
        // This comes first, since the migration of an owner's store has no way back.
        try (var testbed = Checkout.processes(directory)) {
            machine(testbed, old, "up").awaitLine("page and API");
            assertEquals(expected, askUnderAnOldOwner(machine(testbed, today, "join")));
        }
        try (var testbed = Checkout.processes(directory)) {
            machine(testbed, today, "up").awaitLine("page and API");
            assertEquals(expected, ask(machine(testbed, old, "join")));
            var late = testbed.on("late")
                    .launch(old.apply(new String[] {"join", code, "--port", "0", "--listen-addr", "127.0.0.1"}));
            assertTrue(late.awaitLine("page and API").startsWith("joined "), "an old invitation admits an old machine");
        }
        try (var testbed = Checkout.processes(directory)) {
            machine(testbed, today, "up").awaitLine("page and API");
            assertEquals(expected, ask(machine(testbed, today, "join")));
        }
    }

    private static Run machine(Testbed testbed, Function<String[], List<String>> version, String... words) {
        // With two nodes, each answer passes both versions.
        var options = Stream.of(
                "--port",
                "0",
                "--listen-addr",
                "127.0.0.1",
                "--set",
                "coordinator.warmUpSeconds=0",
                "--set",
                "coordinator.nodes=2");
        return testbed.on(words[0])
                .launch(version.apply(Stream.concat(Stream.of(words), options).toArray(String[]::new)));
    }

    private static List<String> ask(Run member) throws Exception {
        return ask(member, swarm -> Streams.in(swarm, "serving").size() == 2);
    }

    /** Its coordinator begins with both nodes, but may then move all layers to the one that it has measured to be faster. */
    private static List<String> askUnderAnOldOwner(Run member) throws Exception {
        return ask(member, swarm -> {
            int serving = Streams.in(swarm, "serving").size();
            return serving == 2 || serving == 1 && Streams.in(swarm, "standby").size() == 1;
        });
    }

    private static List<String> ask(Run member, Predicate<JsonNode> isReady) throws Exception {
        try (var api = new Streams(Computer.api(member), 20)) {
            api.awaitSwarm(isReady);
            api.awaitHealth();
            return api.begin(2).texts();
        }
    }

    /** The nodes before and after the earlier one export their stages, and it is sent no frame that it does not know. */
    private static void assertTraced(Collector collector, String earlierNode) throws InterruptedException {
        List<Collector.Received> spans = collector.await(all -> exporters(all).size() >= 2
                && all.stream().anyMatch(span -> span.name().startsWith("text_completion")));
        assertFalse(exporters(spans).contains(earlierNode));
        // On a busy machine layers may move to a faster node, which is traced as a failover too.
        assertEquals(
                List.of(),
                spans.stream()
                        .filter(span -> span.name().equals("failover"))
                        .map(span -> span.attributes().get("shoal.failover.reason"))
                        .filter(reason -> !reason.contains("layers move"))
                        .toList());
    }

    private static Set<String> exporters(List<Collector.Received> spans) {
        return spans.stream()
                .filter(span -> span.name().startsWith("stage"))
                .map(span -> span.attributes().get("service.instance.id"))
                .collect(Collectors.toSet());
    }
}
