package shoal.codec.text.reply;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.networknt.schema.InputFormat;
import com.networknt.schema.SchemaRegistry;
import com.networknt.schema.SpecificationVersion;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.SharedData;
import shoal.codec.text.grammar.GrammarMatcher;
import shoal.codec.text.grammar.Schema;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Calls that a published template writes are parsed back and fit the grammar; calls that the grammar allows fit their schema. */
@Tag("parsers")
class RoundTripTest {
    private static final long SEED = Long.getLong("shoal.seed", 34);
    private static final int ROUNDS = Integer.getInteger("shoal.rounds", 4);
    private static final List<String> PIECES = List.of(
            "Oslo", " ", "\n", "\"", "it's", "\\", "<b>", "</", "{", "}", "]", ", ", "7", "true", "null", "é", "日本",
            "🐟", "\t", "a=1", "&amp;", "f(x)");
    private static final List<String> KEYS =
            List.of("-i", "arguments", "city", "file_path", "max.depth", "name", "type");
    private static final Map<String, Object> VARIABLES =
            Map.of("enable_thinking", true, "reasoning_effort", "high", "functions", "[]", "datetime", "today");

    /** These templates write no calls of their own, so calls are rendered as earlier turns are. */
    private static final Pattern DESCRIBED = Pattern.compile(
            "Kimi-K2-.*|LFM2-.*|LFM2.5-Instruct|.*granite-3.*|.*Yandex.*|.*SmolLM3.*|.*GLM4|.*gemma-2.*");

    /** Forms that no template in the shared folder has: the probes must work on those too. */
    private static final Map<String, String> INVENTED = Map.of(
            "whole call as JSON", "<|do|>{{ c.function | tojson }}<|done|>",
            "fenced", "\n~~~call {{ c.function.name }}\n{{ c.function.arguments | tojson(indent=2) }}\n~~~",
            "keywords",
                    "<|do|>{{ c.function.name }}({% for k, v in c.function.arguments | items %}{{ k }}={{ v | tojson }}{{ '' if loop.last else '; ' }}{% endfor %})<|done|>",
            "elements",
                    "<use n=\"{{ loop.index }}\"><fn>{{ c.function.name }}</fn>{% for k, v in c.function.arguments | items %}<in k=\"{{ k }}\">{{ v if v is string else v | tojson }}</in>{% endfor %}</use>");

    static List<Family> families() throws IOException {
        List<Family> families = new ArrayList<>();
        for (JsonNode entry :
                SharedData.json("testdata/templates/references.json").get("templates")) {
            String file = entry.get("file").asString();
            if (file.contains("gemma-2")
                    || Files.readString(SharedData.file("testdata/templates/templates/" + file))
                            .contains("tool")) {
                families.add(Family.published(file.replace(".jinja", "")));
            }
        }
        assertTrue(families.size() > 60, "templates that know tools: " + families.size());
        new TreeMap<>(INVENTED)
                .forEach(
                        (name, call) -> families.add(
                                Family.of(
                                        name,
                                        "{{ tools | tojson }}{% for m in messages %}<|turn|>{{ m.role }}:{% if m.reasoning %}<|mull|>{{ m.reasoning }}<|say|>{% endif %}{{ m.content }}"
                                                + "{% for c in m.tool_calls %}" + call
                                                + "{% endfor %}</s>{% endfor %}{% if add_generation_prompt %}<|turn|>assistant:{% endif %}")));
        return families;
    }

    /** How many calls of one message the template writes in one turn. */
    static int mostCalls(Family family) {
        return family.name().matches(".*(Llama-3.1|gpt-oss|GigaChat3).*")
                ? 1
                : family.name().contains("Distill-Llama") ? 2 : 3;
    }

    @ParameterizedTest
    @MethodSource("families")
    @Tag("promise")
    void renderedCallsComeBack(Family family) {
        var random = new Random(SEED + family.name().hashCode());
        for (int round = 0; round < ROUNDS; round++) {
            List<Reply.Call> calls = new ArrayList<>();
            List<Object> tools = new ArrayList<>();
            String name = List.of("get_", "mcp__fs-", "a.").get(random.nextInt(3));
            for (int i = round % mostCalls(family); i >= 0; i--) {
                name += Integer.toString(random.nextInt(1 << 20), 36); // Each name begins with the one before.
                Object arguments = object(random, 2, !family.name().equals("MiniMax-M3")); // That template drops nulls.
                calls.add(new Reply.Call(name, arguments));
                tools.add(Family.tool(name, schemaOf(arguments), true));
            }
            // These three write the text as a thought or as a turn of its own; Gemma 4 writes it after the calls.
            boolean withText = round % 4 > 1 && !family.name().matches(".*(gpt-oss|Nano-v2|llama-cpp|gemma-4).*");
            List<Integer> prompt = family.prompt(tools);
            String written =
                    written(family, tools, round % 2 == 0 ? "Pondering" : "", withText ? "Looking" : "", calls);
            String where = "seed " + SEED + ", round " + round + ": " + written.replace("\n", "\\n");
            var expected = new Reply(
                    written.contains("Pondering") ? "Pondering" : "",
                    written.startsWith(" Looking") ? " Looking" : written.contains("Looking") ? "Looking" : "",
                    calls);

            assertEquals(expected, family.decode(prompt, tools, family.generated(written)), where);
            assertEquals(expected, family.parse(prompt, tools, written, () -> 1 + random.nextInt(30)), where);
            ToolChoice choice = withText ? ToolChoice.AUTO : Family.REQUIRED;
            assertTrue(
                    family.accepts(family.format().grammar(prompt, Continuation.NONE, tools, choice, null), written),
                    "grammar, " + where);

            String damaged = new StringBuilder(written)
                    .deleteCharAt(random.nextInt(written.length()))
                    .substring(0, random.nextInt(written.length()));
            assertEquals(
                    family.parse(prompt, tools, damaged, written::length),
                    family.parse(prompt, tools, damaged, () -> 1),
                    damaged);
        }
    }

