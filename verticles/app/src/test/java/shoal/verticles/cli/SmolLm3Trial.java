package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * SmolLM3-3B thinks and calls tools. It is too slow for the suite, so {@code ./shoal test --smollm3} runs this. What the
 * model wrote goes to target/smollm3.json; a copy of that file is the input of RecordedRepliesTest. The template
 * writes the date into the prompt, so the thoughts differ from day to day.
 */
final class SmolLm3Trial {
    private static final String ORIGINAL = "hf.co/HuggingFaceTB/SmolLM3-3B";
    private static final String MODEL = "smollm3:3b";
    private static final String SYSTEM = "You are a helpful assistant. Keep your thoughts very short.";
    private static final JsonNode WEATHER = Program.JSON.readTree("""
            {"name": "get_weather", "description": "Get the weather in a city", "parameters":
             {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}}""");

    @TempDir
    private Path directory;

    @Test
    void itsTokensAreThoseOfTransformersAloneAndThroughAKill() throws Exception {
        PublishedModels.require(ORIGINAL);
        JsonNode alone = TwoMachines.recorded("thinking").get(0);
        JsonNode shared = TwoMachines.recorded("thinking").get(1);
        try (var home = new TwoMachines(directory, ORIGINAL, TwoMachines.SPLIT, Program.WITHOUT_DRAFTS)) {
            assertEquals(
                    alone.path("text").asString().strip(),
                    home.program
                            .run(
                                    "alone",
                                    "generate",
                                    "--model",
                                    ORIGINAL,
                                    "--prompt",
                                    alone.path("prompt").asString(),
                                    "--tokens=24",
                                    "--temperature=0",
                                    "--no-draft")
                            .out()
                            .strip());
            ObjectNode request = Program.JSON
                    .createObjectNode()
                    .put("model", "default")
                    .put("prompt", shared.path("prompt").asString())
                    .put("temperature", 0)
                    .put("max_tokens", 24);
            assertEquals(
                    shared.path("text").asString(), home.answerThroughAKill("/v1/completions", request), home::logs);
        }
    }

    @Test
    void itThinksAndCallsThroughEachApi() throws Exception {
        PublishedModels.require(MODEL);
        try (var home = new TwoMachines(directory, MODEL)) {
            var written = Program.JSON.createArrayNode();
            for (boolean thinks : new boolean[] {false, true}) {
                var call = new ChatApi.Question(
                        MODEL, SYSTEM, "How is the weather in Oslo?", null, List.of(WEATHER), thinks, 600);
                ChatApi.Answer called = sameThroughEachApi(home, call);
                assertEquals(
                        List.of(new ChatApi.Call("get_weather", Program.JSON.readTree("{\"city\": \"Oslo\"}"))),
                        called.calls());
                var sum = new ChatApi.Question(MODEL, SYSTEM, "What is 2 + 3?", null, List.of(), thinks, 600);
                ChatApi.Answer summed = sameThroughEachApi(home, sum);
                assertTrue(summed.text().contains("5") && summed.calls().isEmpty(), summed::toString);
                written.add(record(home, call, called)).add(record(home, sum, summed));
                Files.writeString(Path.of("target/smollm3.json"), written.toPrettyString() + "\n");
            }
        }
    }

    private static ChatApi.Answer sameThroughEachApi(TwoMachines home, ChatApi.Question question) throws Exception {
        ChatApi.Answer first = ChatApi.CHAT.ask(home.desk, question, false);
        assertEquals(question.thinks(), !first.thought().isBlank(), first::toString);
        assertFalse((first.thought() + first.text()).matches("(?s).*</?(think|tool_call)>.*"), first::toString);
        for (ChatApi api : ChatApi.values()) {
            assertEquals(first, api.ask(home.desk, question, true), api::name);
            if (api != ChatApi.CHAT) {
                assertEquals(first, api.ask(home.desk, question, false), api::name);
            }
        }
        return first;
    }

    /** The answer beside the text that it was parsed from, which a receipt has. */
    private static JsonNode record(TwoMachines home, ChatApi.Question question, ChatApi.Answer answer)
            throws Exception {
        ObjectNode entry = Program.JSON.createObjectNode().put("thinks", question.thinks());
        ChatApi.send(
                home.desk,
                ChatApi.CHAT.path,
                ChatApi.CHAT.request(question).put("receipt", true),
                reply -> entry.set("written", reply.at("/receipt/receipt/text")));
        return entry.setAll(Program.JSON.<ObjectNode>valueToTree(answer));
    }
}
