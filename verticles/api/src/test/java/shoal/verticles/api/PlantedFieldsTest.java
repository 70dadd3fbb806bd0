package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.text.reply.ReplyEvent;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;

/** Plants a word in each part of a random request. Each must reach the coordinator, or be named in a warning or in the refusal. */
final class PlantedFieldsTest {
    private static final String SCHEMA =
            "{'type':'object','title':'W','properties':{'W':{'$ref':'#/$defs/a','description':'W'}},"
                    + "'$defs':{'a':{'type':'string','examples':['W'],'format':'W'}}}";
    private static final String FUNCTION = "'name':'W','description':'W','parameters':" + SCHEMA;
    private static final String UNKNOWN_FIELD = "'W':1";

    private final Random random = new Random(20270105);
    private final ScriptedCoordinator coordinator = new ScriptedCoordinator();

    @AfterEach
    void close() {
        coordinator.close();
    }

    /** @param parts the text between {@code <} and {@code >} may be left out */
    private void check(String route, String parts) {
        for (int round = 0; round < 40; round++) {
            List<String> planted = new ArrayList<>();
            String chosen = Pattern.compile("<([^<>]*)>")
                    .matcher(parts)
                    .replaceAll(part -> random.nextInt(3) == 0 ? "" : Matcher.quoteReplacement(part.group(1)));
            String body = Pattern.compile("\\bW\\b").matcher(chosen).replaceAll(_ -> {
                planted.add("word" + planted.size() + "z");
                return planted.getLast();
            });
            ScriptedCoordinator.Outcome outcome = coordinator.post(route, ScriptedCoordinator.json(body));
            assertEquals(200, outcome.status(), () -> body + "\n" + outcome.body());
            JobMessage.Prompt.Chat chat = outcome.chat();
            String seen = "" + chat.messages() + chat.tools() + chat.variables()
                    + outcome.json().path("warnings");
            assertEquals(
                    List.of(),
                    planted.stream().filter(word -> !seen.contains(word)).toList(),
                    () -> body + "\n" + seen);
        }
    }

    @Test
    void openAisChat() {
        check(
                "/v1/chat/completions",
                "{'messages':[<{'role':'developer','content':'W'},>{'role':'user','content':'W'<,'name':'W'>},"
                        + "{'role':'assistant','content':'W'<,'reasoning':'W'><,'refusal':'W'>"
                        + ",'tool_calls':[{'id':'1','type':'function','function':{'name':'W','arguments':{'a':'W'}}}]},"
                        + "{'role':'tool','tool_call_id':'1','content':[{'type':'text','text':'W'}<,{'type':'W'}>]},"
                        + "{'role':'user','content':[{'type':'text','text':'W'}<,{'type':'text','text':'W'}>]}]"
                        + "<,'tools':[{'type':'function','function':{" + FUNCTION + "}}]><,'documents':['W']><,"
                        + UNKNOWN_FIELD + ">"
                        + "<,'response_format':{'type':'json_schema','json_schema':{'name':'a','description':'W','schema':"
                        + SCHEMA + "}}>}");
    }

    @Test
    void openAisResponses() {
        check(
                "/v1/responses",
                "{<'instructions':'W',>'input':[{'role':'user','content':'W'},"
                        + "<{'type':'reasoning','summary':[{'type':'summary_text','text':'W'}]},>"
                        + "{'type':'function_call','call_id':'1','name':'W','arguments':{'a':'W'}},"
                        + "{'type':'function_call_output','call_id':'1','output':'W'},"
                        + "{'role':'user','content':[{'type':'input_text','text':'W'}]}]"
                        + "<,'tools':[{'type':'function'," + FUNCTION + "}]><," + UNKNOWN_FIELD + ">"
                        + "<,'text':{'format':{'type':'json_schema','name':'a','description':'W','schema':" + SCHEMA
                        + "}}>}");
    }

    @Test
    void anthropicsMessages() {
        check(
                "/v1/messages",
                "{'max_tokens':9,<'system':[{'type':'text','text':'W'}],>'messages':[{'role':'user','content':'W'},"
                        + "{'role':'assistant','content':[<{'type':'thinking','thinking':'W'},>{'type':'tool_use','id':'1','name':'W','input':{'a':'W'}}]},"
                        + "{'role':'user','content':[{'type':'tool_result','tool_use_id':'1','content':'W'},"
                        + "<{'type':'document','title':'W','context':'W','source':{'type':'text','data':'W'}},>"
                        + "<{'type':'search_result','title':'W','source':'W','content':[{'type':'text','text':'W'}]},>{'type':'text','text':'W'}]}]"
                        + "<,'tools':[{'name':'W','description':'W','input_examples':[{'a':'W'}],'input_schema':"
                        + SCHEMA + "}]><," + UNKNOWN_FIELD + ">"
                        + "<,'output_config':{'format':{'type':'json_schema','schema':" + SCHEMA + "}}>}");
    }

    @Test
    void ollamasChat() {
        check(
                "/api/chat",
                "{'stream':false,'messages':[<{'role':'system','content':'W'},>{'role':'user','content':'W'},"
                        + "{'role':'assistant','content':'W'<,'thinking':'W'>,'tool_calls':[{'function':{'name':'W','arguments':{'a':'W'}}}]},"
                        + "{'role':'tool','content':'W'<,'tool_name':'W'>}]"
                        + "<,'tools':[{'type':'function','function':{" + FUNCTION + "}}]><," + UNKNOWN_FIELD
                        + "><,'options':{" + UNKNOWN_FIELD + "}>}");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
            /api/chat            | 'stream':false,'format':{'description':'d','type':'string'}
            /v1/chat/completions | 'json_schema':{'description':'d','type':'string'}
            /v1/chat/completions | 'response_format':{'type':'json_object','schema':{'properties':{'title':{}}}}
            """)
    void otherSchemasLeaveThePromptAsItIs(String route, String field) {
        JsonNode body = ScriptedCoordinator.json("{'messages':[{'role':'user','content':'Hi'}]," + field + "}");
        assertEquals(
                List.of(Map.of("role", "user", "content", "Hi")),
                coordinator.post(route, body).chat().messages());
    }

    @Test
    void aChatCountsItsReasoning() {
        JsonNode body = ScriptedCoordinator.json("{'messages':[{'role':'user','content':'Hi'}]}");
        JsonNode reply = coordinator
                .post(
                        "/v1/chat/completions",
                        body,
                        new ReplyEvent.Thought("a"),
                        new ReplyEvent.Thought("b"),
                        new ReplyEvent.Text("c"))
                .json();
        assertEquals(
                2, reply.at("/usage/completion_tokens_details/reasoning_tokens").asInt());
    }
}
