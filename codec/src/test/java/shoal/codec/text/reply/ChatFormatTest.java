package shoal.codec.text.reply;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.codec.text.reply.Family.REQUIRED;
import static shoal.codec.text.reply.Family.json;
import static shoal.codec.text.reply.Family.tool;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.MalformedException;
import shoal.codec.text.ChatTemplate;
import shoal.codec.wire.Sampling;

/** Replies that no template writes: broken ones, those of described families, and those that a request forbids. */
class ChatFormatTest {
    private static final Object PARAMETERS = json(
            "{'type':'object','properties':{'s':{'type':'string','minLength':1},'n':{'type':['integer','null']}},'required':['s']}");
    private static final List<?> TOOLS = List.of(tool("f", PARAMETERS, false), tool("g", Map.of(), false));
    private static final String QWEN = "Qwen-Qwen3-0.6B";
    private static final String XML = "Qwen3.5-4B";

    private static String call(String name, String arguments) {
        return "<tool_call>\n{\"name\": \"" + name + "\", \"arguments\": " + arguments.replace('\'', '"')
                + "}\n</tool_call>";
    }

    /** Columns: template, reply, thought, text (= for the whole reply), calls. Valid arguments are shown as a Java map. */
    @ParameterizedTest
    @CsvSource(delimiter = '~', quoteCharacter = '§', textBlock = """
            Qwen-Qwen3-0.6B ~ <tool_call>⏎{"name": "fx", "arguments": {}}⏎</tool_call> ok ~~ = ~
            Qwen-Qwen3-0.6B ~ Hi <tool_call>⏎{"name": "f ~~ = ~
            Qwen-Qwen3-0.6B ~ <tool_call>{"name": "f", "arguments": Oslo}</tool_call> ~~ = ~
            Qwen-Qwen3-0.6B ~ Use <think> and </think> or <tool_call> tags <tool ~~ = ~
            Qwen-Qwen3-0.6B ~ <tool_call>{"name": "f", "arguments": {"s": "Os ~~~ f{"s": "Os
            Qwen-Qwen3-0.6B ~ <tool_call>{"name": "f", "arguments": {s: Oslo}}</tool_call>Done ~~ Done ~ f{s: Oslo}
            Qwen-Qwen3-0.6B ~ <tool_call>{"name": "f", "arguments": {"n": [1</tool_call> ~~~ f{"n": [1
            Qwen-Qwen3-0.6B ~ <tool_call>{"name":"f","arguments":{"s":"a⏎</tool_call>"}</tool_call> ~~~ f{s=a⏎</tool_call>}
            Qwen-Qwen3-0.6B ~ <tool_call>{"name": "g", "arguments": {}}⏎</tool_c ~~~ g{}
            Qwen-Qwen3-0.6B ~ <tool_call>{"arguments": {"n": 1}, "name": "f"}</tool_call><tool_call>{"name": "g"}</tool_call> ~~~ f{n=1}g{}
            Qwen-Qwen3-0.6B ~ <think><tool_call>{"name": "g"}</think>No ~ <tool_call>{"name": "g"} ~ No ~
            Qwen3.5-4B ~ Still thinking </th ~ Still thinking </th ~~
            Qwen3.5-4B ~ </think><function=f><parameter=s>a</parameter>b</parameter><parameter=n>many</parameter></function> ~~~ f{s=a</parameter>b, n=many}
            Qwen3.5-4B ~ </think><tool_call>⏎<function=f>⏎<parameter=s>⏎Os ~~~ f{"s":"Os
            Qwen3.5-4B ~ </think><tool_call>⏎<function=f>⏎<parameter=n>⏎12 ~~~ f{"n":12
            Qwen3.5-4B ~ </think><tool_call><function=f><parameter=n>1</parameter>⏎<param ~~ <param ~ f{"n":1
            meta-llama-Llama-3.1-8B-Instruct ~ {"type": "function", "name": "f", "parameters": {"s": "a"}} ~~~ f{s=a}
            meta-llama-Llama-3.1-8B-Instruct ~ {"name": "f", "age": 3} ~~ = ~
            mistralai-Mistral-Nemo-Instruct-2407 ~ [TOOL_CALLS][{"name":"g","arguments":{}},{"name":"g","arguments":{}}] ~~~ g{}g{}
            LFM2-8B-A1B ~ <|tool_call_start|>[f(s="a, n=1)]", n=None), g()]<|tool_call_end|>Checking ~~ Checking ~ f{s=a, n=1)], n=null}g{}
            ibm-granite-granite-3.3-2B-Instruct ~ <|tool_call|>[{"arguments": {"s": "a"}, "name": "f"}] ~~~ f{s=a}
            openai-gpt-oss-120b ~ <|channel|>analysis<|message|>Hm<|end|><|start|>assistant<|channel|>commentary<|message|>Look<|end|><|start|>assistant<|channel|>commentary to=functions.f <|constrain|>json<|message|>{"s":"a"} ~ Hm ~ Look ~ f{s=a}
            openai-gpt-oss-120b ~ <|channel|>analysis to=python code<|message|>1+1 ~~ = ~
            openai-gpt-oss-120b ~ <|channel|>analysis<|message|>Hm<|end|><|start|>assistant<|channel|>fin ~ Hm ~~
            openai-gpt-oss-120b ~ <|channel|>analysis<|message|>a <b <|ch<|end|><|start|>assistant<|channel|>final<|message|>Yes ~ a <b <|ch ~ Yes ~
            openai-gpt-oss-120b ~ <|channel|>final <|constrain|>json<|message|>4 ~~ 4 ~
            openai-gpt-oss-120b ~ <|channel|>analysis<|message|>Hm<|start|>assistant to=functions.g<|channel|>commentary json<|message|>{} ~ Hm ~~ g{}
            openai-gpt-oss-120b ~ <|channel|>commentary to=assistant<|channel|>analysis<|message|>Hm<|end|><|start|>assistant<|channel|>commentary to=assistant<|channel|>final<|message|>Yes ~ Hm ~ Yes ~
            inline-Llama-3 ~ <|channel|>analysis<|message|>Hm<|channel|>final<|message|>Yes ~ Hm ~ Yes ~
            """)
    void nothingIsLostHoweverTheReplyIsCut(
            String template, String written, @Nullable String thought, @Nullable String text, @Nullable String calls) {
        Family family = Family.published(template);
        List<Integer> prompt = family.prompt(TOOLS);
        List<String> expected = Stream.of(thought, "=".equals(text) ? written : text, calls)
                .map(each -> Objects.toString(each, "").replace('⏎', '\n'))
                .toList();
        for (int size : List.of(1, 2, 7, written.length())) {
            Reply reply = family.parse(prompt, TOOLS, written.replace('⏎', '\n'), () -> size);
            assertEquals(
                    expected,
                    List.of(
                            reply.thought(),
                            reply.text(),
                            reply.calls().stream()
                                    .map(call -> call.name() + call.arguments())
                                    .collect(Collectors.joining())));
        }
    }

