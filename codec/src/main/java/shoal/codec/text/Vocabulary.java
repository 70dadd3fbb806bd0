package shoal.codec.text;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;

/** The tokens of a model, as its metadata lists them (keys tokenizer.ggml.*; llama.cpp, llama-vocab.cpp). */
final class Vocabulary {
    /** Kinds of tokens, by their number in tokenizer.ggml.token_type less 1. */
    enum Kind {
        NORMAL,
        UNKNOWN,
        CONTROL,
        USER_DEFINED,
        UNUSED,
        BYTE
    }

    /** Tokens by whose text llama.cpp knows an end of generation, beside those that the metadata names. */
    private static final Set<String> END_TEXTS = Set.of(
            "<|eot_id|>",
            "<|eot|>",
            "<|im_end|>",
            "<|end|>",
            "<|return|>",
            "<|call|>",
            "<end_of_turn>",
            "<|endoftext|>",
            "<|end_of_text|>",
            "<|eom_id|>",
            "_<EOT>",
            "<EOT>",
            "<｜end▁of▁sentence｜>",
            "<end_of_utterance>",
            "<|flush|>",
            "<|calls|>",
            "[EOT]",
            "[EOS]",
            "<eos>",
            "<turn|>",
            "<|tool_response>",
            "[e~[",
            "</s>");

    /** Paddings and separators of fill-in-the-middle, which end a generation too. */
    private static final Set<String> FILL_END_TEXTS = Set.of(
            "<|fim_pad|>",
            "<fim-pad>",
            "<fim_pad>",
            "<PAD>",
            "[PAD]",
            "<|fim_repo|>",
            "<|repo_name|>",
            "<fim-repo>",
            "<REPO>",
            "<reponame>",
            "<|file_sep|>");

    /** They travel among a request's logit biases. */
    private static final int MAX_SUPPRESSED = 512;

    /** Marks of the channels of a reply, which always show. */
    private static final Set<String> CHANNEL_TEXTS = Set.of("<|channel|>", "<|message|>", "<|start|>", "<|constrain|>");

    /**
     * The values that apply where the metadata has none. An id of -1 is no token.
     *
     * @param separator the token after a text, in families that have one
     */
    record Defaults(int begin, int end, int unknown, int separator, boolean addsBegin, boolean addsSpacePrefix) {
        static final Defaults SENTENCE_PIECE = new Defaults(1, 2, 0, -1, true, true);
        static final Defaults GEMMA4 = new Defaults(-1, -1, -1, -1, true, false);
        static final Defaults WORD_PIECE = new Defaults(101, -1, 100, 102, true, false);

        /** @param addsBegin as the pre-tokenizer has it */
        static Defaults bytePair(boolean addsBegin) {
            return new Defaults(11, 11, -1, -1, addsBegin, false);
        }
    }

    private final String[] texts;
    private final float[] scores;
    private final Kind[] kinds;
    private final Map<String, Integer> ids;
    private final List<Integer> special = new ArrayList<>();
    private final boolean[] swallowsSpaceBehind;
    private final Set<Integer> endOfGeneration = new TreeSet<>();
    private final Set<Integer> suppressed = new TreeSet<>();
    private final int beginOfText;
    private final int endOfText;
    private final int unknown;
    private final int separator;
    private final boolean addsBegin;
    private final boolean addsEnd;
    private final boolean addsSpacePrefix;
    private final @Nullable AddedTokenSplitter segmenter;

