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
import shoal.verticles.hub.Catalogue;
import tools.jackson.databind.JsonNode;

@Tag("deep")
@Tag("names")
final class SearchIT {
    @Test
    void aPlainMemberPredictsForAllThatAreOn(@TempDir Path directory) throws IOException {
        try (var program = new Program(directory)) {
            Program.Running desk = start(program, "desk", "up", Program.MODEL.toString());
            String api = JoinIT.api(desk);
            String code = program.run("desk", "invite", "--no-standby", "--json")
                    .json()
                    .path("code")
                    .asString();
            start(program, "laptop", "join", code).awaitLine("page and API");
            try (InputStream in = URI.create(api + "/shoal/catalogue").toURL().openStream()) {
                List<JsonNode> offers =
                        Program.JSON.readTree(in).path("models").valueStream().toList();
                assertEquals(Catalogue.entries().size(), offers.size());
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

            String both = program.run("laptop", "search", "qwen3:").said();
            assertTrue(
                    both.matches(
                            "(?s).*:4b [^\n]* alone +about .*:8b [^\n]* fits on \\w+ \\+ \\w+ +about .*:14b [^\n]* needs 2.1 GB more memory.*"),
                    both);
            String doctor = program.run("laptop", "doctor").out();
            assertTrue(
                    doctor.lines()
                            .limit(1)
                            .anyMatch(line -> line.matches("qwen3:8b .* fits on \\w+ \\+ \\w+.* 7.2 GB of memory.*")),
                    doctor);
            assertEquals(
                    2,
                    program.run("laptop", "plan", Program.MODEL.toString(), "--json")
                            .json()
                            .path("nodes")
                            .size());

            desk.kill();
            JsonNode alone =
                    program.run("laptop", "search", "qwen3:8b", "--json").json();
            assertEquals("desk", alone.at("/absent/0").asString());
            assertFalse(alone.at("/models/0/fits").asBoolean(true));
        }
    }

    private static Program.Running start(Program program, String name, String command, String what) {
        return program.start(
                name,
                command,
                what,
                "--name=" + name,
                "--port=0",
                "--listen-addr=127.0.0.1",
                "--set=coordinator.warmUpSeconds=0",
                "--set=compute.memoryBytes=4000000000");
    }
}
