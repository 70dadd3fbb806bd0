package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.LayerRange;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/**
 * Two similar machines prefill a long prompt faster than one, because each computes only a part of it. The machines share the work by
 * their measured speeds, so no other test runs beside this one.
 */
@Tag("promise")
final class ParallelPrefillIT {
    private static final String MODEL = "smollm2:135m";
    private static final int LAYERS = 30;
    private static final Pattern POSITIONS = Pattern.compile(
            "(?m)^shoal_(?:stage_tokens|section_positions)_total\\{.*node=\"(\\w+)\"(?:,layers=\"([^\"]+)\")?} (\\d+)$");

    @Test
    void eachOfTwoMachinesComputesAPartOfALongPrompt(@TempDir Path directory) throws Exception {
        PublishedModels.requireSmol();
        // Each machine gets one of the test's two cores.
        try (Testbed testbed = Checkout.processes(directory)
                .withOptions(
                        "--log-level=info",
                        "--set=compute.device=cpu",
                        "--set=compute.threads=1",
                        "--set=compute.givesWay=false")) {
            Computer desk = testbed.on("desk").up(MODEL).awaitLine("ready on ");
            testbed.on("laptop").join(desk.invitation()).awaitLine("the whole model is here");
            desk.awaitLog("stands by for layers");
            complete(desk, "Hello"); // The first request ends the warm-up, whose tokens would count.

            Map<String, Long> before = positions(desk);
            JsonNode answer = complete(
                    desk,
                    IntStream.range(0, 300)
                                    .mapToObj(day -> "On day " + day + " the fox ran over the hill. ")
                                    .collect(Collectors.joining())
                            + "On day 300 the fox ran over the");
            assertEquals(" hill", answer.at("/choices/0/text").asString(""), answer::toString);

            Map<String, Long> computed = positions(desk);
            computed.replaceAll((node, positions) -> positions - before.getOrDefault(node, 0L));
            long whole = LAYERS * answer.at("/usage/prompt_tokens").asLong();
            long sum = computed.values().stream().mapToLong(Long::longValue).sum();
            String story = computed + " of " + whole + " positions\n" + desk.said();
            assertEquals(2, computed.size(), story);
            assertTrue(sum >= whole && sum < whole * 1.1, "each position is computed once: " + story);
            assertTrue(computed.values().stream().allMatch(positions -> positions < whole * 0.8), story);
        }
    }

    private static JsonNode complete(Computer machine, String prompt) {
        String body = Checkout.JSON.writeValueAsString(
                Map.of("model", MODEL, "prompt", prompt, "temperature", 0, "max_tokens", 1));
        return Checkout.JSON.readTree(
                machine.request("POST", "/v1/completions", body).body());
    }

    /** By node, in its stages and its sections, each layer counted. */
    private static Map<String, Long> positions(Computer coordinator) {
        var positions = new HashMap<String, Long>();
        Matcher line =
                POSITIONS.matcher(coordinator.request("GET", "/metrics", "").body());
        while (line.find()) {
            int layers =
                    line.group(2) == null ? 1 : LayerRange.parse(line.group(2)).count();
            positions.merge(line.group(1), layers * Long.parseLong(line.group(3)), Long::sum);
        }
        return positions;
    }
}
