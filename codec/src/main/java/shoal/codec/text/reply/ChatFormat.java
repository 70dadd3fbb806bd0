package shoal.codec.text.reply;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.text.ChatEncoder;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.Detokenizer;
import shoal.codec.text.PictureMarks;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.grammar.JsonSchemaGrammar;
import shoal.codec.wire.ThinkingBudget;

/**
 * One model's chat format: the prompt of a conversation with tools, the grammar that a request calls for, and the
 * decoder of the reply. All three are derived from the model's chat template (docs/embed/TOOLS.md). Any number of threads may
 * use it.
 */
public final class ChatFormat {
    /** This many tokens at the end of a prompt hold any reasoning marker, even one that is spelled byte by byte. */
    private static final int PROMPT_END = 128;

    /** @param markerTokens the control tokens that occur in the form's markers, with their texts */
    private record Dialect(ReplySyntax form, ToolPrompt prompt, Map<Integer, String> markerTokens) {}

    private final ChatEncoder encoder;
    private final Tokenizer tokenizer;
    private final Dialect plain;

    /**
     * This is built at the first request with tools, so that a fault in a separate template for them does not prevent
     * plain chat.
     */
    private volatile @Nullable Dialect withTools;

    /** @throws MalformedException if the tokenizer is not one of a model that generates text */
    public ChatFormat(ChatTemplate template, Tokenizer tokenizer) {
        this.encoder = new ChatEncoder(template, tokenizer);
        this.tokenizer = tokenizer;
        plain = probe(template.withoutToolUse(), tokenizer);
    }

    private static Dialect probe(ChatTemplate template, Tokenizer tokenizer) {
        var samples = new ProbeConversations(template);
        var turns = new AssistantTurnProbe(
                samples,
                tokenizer.endOfGeneration().stream()
                        .map(id -> text(tokenizer, id))
                        .filter(text -> !text.isBlank())
                        .toList());
        var calls = new ToolCallSyntaxProbe(samples, turns);
        Optional<ToolCallSyntax> rendered = calls.form();
        Optional<ToolCallSyntax> described = KnownReplySyntaxes.calls(template.source());
        ReplySyntax form = turns.form(rendered.or(() -> described).orElse(KnownReplySyntaxes.GENERIC));
        boolean writesCalls = rendered.isPresent() || described.isEmpty() && calls.showsArguments();

        String markup =
                form.markers().flatMap(marker -> marker.spellings().stream()).collect(Collectors.joining("\n"));
        Map<Integer, String> markerTokens = new HashMap<>();
        for (int id : tokenizer.encode(markup.replaceAll("\\p{Co}", " "), false, true)) {
            String text = id < 0 ? "" : text(tokenizer, id); // A vocabulary may have no token for a character.
            if (!text.isEmpty()
                    && tokenizer.bytes(id, false).length == 0
                    && markup.contains(text)
                    && !tokenizer.endOfGeneration().contains(id)) {
                markerTokens.put(id, text);
            }
        }
        return new Dialect(form, new ToolPrompt(samples, form, writesCalls), markerTokens);
    }

    private static String text(Tokenizer tokenizer, int id) {
        return new String(tokenizer.bytes(id, true), StandardCharsets.UTF_8);
    }

    private Dialect dialect(boolean hasTools) {
        Dialect known = hasTools ? withTools : plain;
        if (known == null) {
            ChatTemplate chosen = template().forTools(ProbeConversations.TOOLS);
            known = chosen == template() ? plain : probe(chosen, tokenizer);
            withTools = known;
        }
        return known;
    }

    public ChatTemplate template() {
        return encoder.template();
    }

    /** Whether the template knows thoughts. */
    public boolean thinks() {
        return plain.form.thinks();
    }

    /**
     * The tokens of the prompt. Messages and tools are in OpenAI's form, as a JSON reader gives them.
     *
     * @throws TemplateException if the template fails or refuses the conversation
     */
    public List<Integer> prompt(
            List<?> messages,
            @Nullable List<?> tools,
            ToolChoice choice,
            Map<String, ? extends @Nullable Object> variables) {
        return prompt(messages, tools, choice, variables, null);
    }