    private Vocabulary(Gguf header, Defaults defaults, @Nullable TokenizerRules rules) {
        texts = header.requiredTexts("tokenizer.ggml.tokens");
        scores = sized("tokenizer.ggml.scores", header.floats("tokenizer.ggml.scores"));
        kinds = kinds(header.ints("tokenizer.ggml.token_type"));
        ids = HashMap.newHashMap(texts.length);
        for (int id = 0; id < texts.length; id++) {
            ids.put(texts[id], id);
        }
        beginOfText = id(header, "bos", defaults.begin);
        endOfText = id(header, "eos", defaults.end);
        unknown = id(header, "unknown", defaults.unknown);
        separator = id(header, "seperator", defaults.separator); // llama.cpp's spelling
        // The first files of Gemma 4 wrongly ask for no begin token.
        addsBegin = defaults.equals(Defaults.GEMMA4)
                || header.booleanValue("tokenizer.ggml.add_bos_token", defaults.addsBegin);
        addsEnd = header.booleanValue("tokenizer.ggml.add_eos_token", false);
        // A segmenter adds the prefix itself.
        addsSpacePrefix =
                rules == null && header.booleanValue("tokenizer.ggml.add_space_prefix", defaults.addsSpacePrefix);
        IntStream.of(Objects.requireNonNullElse(header.ints("tokenizer.ggml.suppress_tokens"), new int[0]))
                .filter(id -> id >= 0 && id < texts.length)
                .forEach(suppressed::add);
        if (suppressed.size() > MAX_SUPPRESSED) {
            throw new MalformedException("tokenizer.ggml.suppress_tokens bans " + suppressed.size()
                    + " tokens, allowed are " + MAX_SUPPRESSED + "; use a model that writes text");
        }
        int[] listedEnds = TokenizerRules.tokenIds(header, TokenizerRules.EOS_IDS);
        int[] ends =
                listedEnds != null ? listedEnds : new int[] {endOfText, id(header, "eot", -1), id(header, "eom", -1)};
        for (int token : ends) {
            if (token >= 0) {
                endOfGeneration.add(token);
            }
        }
        for (Set<String> marks : List.of(END_TEXTS, FILL_END_TEXTS, FillInTheMiddle.MARKERS, CHANNEL_TEXTS)) {
            for (String text : marks) {
                Integer id = ids.get(text);
                // llama.cpp overrides the file's kind. A converted file's kinds are the publisher's, in which "</s>"
                // may be an ordinary HTML tag.
                if (id != null && (listedEnds == null || kinds[id] == Kind.CONTROL) && !isHtmlTag(id, defaults)) {
                    kinds[id] = marks == CHANNEL_TEXTS ? Kind.USER_DEFINED : Kind.CONTROL;
                    if (marks == END_TEXTS || marks == FILL_END_TEXTS) {
                        endOfGeneration.add(id);
                    }
                }
            }
        }
        Integer end = ids.get("<|end|>");
        if (end != null
                && (ids.containsKey("<|return|>") && ids.containsKey("<|call|>")
                        || ids.containsKey("<|flush|>") && ids.containsKey("<|calls|>"))) {
            endOfGeneration.remove(end); // There it ends only a message.
        }
        for (int id = 0; id < texts.length; id++) {
            switch (kinds[id]) {
                case CONTROL, USER_DEFINED, UNKNOWN -> special.add(id);
                case NORMAL, UNUSED, BYTE -> {}
            }
        }
        special.removeIf(id -> texts[id].isEmpty());
        special.sort(Comparator.comparingInt(id -> -texts[id].length()));
        swallowsSpaceBehind = swallowers(header.text("general.name"));
        segmenter = rules == null ? null : new AddedTokenSplitter(rules, texts, kinds);
    }

    /** @throws MalformedException if lists differ in length */
    static Vocabulary read(Gguf header, Defaults defaults, @Nullable TokenizerRules rules) {
        return new Vocabulary(header, defaults, rules);
    }

    /**
     * Whether this is a {@code </s>} that closes struck-out text, as in Gemma, where llama.cpp would end the reply. An ordinary
     * byte-pair token of that spelling does not count: word patterns cut the tag apart, so a model never learns to write the token.
     */
    private boolean isHtmlTag(int id, Defaults defaults) {
        boolean ordinary = kinds[id] == Kind.USER_DEFINED
                || kinds[id] == Kind.NORMAL
                        && List.of(Defaults.SENTENCE_PIECE, Defaults.GEMMA4).contains(defaults);
        boolean pairsWithBegin = beginOfText >= 0 && texts[beginOfText].equals("<s>");
        return texts[id].equals("</s>") && ordinary && !pairsWithBegin && !endOfGeneration.contains(id);
    }

    private float[] sized(String key, float @Nullable [] values) {
        if (values == null) {
            return new float[texts.length];
        }
        if (values.length != texts.length) {
            throw new MalformedException(
                    key + " has " + values.length + " entries, tokenizer.ggml.tokens has " + texts.length);
        }
        return values;
    }

    private Kind[] kinds(int @Nullable [] numbers) {
        if (numbers != null && numbers.length != texts.length) {
            throw new MalformedException("tokenizer.ggml.token_type has " + numbers.length
                    + " entries, tokenizer.ggml.tokens has " + texts.length);
        }
        Kind[] known = Kind.values();
        Kind[] result = new Kind[texts.length];
        for (int id = 0; id < texts.length; id++) {
            int number = numbers == null ? 1 : numbers[id];
            result[id] = number < 1 || number > known.length ? Kind.NORMAL : known[number - 1];
        }
        return result;
    }

    private int id(Gguf header, String name, int absent) {
        return specialToken(header, name, texts.length, absent);
    }

