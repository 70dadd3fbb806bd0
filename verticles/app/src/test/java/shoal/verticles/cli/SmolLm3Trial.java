package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Computer;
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
    private static final JsonNode WEATHER = Checkout.JSON.readTree("""
            {"name": "get_weather", "description": "Get the weather in a city", "parameters":
             {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}}""");

    @TempDir
    private Path directory;

    @Test
    void itsTokensAreThoseOfTransformersAloneAndThroughAKill() throws Exception {
        PublishedModels.require(ORIGINAL);
        JsonNode alone = Checkout.recorded("thinking").get(0);
        JsonNode shared = Checkout.recorded("thinking").get(1);
        try (var testbed = Checkout.processes(directory).withOptions("--set=compute.device=cpu", "--log-level=info")) {
            var desk = testbed.on("desk").up(ORIGINAL, Checkout.SPLIT, Checkout.WITHOUT_DRAFTS);
            var laptop = testbed.on("laptop").join(desk.firstInvitation()).awaitStart();
            assertEquals(
                    alone.path("text").asString().strip(),
                    testbed.on("alone")
                            .attempt(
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
            ObjectNode request = Checkout.JSON
                    .createObjectNode()
                    .put("model", "default")
                    .put("prompt", shared.path("prompt").asString())
                    .put("temperature", 0)
                    .put("max_tokens", 24);
            assertEquals(
                    shared.path("text").asString(),
                    ChatApi.answerThroughAKill(desk, laptop, "/v1/completions", request),
                    testbed::said);
        }
    }

    @Test
    void itThinksAndCallsThroughEachApi() throws Exception {
        PublishedModels.require(MODEL);
        try (var testbed = Checkout.processes(directory).withOptions("--set=compute.device=cpu", "--log-level=info")) {
            var desk = testbed.on("desk").up(MODEL);
            var laptop = testbed.on("laptop").join(desk.firstInvitation()).awaitStart();
            var written = Checkout.JSON.createArrayNode();
            for (boolean thinks : new boolean[] {false, true}) {
                var call = new ChatApi.Question(
                        MODEL, SYSTEM, "How is the weather in Oslo?", null, List.of(WEATHER), thinks, 600);
                ChatApi.Answer called = sameThroughEachApi(desk, call);
                assertEquals(
                        List.of(new ChatApi.Call("get_weather", Checkout.JSON.readTree("{\"city\": \"Oslo\"}"))),
                        called.calls());
                var sum = new ChatApi.Question(MODEL, SYSTEM, "What is 2 + 3?", null, List.of(), thinks, 600);
                ChatApi.Answer summed = sameThroughEachApi(desk, sum);
                assertTrue(summed.text().contains("5") && summed.calls().isEmpty(), summed::toString);
                written.add(record(desk, call, called)).add(record(desk, sum, summed));
                Files.writeString(Path.of("target/smollm3.json"), written.toPrettyString() + "\n");
            }
        }
    }

    private static ChatApi.Answer sameThroughEachApi(Computer desk, ChatApi.Question question) throws Exception {
        ChatApi.Answer first = ChatApi.CHAT.ask(desk, question, false);
        assertEquals(question.thinks(), !first.thought().isBlank(), first::toString);
        assertFalse((first.thought() + first.text()).matches("(?s).*</?(think|tool_call)>.*"), first::toString);
        for (ChatApi api : ChatApi.values()) {
            assertEquals(first, api.ask(desk, question, true), api::name);
            if (api != ChatApi.CHAT) {
                assertEquals(first, api.ask(desk, question, false), api::name);
            }
        }
        return first;
    }

    /** The answer beside the text that it was parsed from, which a receipt has. */
    private static JsonNode record(Computer desk, ChatApi.Question question, ChatApi.Answer answer) throws Exception {
        ObjectNode entry = Checkout.JSON.createObjectNode().put("thinks", question.thinks());
        ChatApi.send(
                desk,
                ChatApi.CHAT.path,
                ChatApi.CHAT.request(question).put("receipt", true),
                reply -> entry.set("written", reply.at("/receipt/receipt/text")));
        return entry.setAll(Checkout.JSON.<ObjectNode>valueToTree(answer));
    }
}
