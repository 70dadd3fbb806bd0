package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** A swarm of the last release is upgraded as its users do it: a package on the owner's machine, and {@code shoal upgrade} on the others. */
@Tag("promise")
final class UpgradeIT {
    private static final String PROMPT = "Once upon a time, there was a little girl who lived by the sea. ".repeat(24);
    private static final Pattern PAGE = Pattern.compile("page and API +(http://\\S+)");

    @TempDir
    private Path directory;

    private final List<Machine> machines = new ArrayList<>();

    /** Its Shoal runs in the background, and so outlives the commands. */
    private final class Machine {
        final Computer computer;
        List<String> shoal = EarlierVersion.SEVENTH.command();

        Machine(Testbed testbed, String name) {
            computer = testbed.on(name);
            machines.add(this);
        }

        Run attempt(String... words) {
            Run command = computer.launch(
                            Stream.concat(shoal.stream(), Stream.of(words)).toList())
                    .closeInput();
            command.awaitExit(3); // An upgrade downloads, ends the machine, and starts it again.
            return command;
        }

        String type(String... words) {
            Run command = attempt(words);
            assertEquals(0, command.awaitExit(), command::said);
            return command.out();
        }

        void start(String command, String argument) {
            type(
                    command,
                    argument,
                    "--background",
                    "--port=0",
                    "--listen-addr=127.0.0.1",
                    "--set=coordinator.warmUpSeconds=0",
                    "--set=prefix.minTokens=64");
        }

        /** Returns the output without its line breaks. */
        String await(String wanted, String... words) throws Exception {
            var said = new AtomicReference<>("");
            Testbed.await(
                    () -> {
                        said.set(attempt(words).out().replaceAll("\\s+", " "));
                        return said.get().contains(wanted);
                    },
                    () -> "no '" + wanted + "' in: " + said.get());
            return said.get();
        }

        JsonNode ask(String model, String key) throws IOException, InterruptedException {
            Matcher page = PAGE.matcher(type("status"));
            assertTrue(page.find());
            String body = Checkout.JSON.writeValueAsString(
                    Map.of("model", model, "prompt", PROMPT, "max_tokens", 12, "temperature", 0));
            try (var client = HttpClient.newHttpClient()) {
                HttpResponse<String> reply = client.send(
                        HttpRequest.newBuilder(URI.create(page.group(1) + "/v1/completions"))
                                .header("Content-Type", "application/json")
                                .header("Authorization", "Bearer " + key)
                                .POST(HttpRequest.BodyPublishers.ofString(body))
                                .build(),
                        HttpResponse.BodyHandlers.ofString());
                assertEquals(200, reply.statusCode(), reply::body);
                return Checkout.JSON.readTree(reply.body());
            }
        }
    }

    @Test
    void aSwarmOfTheLastReleaseUpgradesItselfAndLosesNothing() throws Exception {
        try (var testbed = Checkout.processes(directory).withOwnHomes()) {
            try {
                upgrade(new Machine(testbed, "desk"), new Machine(testbed, "laptop"), new Machine(testbed, "attic"));
            } finally {
                machines.forEach(machine -> machine.attempt("down", "--now"));
            }
        }
    }

    private static void upgrade(Machine desk, Machine laptop, Machine attic) throws Exception {
        desk.start("up", Checkout.MODEL.toString());
        String code = Computer.code(desk.type("invite", "--uses=2"));
        laptop.start("join", code);
        attic.start("join", code);
        String key = Checkout.JSON
                .readTree(desk.type("people", "add", "Ann", "--key", "--json"))
                .required("key")
                .asString();
        desk.type("cp", "stories-q8_0", "teller");
        desk.await("any machine", "status");
        JsonNode before = attic.ask("teller", key);
        String people = desk.type("people", "--json");
        List<String> members = ids(desk);

        desk.shoal = Checkout.plainly();
        assertTrue(
                desk.attempt("status").said().contains("run: shoal restart"), "a new command tells of the old machine");
        desk.type("restart");
        for (String command : List.of("members", "status")) {
            desk.await(
                    "it runs Shoal 0.7.0, and cannot work with this machine. On the older one, run: shoal upgrade",
                    command);
        }
        laptop.await("on the older machine, run: shoal upgrade", "status");
        assertEquals(text(before), text(laptop.ask("teller", key)), "the old machines work among themselves");

        Stream.of(laptop, attic).parallel().forEach(member -> {
            String said = member.type("upgrade");
            assertTrue(said.contains("This machine runs Shoal "), said);
            member.shoal =
                    List.of(member.computer.home.resolve(".local/bin/shoal").toString());
        });
        desk.await("any machine", "status");
        assertFalse(desk.type("members").contains("0.7.0"));
        assertEquals(members, ids(attic));
        assertEquals(names(people), names(desk.type("people", "--json")));
        JsonNode after = attic.ask("teller", key);
        assertEquals(text(before), text(after));
        assertNotEquals(
                0, after.at("/usage/prompt_tokens_details/cached_tokens").asInt(), "Ann's cache has served");
    }

    private static String text(JsonNode reply) {
        return reply.requiredAt("/choices/0/text").asString();
    }

    private static List<String> ids(Machine machine) {
        return Checkout.JSON.readTree(machine.type("members", "--json")).findValuesAsString("id");
    }

    private static List<String> names(String people) {
        return Checkout.JSON.readTree(people).findValuesAsString("name");
    }
}
