package shoal.codec.text;

import java.time.LocalDateTime;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.jinja.Template;
import shoal.codec.text.jinja.TemplateException;

/**
 * Makes the prompt of a conversation with the template that comes with the model (key tokenizer.chat_template).
 * Instances are immutable and thread-safe.
 */
public final class ChatTemplate {
    private static final List<String> SPECIAL = List.of("bos", "eos", "unknown", "seperator", "padding", "cls", "mask");
    private static final Map<String, String> NAMES = Map.of("unknown", "unk", "seperator", "sep", "padding", "pad");

    private static final String KEY = "tokenizer.chat_template";
    private static final String TOOL_USE_KEY = KEY + ".tool_use";
    private static final String EFFORT = "reasoning_effort";

    /** By architecture. DeepSeek describes V3.2's chats only in a program, so its files come without a template. */
    private static final Map<String, String> UNPUBLISHED = Map.of("deepseek32", """
            {{- bos_token + messages | selectattr('role', 'eq', 'system') | map(attribute='content') | join('\\n\\n') -}}
            {%- for message in messages -%}
              {%- if message.role == 'user' -%}<｜User｜>{{ message.content -}}
              {%- elif message.role == 'assistant' -%}<｜Assistant｜></think>{{ message.content }}<｜end▁of▁sentence｜>
              {%- endif -%}
            {%- endfor -%}
            {%- if add_generation_prompt -%}<｜Assistant｜>{{ '<think>' if enable_thinking else '</think>' }}{%- endif -%}""");

    private final String source;
    private final Template template;

    /** Parsed only for a request with tools, so that a fault in it does not prevent plain chat. */
    private final @Nullable String toolUseSource;

    private final Map<String, String> specialTokens;

    private ChatTemplate(String source, @Nullable String toolUseSource, Map<String, String> specialTokens) {
        this.source = source;
        this.template = Template.parse(source);
        this.toolUseSource = toolUseSource;
        this.specialTokens = specialTokens;
    }

    /**
     * Reads metadata alone; a vocabulary file will do. The template knows the model's special tokens as bos_token, eos_token and so on.
     * @throws MalformedException if it is no model, or has no template
     * @throws TemplateException if it cannot be read
     */
    public static ChatTemplate of(Gguf header) {
        header.requireModel();
        String source = sourceIn(header);
        if (source == null) {
            throw new MalformedException("the model has no chat template (tokenizer.chat_template)");
        }
        return new ChatTemplate(source, header.text(TOOL_USE_KEY), specialTokens(header));
    }

    /** Null if the model has none. */
    public static @Nullable String sourceIn(Gguf header) {
        return header.text(KEY) instanceof String own
                ? own
                : UNPUBLISHED.get(String.valueOf(header.text("general.architecture")));
    }

    /** Another template for a model, whose special tokens it knows. @throws TemplateException if it cannot be read */
    public static ChatTemplate of(Gguf header, String source) {
        return new ChatTemplate(source, null, specialTokens(header));
    }

    private static Map<String, String> specialTokens(Gguf header) {
        String[] listed = header.texts("tokenizer.ggml.tokens");
        String[] tokens = listed == null ? new String[0] : listed;
        Map<String, String> special = new HashMap<>();
        for (String name : SPECIAL) {
            int id = Vocabulary.specialToken(header, name, tokens.length, -1);
            if (id >= 0) {
                special.put(NAMES.getOrDefault(name, name) + "_token", tokens[id]);
            }
        }
        return special;
    }

    /** A template by itself, which knows no special tokens but those given when it is rendered. @throws TemplateException if it cannot be read */
    public static ChatTemplate of(String source) {
        return new ChatTemplate(source, null, Map.of());
    }

    /**
     * The prompt of a conversation as programs send it, for the model to answer. {@link ChatEncoder} gives its tokens.
     *
     * @throws TemplateException as {@link #render} does
     */
    public String prompt(List<?> messages, @Nullable List<?> tools, Map<String, ? extends @Nullable Object> extra) {
        return render(adapt(messages, tools, extra), tools, true, extra);
    }

