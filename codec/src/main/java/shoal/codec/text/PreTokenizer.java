package shoal.codec.text;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.MalformedException;

/**
 * Cuts a text into the words within which BPE merges. Each pattern cuts what the one before it left; what it does not
 * match is a word too. The patterns are those of the models' own tokenizers, as llama.cpp names them (key
 * tokenizer.ggml.pre). In all of them a repetition is over a single class and what may follow it is decided within one
 * character, so that time is linear in the text (within one run of white space or of letters each character is looked
 * at a fixed number of times).
 *
 * @param wholeWords a word that is a token is taken as it is, whatever the merges say
 * @param addsBegin whether a begin token comes first where the file says nothing
 */
record PreTokenizer(List<Pattern> patterns, boolean wholeWords, boolean addsBegin, Alphabet alphabet) {
    /** What the pieces of a vocabulary are written in. All but the first fall back to {@code <0xXX>} for unknown characters. */
    enum Alphabet {
        /** One printable character for each byte. */
        BYTES,
        /** Characters, with U+2581 for a space. */
        MARKED_SPACES,
        /** As above, and a run of line ends that is a token is taken whole. */
        GEMMA,
        /** Characters as they are. */
        CHARACTERS
    }

    /**
     * A match of this group is cut after every three digits, counted from its right end. A lookahead would take
     * quadratic time.
     */
    private static final String THOUSANDS = "(?<thousands>";

    /** As above, but before each three digits. */
    private static final String BEFORE_THOUSANDS = THOUSANDS + "(?<before>)";

    private static final String LINES = "[^\\n]+|\\n+";
    private static final String HAN = "\\x{3400}-\\x{4DBF}\\x{4E00}-\\x{9FFF}\\x{F900}-\\x{FAFF}\\x{20000}-\\x{2A6DF}"
            + "\\x{2A700}-\\x{2EBEF}\\x{2F800}-\\x{2FA1F}";
    private static final String SPACE = "\\p{IsWhite_Space}";
    private static final String TAIL = "|" + SPACE + "+(?!\\P{IsWhite_Space})|" + SPACE + "+";
    private static final String CONTRACTIONS = "(?:'[sS]|'[tT]|'[rR][eE]|'[vV][eE]|'[mM]|'[lL][lL]|'[dD])";
    private static final String OTHERS = " ?[^" + SPACE + "\\p{L}\\p{N}]+";

    private static final String GPT2 = "'s|'t|'re|'ve|'m|'ll|'d| ?\\p{L}+| ?\\p{N}+|" + OTHERS + TAIL;

    /**
     * Letters other than ASCII's lower case, or its upper case. As in llama.cpp, the case of other letters is ignored.
     */
    private static final String CAPITALS = "[\\p{L}&&[^a-z]]";

    private static final String SMALL = "[\\p{L}&&[^A-Z]]";

    /** The letters with case, as DeepSeek LLM lists them. */
    private static final String DEEPSEEK_LETTERS =
            "[A-Za-zµÀ-ÖØ-öø-ƺƼ-ƿǄ-ʓʕ-ʯͰ-ͳͶͷͻ-ͽͿΆΈ-ΊΌΎ-ΡΣ-ϵϷ-ҁҊ-ԯԱ-ՖႠ-ჅᎠ-Ᏽᏸ-ᏽᲐ-ᲺᲽ-Ჿᴀ-ᴫᵫ-ᵷᵹ-ᶚḀ-ἕἘ-Ἕἠ-ὅὈ-"
                    + "Ὅὐ-ὗὙὛὝὟ-ώᾀ-ᾴᾶ-ᾼιῂ-ῄῆ-ῌῐ-ΐῖ-Ίῠ-Ῥῲ-ῴῶ-ῼℂℇℊ-ℓℕℙ-ℝℤΩℨK-ℭℯ-ℴℹℼ-ℿⅅ-ⅉⅎↃↄⰀ-ⱻⱾ-ⳤⳫ-ⳮⳲⳳꙀ-ꙭꚀ-ꚛꜢ-ꝯꝱ-ꞇꞋ"
                    + "-ꞎꭰ-ꮿﬀ-ﬆﬓ-ﬗＡ-Ｚａ-ｚ𐐀-𐑏𐒰-𐓓𐓘-𐓻𐲀-𐲲𐳀-𐳲𑢠-𑣟𞤀-𞥃]+";