    /** Nothing piles up to be scanned again, which would take quadratic time. */
    @ParameterizedTest
    @ValueSource(strings = {"", "</think>a", "</think><tool_call><function=f><parameter=s>"})
    void thoughtsTextAndStringsArePassedOnAsTheyGrow(String opening) {
        Family family = Family.published(XML);
        for (String piece : List.of(" ", "<", "<tool_call>", "</parameter>", "word")) {
            ReplyParser parser = family.format()
                    .parser(
                            family.prompt(TOOLS),
                            Continuation.NONE,
                            family.format().signatures(TOOLS, ToolChoice.AUTO),
                            "");
            parser.next(opening + "x" + piece.repeat(100));
            assertTrue(
                    IntStream.range(0, 1000).noneMatch(_ -> parser.next(piece).isEmpty()), piece);
        }
    }

    private static List<String> allowed(List<?> tools, ToolChoice choice, @Nullable Object responseSchema) {
        Family family = Family.published(QWEN);
        String gbnf = family.format().grammar(family.prompt(tools), Continuation.NONE, tools, choice, responseSchema);
        String good = call("f", "{'s':'a'}");
        var replies = new TreeMap<>(Map.of(
                "text",
                "Hi <tool",
                "json",
                "[1]",
                "f",
                good,
                "g",
                call("g", "{}"),
                "two",
                good + "\n" + good,
                "wrong",
                call("f", "{'s':1}"),
                "unknown",
                call("h", "{}"),
                "text+f",
                "Hi\n" + good));
        replies.forEach((name, reply) -> assertEquals(
                family.accepts(gbnf, reply),
                family.accepts(gbnf, "<think>\nAny { <thought\n</think>\n\n" + reply),
                name));
        return replies.keySet().stream()
                .filter(name -> family.accepts(gbnf, replies.get(name)))
                .toList();
    }

