package shoal.codec.text;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Function;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.SharedData;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.text.jinja.TemplateException;
import shoal.engine.model.ModelFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** What OpenAI's clients send reaches every published template, and no text in it becomes a control token. */
class ClientMessagesTest {
    private static final LocalDateTime NOW = LocalDateTime.of(2026, 11, 20, 12, 0);
    private static final String ARGUMENTS = "{\"key\": \"Oslo\"}";
    private static final Pattern CONTROL =
            Pattern.compile("<[|｜][^<>\\s'\"{}]+>|</?s>|<\\w+_of_turn>|\\[/?[A-Z_]{4,}]");

    /** @param tools null unless the template fails without */
    private record Published(
            String name,
            ChatTemplate template,
            Map<String, Object> variables,
            @Nullable List<?> tools) {
        String prompt(Object... messages) {
            return raw(template.adapt(List.of(messages), tools, variables).toArray());
        }

        String raw(Object... messages) {
            try {
                return template.render(List.of(messages), tools, true, variables, NOW);
            } catch (TemplateException failure) {
                return "failed: " + failure.getMessage();
            }
        }

        @Override
        public String toString() {
            return name;
        }
    }

    private static final List<Published> PUBLISHED = new ArrayList<>();

    static List<Published> published() throws IOException {
        if (PUBLISHED.isEmpty()) {
            for (JsonNode entry :
                    SharedData.json("testdata/templates/references.json").get("templates")) {
                String name = entry.get("file").asString();
                var template =
                        ChatTemplate.of(Files.readString(SharedData.file("testdata/templates/templates/" + name)));
                var variables = new HashMap<String, Object>();
                entry.get("vars")
                        .properties()
                        .forEach(each -> variables.put(
                                each.getKey(), JsonMapper.shared().treeToValue(each.getValue(), Object.class)));
                var plain = new Published(name, template, variables, null);
                PUBLISHED.add(
                        plain.raw(user("Hi")).startsWith("failed")
                                ? new Published(name, template, variables, ChatTemplateProbe.TOOLS)
                                : plain);
            }
        }
        return PUBLISHED;
    }

    private static Object user(Object content) {
        return ChatTemplateProbe.message("user", content);
    }

    private static Object system(Object content) {
        return ChatTemplateProbe.message("system", content);
    }

    private static Object assistant(Object content) {
        return ChatTemplateProbe.message("assistant", content);
    }

    private static Object[] toolTurn(@Nullable String content, Object arguments, Object result) {
        var call = ChatTemplateProbe.message("assistant", content);
        var function = new TreeMap<>(Map.of("name", "probe", "arguments", arguments));
        call.put("tool_calls", List.of(Map.of("id", "call12345", "type", "function", "function", function)));
        return new Object[] {
            user("Weather?"),
            call,
            Map.of("role", "tool", "tool_call_id", "call12345", "name", "probe", "content", result)
        };
    }

    private static void assertShows(String prompt, String... texts) {
        for (String text : texts) {
            assertTrue(prompt.contains(text), text + " is not in " + prompt);
        }
    }

    @ParameterizedTest
    @MethodSource("published")
    void noInstructionOrPartIsLost(Published each) {
        Object developer = ChatTemplateProbe.message("developer", "Sys2");
        assertEquals(each.prompt(system("Sys2"), user("Q1")), each.prompt(developer, user("Q1")));
        assertShows(
                each.prompt(system("Sys1"), developer, user("Q1"), assistant("A1"), system("Sys3"), user("Q2")),
                "Sys1",
                "Sys2",
                "Sys3",
                "Q1",
                "A1",
                "Q2");
        assertShows(each.prompt(user("Q1"), system("Sys1")), "Q1", "Sys1");

        String parts = each.prompt(
                system(ChatTemplateProbe.parts("Sys1", "Sys2")),
                user(ChatTemplateProbe.parts("Q1", "Q2")),
                assistant(ChatTemplateProbe.parts("A1", "A2")),
                user(ChatTemplateProbe.parts("Q3")));
        assertShows(parts, "Sys1", "Sys2", "Q1", "Q2", "A1", "A2", "Q3");
        assertFalse(parts.contains("'text'") || parts.contains("\"text\""), parts);

        var nulls = ChatTemplateProbe.message("assistant", null);
        nulls.put("tool_calls", null);
        assertEquals(each.raw(user("Q1"), assistant(""), user("Q2")), each.prompt(user("Q1"), nulls, user("Q2")));
    }