    @ParameterizedTest
    @MethodSource("families")
    void anAnswerComesBackWithoutItsMarkers(Family family) {
        String text = "An answer: {\"a\": [1]} <b>\n\n  and more";
        String written = written(family, ProbeConversations.TOOLS, "Pondering", text, List.of());
        Reply reply = family.decode(
                family.prompt(ProbeConversations.TOOLS), ProbeConversations.TOOLS, family.generated(written));
        assertEquals(text, reply.text().strip(), written);
        assertEquals(written.contains("Pondering") ? "Pondering" : "", reply.thought(), written);
    }

    @ParameterizedTest
    @MethodSource("families")
    void whateverTheGrammarAllowsIsAValidCall(Family family) {
        String schema = """
                {'type':'object','additionalProperties':false,'required':['code','days','stops','unit'],'properties':{
                 'code':{'type':'string','pattern':'^[0-9]{2}$'},'days':{'type':'integer','minimum':1,'maximum':9},
                 'note':{'type':'string','maxLength':3},'stops':{'type':'array','items':{'$ref':'#/$defs/stop'}},
                 'unit':{'type':'string','enum':['C','1']}},
                 '$defs':{'stop':{'type':'object','required':['open'],'properties':{'open':{'type':'boolean'}}}}}""";
        var validator = SchemaRegistry.withDefaultDialect(SpecificationVersion.DRAFT_2020_12)
                .getSchema(schema.replace('\'', '"'));
        List<?> tools = List.of(Family.tool("plan", Family.json(schema), false), Family.tool("other", Map.of(), false));
        String gbnf = family.format()
                .grammar(
                        List.of(),
                        Continuation.NONE,
                        tools,
                        new ToolChoice(ToolChoice.Mode.REQUIRED, "plan", true),
                        null);
        GrammarMatcher matcher = family.matcher(gbnf);
        var random = new Random(SEED + family.name().hashCode());
        for (int walks = 0; walks < ROUNDS / 2; ) {
            int[] tokens = {};
            // A walk that has entered a free thought does not find its way out, and is begun again.
            int free = 0;
            for (matcher.goTo(tokens, 0); !matcher.mayEnd() && free < 8; matcher.goTo(tokens, 0)) {
                int[] allowed = matcher.allowed().stream().toArray();
                free += allowed.length > 100 ? 1 : 0;
                tokens = Arrays.copyOf(tokens, tokens.length + 1);
                tokens[tokens.length - 1] = allowed[random.nextInt(allowed.length)];
            }
            if (matcher.mayEnd()) {
                walks++;
                List<Integer> written = Arrays.stream(tokens).boxed().toList();
                Reply reply = family.decode(List.of(), tools, written);
                String where = "seed " + SEED + ": " + family.text(written).replace("\n", "\\n");
                assertEquals("", reply.text(), where);
                assertEquals(
                        List.of("plan"),
                        reply.calls().stream().map(Reply.Call::name).toList(),
                        where);
                assertEquals(
                        List.of(),
                        validator.validate(
                                JsonMapper.shared()
                                        .writeValueAsString(
                                                reply.calls().getFirst().arguments()),
                                InputFormat.JSON),
                        where);
            }
        }
    }

