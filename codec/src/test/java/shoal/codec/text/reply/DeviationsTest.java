package shoal.codec.text.reply;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.codec.text.reply.Family.json;
import static shoal.codec.text.reply.Family.tool;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Random;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What trained models write in place of their template's form, and what only looks like it. */
@Tag("parsers")
class DeviationsTest {
    private static final Object PARAMETERS =
            json("{'type':'object','properties':{'s':{'type':'string'},'t':{'type':'string'},'n':{'type':'integer'}}}");
    private static final List<?> TOOLS = List.of(tool("f", PARAMETERS, false), tool("g", Map.of(), false));
    private static final String BARE = "{\"name\": \"f\", \"arguments\": {\"s\": \"a\"}}";
    private static final Map<String, String> TEMPLATES = Map.ofEntries(
            Map.entry("hermes", "Qwen-Qwen3-0.6B"),
            Map.entry("xml", "Qwen3.5-4B"),
            Map.entry("granite", "ibm-granite-granite-3.3-2B-Instruct"),
            Map.entry("llama", "meta-llama-Llama-3.1-8B-Instruct"),
            Map.entry("nemo", "mistralai-Mistral-Nemo-Instruct-2407"),
            Map.entry("mistral", "Mistral-Small-3.2-24B-Instruct-2506"),
            Map.entry("r1", "deepseek-ai-DeepSeek-R1-Distill-Qwen-32B"),
            Map.entry("v3", "deepseek-ai-DeepSeek-V3.1"),
            Map.entry("v4", "deepseek-ai-DeepSeek-V4"),
            Map.entry("kimi", "Kimi-K2-Thinking"),
            Map.entry("glm", "GLM-4.6"),
            Map.entry("gemma", "google-gemma-4-31B-it"),
            Map.entry("lfm", "LFM2-8B-A1B"),
            Map.entry("oss", "openai-gpt-oss-120b"));

    private static Family family(String name) {
        return Family.published(Objects.requireNonNull(TEMPLATES.get(name)));
    }

    private static String expand(@Nullable String text) {
        return Objects.toString(text, "").replace('⏎', '\n').replace("☎", BARE);
    }

    private static String shown(Reply reply) {
        return reply.calls().stream()
                .map(call -> call.name() + (call.arguments() instanceof Map ? call.arguments() : "!"))
                .collect(Collectors.joining());
    }