    @Test
    void theGrammarAllowsWhatTheRequestAllows() {
        assertEquals(
                "",
                Family.published(QWEN).format().grammar(List.of(), Continuation.NONE, TOOLS, ToolChoice.AUTO, null));
        assertEquals(List.of("f", "g", "two"), allowed(TOOLS, REQUIRED, null));
        assertEquals(List.of("f"), allowed(TOOLS, new ToolChoice(ToolChoice.Mode.REQUIRED, "f", true), null));
        assertEquals(
                List.of("f", "g", "json", "text", "text+f", "wrong"),
                allowed(TOOLS, new ToolChoice(ToolChoice.Mode.AUTO, null, false), null));
        assertEquals(
                List.of("f", "json", "text", "text+f", "two"),
                allowed(List.of(tool("f", PARAMETERS, true)), ToolChoice.AUTO, null));
        assertEquals(List.of("f", "g", "json", "two"), allowed(TOOLS, ToolChoice.AUTO, Map.of("type", "array")));
        assertEquals(
                List.of("json"),
                allowed(TOOLS, new ToolChoice(ToolChoice.Mode.NONE, null, true), Map.of("type", "array")));
    }

    @ParameterizedTest
    @ValueSource(strings = {"{'name': 'f', ", "{'name':'f',", "{'type': 'function', 'name': 'f', "})
    void aStrictCallWithoutATagKeepsToItsSchema(String head) {
        Family family = Family.published("meta-llama-Llama-3.1-8B-Instruct");
        String gbnf = family.format()
                .grammar(List.of(), Continuation.NONE, List.of(tool("f", PARAMETERS, true)), ToolChoice.AUTO, null);
        assertTrue(family.accepts(gbnf, (head + "'parameters':{'s':'a'}}").replace('\'', '"')));
        assertFalse(family.accepts(gbnf, (head + "'parameters':{'s':1}}").replace('\'', '"')));
    }

    @Test
    void onlyAStrictToolIsRefusedForItsSchema() {
        Object schema =
                json("{'type':'object','properties':{'s':{'type':'string','not':{'const':'x'}}},'required':['s']}");
        assertEquals(List.of("f", "two"), allowed(List.of(tool("f", schema, false)), REQUIRED, null));
        var refusal =
                assertThrows(MalformedException.class, () -> allowed(List.of(tool("f", schema, true)), REQUIRED, null));
        assertEquals(
                "the strict tool 'f': the JSON schema's 'not' can't be kept to by a grammar; leave it out",
                refusal.getMessage());
    }

    @ParameterizedTest
    @ValueSource(strings = {QWEN, XML, "openai-gpt-oss-120b", "google-gemma-4-31B-it"})
    void anAgentsToolsFitIntoOneGrammar(String template) {
        List<Object> tools = new ArrayList<>();
        for (int i = 0; i < 40; i++) {
            Map<String, Object> properties = new TreeMap<>(Map.of(
                    "list" + i,
                    Map.of("type", "array", "items", PARAMETERS),
                    "limit",
                    json("{'type':'integer','minimum':0,'maximum':9007199254740991}")));
            IntStream.range(6 * i, 6 * i + 6)
                    .forEach(key -> properties.put("parameter" + key, Map.of("type", "string")));
            tools.add(tool("tool" + i, Map.of("type", "object", "properties", properties), true));
        }
        Family family = Family.published(template);
        String gbnf = family.format().grammar(List.of(), Continuation.NONE, tools, ToolChoice.AUTO, null);
        assertTrue(gbnf.length() < Sampling.MAX_GRAMMAR_BYTES / 2, gbnf.length() + " characters");
        assertTrue(family.accepts(gbnf, "<|channel|>final<|message|>" + "A long answer. ".repeat(500)));
    }

