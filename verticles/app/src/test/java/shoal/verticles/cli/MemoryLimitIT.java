package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** The real size of a machine's process stays within its memory setting. */
@Tag("deep")
@Tag("loading")
@EnabledOnOs(OS.LINUX)
final class MemoryLimitIT {
    private static final String PROMPT = "The quick brown fox jumps over the lazy dog. ".repeat(100);

    @Test
    void throughLoadsUnloadsAndALoweredLimit(@TempDir Path directory) throws Exception {
        PublishedModels.requireSmol();
        List<String> models = List.of(
                "hf.co/HuggingFaceTB/SmolLM2-135M-Instruct:Q8_0",
                "hf.co/HuggingFaceTB/SmolLM2-135M-Instruct:Q4_0",
                "hf.co/HuggingFaceTB/SmolLM2-135M-Instruct:F16",
                "hf.co/HuggingFaceTB/SmolLM2-135M-Instruct:BF16");
        try (Testbed testbed = Checkout.processes(directory)) {
            Computer desk = testbed.on("desk");
            desk.command("config", "set", "memory", "1400MB");
            desk.up("--set=compute.device=cpu").awaitStart();
            models.forEach(model -> desk.command("pull", model));
            models.forEach(model -> ask(desk, model));
            assertEquals(models.size(), states(desk).size());
            awaitWithin(desk, 1_400_000_000);

            desk.command("config", "set", "memory", "900MB");
            testbed.await(() ->
                    states(desk).size() < models.size() && states(desk).stream().allMatch("loaded"::equals));
            awaitWithin(desk, 900_000_000);
            for (String model : models) {
                ask(desk, model);
                awaitWithin(desk, 900_000_000);
            }
            models.forEach(model -> desk.command("stop", model));
            awaitWithin(desk, 400_000_000);
        }
    }

    private static void ask(Computer desk, String model) {
        String answer = desk.request(
                        "POST",
                        "/v1/completions",
                        "{\"model\":\"" + model + "\",\"prompt\":\"" + PROMPT + "\",\"max_tokens\":4}")
                .body();
        assertTrue(answer.contains("\"choices\""), answer);
    }

    private static List<String> states(Computer desk) {
        return desk.get("/v1/shoal/loads").findValuesAsString("state");
    }

    /** Garbage goes back to the system some seconds after a change. */
    private static void awaitWithin(Computer desk, long bytes) throws Exception {
        Testbed.await(
                () -> resident(desk) <= bytes, () -> resident(desk) + " bytes are resident, allowed are " + bytes);
    }

    private static long resident(Computer desk) {
        try (Stream<String> lines =
                Files.lines(Path.of("/proc/" + desk.machine().process.pid(), "status"))) {
            return lines.filter(line -> line.startsWith("VmRSS:"))
                    .mapToLong(line -> 1024 * Long.parseLong(line.replaceAll("\\D", "")))
                    .sum();
        } catch (IOException ended) {
            throw new UncheckedIOException(ended);
        }
    }
}
