package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.ggml.GgmlFiles;
import shoal.testkit.lab.Run;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** A trained model answers eight clients at once on ggml's back ends. */
@Tag("deep")
@Tag("ggml-crowds")
class GgmlCrowdsIT {
    private static final String MODEL = PublishedModels.SMOL + ":Q8_0";

    @TempDir
    private Path directory;

    private Testbed testbed;

    @BeforeEach
    void open() {
        assumeTrue(Files.isDirectory(GgmlIT.GGML), "ggml is missing; .ci/install.sh ggml installs it");
        testbed = Checkout.processes(directory).withOptions("--log-level=info");
        testbed.variable(GgmlFiles.VARIABLE, GgmlIT.GGML.toString());
        testbed.variable("XDG_CACHE_HOME", directory.resolve("cache").toString());
    }

    @AfterEach
    void close() {
        if (testbed != null) {
            testbed.close();
        }
    }

    @Test
    void onTheCpuBackEnd() throws Exception {
        assertEightAreAnswered(testbed, "ggml:CPU");
    }

    @Test
    void onVulkan() throws Exception {
        String cache = GgmlIT.GGML.getParent().toString();
        var lavapipe = new Properties();
        lavapipe.load(new StringReader(Files.readString(Checkout.REPOSITORY.resolve(".ci/lavapipe.properties"))));
        lavapipe.forEach((name, value) -> testbed.variable((String) name, ((String) value).replace("CACHE", cache)));
        assumeTrue(
                Files.exists(Path.of(lavapipe.getProperty("VK_DRIVER_FILES").replace("CACHE", cache))),
                "lavapipe is missing; .ci/install.sh lavapipe installs it");
        assertEightAreAnswered(testbed, "vulkan:0");
    }

    /** Each client counts from another number, so an answer that read another's rows would show it. */
    static void assertEightAreAnswered(Testbed testbed, String device) throws Exception {
        PublishedModels.require(MODEL);
        Computer desk = testbed.on("desk");
        Run machine = desk.up(
                        Models.resolve(MODEL, Environment.ofProcess()).toString(), "--set=compute.device=" + device)
                .machine();
        try (var api = new Streams(Computer.api(machine), 12).about(GgmlCrowdsIT::prompt)) {
            api.awaitHealth();
            List<String> texts = api.begin(8).texts();
            for (int client = 0; client < texts.size(); client++) {
                String text = texts.get(client);
                // The odd clients draw their tokens, and may go astray.
                assertTrue(client % 2 == 0 ? text.equals(counting(client, 7, 10)) : !text.isEmpty(), texts::toString);
            }
            Run status = desk.attempt("status");
            assertTrue(status.out().matches("(?si).* on " + device + ".*"), status::said);
            assertFalse(machine.said().matches("(?s).*(Validation Error|to the CPU|CPU computes).*"), machine::said);
        }
    }

    private static String prompt(int client) {
        return "Count:" + counting(client, 1, 7);
    }

    private static String counting(int client, int from, int end) {
        return IntStream.range(from, end)
                .mapToObj(number -> " " + (10 * (client + 1) + number) + ",")
                .collect(Collectors.joining());
    }
}