    /** Columns: family, reply, thought, text (= for the whole reply), calls (! if invalid). ☎ is a call of f as an object. */
    @ParameterizedTest
    @CsvSource(delimiter = '~', quoteCharacter = '§', textBlock = """
            # Other spellings and other families' tags
            granite ~ <tool_call>[{"arguments": {"s": "a"}, "name": "f"}, {"name": "g", "arguments": {}}] ~~~ f{s=a}g{}
            granite ~ <tool_call>[{"arguments": {"s": "a"}, "name": "f", "arguments": {"s": "a"}}] ~~~ f{s=a}
            granite ~ <tool_call>[{"arguments": {"s": "a"}, "name": "f", "arguments": {"s": "b"}}] ~~ = ~
            granite ~ <|tool_call|>[{"name": "f", "arguments": {"s": "a"}, "name": "f"}] ~~~ f{s=a}
            granite ~ <|tool_call|>[{"name": "f", "arguments": {"s": "a"}, "name": "g"}] ~~~ f!
            granite ~ <|tool_call|>☎ ~~~ f{s=a}
            hermes ~ <tool_call>⏎☎, {"name": "g", "arguments": {}}⏎</tool_call> ~~~ f{s=a}g{}
            hermes ~ <tool_call>[☎]</tool_call>Done ~~ Done ~ f{s=a}
            hermes ~ Look:⏎<function_call>☎</function_call> ~~ Look: ~ f{s=a}
            hermes ~ <tools>⏎☎⏎</tools> ~~~ f{s=a}
            hermes ~ <Tool\\_Call>☎</Tool\\_Call> ~~~ f{s=a}
            hermes ~ <tool_call>⏎```json⏎☎⏎```⏎</tool_call> ~~~ f{s=a}
            hermes ~ <function=f>{"s": "a"}</function><function name="g">{}</function> ~~~ f{s=a}g{}
            hermes ~ <tool_call>{'name': 'f', 'arguments': {'s': "it's", 'n': None}}</tool_call> ~~~ f{s=it's, n=null}
            hermes ~ <tool_call>{"name": "f", "arguments": {'s': '}'}}</tool_call> ~~~ f{s=}}
            hermes ~ <tool_call>{"name": "f", "arguments": "{\\"s\\": \\"a\\"}"}</tool_call> ~~~ f{s=a}
            hermes ~ <tool_call>{"type": "function", "function": {"name": "functions.f", "parameters": {"n": 1}}}</tool_call> ~~~ f{n=1}
            hermes ~ <tool_call>☎⏎<tool_call>☎ ~~~ f{s=a}f{s=a}
            llama ~ <|python_tag|>{"name": "g", "parameters": {}}; ☎ ~~~ g{}f{s=a}
            llama ~ <function=f>{"s": "a"}</function> ~~~ f{s=a}
            nemo ~ [TOOL_CALLS]f[ARGS]{"s": "a"}[TOOL_CALLS]g{} ~~~ f{s=a}g{}
            mistral ~ [TOOL_CALLS][☎] ~~~ f{s=a}
            mistral ~ [TOOL_CALLS]f[ARGS]{"s": "a"} ~~~ f{s=a}
            r1 ~ </think><｜tool\\_calls\\_begin｜>function<｜tool▁sep｜>g⏎```json⏎{}⏎```<｜tool▁call▁end｜><｜tool▁calls▁end｜> ~~~ g{}
            v3 ~ </think><｜tool calls begin｜><｜tool▁call▁begin｜>g<｜tool▁sep｜>{}<｜tool▁call▁end｜> ~~~ g{}
            v3 ~ </think><｜tool▁calls｜>g<｜tool▁sep｜>{}<｜tool▁call▁end｜> ~~~ g{}
            v4 ~ </think><｜DSML｜invoke name="f"><｜DSML｜parameter name="s" string="true">a</｜DSML｜parameter></｜DSML｜invoke> ~~~ f{s=a}
            kimi ~ <|tool_call_begin|>g:0<|tool_call_argument_begin|>{}<|tool_call_end|><|tool_call_begin|>g:1<|tool_call_argument_begin|>{} ~~~ g{}g{}
            xml ~ </think><tool_call>☎</tool_call> ~~~ f{s=a}
            lfm ~ <|tool_call_start|>[☎]<|tool_call_end|> ~~~ f{s=a}
            lfm ~ <|tool_call_start|>f(s="a")<|tool_call_end|> ~~~ f{s=a}
            gemma ~ <|tool_call>call:f{s:'a',t:"b"}<tool_call|><tool_call|> ~~~ f{s=a, t=b}
            # No tags
            hermes ~ ☎ ~~~ f{s=a}
            hermes ~ <think>Hm</think>⏎```json⏎☎⏎```⏎```⏎{"arguments": {}, "name": "g"}⏎``` ~ Hm ~~ f{s=a}g{}
            hermes ~ [☎, ☎] ~~~ f{s=a}f{s=a}
            hermes ~ <response>☎</response> ~~~ f{s=a}
            hermes ~ ☎⏎</tool_call> ~~~ f{s=a}
            hermes ~ ```xml⏎<tool_call>☎</tool_call>⏎``` ~~~ f{s=a}
            llama ~ [f(s="a"), g()] ~~~ f{s=a}g{}
            # Quotations
            hermes ~ Send this: ☎ ~~ = ~
            hermes ~ For example:⏎```json⏎☎⏎``` ~~ = ~
            hermes ~ ☎ is what a call looks like. ~~ = ~
            hermes ~ Write `<tool_call>☎</tool_call>` to call it. ~~ = ~
            hermes ~ So:⏎```⏎<tool_call>☎</tool_call>⏎```⏎Clear? ~~ = ~
            hermes ~ {"name": "f"} ~~ = ~
            hermes ~ {"name": "h", "arguments": {}} ~~ = ~
            hermes ~ [☎, {"name": "h", "arguments": {}}] ~~ = ~
            hermes ~ {"name": "f", "description": "A tool.", "parameters": {}} ~~ = ~
            hermes ~ <tools>{"name": "f", "parameters": {"type": "object", "properties": {}}}</tools> ~~ = ~
            hermes ~ f(s="a") ~~ = ~
            hermes ~ ☎⏎<tool_call>{"name": "g", "arguments": {}}</tool_call> ~~ ☎ ~ g{}
            hermes ~ A ` alone <tool_call>☎</tool_call> ~~ A ` alone ~ f{s=a}
            llama ~ Send {"name": "g", "parameters": {}} to it. ~~ = ~
            xml ~ </think>The tag <function=f> opens it. ~~ The tag <function=f> opens it. ~
            # Thoughts
            xml ~ Hm⏎<tool_call>⏎<function=g>⏎</function>⏎</tool_call>⏎<tool_call>⏎<function=g>⏎</function>⏎</tool_call> ~ Hm ~~ g{}g{}
            xml ~ Hm <function=g></function></tool_call></think> ~ Hm ~~ g{}
            xml ~ Or <function=g></function></tool_call>? No.</think>Yes ~ Or <function=g></function></tool_call>? No. ~ Yes ~
            xml ~ <function=g></function></tool_call></think><function=f></function> ~ <function=g></function></tool_call> ~~ f{}
            xml ~ <function=f><parameter=s>Hm</think>Yes</parameter></function> ~ <function=f><parameter=s>Hm ~ Yes</parameter></function> ~
            xml ~ <think>Hm</think>Yes ~ Hm ~ Yes ~
            hermes ~ <think>Hm <tool_call>{"arguments": {}, "name": "g"}</tool_call> ~ Hm ~~ g{}
            hermes ~ <think>Perhaps ☎ ~ Perhaps ☎ ~~
            kimi ~ <think>Hm<|tool_calls_section_begin|><|tool_call_begin|>functions.g:0<|tool_call_argument_begin|>{}<|tool_call_end|><|tool_calls_section_end|> ~ Hm ~~ g{}
            # Closing tags
            xml ~ </think><tool_call>⏎<function=f>⏎<parameter=s>⏎a⏎<parameter=n>⏎1⏎</function>⏎</tool_call>⏎<tool_call>⏎<function=f>⏎<parameter=s>⏎<p>b</p>⏎</function>⏎</tool_call> ~~~ f{s=a, n=1}f{s=<p>b</p>}
            xml ~ </think><tool_call>⏎<function=f>⏎<parameter=s>⏎a⏎</parameter>⏎</tool_call>⏎<tool_call>⏎<function=g>⏎</function>⏎<tool_call>⏎<function=f>⏎<parameter=s>⏎b⏎</parameter> ~~~ f{s=a}g{}f{s=b}
            xml ~ </think><tool_call>⏎<function=f>⏎<parameter=s>⏎a⏎</parameter>⏎</function>⏎<function=g>⏎</function>⏎</tool_call> ~~~ f{s=a}g{}
            xml ~ </think><tool_call>⏎<function=f>⏎<parameter=s>⏎a⏎</function> ~~~ f{s=a}
            xml ~ </think><tool_call>⏎<function=f>⏎<parameter=s>⏎a⏎</tool_call> ~~~ f{s=a}
            xml ~ </think><function=f>⏎<parameter=s>⏎a⏎</s>⏎</function>⏎</tool_call> ~~~ f!
            xml ~ </think><function=f>⏎<parameter=s>⏎a⏎</param>⏎</function>⏎</tool_call> ~~~ f!
            xml ~ </think><function=f>⏎<parameter=s>⏎a⏎</parameter>⏎<parameter=s>⏎b⏎</parameter>⏎</function> ~~~ f!
            xml ~ </think><function=f>⏎<parameter=s>⏎<function=g><parameter=x>1</parameter></function></tool_call> ok⏎</parameter>⏎</function> ~~~ f{s=<function=g><parameter=x>1</parameter></function></tool_call> ok}
            xml ~ </think><function=f>⏎<parameter=s>⏎<parameter id="1">a</parameter>⏎</parameter>⏎</function> ~~~ f{s=<parameter id="1">a</parameter>}
            glm ~ <tool_call>f⏎<arg_key>s<arg_value>a⏎<arg_key>n</arg_key>⏎<arg_value>1</arg_value> ~~~ f{s=a, n=1}
            glm ~ <tool_call>f⏎<arg_key>s</arg_key>⏎<arg_value>a⏎</tool_call> ~~~ f{s=a}
            gemma ~ <|tool_call>call:f{n:1,s:<|"|>a}<tool_call|><|tool_call>call:f{n:2} ~~~ f{n=1, s=a}f{n=2}
            hermes ~ <tool_call>{"name": "f", "arguments": {"s": "a"}}}</tool_call> ~~~ f{s=a}
            hermes ~ <tool_call>{"name": "f", "arguments": {"s": "a"}, "n": 1}</tool_call> ~~~ f!
            hermes ~ <tool_call>{"name": "f", "arguments": {"s": "a", "t": {"k": {}}, "s": "b"}}}</tool_call> ~~~ f!
            gemma ~ <|tool_call>call:f{n:1,s:<|"|>a<|,t:1}<tool_call|><|tool_call>call:f{s:<|"|>b<|"|>,t:<|"|>c<|"|>}<tool_call|> ~~~ f!
            # Channels
            oss ~ <|channel|>commentary to=assistant<|channel|>analysis<|message|>Hm<|end|><|start|>assistant<|channel|>commentary<|channel|>final<|message|>Yes ~ Hm ~ Yes ~
            oss ~ <|channel|>analyse<|message|>Hm<|end|><|channel|> Final <|message|>Yes ~ Hm ~ Yes ~
            oss ~ <|channel|>comment<|message|>Yes ~~ Yes ~
            oss ~ <|channel|>??<|end|><|start|>assistant<|channel|>final Yes it is ~ ?? ~ Yes it is ~
            oss ~ <|channel|>final to ~~ to ~
            oss ~ <|channel|>commentary to=functions.f<|message|> ~~ = ~
            oss ~ <|channel|>final {"a": 1} ~~ {"a": 1} ~
            oss ~ <|channel|>final<|message|>It is `<|channel|>`. ~~ It is `<|channel|>`. ~
            oss ~ <|channel|>commentary to=functions.f<|channel|>commentary <|constrain|>JSON<|message|>{"s":"a"} ~~~ f{s=a}
            oss ~ <|channel|>analysis<|message|>Hm<|start|>assistant<|channel|>final to=f json{"s":"a"} ~ Hm ~~ f{s=a}
            oss ~ <|channel|>commentary to=functions.fjson<|message|>{"s":"a"} ~~~ f{s=a}
            oss ~ to=fJSON<|channel|>commentary to=functions.f<|message|>{"s":"a"} ~~~ f{s=a}
            oss ~ <|channel|>commentary to=functions.fjson{"s":"a"} ~~~ f{s=a}
            oss ~ <|channel|>commentary to=functions.hjson<|message|>{} ~~ = ~
            oss ~ <|channel|>commentary to=functions.f to=functions.g<|message|>{} ~~ = ~
            """)
    void theModelIsUnderstood(
            String name, String written, @Nullable String thought, @Nullable String text, @Nullable String calls) {
        Family family = family(name);
        List<Integer> prompt = family.prompt(TOOLS);
        for (int size : List.of(1, 3, 1000)) {
            Reply reply = family.parse(prompt, TOOLS, expand(written), () -> size);
            assertEquals(
                    List.of(expand(thought), expand("=".equals(text) ? written : text), expand(calls)),
                    List.of(reply.thought(), reply.text(), shown(reply)));
        }
    }

