package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.testkit.lab.Run;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** Two homes behind routers and a public relay, in network namespaces, with a published model. */
@Tag("deep")
@Tag("routers")
final class HomesIT {
    private static final String LAB = "homes" + ProcessHandle.current().pid() % 10_000;
    private static final String RELAY = "203.0.113.1";
    private static final String QUESTION = """
            {"prompt": "Once upon a time", "max_tokens": 150, "temperature": 0, "stream": true}""";

    @TempDir
    private Path directory;

    private Testbed testbed;
    private String lab;

    @BeforeEach
    void begin() throws IOException {
        testbed = Checkout.processes(directory);
        testbed.variable("LAB", LAB);
        lab = Path.of(
                        System.getenv()
                                .getOrDefault(
                                        "SHOAL_SHARED",
                                        Checkout.REPOSITORY
                                                .resolveSibling("shared")
                                                .toString()),
                        "probes/nat/lab.sh")
                .toString();
        assumeTrue(Files.exists(Path.of(lab)), lab + " is missing");
        assumeTrue(
                testbed.on("lab")
                                .launch(List.of(
                                        "sh",
                                        "-c",
                                        "command -v nft conntrack curl && ip netns add $LAB && ip netns del $LAB"))
                                .awaitExit()
                        == 0,
                "needs root, iproute2, nftables, conntrack and curl");
        PublishedModels.requireSmol();
    }

    @AfterEach
    void end() {
        try (Testbed ending = testbed) {
            ending.running().forEach(Run::close);
            if (Files.exists(Path.of(lab))) {
                ending.on("lab").launch(List.of("bash", lab, "down")).awaitExit();
            }
        }
    }

    private Run on(String host, List<String> command) {
        return testbed.on(host)
                .launch(Stream.concat(Stream.of("ip", "netns", "exec", LAB + "-" + host), command.stream())
                        .toList());
    }

    private Run ask() {
        return on(
                "hb",
                List.of(
                        "curl",
                        "-sN",
                        "--noproxy",
                        "*",
                        "-H",
                        "Content-Type: application/json",
                        "-d",
                        QUESTION,
                        "http://127.0.0.1:8080/v1/completions"));
    }

    private static String text(Run answer) {
        answer.awaitExit();
        assertTrue(answer.out().contains("data: [DONE]") && !answer.out().contains("\"error\""), answer.said());
        return Streams.chunks(answer.out().lines().toList()).stream()
                .map(chunk -> chunk.path("choices").path(0).path("text").asString(""))
                .collect(Collectors.joining());
    }

    @ParameterizedTest
    @CsvSource({"port,port,direct", "port,symmetric,relay " + RELAY})
    void aRouterThatForgetsCostsNoToken(String first, String second, String way) throws Exception {
        assertEquals(
                0,
                testbed.on("lab")
                        .launch(List.of("bash", lab, "up", first, second))
                        .awaitExit());
        on("pub", Checkout.command("rendezvous", "--listen-addr", "0.0.0.0")).awaitLog("listens on");
        var up = on(
                "ha",
                Checkout.command(
                        "up",
                        Models.resolve(PublishedModels.SMOL, Environment.ofProcess())
                                .toString(),
                        "--relay",
                        RELAY,
                        "--name",
                        "kitchen",
                        "--set",
                        "coordinator.nodes=2"));
        on("hb", Checkout.command("join", Computer.code(up.awaitLine("sh1-")), "--name", "attic"))
                .awaitLine("joined \"kitchen\"");
        up.awaitLine("attic (layers ");
        String expected = text(ask());
        var status = on("hb", Checkout.command("status", "--details"));
        assertTrue(status.awaitLine("attic – kitchen  ").contains(way), status.said());

        for (String router : List.of("ra", "rb")) {
            var answer = ask();
            answer.awaitLine("id: 20");
            assertEquals(0, on(router, List.of("conntrack", "-F")).awaitExit());
            assertFalse(answer.out().contains("[DONE]"), "the router forgot too late");
            assertEquals(expected, text(answer));
        }
    }
}