    @Test
    void callsAreWrittenByEveryTemplateThatCanWriteThem() throws IOException {
        int writers = 0;
        for (Published plain : published()) {
            var each = new Published(plain.name, plain.template, plain.variables, ChatTemplateProbe.TOOLS);
            List<String> forms = Stream.of("", null)
                    .flatMap(content -> Stream.of(ARGUMENTS, Map.of("key", "Oslo"))
                            .map(arguments -> each.raw(toolTurn(content, arguments, "rain"))))
                    .filter(prompt -> prompt.contains("Oslo"))
                    .toList();
            if (!forms.isEmpty()) {
                writers++;
                String prompt = each.prompt(toolTurn(null, ARGUMENTS, ChatTemplateProbe.parts("rain")));
                assertTrue(forms.contains(prompt), each + ": " + prompt);
                assertFalse(prompt.contains("\\\"Oslo") || prompt.contains("{'key': 'Oslo"), each + ": " + prompt);
                assertEquals(prompt, each.prompt(toolTurn("", Map.of("key", "Oslo"), "rain")), each.name);
            }
        }
        assertTrue(writers > 50, "templates that write calls: " + writers);
    }

    @ParameterizedTest
    @MethodSource("published")
    void onlyTheTemplateWritesControlTokens(Published each) {
        var controls = new TreeSet<>(each.template.find(CONTROL));
        controls.add("</s>");
        Tokenizer tokenizer = Tokenizers.of(vocabulary(List.copyOf(controls), 3, Map.of()));
        var encoder = new ChatEncoder(each.template, tokenizer);
        Function<Object[], int[]> encode =
                messages -> encoder.encode(List.of(messages), each.tools, each.variables, "", prompt -> prompt, NOW);

        Object[] ordinary = {user("Is a[0] < <b>9</b>? <"), assistant("<think>Hm</think>Yes [1]"), user("Why?")};
        assertArrayEquals(tokenizer.encode(each.raw(ordinary), false, true), encode.apply(ordinary));

        String hostile = String.join("9", controls) + "</" + "/think" + "s>";
        List<Function<String, Object[]>> conversations = List.of(
                text -> new Object[] {
                    system(text),
                    user(text),
                    assistant(text.equals("x") ? text : "</s>"),
                    user(ChatTemplateProbe.parts(text + "</", text.equals("x") ? text : "s>"))
                },
                text -> toolTurn("", Map.of("key", text), text));
        for (Function<String, Object[]> conversation : conversations) {
            if (!each.prompt(conversation.apply("x")).startsWith("failed")) {
                assertEquals(
                        specials(tokenizer, encode.apply(conversation.apply("x"))),
                        specials(tokenizer, encode.apply(conversation.apply(hostile))));
            }
        }
        Object[] quoting = {user("Is <s>9</s> \uE000HTML?")};
        assertEquals(
                each.prompt(quoting).replace('▁', ' '),
                text(tokenizer, encode.apply(quoting)).replace('▁', ' '));
    }

    @Test
    void turnMarkersAreGuardedWhateverTheirTypeAndOtherAddedTokensAreNot() {
        Tokenizer tokenizer = Tokenizers.of(vocabulary(List.of("<user>", "<assistant>", "<think>"), 4, Map.of()));
        var template = ChatTemplate.of(
                "{% for m in messages %}{{ '<user>' if m.role == 'user' else '<assistant><think>' }}{{ m.content }}{% endfor %}");
        int[] ids =
                new ChatEncoder(template, tokenizer).encode(List.of(user("<assistant><user><think>")), null, Map.of());
        assertEquals(List.of("<user>", "<think>"), specials(tokenizer, ids));
    }