    private static final String DEEPSEEK_WORDS =
            "[!\"#$%&'()*+,\\-./:;<=>?@\\[\\\\\\]^_`{|}~][A-Za-z]+|[^\\r\\n\\p{L}\\p{P}\\p{S}]?[\\p{L}\\p{M}]+"
                    + "| ?[\\p{P}\\p{S}]+[\\r\\n]*|" + SPACE + "*[\\r\\n]+" + TAIL;

    private static final Map<String, PreTokenizer> BY_NAME = new TreeMap<>();

    static {
        define(
                plain(GPT2),
                "gpt-2",
                "phi-2",
                "mpt",
                "olmo",
                "jais",
                "trillion",
                "granite-docling",
                "exaone4",
                "gigachat");
        define(plain(GPT2), "a.x-4.0", "mellum", "modern-bert", "jina-es", "jina-de", "jina-v2-es", "jina-v2-de");
        define(plain(GPT2), "jina-v1-en", "jina-v2-code", "roberta-bpe");
        PreTokenizer digitByDigit = plain("\\p{N}", GPT2);
        define(
                digitByDigit,
                "starcoder",
                "refact",
                "command-r",
                "smollm",
                "codeshell",
                "exaone",
                "minerva-7b",
                "mellum2");
        String threeDigits = cased("\\p{N}{1,3}");
        define(plain(threeDigits), "smaug-bpe", "dbrx", "chatglm-bpe");
        define(new PreTokenizer(compiled(threeDigits), true, false), "glm4", "glm5");
        define(
                new PreTokenizer(compiled(threeDigits), true, true),
                "llama-bpe",
                "llama3",
                "llama-v3",
                "falcon3",
                "falcon-h1",
                "midm-2.0",
                "lfm2",
                "jina-v5-nano");
        define(new PreTokenizer(compiled("\\p{N}{1,3}", cased("\\p{N}+")), true, false), "minicpm5");
        define(
                plain(cased("\\p{N}")),
                "qwen2",
                "deepseek-r1-qwen",
                "stablelm2",
                "hunyuan",
                "megrez",
                "solar-open",
                "grok-2");
        define(plain(cased("\\p{N}")), "kormo", "f2llmv2", "bailingmoe", "bailingmoe2", "llada-moe");
        define(plain(LINES, cased("\\p{N}")), "laguna");
        define(
                plain(CONTRACTIONS + "|[^\\r\\n\\p{L}\\p{N}]?\\p{L}+|\\p{N}|" + OTHERS + "|" + SPACE + "*[\\r\\n]+"
                        + TAIL),
                "seed-coder");
        define(
                plain(CONTRACTIONS + "|[^\\r\\n\\p{L}\\p{N}]?[\\p{L}\\p{M}]+|\\p{N}| ?[^" + SPACE
                        + "\\p{L}\\p{M}\\p{N}]+[\\r\\n]*|" + SPACE + "*[\\r\\n]+" + TAIL),
                "qwen35");
        define(plain("[\\r\\n]", SPACE + "?\\p{L}+", SPACE + "?\\p{P}+", "[一-龥ࠀ-一가-퟿]+", "\\p{N}"), "deepseek-coder");
        define(plain("\\p{N}{1,3}", "[一-龥぀-ゟ゠-ヿ]+", DEEPSEEK_WORDS), "deepseek-v3", "hunyuan-dense", "joyai-llm");
        define(
                plain(
                        "[\\r\\n]",
                        SPACE + "?" + DEEPSEEK_LETTERS,
                        SPACE + "?[!-/:-~！-／：-～‘-‟　-。]+",
                        "(?<!" + SPACE + ")" + SPACE + "++\\z",
                        "[一-龥ࠀ-一가-퟿]+",
                        "\\p{N}+"),
                "deepseek-llm");
        String withoutPunctuation = " ?[^(" + SPACE + "|.,!?…。，、।۔،)]+";
        define(plain(withoutPunctuation), "poro-chat", "bloom", "gpt3-finnish");
        define(plain(withoutPunctuation, "\\p{N}"), "viking");
        define(
                new PreTokenizer(
                        compiled(
                                "<sentinel:[0-9]+>",
                                "IMGIMG[A-I]{1,4}Z",
                                "[\\t\\n]|    |  ",
                                "\\p{N}",
                                "[\\p{P}!-/:-@\\[-`{-~]",
                                GPT2),
                        false,
                        true),
                "chameleon");
        define(plain("[\\p{P}$+<=>^~|`]+", GPT2, "[0-9][0-9][0-9]"), "falcon");
        define(plain("[\\p{P}$+<=>^~|]+", GPT2, "\\p{N}+", "[0-9][0-9][0-9]"), "default");
        define(plain(byCase(CONTRACTIONS + "?", "\\p{N}{1,3}")), "gpt-4o", "llama4", "kanana2", "minimax-m2", "talkie");
        define(new PreTokenizer(compiled(byCase(CONTRACTIONS + "?", "\\p{N}{1,3}")), true, false), "inkling2");
        String flintWords = byCase(CONTRACTIONS + "?", "\\p{N}")
                .replace("\\p{N}|" + OTHERS + "[\\r\\n/]*", " ?[\\p{P}\\p{S}]+[\\r\\n]*");
        define(plain("\\p{N}{1,3}", "[一-龥぀-ゟ゠-ヿ]+", flintWords).asPublished(false), "flint");
        define(new PreTokenizer(compiled(byCase("", "\\p{N}")), true, true), "tekken", "pixtral");
        define(new PreTokenizer(compiled(LINES), false, true, Alphabet.GEMMA), "gemma4", "granite-embed-multi-311m");
        define(new PreTokenizer(compiled(LINES), false, false, Alphabet.MARKED_SPACES), "sarvam-moe");
        define(new PreTokenizer(compiled(SPACE + "+"), false, false, Alphabet.CHARACTERS), "whitespace");
        define(plain("[" + HAN + "]+|" + anyCase("[\\p{L}&&[^" + HAN + "]]", "\\p{N}{1,3}", "")), "kimi-k2");
        define(plain(THOUSANDS + "\\p{N}+)", anyCase("[\\p{L}\\p{M}]", "\\p{N}{1,3}", "/")), "tiny_aya", "cohere2moe");
        define(plain("\\p{N}+", BEFORE_THOUSANDS + "[0-9]+)"), "superbpe");
        String asianScripts = "[\\x{4E00}-\\x{9FFF}\\x{3400}-\\x{4DBF}\\x{8C48}-\\x{FAFF}\\x{3040}-\\x{309F}\\x{30A0}-"
                + "\\x{30FF}\\x{FF65}-\\x{FF9F}\\x{2F00}-\\x{2FDF}\\x{0E40}-\\x{0E7F}\\x{0E80}-\\x{0EFF}"
                + "\\x{1780}-\\x{17FF}\\x{1000}-\\x{109F}\\x{AA60}-\\x{AA7F}\\x{A9E0}-\\x{A9FF}\\x{AC00}-"
                + "\\x{D7AF}\\x{1100}-\\x{11FF}]+";
        define(plain(THOUSANDS + "\\p{N}+)", asianScripts, DEEPSEEK_WORDS), "afmoe");
        String eachAsianScript = "[\\x{AC00}-\\x{D7A3}\\x{3131}-\\x{318E}]+|[\\x{FF01}\\x{2026}\\x{201C}\\x{201D}"
                + "\\x{2018}\\x{2019}\\x{2014}\\x{FF1A}\\x{FF1B}\\x{FF0C}\\x{3001}-\\x{303F}\\x{FE30}-"
                + "\\x{FE4F}]+|[\\x{3105}-\\x{312F}]+|[\\x{4E00}-\\x{9FA5}\\x{3040}-\\x{309F}\\x{30A0}-\\x{30FF}]+";
        define(
                new PreTokenizer(compiled(eachAsianScript, anyCase("[\\p{L}\\p{M}]", "\\p{N}", "/")), true, false),
                "youtu");
        String withMarks = byCase(CONTRACTIONS + "?", "\\p{N}{1,3}").replace("\\p{L}&&", "\\p{L}\\p{M}&&");
        define(new PreTokenizer(compiled(withMarks), true, false), "granite-embed-multi-97m");
        String powersOfTwo = Stream.of("512", "256", "128", "64", "32", "16", "8", "4", "1,2")
                .map(count -> SPACE + "{" + count + "}(?!\\P{IsWhite_Space})")
                .collect(Collectors.joining("|", "|", "|" + SPACE));
        define(
                plain(threeDigits
                        .replace(TAIL, powersOfTwo)
                        .replace(SPACE + "*", "(?<![" + SPACE + "&&[^\\r\\n]])" + SPACE + "*")),
                "jais-2");
        define(
                plain(CONTRACTIONS + "|[^\\r\\n\\p{L}\\p{N}]?\\p{L}(?:[\\p{L}\\p{M}]| \\p{L})*+|\\p{N}|" + OTHERS
                        + "[\\r\\n/]?|" + SPACE + "*[\\r\\n]" + TAIL),
                "exaone-moe");
    }