    /** The conversation has what agents send: long ids, results without names, a broken call, and tools without descriptions. */
    @ParameterizedTest
    @MethodSource("families")
    void anAgentsHistoryReachesTheModel(Family family) {
        var messages = (List<?>) Family.json("""
                [{'role':'system','content':'Sys1'},{'role':'user','content':'Ask1'},{'role':'user','content':'Ask2'},
                 {'role':'assistant','content':'Looking','reasoning_content':'Hm','tool_calls':[
                  {'id':'call_0123456789a','type':'function','function':{'name':'look','arguments':{'at':'Arg1'}}},
                  {'id':'call_0123456789b','type':'function','function':{'name':'look','arguments':'{broken'}}]},
                 {'role':'tool','tool_call_id':'call_0123456789a','content':'Res1'},
                 {'role':'tool','tool_call_id':'call_0123456789b','content':'Res2'},
                 {'role':'system','content':'Sys2'},{'role':'user','content':'Ask3'}]""");
        var tools = (List<?>) Family.json("""
                [{'type':'function','function':{'name':'Bare1'}},
                 {'type':'function','function':{'name':'look','parameters':{'type':'object','properties':{'at':{'type':'string'}}}}}]""");
        String prompt = family.text(family.format().prompt(messages, tools, ToolChoice.AUTO, Map.of()));
        assertEquals(
                List.of(),
                Stream.of("Sys1", "Sys2", "Ask1", "Ask2", "Ask3", "Arg1", "Res1", "Res2", "Bare1")
                        .filter(text -> !prompt.contains(text))
                        .toList());
    }

    /** What the model would have generated for this message: its rendering without the prompt. The probes play no part in it. */
    static String written(Family family, List<?> tools, String thought, String text, List<Reply.Call> calls) {
        Map<String, Object> message = new HashMap<>(Map.of("role", "assistant", "content", text));
        if (!thought.isEmpty()) {
            message.put("reasoning_content", thought);
        }
        message.put(
                "tool_calls",
                calls.stream()
                        .map(call -> Map.of(
                                "id",
                                "call_" + call.name().length(),
                                "function",
                                new TreeMap<>(Map.of("name", call.name(), "arguments", call.arguments())).reversed()))
                        .toList());
        String prompt = TemplateOutputDiff.after(family.text(family.prompt(tools)), Family.QUESTION);
        String whole;
        if (DESCRIBED.matcher(family.name()).matches()) {
            whole = family.text(family.format()
                    .prompt(List.of(Family.ASKED, message, Family.ASKED), tools, ToolChoice.AUTO, VARIABLES));
        } else {
            List<?> offered = family.name().startsWith("llama-cpp")
                    ? null
                    : ProbeConversations.TOOLS; // That template fails on any tools.
            whole = family.template()
                    .render(
                            family.template().adapt(List.of(Family.ASKED, message), offered, VARIABLES),
                            offered,
                            false,
                            VARIABLES);
        }
        String turn = TemplateOutputDiff.after(whole, Family.QUESTION);
        String reply =
                turn.substring(TemplateOutputDiff.commonPrefix(turn, prompt).length());
        // In three families only the next turn's header ends this one.
        reply = TemplateOutputDiff.after(
                Stream.of("<|START_OF_TURN_TOKEN|>", "<|user|>", "Пользователь:")
                        .reduce(reply, TemplateOutputDiff::before),
                "<|CHATBOT_TOKEN|>");
        // A model closes the thought that its prompt opens, even where the template leaves an empty thought out.
        for (var tags : Map.of(
                        "<think>",
                        "</think>",
                        "<|START_THINKING|>",
                        "<|END_THINKING|>",
                        "reasoning steps:",
                        "\n[BEGIN FINAL RESPONSE]")
                .entrySet()) {
            if (prompt.strip().endsWith(tags.getKey()) && !reply.contains(tags.getValue())) {
                reply = tags.getValue() + reply;
            }
        }
        return family.text(family.generated(reply)).stripTrailing();
    }

    private static Map<String, @Nullable Object> object(Random random, int depth, boolean nulls) {
        Map<String, @Nullable Object> object = new LinkedHashMap<>();
        KEYS.stream()
                .filter(_ -> random.nextInt(5) < 2)
                .forEach(key -> object.put(
                        key, value(random, random.nextInt(nulls ? 0 : 1, depth == 0 ? 7 : 9), depth, nulls)));
        return object;
    }

    private static @Nullable Object value(Random random, int kind, int depth, boolean nulls) {
        return switch (kind) {
            case 0 -> null;
            case 1 -> random.nextBoolean();
            case 2 -> random.nextInt(-1000, 1000);
            case 3 -> random.nextInt(-1000, 1000) + 0.25;
            case 7 ->
                Collections.nCopies(
                        random.nextInt(3), value(random, random.nextInt(1, depth == 1 ? 7 : 9), depth - 1, nulls));
            case 8 -> object(random, depth - 1, nulls);
            default ->
                random.ints(random.nextInt(5), 0, PIECES.size())
                        .mapToObj(PIECES::get)
                        .collect(Collectors.joining());
        };
    }

    static Object schemaOf(@Nullable Object value) {
        Map<String, Object> schema = new HashMap<>(Map.of("type", Schema.typeOf(value), "description", "A value."));
        if (value instanceof List<?> items) {
            schema.put("items", schemaOf(items.isEmpty() ? "" : items.getFirst()));
        } else if (value instanceof Map<?, ?> members) {
            Map<Object, Object> properties = new LinkedHashMap<>();
            members.forEach((key, member) -> properties.put(key, schemaOf(member)));
            schema.putAll(Map.of("properties", properties, "required", List.copyOf(members.keySet())));
        }
        return schema;
    }
}
