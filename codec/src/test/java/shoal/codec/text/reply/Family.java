package shoal.codec.text.reply;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.SharedData;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.Detokenizer;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.TokenizerRules;
import shoal.codec.text.Tokenizers;
import shoal.codec.text.grammar.Grammar;
import shoal.codec.text.grammar.GrammarMatcher;
import tools.jackson.databind.json.JsonMapper;

/** A chat template with a vocabulary of single bytes, in which the template's tags are control tokens. */
record Family(String name, ChatTemplate template, Tokenizer tokenizer, ChatFormat format) {
    static final String QUESTION = "Why?";
    static final Map<String, Object> ASKED = Map.of("role", "user", "content", QUESTION);
    static final Map<String, Object> THINKING = Map.of("enable_thinking", true, "reasoning_effort", "high");
    static final ToolChoice REQUIRED = new ToolChoice(ToolChoice.Mode.REQUIRED, null, true);

    private static final Pattern CONTROL = Pattern.compile(
            "<[|｜][^<>\\s'{}]+>|<\\w+\\|>|</?(?:seed:|mm:)?(?:think|tool_call)>|\\[/?[A-Z_]{4,}]|]<]minimax\\[>\\[|｜DSML｜");

    /** The tokens that end a turn in the published models, beside those that every vocabulary is searched for. */
    private static final List<String> ENDS = List.of(
            "</s>",
            "<seed:eos>",
            "<|END_OF_TURN_TOKEN|>",
            "<|end_of_msg|>",
            "<end_of_sentence>",
            "[e~[",
            "<SPECIAL_12>",
            "<sep>",
            "<|role_end|>",
            "<|eot|>",
            "</assistant>",
            "<｜hy_eos:opensource｜>",
            "<|content_model_end_sampling|>",
            "[|endofturn|]",
            "<end_of_turn>");

    private static final Map<String, Family> PUBLISHED = new HashMap<>();

    static Family published(String name) {
        return PUBLISHED.computeIfAbsent(name, _ -> {
            try {
                return of(name, Files.readString(SharedData.file("testdata/templates/templates/" + name + ".jinja")));
            } catch (IOException unreadable) {
                throw new UncheckedIOException(unreadable);
            }
        });
    }

    static Family of(String name, String source) {
        Set<String> tokens = new LinkedHashSet<>();
        IntStream.range(0, 256)
                .forEach(value ->
                        tokens.add("<0x" + HexFormat.of().withUpperCase().toHexDigits((byte) value) + ">"));
        tokens.addAll(List.of("▁", "<s>"));
        int firstEnd = tokens.size();
        tokens.addAll(ENDS);
        tokens.addAll(List.of("<|tool_call_start|>", "<|tool_call_end|>", "<|flush|>"));
        CONTROL.matcher(source).results().forEach(tag -> tokens.add(tag.group()));
        var keys = new LinkedHashMap<String, MetadataValue>();
        keys.put("tokenizer.ggml.model", new MetadataValue.Text("llama"));
        keys.put("tokenizer.ggml.tokens", MetadataValue.Array.ofTexts(List.copyOf(tokens)));
        keys.put(
                "tokenizer.ggml.token_type",
                MetadataValue.Array.ofInts(IntStream.range(0, tokens.size())
                        .map(id -> id < 256 ? 6 : id == 256 ? 1 : 3)
                        .toArray()));
        keys.put(
                TokenizerRules.EOS_IDS,
                MetadataValue.Array.ofInts(
                        IntStream.range(firstEnd, firstEnd + ENDS.size()).toArray()));
        keys.put("tokenizer.ggml.add_bos_token", new MetadataValue.Bool(false));
        keys.put("tokenizer.ggml.add_space_prefix", new MetadataValue.Bool(false));
        Tokenizer tokenizer = Tokenizers.of(GgufWriter.write(keys, List.of()).gguf());
        var template = ChatTemplate.of("{% set bos_token = '<s>' %}{% set eos_token = '</s>' %}" + source);
        return new Family(name, template, tokenizer, new ChatFormat(template, tokenizer));
    }

    /** Reads JSON that is written with single quotes. */
    static Object json(String text) {
        return JsonMapper.shared().readValue(text.replace('\'', '"'), Object.class);
    }

    static Object tool(String name, Object parameters, boolean strict) {
        return Map.of(
                "type",
                "function",
                "function",
                Map.of("name", name, "description", "A tool.", "parameters", parameters, "strict", strict));
    }

    List<Integer> prompt(List<?> tools) {
        return format.prompt(List.of(ASKED), tools, ToolChoice.AUTO, THINKING);
    }

    String text(List<Integer> tokens) {
        return tokens.stream().map(new Detokenizer(tokenizer, true)::next).collect(Collectors.joining());
    }

    /** The tokens that a model generates for this text: those before the first that ends its turn. */
    List<Integer> generated(String text) {
        return Arrays.stream(tokenizer.encode(text, false, true))
                .boxed()
                .takeWhile(id -> !tokenizer.endOfGeneration().contains(id))
                .toList();
    }

    /** The signatures pass through their JSON form, as they do for a standby coordinator. */
    Reply decode(List<Integer> prompt, List<?> tools, List<Integer> tokens) {
        ReplyDecoder decoder = format.decoder(
                prompt,
                Continuation.NONE,
                ToolSignatures.fromJson(
                        format.signatures(tools, ToolChoice.AUTO).toJson()),
                List.of(),
                "");
        List<ReplyEvent> events = new ArrayList<>();
        tokens.forEach(token -> events.addAll(decoder.next(token)));
        events.addAll(decoder.end(true));
        return Reply.of(events);
    }

    /** Parses the text in pieces whose lengths the supplier gives. */
    Reply parse(List<Integer> prompt, List<?> tools, String text, Supplier<Integer> lengths) {
        return parse(prompt, tools, text, lengths, true);
    }

    /** @param finished whether the model has ended its turn after the text */
    Reply parse(List<Integer> prompt, List<?> tools, String text, Supplier<Integer> lengths, boolean finished) {
        ReplyParser parser = format.parser(prompt, Continuation.NONE, format.signatures(tools, ToolChoice.AUTO), "");
        List<ReplyEvent> events = new ArrayList<>();
        for (int from = 0, to; from < text.length(); from = to) {
            to = Math.min(text.length(), from + lengths.get());
            events.addAll(parser.next(text.substring(from, to)));
        }
        events.addAll(parser.end("", finished));
        return Reply.of(events);
    }

    GrammarMatcher matcher(String gbnf) {
        return new GrammarMatcher(Grammar.parse(gbnf, tokenizer), tokenizer);
    }

    boolean accepts(String gbnf, String reply) {
        GrammarMatcher matcher = matcher(gbnf);
        matcher.goTo(generated(reply).stream().mapToInt(id -> id).toArray(), 0);
        return matcher.mayEnd();
    }

    @Override
    public String toString() {
        return name;
    }
}
