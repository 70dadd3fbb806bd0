package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.verticles.trace.Collector;

/**
 * Runs a node of the last release between today's nodes. That is the last {@code v*} tag, commit 4bd239e while there is none, or the
 * revision that {@code SHOAL_EARLIER} names. Its jar is built once from the history, into {@code .shoal/}.
 */
@Tag("slow")
final class EarlierVersionIT {
    private static final String FIRST_RELEASE = "4bd239e";

    @TempDir
    private Path directory;

    /** The first release signs nothing and cannot audit, so audits must neither accuse it nor wait for it. */
    @ParameterizedTest
    @CsvSource({"false, false", "false, true", "true, true"})
    void itsNodeComputesBetweenTodaysNodes(boolean audits, boolean traces) throws Exception {
        Path checkout = build();
        String secret = "cluster.secretFile=" + Files.writeString(directory.resolve("secret"), "sixteen bytes or more");
        try (var collector = new Collector();
                var program = new Program(directory)) {
            String tracing = "trace.endpoint=" + (traces ? collector.endpoint() : "null");
            var up = program.start(
                    "up",
                    "up",
                    Program.MODEL.toString(),
                    "--port",
                    "0",
                    "--listen-addr",
                    "127.0.0.1",
                    "--set",
                    secret,
                    "--set",
                    "coordinator.nodes=3",
                    "--set",
                    "audit.hold=" + audits,
                    "--set",
                    tracing);
            String code = JoinIT.code(up.awaitLine("sh1-"));
            String bootstrap = up.awaitLine("listens on ").replaceFirst(".* on (.*)\\.", "$1");
            program.start(
                    "member",
                    "join",
                    code,
                    "--port",
                    "0",
                    "--listen-addr",
                    "127.0.0.1",
                    "--set",
                    secret,
                    "--set",
                    tracing);
            var old = program.launch(
                    "old",
                    List.of(
                            Program.command("node").getFirst(),
                            "-jar",
                            checkout.resolve("shoal.jar").toString(),
                            "node",
                            "--config",
                            checkout.resolve("config/node.json").toString(),
                            "--bootstrap",
                            bootstrap,
                            "--set",
                            secret,
                            "--events"));
            String id = old.awaitEvent("ready").path("id").asString();
            String alone = program.run(
                            "alone",
                            "generate",
                            "--model",
                            Program.MODEL.toString(),
                            "--prompt",
                            "Once upon a time number 0",
                            "--tokens",
                            "40",
                            "--temperature",
                            "0",
                            "--json")
                    .json()
                    .path("text")
                    .asString();
            try (var api = new Streams(JoinIT.api(up), 40)) {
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

    /** The nodes before and after the earlier one export their stages, and it is sent no frame that it does not know. */
    private static void assertTraced(Collector collector, String earlierNode) throws InterruptedException {
        List<Collector.Received> spans = collector.await(all -> exporters(all).size() >= 2
                && all.stream().anyMatch(span -> span.name().startsWith("text_completion")));
        assertFalse(exporters(spans).contains(earlierNode));
        assertTrue(spans.stream().noneMatch(span -> span.name().equals("failover")), spans::toString);
    }

    private static Set<String> exporters(List<Collector.Received> spans) {
        return spans.stream()
                .filter(span -> span.name().startsWith("stage"))
                .map(span -> span.attributes().get("service.instance.id"))
                .collect(Collectors.toSet());
    }

    /** A tag on this very commit is no earlier version. */
    private static String earlierVersion() throws IOException, InterruptedException {
        Process git = new ProcessBuilder("git", "describe", "--tags", "--abbrev=0", "--match", "v*", "HEAD^")
                .directory(Program.REPOSITORY.toFile())
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        String tag = new String(git.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
        return System.getenv().getOrDefault("SHOAL_EARLIER", git.waitFor() == 0 ? tag : FIRST_RELEASE);
    }

    private Path build() throws IOException, InterruptedException {
        String version = earlierVersion();
        Path checkout = Program.REPOSITORY.resolve(".shoal").resolve(version);
        Path log = checkout.resolveSibling(version + ".log");
        if (!Files.exists(checkout.resolve("shoal.jar"))) {
            Files.createDirectories(checkout);
            Path archive = directory.resolve("sources.tar");
            assumeTrue(
                    run(Program.REPOSITORY, log, "git", "archive", "--output", archive.toString(), version) == 0,
                    "this clone lacks " + version);
            assertEquals(0, run(checkout, log, "tar", "-xf", archive.toString()));
            String jarModule = Files.exists(checkout.resolve("verticles/app")) ? "verticles/app" : "verticles";
            assertEquals(
                    0,
                    run(checkout, log, "mvn", "-q", "-B", "-DskipTests", "-pl", jarModule, "-am", "package"),
                    "see " + log);
        }
        return checkout;
    }

    private static int run(Path folder, Path log, String... command) throws IOException, InterruptedException {
        var builder = new ProcessBuilder(command).directory(folder.toFile()).redirectErrorStream(true);
        builder.environment().put("JAVA_HOME", System.getProperty("java.home"));
        builder.environment().put("MAVEN_BASEDIR", folder.toString()); // The old tree lies within today's.
        return builder.redirectOutput(ProcessBuilder.Redirect.appendTo(log.toFile()))
                .start()
                .waitFor();
    }
}