    @ParameterizedTest
    @CsvSource({"tojson, tojson", "tojsonjson, tojson", "to, to"})
    void aToolsOwnNameMayEndInJson(String written, String called) {
        List<?> tools = List.of(tool("to", PARAMETERS, false), tool("tojson", PARAMETERS, false));
        Family family = family("oss");
        String reply = "<|channel|>commentary to=functions." + written + "<|message|>{\"s\":\"a\"}";
        assertEquals(called + "{s=a}", shown(family.parse(family.prompt(tools), tools, reply, () -> 1)));
    }

    /** More could have followed: another parameter, or words that make it a quotation. */
    @ParameterizedTest
    @CsvSource(delimiter = '~', textBlock = """
            hermes ~ ☎
            xml ~ Or <function=g></function>
            xml ~ </think><function=f><parameter=s>a</parameter>
            xml ~ </think><function=f><parameter=s>a</function></tool_call>
            """)
    void whatOnlyTheEndMakesACallIsNoneIfTheReplyWasCutOff(String name, String written) {
        Family family = family(name);
        for (boolean finished : List.of(true, false)) {
            Reply reply = family.parse(family.prompt(TOOLS), TOOLS, expand(written), () -> 1, finished);
            assertEquals(finished, shown(reply).contains("{"));
        }
    }