    @Test
    void aCallersGrammarIsTheAnswerUnlessItClosesTheThought() {
        Family family = Family.published(XML);
        List<Integer> prompt = family.prompt(List.of());
        Function<String, List<ReplyEvent>> under = gbnf -> family.format()
                .parser(prompt, Continuation.NONE, ToolSignatures.NONE, gbnf)
                .end("yes", true);
        assertEquals(List.of(new ReplyEvent.Text("yes")), under.apply("root ::= \"yes\""));
        assertEquals(
                List.of(new ReplyEvent.Thought("yes")),
                under.apply(family.format()
                        .grammar(prompt, Continuation.NONE, null, ToolChoice.AUTO, Map.of("type", "object"))));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '~', textBlock = """
            Qwen-Qwen3-0.6B ~ <think>⏎ ~ ⏎</think>⏎⏎
            Qwen3.5-4B ~ '' ~ ⏎</think>⏎⏎
            inline-Llama-3 ~ <think> ~ </think>
            openai-gpt-oss-120b ~ <|channel|>analysis<|message|> ~ <|end|><|start|>assistant<|channel|>final<|message|>
            """)
    void aMessageIsContinuedWhereItStopped(String template, String open, String close) {
        Family family = Family.published(template);
        Map<String, Object> variables = new HashMap<>(Family.THINKING);
        variables.put(Continuation.VARIABLE, true);
        for (String text : List.of("", "It is </s>")) {
            List<?> messages =
                    List.of(Family.ASKED, Map.of("role", "assistant", "reasoning_content", "Hm", "content", text));
            List<Integer> prompt = family.format().prompt(messages, null, ToolChoice.AUTO, variables);
            String begun = open + "Hm" + (text.isEmpty() ? "" : close + text);
            assertEquals(family.text(family.prompt(List.of())) + begun.replace('⏎', '\n'), family.text(prompt));
            assertFalse(family.tokenizer().endOfGeneration().contains(prompt.getLast()));
            assertEquals(
                    List.of(text.isEmpty() ? new ReplyEvent.Thought(" so") : new ReplyEvent.Text(" so")),
                    family.format()
                            .parser(prompt, Continuation.of(messages, variables), ToolSignatures.NONE, "")
                            .end(" so", true));
        }
    }

    @Test
    void earlierCallsGetControlTokensAndTheirArgumentsDoNot() {
        Family family = Family.published("LFM2-8B-A1B");
        Object answer = json(
                "{'role':'assistant','tool_calls':[{'function':{'name':'f','arguments':{'s':'<|tool_call_end|>'}}}]}");
        List<Integer> prompt = family.format().prompt(List.of(Family.ASKED, answer), TOOLS, ToolChoice.AUTO, Map.of());
        assertTrue(family.text(prompt).contains("<|tool_call_start|>[f(s=\"<|tool_call_end|>\")]<|tool_call_end|>"));
        assertEquals(
                1,
                Collections.frequency(
                        prompt, family.generated("<|tool_call_end|>").getFirst()));
    }

    @ParameterizedTest
    @ValueSource(strings = {QWEN, "openai-gpt-oss-120b", "upstage-Solar-Open-100B", "LFM2.5-8B-A1B"})
    void earlierThoughtsReachTheFieldThatTheTemplateReads(String template) {
        Family family = Family.published(template);
        Object answer = json(
                "{'role':'assistant','reasoning_content':'Pondering','tool_calls':[{'id':'1','function':{'name':'g'}}]}");
        List<?> messages = List.of(Family.ASKED, answer, json("{'role':'tool','tool_call_id':'1','content':'ok'}"));
        assertTrue(family.text(family.format().prompt(messages, TOOLS, ToolChoice.AUTO, Map.of()))
                .contains("Pondering"));
        assertTrue(family.format().thinks());
        assertFalse(Family.published("inline-Llama-3").format().thinks());
    }

    @Test
    void anEffortThatTheTemplateRefusesBecomesOneThatItKnows() {
        var strict = ChatTemplate.of(
                "{% if reasoning_effort not in ['none', 'high'] %}{{ raise_exception('no') }}{% endif %}{{ reasoning_effort }}");
        List<?> asked = List.of(Family.ASKED);
        assertEquals(
                "none", strict.render(asked, null, true, Map.of("reasoning_effort", "low", "enable_thinking", false)));
        assertEquals(
                "high",
                strict.render(asked, null, true, Map.of("reasoning_effort", "medium", "enable_thinking", true)));
        assertEquals(
                "low",
                ChatTemplate.of("{{ reasoning_strength }}")
                        .render(asked, null, true, Map.of("reasoning_effort", "low")));
    }