    /** The same for messages whose texts hold the marks of pictures. */
    public List<Integer> prompt(
            List<?> messages,
            @Nullable List<?> tools,
            ToolChoice choice,
            Map<String, ? extends @Nullable Object> variables,
            @Nullable PictureMarks pictures) {
        ChatEncoder chosen = pictures == null ? encoder : new ChatEncoder(encoder, pictures);
        List<?> offered = tools == null || choice.mode() == ToolChoice.Mode.NONE ? List.of() : tools;
        Dialect dialect = dialect(!offered.isEmpty());
        Continuation from = Continuation.of(messages, variables);
        List<?> earlier = Continuation.isAskedFor(variables) ? messages.subList(0, messages.size() - 1) : messages;
        Function<String, List<Integer>> encode =
                begun -> Arrays.stream(dialect.prompt.encode(chosen, earlier, offered, variables, begun))
                        .boxed()
                        .toList();
        List<Integer> prompt = encode.apply("");
        if (from == Continuation.NONE) {
            return prompt;
        }
        List<Integer> text =
                prompt.stream().filter(id -> PictureMarks.picture(id) < 0).toList();
        boolean inThought = start(dialect.form, text, Continuation.NONE) == ReplyStart.THOUGHT_OPENED;
        return encode.apply(from.write((Map<?, ?>) messages.getLast(), dialect.form, inThought, dialect.prompt::hide));
    }

    /** The tools whose calls a decoder is to recognise. @throws MalformedException if the choice demands a tool that is not offered */
    public ToolSignatures signatures(@Nullable List<?> tools, ToolChoice choice) {
        List<ToolDefinition> callable = ToolDefinition.callable(tools, choice);
        return ToolSignatures.of(
                callable, dialect(!callable.isEmpty()).form.calls().pairs());
    }

    /**
     * The GBNF for the reply to a prompt, or the empty string if the reply is free.
     *
     * @param responseSchema the JSON schema of an answer without calls; null for any text
     * @throws MalformedException if no grammar can hold that schema or a strict tool's
     */
    public String grammar(
            List<Integer> prompt,
            Continuation from,
            @Nullable List<?> tools,
            ToolChoice choice,
            @Nullable Object responseSchema) {
        List<ToolDefinition> callable = ToolDefinition.callable(tools, choice);
        boolean bindsCalls = callable.stream()
                .anyMatch(tool -> tool.strict() || !choice.parallel() || choice.mode() == ToolChoice.Mode.REQUIRED);
        boolean strays = !callable.isEmpty()
                && KnownReplySyntaxes.strays(dialect(true).form.calls());
        if (responseSchema == null && !bindsCalls && !strays) {
            return "";
        }
        Dialect dialect = dialect(!callable.isEmpty());

        if (responseSchema != null && from == Continuation.TEXT) {
            throw new MalformedException(
                    "a message that has text cannot be continued under a JSON schema; leave one of them out");
        }
        if (callable.isEmpty() && !dialect.form.thinks() && from == Continuation.NONE) {
            return JsonSchemaGrammar.gbnf(responseSchema);
        }
        return new ReplyGrammar(dialect.form, dialect.markerTokens, callable, choice, responseSchema)
                .gbnf(start(dialect.form, prompt, from));
    }