    /**
     * The id that tokenizer.ggml.NAME_token_id gives, or -1. One past the size of the vocabulary counts as absent, as in llama.cpp:
     * files write 2^32 - 1 for none.
     */
    static int specialToken(Gguf header, String name, int size, int absent) {
        String key = "tokenizer.ggml." + name + "_token_id";
        long id = header.metadata().containsKey(key) ? header.requiredLong(key) : -1;
        if (id >= 0 && id < size) {
            return (int) id;
        }
        return absent < size ? absent : -1;
    }

    /** Phi-3's special tokens strip the white space that follows them; llama.cpp knows the model by its name. */
    private boolean[] swallowers(@Nullable String modelName) {
        boolean[] result = new boolean[texts.length];
        String name = modelName == null ? "" : modelName.toLowerCase(Locale.ROOT);
        if (name.contains("phi-3") || name.contains("phi3")) {
            for (int id : special) {
                result[id] = !Set.of("<unk>", "<s>", "<|endoftext|>").contains(texts[id]);
            }
        }
        return result;
    }

    /** Whether the file records the {@link TokenizerRules} of its publisher. */
    boolean hasRules() {
        return segmenter != null;
    }

    int size() {
        return texts.length;
    }

    String text(int id) {
        return texts[id];
    }

    /** @throws IllegalArgumentException if there is no such id */
    String checkedText(int id) {
        if (id < 0 || id >= texts.length) {
            throw new IllegalArgumentException("token id " + id + " is not in the vocabulary of " + texts.length);
        }
        return texts[id];
    }

    float score(int id) {
        return scores[id];
    }

    Kind kind(int id) {
        return kinds[id];
    }

    /** Whether the token structures a conversation, whatever type it has for printing. */
    boolean isControl(int id) {
        return kinds[id] == Kind.CONTROL
                || kinds[id] == Kind.UNKNOWN
                || kinds[id] == Kind.USER_DEFINED
                        && (CHANNEL_TEXTS.contains(texts[id]) || endOfGeneration.contains(id));
    }

    @Nullable Integer id(String text) {
        return ids.get(text);
    }

    /** The token of one byte: {@code <0x0A>}, or the character itself; else the unknown token, or -1. */
    int byteToken(int value) {
        Integer id = ids.get(String.format(Locale.ROOT, "<0x%02X>", value));
        if (id == null) {
            id = ids.get(String.valueOf((char) value));
        }
        return id == null ? unknown : id;
    }

    int beginOfText() {
        return beginOfText;
    }

    int unknown() {
        return unknown;
    }

    /** -1 if there is none. */
    int separator() {
        return separator;
    }

    int endOfText() {
        return endOfText;
    }

    boolean addsBegin() {
        return addsBegin && beginOfText >= 0;
    }

    boolean addsEnd() {
        return addsEnd && endOfText >= 0;
    }

    boolean addsSpacePrefix() {
        return addsSpacePrefix;
    }

    Set<Integer> endOfGeneration() {
        return endOfGeneration;
    }

    Set<Integer> suppressed() {
        return suppressed;
    }

    /** A stretch of text, or one token that was found in it. */
    sealed interface Fragment {
        record Text(String text) implements Fragment {}

        record Token(int id) implements Fragment {}
    }

    /**
     * Cuts special tokens out of text, longest first or by the file's {@link TokenizerRules}. Without parseSpecial,
     * only user-defined tokens are found.
     */
    List<Fragment> split(String text, boolean parseSpecial) {
        if (segmenter != null) {
            return segmenter.split(text, parseSpecial);
        }
        List<Fragment> fragments = new ArrayList<>();
        if (!text.isEmpty()) {
            fragments.add(new Fragment.Text(text));
        }
        for (int id : special) {
            if (!parseSpecial && kinds[id] != Kind.USER_DEFINED || text.indexOf(texts[id]) < 0) {
                continue;
            }
            List<Fragment> finer = new ArrayList<>();
            for (Fragment fragment : fragments) {
                switch (fragment) {
                    case Fragment.Token token -> finer.add(token);
                    case Fragment.Text(String stretch) -> cut(stretch, id, finer);
                }
            }
            fragments = finer;
        }
        return fragments;
    }

    private void cut(String stretch, int id, List<Fragment> out) {
        int from = 0;
        for (int at = stretch.indexOf(texts[id]); at >= 0; at = stretch.indexOf(texts[id], from)) {
            if (at > from) {
                out.add(new Fragment.Text(stretch.substring(from, at)));
            }
            out.add(new Fragment.Token(id));
            from = at + texts[id].length();
            while (swallowsSpaceBehind[id] && from < stretch.length() && isAsciiSpace(stretch.charAt(from))) {
                from++;
            }
        }
        if (from < stretch.length()) {
            out.add(new Fragment.Text(stretch.substring(from)));
        }
    }

    private static boolean isAsciiSpace(char c) {
        return c == ' ' || c >= '\t' && c <= '\r';
    }
}
