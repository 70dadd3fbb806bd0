package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.hub.ModelCatalogue;
import shoal.verticles.testbed.Computer;
import tools.jackson.databind.JsonNode;

@Tag("names")
final class SearchStoryTest {
    @Test
    void aPlainMemberPredictsForAllThatAreOn(@TempDir Path directory) throws IOException {
        try (var testbed = Checkout.story(directory).withOptions("--set=compute.memoryBytes=4000000000")) {
            Computer desk = testbed.on("desk").up(Checkout.MODEL.toString());
            String api = desk.api();
            String code = desk.invitation("--no-standby");
            testbed.on("laptop").join(code).awaitLine("page and API");
            try (InputStream in = URI.create(api + "/shoal/catalogue").toURL().openStream()) {
                List<JsonNode> offers =
                        Checkout.JSON.readTree(in).path("models").valueStream().toList();
                assertEquals(ModelCatalogue.entries().size(), offers.size());
                assertEquals(
                        offers.stream()
                                .sorted(Comparator.comparing((JsonNode each) ->
                                                !each.path("fits").asBoolean())
                                        .thenComparingLong(
                                                each -> each.path("size").asLong()))
                                .toList(),
                        offers);
                JsonNode split = offers.stream()
                        .filter(each -> each.path("name").asString().equals("qwen3:8b"))
                        .findFirst()
                        .orElseThrow();
                assertEquals("fits on desk + laptop", split.path("fit").asString());
                assertTrue(split.path("tokens_per_second").asDouble() > 0);
            }

            String both = testbed.on("laptop").attempt("search", "qwen3:").said();
            assertTrue(
                    both.matches(
                            "(?s).*:4b [^\n]* alone, context \\d+k +about .*:8b [^\n]* fits on \\w+ \\+ \\w+, context 14k +about .*:14b [^\n]* needs 2.1 GB more memory.*"),
                    both);
            String picks = testbed.on("laptop")
                    .attempt("search", "--json")
                    .json()
                    .required("picks")
                    .toString();
            assertTrue(
                    picks.matches(".*To chat.*context \\d+k, reads about \\d+ and writes .*To code.*For pictures.*"),
                    picks);
            String doctor = testbed.on("laptop").attempt("doctor").out();
            assertTrue(doctor.matches("\\S+:.* fits on .* 7.2 GB of memory(?s).*"), doctor);
            String seeing = testbed.on("laptop").command("search", "vision");
            assertTrue(seeing.contains("qwen3-vl:4b") && !seeing.contains("qwen3:4b"), seeing);
            assertEquals(
                    2,
                    testbed.on("laptop")
                            .attempt("plan", Checkout.MODEL.toString(), "--json")
                            .json()
                            .path("nodes")
                            .size());

            desk.crash();
            JsonNode alone =
                    testbed.on("laptop").attempt("search", "qwen3:8b", "--json").json();
            assertEquals("desk", alone.at("/absent/0").asString());
            assertFalse(alone.at("/models/0/fits").asBoolean(true));
        }
    }
}
