package shoal.codec.text.reply;

import static shoal.codec.text.reply.Marker.INDEX;
import static shoal.codec.text.reply.Marker.KEY;
import static shoal.codec.text.reply.Marker.NAME;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Describes the forms that rendering cannot reveal. A family is recognised by a text in its template's source. */
final class KnownReplySyntaxes {
    private static final String CHANNEL = "<|channel|>";

    /** Begins a reply of gpt-oss. */
    static final Pattern CHANNEL_FIRST = Pattern.compile(Pattern.quote(CHANNEL));

    private static final String JSON_HEAD = "{\"name\": \"" + NAME + "\", \"arguments\": ";

    /** The form of Hermes and Qwen, which a model without one of its own is most likely to have seen. */
    static final ToolCallSyntax GENERIC = calls("", "<tool_call>\n" + JSON_HEAD, "}\n</tool_call>", "\n", "", null);

    /** gpt-oss orders a call's header otherwise than its template does. */
    static final ReplySyntax HARMONY = harmony();

    /** Llama 3.2 and LFM2 write this without any tag. */
    static final ToolCallSyntax PYTHON_LIST = calls("[", NAME + "(", ")", ", ", "]", keywordArguments());

    /** Llama 3.1, Functionary and Qwen 2.5 write these, whatever their templates say. */
    static final List<ToolCallSyntax> FUNCTION_TAGS = List.of(
            calls("", "<function=" + NAME + ">", "</function>", "", "", null),
            calls("", "<function name=\"" + NAME + "\">", "</function>", "", "", null));

    /** What may follow any tag that announces a call: the forms of Mistral's generations, which files mix up, and Python's. */
    static final List<ToolCallSyntax> AFTER_ANY_TAG = List.of(
            new ToolCallSyntax(
                    Marker.of(NAME, NAME + "[ARGS]", NAME + "[CALL_ID]" + Marker.ID + "[ARGS]"),
                    Marker.of(""),
                    Marker.NONE,
                    Marker.of(""),
                    null),
            new ToolCallSyntax(
                    Marker.of(NAME + "("),
                    PYTHON_LIST.tail(),
                    PYTHON_LIST.next(),
                    Marker.of("]", "<|tool_call_end|>", "</tool_call>"),
                    PYTHON_LIST.pairs()));

    /** The templates of these families list tools, but write no earlier calls or leave their names out. */
    private static final List<Map.Entry<String, ToolCallSyntax>> CALLS = List.of(
            // Granite 3
            Map.entry("<|tool_call|>", granite()),
            // Kimi K2
            Map.entry(
                    "<|tool_calls_section_begin|>",
                    calls(
                            "<|tool_calls_section_begin|>",
                            "<|tool_call_begin|>functions." + NAME + ":" + INDEX + "<|tool_call_argument_begin|>",
                            "<|tool_call_end|>",
                            "",
                            "<|tool_calls_section_end|>",
                            null)),
            // LFM2
            Map.entry(
                    "List of tools: ",
                    calls("<|tool_call_start|>[", NAME + "(", ")", ", ", "]<|tool_call_end|>", keywordArguments())),
            // GLM 4
            Map.entry("# 可用工具", calls("", NAME + "\n", "", "<|assistant|>", "", null)),
            // YandexGPT
            Map.entry("[TOOL_CALL_START]", calls("", "[TOOL_CALL_START]" + NAME + "\n", "", "\n", "", null)));

    record Tags(String open, String close) {}

    static final Tags THINK = new Tags("<think>", "</think>");

    /** Many templates mention their tags for thoughts without ever writing a thought. */
    private static final List<Tags> THOUGHTS =
            List.of(THINK, new Tags("[THINK]", "[/THINK]"), new Tags("<|inner_prefix|>", "<|inner_suffix|>"));

    /** Granite 3.3 asks for its tags in the system prompt, and Hunyuan cuts its own from earlier answers. */
    private static final Map<String, Tags> WRAPPINGS = Map.of(
            "<response></response>",
            new Tags("<response>", "</response>"),
            "<answer>",
            new Tags("<answer>", "</answer>"));

    private KnownReplySyntaxes() {}

    /**
     * Whether a family's calls are held to their form even where a request does not ask for that. Granite 3.3 8B otherwise leaves out
     * names, and adds members such as {@code label} and {@code filter} that refer to results which it has not seen.
     */
    static boolean strays(ToolCallSyntax calls) {
        return calls.equals(granite());
    }

    static @Nullable Tags wrapping(String source) {
        return WRAPPINGS.keySet().stream()
                .sorted()
                .filter(source::contains)
                .findFirst()
                .map(WRAPPINGS::get)
                .orElse(null);
    }

    static Optional<ToolCallSyntax> calls(String source) {
        return CALLS.stream()
                .filter(known -> source.contains(known.getKey()))
                .map(Map.Entry::getValue)
                .findFirst();
    }

    static Optional<Tags> thoughts(String source) {
        return THOUGHTS.stream()
                .filter(tags -> source.contains(tags.open) || source.contains(tags.close))
                .findFirst();
    }

    private static ToolCallSyntax calls(
            String open,
            String head,
            String tail,
            String separator,
            String close,
            @Nullable KeyValueArgumentSyntax pairs) {
        return new ToolCallSyntax(
                Marker.of(open + head), Marker.of(tail), Marker.of(separator + head), Marker.of(close), pairs);
    }

    /** Granite 3.1 writes its tag without bars. As a spelling of the form's own, it lets a grammar take hold. */
    private static ToolCallSyntax granite() {
        ToolCallSyntax form = calls("<|tool_call|>[", JSON_HEAD, "}", ", ", "]", null);
        return form.openedBy(form.first().or(text -> text.replace("|", "")));
    }

    private static KeyValueArgumentSyntax keywordArguments() {
        var pair = new KeyValueArgumentSyntax.Variant(
                Marker.of(KEY + "="), Marker.of(""), KeyValueArgumentSyntax.Content.LITERAL);
        return new KeyValueArgumentSyntax(
                List.of(pair), Marker.of(", "), KeyValueArgumentSyntax.Notation.PYTHON, false);
    }

    private static ReplySyntax harmony() {
        String recipient = " to=functions." + NAME;
        List<String> calls = new ArrayList<>();
        List<String> texts = new ArrayList<>();
        for (String type : List.of("", " <|constrain|>json", " json", " code")) {
            for (String channel : List.of("commentary", "analysis")) {
                calls.add(CHANNEL + channel + recipient + type + "<|message|>");
                calls.add(recipient + CHANNEL + channel + type + "<|message|>");
            }
            texts.add(CHANNEL + "final" + type + "<|message|>");
        }
        texts.add(CHANNEL + "commentary<|message|>");
        Marker end = Marker.of("<|end|><|start|>assistant", "<|start|>assistant", "<|end|>");
        return new ReplySyntax(
                true,
                Marker.of(CHANNEL + "analysis<|message|>"),
                end,
                new Marker(texts),
                end,
                new ToolCallSyntax(new Marker(calls), Marker.of(""), Marker.NONE, Marker.of(""), null),
                null);
    }
}