    @Test
    void anAnswerBehindAThoughtLosesTheTagsThatItsTemplateAsksFor() {
        Family granite = Family.published("ibm-granite-granite-3.3-2B-Instruct");
        List<Integer> prompt = granite.prompt(List.of());
        for (int length : new int[] {1, 100}) {
            assertEquals(
                    new Reply("Add.", "Write </response> last.", List.of()),
                    granite.parse(
                            prompt,
                            List.of(),
                            "<think>Add.</think>\n<response>\nWrite </response> last.\n</response>\n",
                            () -> length));
            assertEquals(
                    new Reply("Add.", "Nine", List.of()),
                    granite.parse(prompt, List.of(), "<think>Add.</think><response>Nine</resp", () -> length, false));
            assertEquals(
                    "<response>9</response>",
                    granite.parse(prompt, List.of(), "<response>9</response>", () -> length)
                            .text());
        }
        Family hunyuan = Family.of(
                "like Hunyuan",
                "{% for m in messages %}<|turn|>{{ m.content.split('<answer>')[-1] }}</s>{% endfor %}<|turn|><think>\n\n</think>\n");
        assertEquals(
                "Nine.",
                hunyuan.parse(hunyuan.prompt(List.of()), List.of(), "<answer>\nNine.\n</answer>", () -> 1)
                        .text());
    }

    @Test
    void aSystemPromptDoesNotDisplaceTheInstructionsForCallsAndThoughts() {
        Family granite = Family.published("ibm-granite-granite-3.3-2B-Instruct");
        List<?> messages = List.of(Map.of("role", "system", "content", "Be brief."), Family.ASKED);
        List<Integer> calls = granite.format().prompt(messages, ProbeConversations.TOOLS, ToolChoice.AUTO, Map.of());
        assertTrue(granite.text(calls).contains("Be brief.\nWhen a tool is required"), granite.text(calls));
        assertTrue(calls.contains(granite.generated("<|tool_call|>").getFirst()));
        String thoughts =
                granite.text(granite.format().prompt(messages, null, ToolChoice.AUTO, Map.of("thinking", true)));
        assertTrue(thoughts.contains("Be brief.\nWrite your thoughts between <think>"), thoughts);
        assertTrue(granite.text(granite.format().prompt(messages, null, ToolChoice.AUTO, Map.of()))
                .contains("Be brief.<|end_of_text|>"));
    }

    @Test
    void aCallThatGraniteHasBegunKeepsToItsForm() {
        Family granite = Family.published("ibm-granite-granite-3.3-2B-Instruct");
        String gbnf = granite.format().grammar(granite.prompt(TOOLS), Continuation.NONE, TOOLS, ToolChoice.AUTO, null);
        String call = "<|tool_call|>[{\"name\": \"f\", \"arguments\": {\"any\": 1}";
        assertTrue(granite.accepts(gbnf, "No call is needed."));
        assertTrue(granite.accepts(gbnf, call + "}]"));
        assertFalse(granite.accepts(gbnf, call + ", \"label\": \"$var1\"}]"));
        assertFalse(granite.accepts(gbnf, "<|tool_call|>[{\"arguments\": {}}]"));
    }

    /** GLM 4 writes a tool's name where other turns have an empty line, and has a role of its own for results. */
    @Test
    void glm4CallsWithoutATag() {
        Family glm = Family.of(
                "like GLM 4",
                "{% if tools %}<|system|># 可用工具{{ tools | tojson }}{% endif %}{% for m in messages %}{% if m.role == 'observation' %}<|observation|>{% elif m.role == 'user' %}<|user|>{% elif m.role == 'assistant' %}<|assistant|>{% else %}{% continue %}{% endif %}\n{{ m.content }}{% endfor %}<|assistant|>");
        List<?> tools = List.of(Family.tool("add", Family.json("{'type': 'object'}"), false));
        List<Integer> prompt = glm.prompt(tools);
        var call = new Reply.Call("add", Map.of("a", 4));
        assertEquals(
                List.of(call, call),
                glm.decode(prompt, tools, glm.generated("add\n{\"a\": 4}<|assistant|>add\n{\"a\": 4}"))
                        .calls());
        for (String text : List.of("add them up", "You can add\n{a} too", "add\nfour")) {
            assertEquals(new Reply("", text, List.of()), glm.parse(prompt, tools, text, () -> 1));
        }
        assertTrue(glm.accepts(
                glm.format()
                        .grammar(
                                prompt,
                                Continuation.NONE,
                                tools,
                                new ToolChoice(ToolChoice.Mode.AUTO, null, false),
                                null),
                "\nNine."));
        List<?> history = List.of(
                Family.ASKED,
                Family.json(
                        "{'role': 'assistant', 'tool_calls': [{'function': {'name': 'add', 'arguments': {'a': 4}}}]}"),
                Map.of("role", "tool", "content", "9"));
        String shown = glm.text(glm.format().prompt(history, tools, ToolChoice.AUTO, Map.of()));
        assertTrue(shown.endsWith("add\n{\"a\": 4}<|observation|>9<|assistant|>"), shown);
    }
}