    /** The parser ends, keeps the order of events, and does not depend on the pieces, whatever markup comes. */
    @Test
    @Timeout(value = 300, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void anyHeapOfMarkersIsReadAlikeInPiecesAndWhole() {
        List<String> common = List.of(
                BARE,
                "f",
                "g",
                "s",
                "to",
                " ",
                "\n",
                "`",
                "```",
                "{",
                "}",
                "[",
                "]",
                "(",
                ")",
                ",",
                "\"",
                "=",
                "<",
                "{}",
                "<tool_call>",
                "</think>",
                "<function=f>",
                "<parameter=s>",
                "<|channel|>",
                "final",
                " to=functions.f");
        for (String name : new TreeSet<>(TEMPLATES.keySet())) {
            Family family = family(name);
            List<Integer> prompt = family.prompt(TOOLS);
            List<String> own = TemplateOutputDiff.tags(family.template().source());
            var random = new Random(name.hashCode());
            for (int round = Boolean.getBoolean("shoal.deep") ? 200 : 20; round > 0; round--) {
                String written = Stream.generate(() -> random.nextInt(3) == 0 ? own : common)
                        .limit(1 + random.nextInt(10))
                        .map(pieces -> pieces.get(random.nextInt(pieces.size())))
                        .collect(Collectors.joining());
                boolean finished = random.nextInt(4) > 0;
                assertEquals(
                        family.parse(prompt, TOOLS, written, written::length, finished),
                        family.parse(prompt, TOOLS, written, () -> 1, finished),
                        name + ": " + written);
            }
        }
    }

    private static ReplyParser parser(String name) {
        Family family = family(name);
        return family.format()
                .parser(
                        family.prompt(TOOLS),
                        Continuation.NONE,
                        family.format().signatures(TOOLS, ToolChoice.AUTO),
                        "");
    }

    @Test
    void argumentsStreamButForTheBraceThatWouldLetAClientAct() {
        assertEquals(
                List.of(new ReplyEvent.CallStart("f"), new ReplyEvent.Arguments("{\"s\": \"a\"")),
                parser("hermes").next("<tool_call>{\"name\": \"f\", \"arguments\": {\"s\": \"a\"}"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"{\"name\": \"Ann\", \"text\": \"", "```json\n[{\"id\": 1, \"text\": \"", "```python\nf("})
    void anAnswerThatCannotBeACallIsNotHeldBack(String opening) {
        ReplyParser parser = parser("hermes");
        assertFalse(parser.next(opening + "word").isEmpty());
        assertTrue(IntStream.range(0, 100).noneMatch(_ -> parser.next("word").isEmpty()));
    }

    private static Reply decode(String name, String written, List<String> stops, String grammar) {
        Family family = family(name);
        ReplyDecoder decoder = family.format()
                .decoder(
                        family.prompt(TOOLS),
                        Continuation.NONE,
                        family.format().signatures(TOOLS, ToolChoice.AUTO),
                        stops,
                        grammar);
        List<ReplyEvent> events = new ArrayList<>();
        family.generated(expand(written)).forEach(token -> events.addAll(decoder.next(token)));
        events.addAll(decoder.end(true));
        return Reply.of(events);
    }

    @Test
    void aCallThatNoGrammarHasSteeredBreaksNoPromiseOfTheRequest() {
        ChatFormat format = family("hermes").format();
        List<String> grammars = List.of(
                format.grammar(
                        List.of(), Continuation.NONE, TOOLS, new ToolChoice(ToolChoice.Mode.AUTO, null, false), null),
                format.grammar(
                        List.of(), Continuation.NONE, List.of(tool("f", PARAMETERS, true)), ToolChoice.AUTO, null),
                format.grammar(List.of(), Continuation.NONE, TOOLS, ToolChoice.AUTO, Map.of("type", "array")));
        assertEquals(
                List.of("f{s=a}", "", ""),
                grammars.stream()
                        .map(grammar -> shown(decode("hermes", "[☎, ☎]", List.of(), grammar)))
                        .toList());
    }

    /** Columns: family, stop text, reply, thought, text, calls. */
    @ParameterizedTest
    @CsvSource(delimiter = '~', textBlock = """
            xml ~ Task: ~ After Task: a sum</think>Nine.Task: more<function=g></function> ~ After Task: a sum ~ Nine. ~
            xml ~ ⏎⏎ ~ A⏎⏎B⏎</think>⏎⏎C⏎⏎D ~ A⏎⏎B ~ C ~
            oss ~ a ~ <|channel|>analysis<|message|>a<|end|><|start|>assistant<|channel|>final<|message|>Yeah ~ a ~ Ye ~
            hermes ~ <|im_start|> ~ Yes.<|im_start|>user ~~ Yes. ~
            hermes ~ </s> ~ ☎</s> ~~ ~ f{s=a}
            hermes ~ a" ~ See a<tool_call>☎</tool_call>" ~~ See a" ~ f{s=a}
            hermes ~ "s" ~ ☎ is one ~~ {"name": "f", "arguments": { ~
            """)
    void stopTextsApplyToTheAnswerAlone(
            String name,
            String stop,
            String written,
            @Nullable String thought,
            @Nullable String text,
            @Nullable String calls) {
        Reply reply = decode(name, written, List.of(expand(stop)), "");
        assertEquals(
                List.of(expand(thought), expand(text), expand(calls)),
                List.of(reply.thought(), reply.text(), shown(reply)));
    }
}