    /** Rewrites messages as programs send them into the form that this template reads, with these tools and variables. */
    public List<?> adapt(List<?> messages, @Nullable List<?> tools, Map<String, ? extends @Nullable Object> extra) {
        ChatTemplate chosen = forTools(tools);
        List<?> probeTools = tools == null || tools.isEmpty() ? tools : ChatTemplateProbe.TOOLS;
        LocalDateTime anyTime = LocalDateTime.of(2025, 1, 1, 0, 0);
        return new ChatMessageAdapter(new ChatTemplateProbe(
                        probe -> chosen.renderWithKnownEffort(probe, probeTools, true, extra, anyTime)))
                .adapt(messages);
    }

    /** The model's template for tool use if there are tools and it has one, else this one. */
    public ChatTemplate forTools(@Nullable List<?> tools) {
        return toolUseSource == null || tools == null || tools.isEmpty()
                ? this
                : new ChatTemplate(toolUseSource, null, specialTokens);
    }

    /** The Jinja text. */
    public String source() {
        return source;
    }

    /** The template for plain chat, whatever tools it is given. */
    public ChatTemplate withoutToolUse() {
        return toolUseSource == null ? this : new ChatTemplate(source, null, specialTokens);
    }

    /** All words in the template's source. A variable whose name is not among them has no effect. */
    public Set<String> words() {
        return find(Pattern.compile("\\w+"));
    }

    Set<String> find(Pattern pattern) {
        return pattern.matcher(toolUseSource == null ? source : source + "\n" + toolUseSource)
                .results()
                .map(MatchResult::group)
                .collect(Collectors.toUnmodifiableSet());
    }

    /** Renders at the current time, and with an effort of reasoning that the template knows. Otherwise as the other overload. */
    public String render(
            List<?> messages,
            @Nullable List<?> tools,
            boolean addGenerationPrompt,
            Map<String, ? extends @Nullable Object> extra) {
        return renderWithKnownEffort(
                messages, tools, addGenerationPrompt, extra, LocalDateTime.now(java.time.ZoneId.systemDefault()));
    }

    String renderWithKnownEffort(
            List<?> messages,
            @Nullable List<?> tools,
            boolean addGenerationPrompt,
            Map<String, ? extends @Nullable Object> extra,
            LocalDateTime now) {
        if (!(extra.get(EFFORT) instanceof String effort)) {
            return render(messages, tools, addGenerationPrompt, extra, now);
        }
        Map<String, @Nullable Object> variables = new HashMap<>(extra);
        variables.putIfAbsent("reasoning_strength", effort); // That is Muse's word.
        if (Boolean.FALSE.equals(extra.get("enable_thinking"))
                && source.contains("\"none\":")
                && !source.contains("enable_thinking")) {
            variables.put(EFFORT, "none"); // Inkling has no switch, but that level.
        }
        try {
            return render(messages, tools, addGenerationPrompt, variables, now);
        } catch (TemplateException refused) {
            if (!refused.raisedByTemplate()) {
                throw refused;
            }
            // Mistral's templates refuse all efforts but these two.
            variables.put(EFFORT, Boolean.FALSE.equals(extra.get("enable_thinking")) ? "none" : "high");
            try {
                return render(messages, tools, addGenerationPrompt, variables, now);
            } catch (TemplateException _) {
                throw refused;
            }
        }
    }

    /**
     * The prompt. Messages, tools and extra are made of nulls, texts, numbers, truth values, lists and maps with texts
     * as keys, as a JSON reader gives them; the order of maps matters.
     *
     * @param extra further variables, which override the special tokens and "documents"
     * @param now the date that templates print
     * @throws TemplateException if the template fails, or refuses the conversation (then
     *     {@link TemplateException#raisedByTemplate})
     */
    public String render(
            List<?> messages,
            @Nullable List<?> tools,
            boolean addGenerationPrompt,
            Map<String, ? extends @Nullable Object> extra,
            LocalDateTime now) {
        Map<String, @Nullable Object> variables = new HashMap<>(specialTokens);
        variables.put("documents", null);
        variables.put("messages", messages);
        variables.put("tools", tools);
        variables.put("add_generation_prompt", addGenerationPrompt);
        variables.putAll(extra);
        return forTools(tools).template.render(variables, now);
    }
}
