package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** Whose conversations lie on which disk, while people and machines come and go. */
@Tag("members")
final class CacheStoryTest {
    private static final String SHORT_PROMPTS = "--set=prefix.minTokens=64";

    @Test
    void aCacheGoesFromEveryMachineWithItsOwner(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.story(directory)) {
            // A machine that stands back for other programs has no layers, and so keeps no further cache.
            testbed.withOptions("--set=compute.givesWay=false");
            Computer desk = testbed.on("desk")
                    .up(
                            SHORT_PROMPTS,
                            "--set=coordinator.nodes=2",
                            "--set=coordinator.groups=never",
                            "--set=coordinator.spares=0");
            Computer laptop = testbed.on("laptop")
                    .join(desk.invitation("--no-standby"), SHORT_PROMPTS)
                    .awaitStart();
            desk.command("pull", Checkout.MODEL.toString());
            String ann = desk.command("people", "add", "Ann", "--key");
            String ben = desk.command("people", "add", "Ben", "--key");
            cachedTokens(desk, ann);
            cachedTokens(desk, ben);
            awaitOwners(2, desk, laptop);
            assertTrue(cachedTokens(desk, ann) > 64);

            assertEquals(
                    Checkout.JSON.readTree("{\"cleared\":2,\"pending\":0,\"older\":0,\"failed\":[]}"),
                    Checkout.JSON.readTree(desk.request("POST", "/v1/shoal/me/clear-cache", "{}", "X-Api-Key", ann)
                            .body()));
            assertEquals(List.of(1L, 1L), List.of(owners(desk), owners(laptop)));
            assertEquals(0, cachedTokens(desk, ann), "the memory has forgotten it too");
            assertTrue(cachedTokens(desk, ben) > 64);
            awaitOwners(2, desk, laptop);

            assertEquals("The cached conversations are deleted on desk, laptop.", laptop.command("prefix", "clear"));
            assertEquals(List.of(0L, 0L), List.of(owners(desk), owners(laptop)));
            assertEquals(List.of(0, 0), List.of(cachedTokens(desk, ann), cachedTokens(desk, ben)));
            awaitOwners(2, desk, laptop);

            laptop.crash();
            desk.command("people", "remove", "Ben");
            assertEquals(List.of(1L, 2L), List.of(owners(desk), owners(laptop)));
            awaitOwners(1, laptop.restart().awaitStart());

            desk.command("remove", "laptop", "--yes");
            awaitOwners(0, laptop);
            desk.command("rm", Checkout.MODEL.getFileName().toString());
            assertEquals(0, owners(desk));
        }
    }

    @Test
    void anUnstoredConversationIsCachedInMemoryAlone(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.story(directory)) {
            Computer desk = testbed.on("desk")
                    .up(Checkout.MODEL.toString(), SHORT_PROMPTS)
                    .awaitLine("ready on ");
            Computer laptop = testbed.on("laptop")
                    .join(desk.invitation("--no-standby"), SHORT_PROMPTS)
                    .awaitStart();
            String body = "{\"prompt\":\"" + "The cat sat. ".repeat(90) + "\",\"max_tokens\":1,\"store\":false}";
            laptop.request("POST", "/v1/completions", body);
            String again = desk.request("POST", "/v1/completions", body).body();
            assertTrue(
                    Checkout.JSON
                                    .readTree(again)
                                    .at("/usage/prompt_tokens_details/cached_tokens")
                                    .asInt()
                            > 256,
                    again);
            desk.variable("SHOAL_NOHISTORY", "1")
                    .command("run", Checkout.MODEL.getFileName().toString(), "The dog ran. ".repeat(90), "--tokens=1");

            // Files are written in their order, so the others would be there by now.
            cachedTokens(desk, desk.command("people", "add", "Ann", "--key"));
            Testbed.await(() -> owners(desk) + owners(laptop) > 0, desk::said);
            assertEquals(
                    List.of(),
                    Stream.concat(files(desk), files(laptop))
                            .filter(file -> file.toString().contains(".common."))
                            .toList());
        }
    }

    @Test
    void anUnstoredConversationKeepsItsModelLoadedForAnHour(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.story(directory)) {
            Computer desk = testbed.on("desk").up().awaitStart();
            desk.command("pull", Checkout.MODEL.toString());
            desk.request("POST", "/v1/completions", "{\"prompt\":\"Once\",\"max_tokens\":1,\"store\":false}");
            Testbed.await(
                    () -> desk.get("/v1/shoal/loads").at("/models/0/expires_in").asInt(0) > 3000,
                    () -> desk.command("ps"));
        }
    }

    @Test
    @Tag("deep")
    void aChatThatIsDeletedWhileShoalIsOffTakesItsCacheAlong(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.story(directory)) {
            testbed.withOptions(
                    SHORT_PROMPTS,
                    "--set=compute.givesWay=false",
                    "--set=coordinator.nodes=2",
                    "--set=coordinator.groups=never");
            Computer desk = testbed.on("desk").up(Checkout.MODEL.toString());
            Computer laptop =
                    testbed.on("laptop").join(desk.invitation("--no-standby")).awaitStart();
            desk.awaitLine("ready on ")
                    .start("chat", "--tokens=1")
                    .tell("My PIN is 4711. ".repeat(30))
                    .tell("/save bank")
                    .closeInput()
                    .awaitSuccess();
            awaitOwners(1, desk, laptop);
            desk.crash();

            desk.command("rm", "bank");
            assertEquals(0, owners(desk));
            desk.restart().awaitStart();
            awaitOwners(0, laptop);
        }
    }

    @Test
    void aMachineThatCannotDeleteIsNamed(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.story(directory)) {
            Computer desk = testbed.on("desk")
                    .up(Checkout.MODEL.toString(), SHORT_PROMPTS)
                    .awaitLine("ready on ");
            String ann = desk.command("people", "add", "Ann", "--key");
            cachedTokens(desk, ann);
            awaitOwners(1, desk);
            Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitStart();

            // Permissions do not stop root, but nobody can unlink a folder that has content.
            Path file = files(desk).findFirst().orElseThrow();
            Path obstacle = Files.createDirectories(
                    file.resolveSibling("a" + file.getFileName()).resolve("content"));
            Run clearing = laptop.attempt("prefix", "clear");
            assertEquals(1, clearing.awaitExit(), clearing::said);
            assertTrue(
                    clearing.output()
                            .replaceAll("\\s+", " ")
                            .matches(".*deleted on laptop\\. Not deleted on desk: a folder .* shoal logs .*"),
                    clearing::said);
            desk.awaitLog("a" + file.getFileName());
            String page = desk.request("POST", "/v1/shoal/me/clear-cache", "{}", "X-Api-Key", ann)
                    .body();
            assertEquals(
                    "desk", Checkout.JSON.readTree(page).at("/failed/0/machine").asString(""), page);

            Files.delete(obstacle);
            assertEquals("The cached conversations are deleted on desk, laptop.", laptop.command("prefix", "clear"));
        }
    }

    @Test
    void aPullTakesTheRoomOfACache(@TempDir Path directory) throws Exception {
        try (var hub = new LocalHub();
                Testbed testbed = Checkout.story(directory)) {
            byte[] model = Checkout.variant(1);
            hub.files.put("tales.gguf", model);
            Computer desk = testbed.on("desk")
                    .variable("HF_ENDPOINT", hub.endpoint())
                    .variable("HF_HUB_OFFLINE", "0")
                    .variable("HF_HUB_DISABLE_IMPLICIT_TOKEN", "1")
                    .up(Checkout.MODEL.toString(), SHORT_PROMPTS, "--set=store.quotaBytes=" + (model.length + 4096))
                    .awaitLine("ready on ");
            cachedTokens(desk, desk.command("people", "add", "Ann", "--key"));
            awaitOwners(1, desk);

            desk.command("pull", "hf.co/" + LocalHub.REPOSITORY);
            assertEquals(0, owners(desk));
        }
    }

    private static int cachedTokens(Computer machine, String key) {
        String body = Checkout.JSON
                .createObjectNode()
                .put("model", Checkout.MODEL.getFileName().toString())
                .put("prompt", "Once upon a time there was a cat. ".repeat(32))
                .put("max_tokens", 2)
                .toString();
        return Checkout.JSON
                .readTree(machine.request("POST", "/v1/completions", body, "X-Api-Key", key)
                        .body())
                .requiredAt("/usage/prompt_tokens_details/cached_tokens")
                .asInt();
    }

    private static Stream<Path> files(Computer machine) {
        return machine.command("prefix", "ls", "--json")
                .lines()
                .map(line ->
                        Path.of(Checkout.JSON.readTree(line).required("file").asString()));
    }

    private static long owners(Computer machine) {
        return files(machine)
                .map(file -> file.getFileName().toString().split("\\.")[1])
                .distinct()
                .count();
    }

    private static void awaitOwners(int count, Computer... machines) throws Exception {
        for (Computer machine : machines) {
            Testbed.await(
                    () -> owners(machine) == count,
                    () -> String.join("\n", machine.said(), machine.command("prefix", "ls"), machine.command("ps")));
        }
    }
}
