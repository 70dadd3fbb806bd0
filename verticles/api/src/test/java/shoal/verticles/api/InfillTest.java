package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.api.ScriptedCoordinator.json;

import java.util.List;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.text.reply.ReplyEvent;
import shoal.verticles.api.ScriptedCoordinator.Outcome;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.JobMessage.Prompt.Gap.Excerpt;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** What editors send for the text at the cursor, and what they get. */
@Timeout(120)
final class InfillTest {
    private static ScriptedCoordinator server;

    @BeforeAll
    static void start() {
        server = new ScriptedCoordinator();
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    private static JobMessage.StartGeneration asked(Outcome outcome) {
        assertEquals(200, outcome.status(), outcome::body);
        return (JobMessage.StartGeneration) outcome.asked().getFirst();
    }

    private static ObjectNode infill(String further) {
        return ((ObjectNode) json("{'input_prefix':'a','input_suffix':'z'}")).setAll((ObjectNode) json(further));
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = ';',
            quoteCharacter = '"',
            value = {
                "/v1/completions; {'prompt':'a','suffix':'z'}; a; false",
                "/api/generate; {'prompt':'a','suffix':'z'}; a; true",
                "/api/generate; {'prompt':'a','suffix':'z','raw':true}; a; true",
                "/api/generate; {'suffix':'z'}; \"\"; true",
                "/infill; {'input_prefix':'a','input_suffix':'z','prompt':'b'}; ab; true"
            })
    void eachApiAsksForTheGap(String route, String body, String before, boolean mayBeCut) {
        JobMessage.StartGeneration start = asked(server.post(route, json(body)));
        assertEquals(new JobMessage.Prompt.Gap(before, "z", List.of()), start.prompt());
        assertEquals(mayBeCut, start.truncation() != null);
    }

    @Test
    void anEmptySuffixIsNoneAndTokensOrAnEchoTakeNone() {
        assertEquals(
                new JobMessage.Prompt.Text("a"),
                asked(server.post("/v1/completions", json("{'prompt':'a','suffix':''}")))
                        .prompt());
        for (String body : List.of("{'prompt':[1],'suffix':'z'}", "{'prompt':'a','suffix':'z','echo':true}")) {
            Outcome refused = server.post("/v1/completions", json(body));
            assertEquals(400, refused.status());
            assertTrue(refused.body().contains("suffix"), refused::body);
        }
    }

    @Test
    void excerptsAreReadAheadWithoutAnAnswer() {
        Outcome outcome = server.post(
                "/infill",
                infill("{'input_extra':[{'filename':'f','text':'x','time':[1,2]}],'n_predict':0,'samplers':[]}"));
        assertEquals(
                new JobMessage.Prompt.Gap("a", "z", List.of(new Excerpt("f", "x"))),
                asked(outcome).prompt());
        assertEquals(1, asked(outcome).maxTokens());
        assertEquals("", outcome.json().path("content").asString());
    }

    @Test
    void aLineWithLessIndentationEndsTheAnswerHoweverItIsCutOrSent() {
        String text = "if x:\n      y\n    z\n  w\n    v";
        for (int cut = 1; cut < text.length(); cut++) {
            var pieces = new ReplyEvent[] {
                new ReplyEvent.Text(text.substring(0, cut)), new ReplyEvent.Text(text.substring(cut))
            };
            JsonNode whole =
                    server.post("/infill", infill("{'n_indent':4}"), pieces).json();
            assertEquals("if x:\n      y\n    z\n  ", whole.path("content").asString());
            assertEquals("limit", whole.path("stop_type").asString());
            List<JsonNode> events = server.post("/infill", infill("{'n_indent':4,'stream':true}"), pieces)
                    .events();
            assertEquals(
                    whole.path("content").asString(),
                    events.stream().map(each -> each.path("content").asString()).collect(Collectors.joining()));
            assertTrue(events.getLast().path("stop").asBoolean());
        }
    }

    @Test
    void chosenFieldsAreKeyedByTheirPaths() {
        assertEquals(
                json("{'content':'Yes.','timings/prompt_n':1}"),
                server.post("/infill", infill("{'response_fields':['content','timings/prompt_n','none/such']}"))
                        .json());
    }
}
