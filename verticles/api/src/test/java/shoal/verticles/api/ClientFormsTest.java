package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.api.ScriptedCoordinator.json;

import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.text.reply.Continuation;
import shoal.codec.text.reply.ReplyEvent;
import shoal.codec.text.reply.ToolChoice;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.verticles.api.ScriptedCoordinator.Outcome;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The many ways in which clients say one thing come to one conversation, and each gets its answer in its own form. */
@Timeout(120)
final class ClientFormsTest {
    private static final String CHAT = "/v1/chat/completions";
    private static final String RESPONSES = "/v1/responses";
    private static final String ASKED = "{'role':'user','content':'q'}";

    private static ScriptedCoordinator server;

    @BeforeAll
    static void start() {
        server = new ScriptedCoordinator();
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    private static Outcome ask(String route, String turns, String fields, ReplyEvent... reply) {
        String body = "{'stream':false,'" + (route.equals(RESPONSES) ? "input" : "messages") + "':[" + turns + "]"
                + fields + "}";
        Outcome outcome = server.post(route, json(body), reply);
        assertEquals(200, outcome.status(), outcome::body);
        return outcome;
    }

    @Test
    void noLimitIsToldApartFromNoneGivenWhichAPresetFills() {
        for (String lifted :
                List.of(",'options':{'num_predict':-1}", ",'options':{'num_predict':-2}", ",'max_tokens':-1", "")) {
            var start = (JobMessage.StartGeneration)
                    ask("/api/chat", ASKED, lifted).asked().getFirst();
            assertEquals(lifted.isEmpty() ? 0 : GenerationFrame.Generate.MAX_TOKENS, start.maxTokens(), lifted);
        }
    }

    private static JsonNode messages(Outcome outcome) {
        return JsonMapper.shared().valueToTree(outcome.chat().messages());
    }

    private static ReplyEvent[] call(String name, String arguments) {
        String text = json(arguments).toString();
        return new ReplyEvent[] {
            new ReplyEvent.CallStart(name),
            new ReplyEvent.Arguments(text.substring(0, 4)),
            new ReplyEvent.Arguments(text.substring(4)),
            new ReplyEvent.CallEnd(true)
        };
    }

    @ParameterizedTest
    @ValueSource(strings = {CHAT, RESPONSES, "/v1/messages", "/api/chat"})
    void rolesAreReadInAnyCaseAndByOlderNames(String route) {
        String turns =
                "{'role':'%s','content':'a'},{'role':'%s','content':'b'},{'role':'%s','content':'c'},{'role':'%s','content':'d'}";
        assertEquals(
                json("[" + turns.formatted("system", "user", "assistant", "user") + "]"),
                messages(ask(route, turns.formatted("SYSTEM", "Human", "model", "User"), "")));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
        {'type':'document','title':'T','source':{'type':'text','data':'Tide é'}}                         | T⏎Tide é
        {'type':'document','source':{'type':'content','content':[{'type':'text','text':'a'},'b']}}       | a⏎b
        {'type':'document','source':{'type':'base64','media_type':'text/csv','data':'YSxi'}}             | a,b
        {'type':'file','file':{'filename':'a.txt','file_data':'data:text/plain;base64,77u/w6k='}}        | a.txt⏎é
        {'type':'input_file','file_data':'data:application/octet-stream;base64,YSxi'}                    | a,b
        {'type':'input_file','file_data':'//7pAA=='}                                                     | é
        {'type':'resource','resource':{'uri':'file:///a','text':'b'}}                                    | file:///a⏎b
        {'type':'mcp_tool_result','content':[{'type':'text','text':'a'}]}                                | a
        {'type':'bash_code_execution_tool_result','content':{'stdout':'a','stderr':'b','content':[]}}    | a⏎b
        {'type':'web_fetch_tool_result','content':{'url':'u','content':{'source':{'type':'text','data':'a'}}}} | u⏎a
        {'type':'unheard_of','text':'a'}                                                                 | a
        """)
    void plainTextIsReadInAnyBlock(String block, String text) {
        for (String route : List.of(CHAT, RESPONSES, "/v1/messages", "/api/chat")) {
            JsonNode read = messages(ask(route, "{'role':'user','content':[" + block + "]}", ""));
            assertEquals(text.replace('⏎', '\n'), read.at("/0/content").asString(), route);
        }
    }

    /** A client whose request was refused keeps that message, and adds the next one. */
    @ParameterizedTest
    @ValueSource(strings = {CHAT, RESPONSES, "/v1/messages", "/api/chat"})
    void aFileThatIsNoTextBlocksOnlyItsOwnMessage(String route) {
        String zip = "{'role':'user','content':[{'type':'input_file','filename':'a.zip','file_data':'UEsDBAAA'}]}";
        String field = route.equals(RESPONSES) ? "input" : "messages";
        for (String after : List.of("", ",{'role':'system','content':'a'}")) {
            assertEquals(
                    400,
                    server.post(route, json("{'" + field + "':[" + zip + after + "]}"))
                            .status());
        }
        assertEquals(
                "[A part of type \"input_file\" (a.zip) is left out: the file is an archive. Unpack it, and send the files that matter.]",
                messages(ask(route, zip + "," + ASKED, "")).at("/0/content").asString());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
        /api/chat            |                                | true
        /api/chat            | ,'format':'json'               | false
        /v1/messages         |                                | true
        /v1/chat/completions |                                | false
        /v1/chat/completions | ,'add_generation_prompt':false | true
        """)
    void aLastAnswerIsContinuedWhereItsVendorDoesSo(String route, String fields, boolean continued) {
        Outcome outcome = ask(route, ASKED + ",{'role':'Assistant','content':'a'}", fields == null ? "" : fields);
        assertEquals(continued, outcome.chat().variables().containsKey(Continuation.VARIABLE));
    }

    @Test
    void olderFunctionsAreCalledAndAnsweredInTheirOwnForm() {
        String history = ASKED
                + ",{'role':'assistant','function_call':{'name':'f','arguments':'{}'}},{'role':'function','name':'f','content':'r'}";
        String fields = ",'functions':[{'name':'f'}],'function_call':{'name':'f'}";
        Outcome whole = ask(CHAT, history, fields, call("f", "{'a':1}"));
        assertEquals(
                new ToolChoice(ToolChoice.Mode.REQUIRED, "f", false),
                whole.chat().toolChoice());
        assertEquals("tool", messages(whole).at("/2/role").asString());
        assertEquals(
                messages(whole).requiredAt("/1/tool_calls/0/id"),
                messages(whole).at("/2/tool_call_id"));
        assertEquals(
                "function_call", whole.json().at("/choices/0/finish_reason").asString());
        assertEquals(
                "{\"a\":1}",
                whole.json().at("/choices/0/message/function_call/arguments").asString());
        Outcome stream = ask(CHAT, history, fields + ",'stream':true", call("f", "{'a':1}"));
        assertEquals("f", joined(stream, "/choices/0/delta/function_call/name"));
        assertEquals("{\"a\":1}", joined(stream, "/choices/0/delta/function_call/arguments"));
        assertFalse((whole.body() + stream.body()).contains("tool_calls"));
    }

    private static String joined(Outcome stream, String place) {
        return stream.events().stream()
                .map(event -> event.at(place).asString(""))
                .collect(Collectors.joining());
    }

    @Test
    void aCustomToolOfAChatGetsItsText() {
        String fields = ",'tools':[{'type':'custom','custom':{'name':'f'}}]";
        JsonNode custom = json("{'name':'f','input':'a b'}");
        JsonNode message =
                ask(CHAT, ASKED, fields, call("f", "{'input':'a b'}")).json().at("/choices/0/message");
        assertEquals(custom, message.at("/tool_calls/0/custom"));
        Outcome stream = ask(CHAT, ASKED, fields + ",'stream':true", call("f", "{'input':'a b'}"));
        assertEquals("a b", joined(stream, "/choices/0/delta/tool_calls/0/custom/input"));
        assertEquals(
                "{\"input\":\"a b\"}",
                messages(ask(CHAT, ASKED + "," + message + "," + ASKED, fields))
                        .at("/1/tool_calls/0/function/arguments")
                        .asString());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
        /v1/chat/completions | 'allowed_tools':{'mode':'required','tools':[{'type':'function','function':{'name':'g'}}]}
        /v1/responses        | 'mode':'required','tools':[{'type':'function','name':'g'},{'type':'web_search'}]
        """)
    void onlyAllowedToolsAreOffered(String route, String choice) {
        String tools = ",'tools':[{'type':'function','name':'f'},{'type':'function','name':'g'}]";
        JobMessage.Prompt.Chat chat = ask(
                        route, ASKED, tools + ",'tool_choice':{'type':'allowed_tools'," + choice + "}")
                .chat();
        assertEquals(List.of("g"), JsonMapper.shared().valueToTree(chat.tools()).findValuesAsString("name"));
        assertEquals(new ToolChoice(ToolChoice.Mode.REQUIRED, null, true), chat.toolChoice());
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '`', textBlock = """
        shell                | shell       | {'commands':['ls']}                       | shell_call       | /action
        local_shell          | local_shell | {'command':['ls'],'type':'exec','env':{}} | local_shell_call | /action
        apply_patch          | apply_patch | {'type':'delete_file','path':'a'}         | apply_patch_call | /operation
        computer             | computer    | {'type':'wait'}                           | computer_call    | /actions/0
        computer_use_preview | computer    | {'type':'wait'}                           | computer_call    | /action
        """)
    void aToolOfTheClientIsCalledByItsOwnItemAndReadBack(
            String type, String name, String arguments, String item, String place) {
        String tools = ",'tools':[{'type':'" + type + "'}]";
        Outcome first = ask(RESPONSES, ASKED, tools, call(name, arguments));
        assertEquals(item, first.json().at("/output/0/type").asString());
        assertEquals(json(arguments), first.json().at("/output/0" + place));
        assertFalse(ask(RESPONSES, ASKED, tools + ",'stream':true", call(name, arguments))
                .body()
                .contains("function_call"));
        Outcome next = ask(
                RESPONSES,
                ASKED,
                tools + ",'previous_response_id':" + first.json().path("id"));
        assertEquals(
                JsonMapper.shared()
                        .valueToTree(Map.of(
                                "name", name, "arguments", json(arguments).toString())),
                messages(next).at("/1/tool_calls/0/function"));
    }

    @Test
    void logProbabilitiesComeWholeAndStreamed() {
        ReplyEvent[] reply = {new ReplyEvent.Thought("a"), new ReplyEvent.Text("b"), new ReplyEvent.Text("c")};
        String logprob = "'token':'é','logprob':-1.0,'bytes':[195,169]";
        JsonNode entry = json("{" + logprob + ",'top_logprobs':[{" + logprob + "}]}");
        String ollama = ",'logprobs':true,'top_logprobs':1";
        assertEquals(List.of(entry, entry, entry), all(ask("/api/chat", ASKED, ollama, reply), "/logprobs"));
        assertEquals(
                List.of(entry, entry, entry),
                all(ask("/api/chat", ASKED, ollama + ",'stream':true", reply), "/logprobs"));
        String responses = ",'include':['message.output_text.logprobs']";
        assertEquals(
                List.of(entry, entry), all(ask(RESPONSES, ASKED, responses, reply), "/output/1/content/0/logprobs"));
        Outcome stream = ask(RESPONSES, ASKED, responses + ",'stream':true", reply);
        assertEquals(4, all(stream, "/logprobs").size(), "in the deltas, and again when the text is done");
        assertTrue(all(ask("/api/chat", ASKED, "", reply), "/logprobs").isEmpty());
    }

    private static List<JsonNode> all(Outcome outcome, String place) {
        return outcome.events().stream()
                .flatMap(event -> event.at(place).valueStream())
                .toList();
    }

    @Test
    void minusOneTurnsTopKOff() {
        var start = (JobMessage.StartGeneration)
                ask(CHAT, ASKED, ",'top_k':-1").asked().getFirst();
        assertEquals(0, start.chosen().applyTo(start.sampling()).topK());
    }

    @Test
    void ollamasDefaultsComeLastAndOnItsRoutesAlone() {
        var ofModel = new SamplingValues(Map.of(SamplingValues.Setting.TEMP, 0.6f));
        Function<Outcome, List<Number>> applied = outcome -> {
            var start = (JobMessage.StartGeneration) outcome.asked().getFirst();
            Sampling sampling = start.chosen().over(ofModel).applyTo(start.sampling());
            return List.of(start.sampling().temperature(), sampling.temperature(), sampling.topK(), sampling.topP());
        };
        assertEquals(List.of(0.8f, 0.6f, 40, 0.9f), applied.apply(ask("/api/chat", ASKED, "")));
        assertEquals(List.of(0.8f, 0.6f, 0, 0.9f), applied.apply(ask("/api/chat", ASKED, ",'options':{'top_k':0}")));
        assertEquals(List.of(1f, 0.6f, 0, 1f), applied.apply(ask(CHAT, ASKED, "")));
    }
}