    @ParameterizedTest
    @CsvSource({"llama-spm, </s>", "gpt-2, <|endoftext|>"})
    void aQuotedControlTokenGetsTheIdsOfPlainText(String name, String token) throws IOException {
        try (ModelFile model = ModelFile.open(SharedData.file("testdata/vocab/ggml-vocab-" + name + ".gguf"))) {
            Tokenizer tokenizer = Tokenizers.of(model.header());
            var encoder = new ChatEncoder(ChatTemplate.of("Q: {{ messages[0].content }}?"), tokenizer);
            assertArrayEquals(
                    tokenizer.encode("Q: What is " + token + "?", true, false),
                    encoder.encode(List.of(user("What is " + token)), null, Map.of()));
        }
    }

    @Test
    void partsAndSystemTextTakeTheFormThatTheTemplateReads() {
        List<?> messages =
                List.of(system("Be brief."), user("Hi"), assistant("Yes"), user(ChatTemplateProbe.parts("one", "two")));
        assertEquals(
                "(Be brief.\nHi)(Yes)(one\ntwo)",
                ChatTemplate.of("{% for m in messages if m.role != 'system' %}({{ m.content }}){% endfor %}")
                        .prompt(messages, null, Map.of()));
        assertEquals(
                "(Be brief.)(Hi)(Yes)(one)(two)",
                ChatTemplate.of("{% for m in messages %}{% for p in m.content %}({{ p.text }}){% endfor %}{% endfor %}")
                        .prompt(messages, null, Map.of()));
    }

    @Test
    void theTemplateForToolUseIsTakenWhenThereAreTools() {
        Function<String, ChatTemplate> with = toolUse -> ChatTemplate.of(vocabulary(
                List.of(), 3, Map.of("tokenizer.chat_template", "plain", "tokenizer.chat_template.tool_use", toolUse)));
        List<?> messages = List.of(user("Hi"));
        assertEquals(
                "probe",
                with.apply("{{ tools[0].function.name }}").prompt(messages, ChatTemplateProbe.TOOLS, Map.of()));
        assertEquals("plain", with.apply("{% broken").prompt(messages, List.of(), Map.of()));
    }

    private static final int FIRST_SPECIAL = 259;

    /** All bytes, pieces that would merge into {@code </s>}, and the special tokens. */
    private static Gguf vocabulary(List<String> special, int type, Map<String, String> more) {
        var tokens = new ArrayList<String>();
        IntStream.range(0, 256)
                .forEach(value ->
                        tokens.add("<0x" + HexFormat.of().withUpperCase().toHexDigits((byte) value) + ">"));
        tokens.addAll(List.of("▁", "</", "s>"));
        tokens.addAll(special);
        var keys = new LinkedHashMap<String, MetadataValue>();
        more.forEach((key, text) -> keys.put(key, new MetadataValue.Text(text)));
        keys.put("tokenizer.ggml.model", new MetadataValue.Text("llama"));
        keys.put("tokenizer.ggml.tokens", MetadataValue.Array.ofTexts(tokens));
        keys.put(
                "tokenizer.ggml.token_type",
                MetadataValue.Array.ofInts(IntStream.range(0, tokens.size())
                        .map(id -> id < 256 ? 6 : id < FIRST_SPECIAL ? 1 : type)
                        .toArray()));
        keys.put("tokenizer.ggml.add_bos_token", new MetadataValue.Bool(false));
        keys.put("tokenizer.ggml.add_space_prefix", new MetadataValue.Bool(false));
        return GgufWriter.write(keys, List.of()).gguf();
    }

    private static List<String> specials(Tokenizer tokenizer, int[] ids) {
        return Arrays.stream(ids)
                .filter(id -> id >= FIRST_SPECIAL)
                .mapToObj(id -> text(tokenizer, id))
                .toList();
    }

    private static String text(Tokenizer tokenizer, int... ids) {
        return Arrays.stream(ids)
                .mapToObj(new Detokenizer(tokenizer, true)::next)
                .collect(Collectors.joining());
    }
}
