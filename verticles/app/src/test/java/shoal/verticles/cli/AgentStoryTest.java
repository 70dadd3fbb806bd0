package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.CacheType;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** What a coding agent asks of two machines: long prompts that are prefilled together and once, and room for them. */
final class AgentStoryTest {
    private Testbed testbed;

    @BeforeEach
    void begin(@TempDir Path directory) throws IOException {
        testbed = Checkout.story(directory)
                .withOptions(
                        "--log-level=info",
                        "--set=compute.threads=1",
                        "--set=compute.givesWay=false",
                        "--set=coordinator.groups=never");
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    /** A tiny model prefills any prompt before a second machine could help. */
    private static String model(Computer desk, String like) {
        desk.command("make-model", "--like", like, "--type", "Q8_0", "--out", "m.gguf");
        return desk.home.resolve("m.gguf").toString();
    }

    private static String ask(Computer machine, int tokens, String more) {
        return machine.request(
                        "POST",
                        "/v1/completions",
                        "{\"model\": \"default\", \"temperature\": 0, \"max_tokens\": 4, \"logprobs\": 1, \"prompt\": "
                                + new Random(1).ints(tokens, 300, 1000).boxed().toList() + more + "}")
                .body();
    }

    private static JsonNode answer(Computer machine, int tokens) {
        JsonNode answer = Checkout.JSON.readTree(ask(machine, tokens, ""));
        assertTrue(answer.at("/choices/0/logprobs/token_logprobs/0").isNumber(), answer::toString);
        return answer;
    }

    private static void assertCached(int least, JsonNode answer) {
        assertTrue(answer.at("/usage/prompt_tokens_details/cached_tokens").asInt(0) >= least, answer::toString);
    }

    @Test
    @Tag("deep")
    @Tag("agent")
    void twoMachinesPrefillAPromptOnceAndGiveTheBitsOfOne() throws Exception {
        prefillTogether("qwen2-0.5b", 2096);
    }

    @Test
    @Tag("deep")
    @Tag("agent")
    void aRecurrentStateTravelsWithThePages() throws Exception {
        prefillTogether("qwen35-0.8b", 2080);
    }

    /** @param kept of the second prompt: up to its last whole page, or its last snapshot */
    private void prefillTogether(String like, int kept) throws Exception {
        var desk = testbed.on("desk");
        String model = model(desk, like);
        var alone = testbed.on("alone").up(model).awaitLine("ready on ");
        List<JsonNode> expected = Stream.of(1500, 2100, 2120)
                .map(tokens -> answer(alone, tokens).path("choices"))
                .toList();
        alone.crash();
        var laptop = testbed.on("laptop")
                .join(desk.up(model).awaitLine("ready on ").invitation())
                .awaitLine("the whole model is here");
        desk.awaitLog("stands by for layers");

        String stream = ask(laptop, 1500, ", \"stream\": true");
        assertTrue(stream.contains(" of 1,500 tokens, on desk and laptop"), stream + desk.said());
        assertEquals(expected.get(0), answer(laptop, 1500).path("choices"));
        assertEquals(expected.get(1), answer(laptop, 2100).path("choices"));
        assertFalse(desk.machine().output().contains("without their spares"), desk::said);
        desk.awaitLog("2100 prompt tokens (1488 cached)");

        Testbed.await(
                () -> Stream.of(desk, laptop)
                        .anyMatch(each -> each.machine().output().contains(kept + " tokens has its second copy")),
                testbed::said);
        desk.crash();
        JsonNode next = answer(laptop, 2120);
        assertCached(2048, next);
        assertEquals(expected.get(2), next.path("choices"));
    }

    /** One machine holds 5,100 tokens beside the weights. The model is narrow, so that one thread prefills 6,000 in seconds. */
    @Test
    @Tag("deep")
    @Tag("agent")
    void aLongerRequestPlacesTheLayersAnewAndKeepsItsCache(@TempDir Path folder) throws Exception {
        var desk = testbed.on("desk");
        Path model = folder.resolve("m.gguf");
        var recipe =
                new Recipe("narrow", Recipe.Family.QWEN2, 6, 256, 8, 1, 32, 6144, 1024, 32_768, 1e6f, 0, 0, 0, true);
        long weightsBytes = RandomModel.write(recipe, FileType.Q8_0, true, 1, model, _ -> {});
        long positionBytes = 2L * recipe.layers() * recipe.kvHeads() * CacheType.INT8.headBytes(recipe.headSize());
        testbed.withOptions("--set=compute.memoryBytes=" + (weightsBytes + 5100 * positionBytes));
        desk.up(model.toString()).awaitLine("ready on ");
        assertTrue(ask(desk, 6000, "").matches("(?s).*maximum context length is 5\\d{3} tokens.*another machine.*"));
        answer(desk, 1500);
        desk.command("stop", "m");
        desk.awaitOutput("No model is loaded", "ps");
        assertTrue(desk.command("show", "m").matches("(?s).*context +5\\d{3} tokens.*"));
        assertTrue(desk.request("GET", "/v1/models", "").body().matches("(?s).*\"context_length\": ?5\\d{3}\\b.*"));
        answer(desk, 10);

        testbed.on("laptop").join(desk.invitation());
        desk.awaitOutput("32768 tokens", "show", "m");
        assertCached(1488, answer(desk, 6000));
    }

    @Test
    @Tag("deep")
    @Tag("agent")
    void aGroupAnswersWhatSectionsHavePrefilled() throws Exception {
        var desk = testbed.on("desk");
        String model = model(desk, "qwen2-0.5b");
        JsonNode expected = answer(testbed.on("alone").up(model).awaitLine("ready on "), 1500)
                .path("choices");
        testbed.on("laptop")
                .join(desk.up(model, "--set=coordinator.groups=always").invitation("--no-standby"));
        desk.awaitLog("stands by for layers").awaitOutput("helping", "status");
        assertEquals(expected, answer(desk, 1500).path("choices"));
        assertTrue(desk.machine().output().contains("is read together"), desk::said);
    }

    @Test
    void launchNamesWhatIsMissing() throws Exception {
        var desk = testbed.on("desk").up(Checkout.MODEL.toString()).awaitLine("ready on ");
        desk.variable("PATH", desk.home.toString());
        assertSays("It knows claude, codex", desk.attempt("launch", "emacs"));
        assertSays("npm install -g @openai/codex", desk.attempt("launch", "codex"));
        assertTrue(Files.writeString(desk.home.resolve("codex"), "#!/bin/sh\nexit 7\n")
                .toFile()
                .setExecutable(true));
        assertSays("is not trained for tools. shoal pull", desk.attempt("launch", "codex"));
        assertEquals(
                7, desk.attempt("launch", "codex", "--model", "stories-q8_0").awaitExit());
        assertEquals(
                7, desk.attempt("launch", "codex", "--", "-m", "stories-q8_0").awaitExit());
        assertSays("the swarm has no model", desk.attempt("launch", "codex", "--", "-m", "gpt-5"));
    }

    private static void assertSays(String words, Run command) {
        assertTrue(command.output().replaceAll("\\s+", " ").contains(words), command::said);
    }

    @Test
    @Tag("deep")
    @Tag("agent")
    void aPersonSeesNoOthersPrompt() throws Exception {
        var desk = testbed.on("desk");
        desk.up(model(desk, "qwen2-0.5b")).awaitLine("ready on ");
        String key = desk.command("people", "add", "Ann", "--key");
        var _ = CompletableFuture.supplyAsync(() -> ask(desk, 6000, ""), Thread::startVirtualThread);
        desk.awaitOutput("of 6,000 tokens", "ps");
        String seen =
                desk.request("GET", "/v1/shoal/nodes", "", "X-Api-Key", key).body();
        assertTrue(seen.contains("\"prompts\":[]"), seen);
        assertEquals(6000, desk.get("/v1/shoal/nodes").at("/prompts/0/tokens").asInt());
    }
}
