package shoal.verticles.torrent.webrtc;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.verticles.config.ProfileReader;
import tools.jackson.databind.JsonNode;

/** The bounds on what tabs may ask. BrowserIT has a real model answer. */
class TabGenerationsTest {
    private record Running(
            TabGenerator.Request request,
            Consumer<TabGenerator.Token> heard,
            Future<Void> withdrawn,
            Promise<Boolean> end) {}

    private final List<Running> running = new ArrayList<>();
    private final List<JsonNode> said = new ArrayList<>();
    private final TabGenerations.Offer offer = new TabGenerations.Offer(
            (request, heard, withdrawn) -> {
                running.add(new Running(request, heard, withdrawn, Promise.promise()));
                return running.getLast().end.future();
            },
            new ProfileReader()
                    .set("webrtc.generations=2")
                    .set("webrtc.generatedTokens=50")
                    .read()
                    .webrtc());

    private TabGenerations tab() {
        return new TabGenerations(offer, "m.gguf", said::add);
    }

    private static void ask(TabGenerations tab, String fields) {
        tab.request(Json.parse("{\"requestId\":\"r\"," + fields + "}"), fields.length());
    }

    private String refusal() {
        assertEquals("inference_error", said.getLast().path("type").asString());
        return said.removeLast().path("message").asString();
    }

    @Test
    void eachTabGetsOnePlaceUntilItsAnswerEndsOrItLeaves() {
        TabGenerations first = tab();
        TabGenerations third = tab();
        ask(first, "\"prompt\":\"a\",\"maxTokens\":1000");
        assertEquals(50, running.getFirst().request.maxTokens());
        ask(first, "\"prompt\":\"b\"");
        assertEquals("it is busy", refusal());
        ask(tab(), "\"prompt\":\"c\"");
        ask(third, "\"prompt\":\"d\"");
        assertEquals("it is busy", refusal());

        assertFalse(running.getFirst().withdrawn.isComplete());
        first.close();
        assertTrue(running.getFirst().withdrawn.isComplete());
        running.getFirst().heard.accept(new TabGenerator.Token(1, "late", ""));
        running.getFirst().end.fail("withdrawn");
        assertEquals(List.of(), said);

        ask(third, "\"prompt\":\"d\"");
        running.getLast().end.complete(true);
        assertEquals("length", said.getLast().path("reason").asString());
        ask(third, "\"prompt\":\"e\"");
        assertEquals(
                List.of("a", "c", "d", "e"),
                running.stream().map(each -> each.request.prompt()).toList());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            "prompt":5 | needs a prompt
            "messages":[{"role":"user"}] | a role and a content
            "prompt":"a","modelId":"other" | only the model m.gguf
            "prompt":"a","maxTokens":0 | maxTokens must be
            "prompt":"a","options":{"topP":2} | topP must be
            "prompt":"a","options":{"temperature":1e999} | temperature must be
            """)
    void aWrongRequestIsRefusedInWords(String fields, String words) {
        ask(tab(), fields);
        assertTrue(refusal().contains(words));
        assertEquals(List.of(), running);
    }

    @Test
    void nothingIsGeneratedWithoutConsentOrBeyondTheSize() {
        ask(new TabGenerations(null, "m.gguf", said::add), "\"prompt\":\"a\"");
        assertTrue(refusal().contains("webrtc.generate"));
        ask(tab(), "\"prompt\":\"" + "a".repeat(65_536) + "\"");
        assertTrue(refusal().contains("64 KiB"));
        assertEquals(List.of(), running);
    }
}