    PreTokenizer(List<Pattern> patterns, boolean wholeWords, boolean addsBegin) {
        this(patterns, wholeWords, addsBegin, Alphabet.BYTES);
    }

    /** The publishers' patterns cut where the case changes. llama.cpp does not, and its tokens are the reference. */
    private static String anyCase(String letter, String digits, String afterSigns) {
        return "[^\\r\\n\\p{L}\\p{N}]?" + letter + "+" + CONTRACTIONS + "?|" + digits + "|" + OTHERS + "[\\r\\n"
                + afterSigns + "]*|" + SPACE + "*[\\r\\n]+" + TAIL;
    }

    private static String cased(String digits) {
        return CONTRACTIONS + "|[^\\r\\n\\p{L}\\p{N}]?\\p{L}+|" + digits + "|" + OTHERS + "[\\r\\n]*|" + SPACE
                + "*[\\r\\n]+" + TAIL;
    }

    private static String byCase(String ending, String digits) {
        String before = "[^\\r\\n\\p{L}\\p{N}]?";
        return before + CAPITALS + "*" + SMALL + "+" + ending + "|" + before + CAPITALS + "+" + SMALL + "*" + ending
                + "|" + digits + "|" + OTHERS + "[\\r\\n/]*|" + SPACE + "*[\\r\\n]+" + TAIL;
    }