    /** The budget for thinking that the variables set; null if they set none, or if the reply has no thought. */
    public @Nullable ThinkingBudget thinkingBudget(
            String grammar,
            List<Integer> prompt,
            Continuation from,
            ToolSignatures tools,
            Map<String, ? extends @Nullable Object> variables) {
        int tokens = ThinkingBudget.askedFor(variables);
        Dialect dialect = dialect(!tools.isEmpty());
        ReplySyntax form = dialect.form;
        ReplyStart start = start(dialect, prompt, from, grammar);
        // A template that knows no thoughts may still have a model that begins with one.
        if (tokens < 0
                || start == ReplyStart.IN_TEXT
                || start == ReplyStart.NO_THOUGHT && (form.thinks() || !grammar.isEmpty())) {
            return null;
        }
        List<Integer> open = spell(form.thoughtOpen());
        List<List<Integer>> answers = Stream.of(form.textOpen(), form.calls().first())
                .map(this::spell)
                .toList();
        int telling = IntStream.range(0, open.size())
                .filter(at -> answers.stream()
                                .noneMatch(answer -> Collections.indexOfSubList(answer, open.subList(0, at + 1)) == 0)
                        && text(tokenizer, open.get(at)).chars().anyMatch(Character::isLetter))
                .findFirst()
                .orElse(open.size() - 1);
        return new ThinkingBudget(
                tokens,
                start == ReplyStart.THOUGHT_OPENED || start == ReplyStart.IN_THOUGHT,
                form.thoughtOpen().text(),
                form.thoughtClose().text(),
                form.thoughtClose().signs(),
                spell(asWritten(form.thoughtClose())),
                open.subList(0, telling + 1));
    }

    /** On a line of its own, where the template has it so. Behind a marker in mid-line, trained SmolLM3 repeats the question. */
    private Marker asWritten(Marker close) {
        String source = template().source();
        return source.contains("\n" + close.text()) || source.contains("\\n" + close.text())
                ? Marker.of("\n" + close.text())
                : close;
    }

    /** Without the spaces that SentencePiece puts before a text and behind each control token. */
    private List<Integer> spell(Marker marker) {
        return Arrays.stream(tokenizer.encode(marker.text(), false, true))
                .filter(id -> id >= 0
                        && (marker.text().contains(" ") || !text(tokenizer, id).equals(" ")))
                .boxed()
                .toList();
    }

    /** @param grammar under which the reply is sampled, or the empty string */
    public ReplyDecoder decoder(
            List<Integer> prompt, Continuation from, ToolSignatures tools, List<String> stops, String grammar) {
        return new ReplyDecoder(
                tokenizer, dialect(!tools.isEmpty()).markerTokens, stops, parser(prompt, from, tools, grammar));
    }

    ReplyParser parser(List<Integer> prompt, Continuation from, ToolSignatures tools, String grammar) {
        Dialect dialect = dialect(!tools.isEmpty());
        return new ReplyParser(dialect.form, tools, start(dialect, prompt, from, grammar), ParserTolerance.of(grammar));
    }

    private ReplyStart start(Dialect dialect, List<Integer> prompt, Continuation from, String grammar) {
        ReplyStart start = start(dialect.form, prompt, from);
        return start == ReplyStart.THOUGHT_OPENED && !grammar.isEmpty() && !closesThought(dialect, grammar)
                ? ReplyStart.NO_THOUGHT
                : start;
    }

    /** A caller's grammar that never closes the prompt's thought describes the answer, which must not be taken for a thought. */
    private static boolean closesThought(Dialect dialect, String grammar) {
        Marker close = dialect.form.thoughtClose();
        return close.signs().stream().anyMatch(grammar::contains)
                || dialect.markerTokens.entrySet().stream()
                        .anyMatch(token -> close.text().contains(token.getValue())
                                && grammar.contains("<[" + token.getKey() + "]>"));
    }

    private ReplyStart start(ReplySyntax form, List<Integer> prompt, Continuation from) {
        if (from != Continuation.NONE) {
            return from == Continuation.TEXT ? ReplyStart.IN_TEXT : ReplyStart.IN_THOUGHT;
        }
        // SentencePiece puts a space after each special token.
        UnaryOperator<String> visible = text -> text.replaceAll("\\s", "");
        String end = visible.apply(prompt.subList(Math.max(0, prompt.size() - PROMPT_END), prompt.size()).stream()
                .map(new Detokenizer(tokenizer, true)::next)
                .collect(Collectors.joining()));
        String open = visible.apply(form.thoughtOpen().text());
        if (!form.thinks()
                || end.endsWith(open + visible.apply(form.thoughtClose().text()))) {
            return ReplyStart.NO_THOUGHT;
        }
        return end.endsWith(open) ? ReplyStart.THOUGHT_OPENED : ReplyStart.MAY_THINK;
    }
}
