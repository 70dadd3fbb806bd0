package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A node of protocol {@code shoal/1} beside today's. Its jar is built once from the history, into {@code .shoal/}. */
@Tag("slow")
final class EarlierVersionIT {
    private static final String COMMIT = "4bd239e";

    @TempDir
    private Path directory;

    /** It signs nothing and cannot audit, and audits must neither accuse it nor wait for it. */
    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void itsNodeComputesBetweenTodaysNodes(boolean audits) throws Exception {
        Path checkout = build();
        String secret = "cluster.secretFile=" + Files.writeString(directory.resolve("secret"), "sixteen bytes or more");
        try (var program = new Program(directory)) {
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
                    "audit.hold=" + audits);
            String code = JoinIT.code(up.awaitLine("sh1-"));
            String bootstrap = up.awaitLine("listens on ").replaceFirst(".* on (.*)\\.", "$1");
            program.start("member", "join", code, "--port", "0", "--listen-addr", "127.0.0.1", "--set", secret);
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
            }
        }
    }

    private Path build() throws IOException, InterruptedException {
        Path checkout = Program.REPOSITORY.resolve(".shoal").resolve(COMMIT);
        if (!Files.exists(checkout.resolve("shoal.jar"))) {
            Files.createDirectories(checkout);
            Path archive = directory.resolve("sources.tar");
            assumeTrue(
                    run(Program.REPOSITORY, "git", "archive", "--output", archive.toString(), COMMIT) == 0,
                    "this clone lacks commit " + COMMIT);
            assertEquals(0, run(checkout, "tar", "-xf", archive.toString()));
            assertEquals(
                    0,
                    run(
                            checkout,
                            "mvn",
                            "-q",
                            "-B",
                            "-Dmaven.test.skip",
                            "-pl",
                            "codec,native-bridge,verticles",
                            "package"),
                    "see .shoal/" + COMMIT + ".log");
        }
        return checkout;
    }

    private int run(Path folder, String... command) throws IOException, InterruptedException {
        var builder = new ProcessBuilder(command).directory(folder.toFile()).redirectErrorStream(true);
        builder.environment().put("JAVA_HOME", System.getProperty("java.home"));
        builder.environment().put("MAVEN_BASEDIR", folder.toString()); // The old tree lies within today's.
        return builder.redirectOutput(ProcessBuilder.Redirect.appendTo(Program.REPOSITORY
                        .resolve(".shoal")
                        .resolve(COMMIT + ".log")
                        .toFile()))
                .start()
                .waitFor();
    }
}