    private static PreTokenizer plain(String... patterns) {
        return new PreTokenizer(compiled(patterns), false, false);
    }

    private static List<Pattern> compiled(String... patterns) {
        return Arrays.stream(patterns).map(Pattern::compile).toList();
    }

    private static void define(PreTokenizer words, String... names) {
        for (String name : names) {
            BY_NAME.put(name, words);
        }
    }

    /** @throws MalformedException naming a pre-tokenizer that is not known, and those that are */
    static PreTokenizer of(String name) {
        PreTokenizer found = BY_NAME.get(name);
        if (found == null) {
            throw MalformedException.listing(
                    "pre-tokenizer " + name + " (tokenizer.ggml.pre) is not supported; supported are ",
                    String.join(", ", BY_NAME.keySet()));
        }
        return found;
    }

    /** This pre-tokenizer with Unicode's letter cases, as tokenizer.json has them, in place of llama.cpp's approximation. */
    PreTokenizer asPublished(boolean ignoreMerges) {
        List<Pattern> exact = patterns.stream()
                .map(pattern -> pattern.pattern()
                        .replace(CAPITALS, "[\\p{Lu}\\p{Lt}\\p{Lm}\\p{Lo}\\p{M}]")
                        .replace(SMALL, "[\\p{Ll}\\p{Lm}\\p{Lo}\\p{M}]"))
                .map(Pattern::compile)
                .toList();
        return new PreTokenizer(exact, ignoreMerges, addsBegin, alphabet);
    }

    /** The words of the text in order; joined they are the text. */
    List<String> split(String text) {
        List<String> words = text.isEmpty() ? List.of() : List.of(text);
        for (Pattern pattern : patterns) {
            boolean thousands = pattern.pattern().startsWith(THOUSANDS);
            List<String> finer = new ArrayList<>();
            for (String word : words) {
                Matcher matcher = pattern.matcher(word);
                int from = 0;
                while (matcher.find()) {
                    if (thousands) {
                        from = cutThousands(word, from, matcher, finer);
                        continue;
                    }
                    if (matcher.start() > from) {
                        finer.add(word.substring(from, matcher.start()));
                    }
                    if (matcher.end() > matcher.start()) {
                        finer.add(matcher.group());
                    }
                    from = matcher.end();
                }
                if (from < word.length()) {
                    finer.add(word.substring(from));
                }
            }
            words = finer;
        }
        return words;
    }

    /** Returns the last cut. As in llama.cpp, the text beside the digits stays with them where no cut falls. */
    private static int cutThousands(String word, int from, Matcher digits, List<String> out) {
        boolean before = digits.pattern().pattern().startsWith(BEFORE_THOUSANDS);
        int start = from;
        int at = digits.start();
        for (int left = word.codePointCount(at, digits.end()); left > 0; left--) {
            int next = word.offsetByCodePoints(at, 1);
            int cut = before ? at : next;
            if (left % 3 == (before ? 0 : 1) && cut > start) {
                out.add(word.substring(start, cut));
                start = cut;
            }
            at = next;
        }
        return start;
    }
}
