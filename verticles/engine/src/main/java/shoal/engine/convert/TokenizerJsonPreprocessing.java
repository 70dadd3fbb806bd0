package shoal.engine.convert;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import shoal.codec.base.MalformedException;
import shoal.codec.text.TokenizerRules.Spaces;

/**
 * The steps that a tokenizer applies to text before BPE, recognised from the structure of tokenizer.json. The file's regular expressions are
 * compared with known ones and never run.
 *
 * @param pre the value of tokenizer.ggml.pre
 */
record TokenizerJsonPreprocessing(String pre, boolean nfc, boolean ignoreMerges, Spaces spaces) {
    private static final String CONTRACTIONS = "(?i:'s|'t|'re|'ve|'m|'ll|'d)";
    private static final String LEAD = "[^\\r\\n\\p{L}\\p{N}]?";
    private static final String UPPER = "[\\p{Lu}\\p{Lt}\\p{Lm}\\p{Lo}\\p{M}]";
    private static final String LOWER = "[\\p{Ll}\\p{Lm}\\p{Lo}\\p{M}]";
    private static final String DIGIT = "\\p{N}";
    private static final String SYMBOLS = "| ?[^\\s\\p{L}\\p{N}]+";
    private static final String BLANKS = "|\\s+(?!\\S)|\\s+";
    private static final String GPT2 = "'s|'t|'re|'ve|'m|'ll|'d| ?\\p{L}+| ?\\p{N}+" + SYMBOLS + BLANKS;

    private static final String HAN_AND_KANA = "[一-龥぀-ゟ゠-ヿ]+";
    private static final String SIGNS = "| ?[\\p{P}\\p{S}]+[\\r\\n]*|\\s*[\\r\\n]+" + BLANKS;

    /** The name of each known series of splits. */
    private static final Map<List<String>, String> BYTE_LEVEL = Map.of(
            List.of(GPT2),
            "gpt-2",
            List.of(DIGIT, GPT2),
            "smollm",
            List.of(byLetters(DIGIT + "{1,3}")),
            "llama-bpe",
            List.of(byLetters(DIGIT)),
            "qwen2",
            List.of(byLetters(DIGIT).replace("\\p{L}+", "[\\p{L}\\p{M}]+").replace("\\s\\p{L}", "\\s\\p{L}\\p{M}")),
            "qwen35",
            List.of(byCase("", DIGIT)),
            "tekken",
            List.of(byCase(CONTRACTIONS + "?", DIGIT + "{1,3}")),
            "gpt-4o",
            List.of(
                    DIGIT + "{1,3}",
                    HAN_AND_KANA,
                    "[!\"#$%&'()*+,\\-./:;<=>?@\\[\\\\\\]^_`{|}~][A-Za-z]+|[^\\r\\n\\p{L}\\p{P}\\p{S}]?[\\p{L}\\p{M}]+"
                            + SIGNS),
            "deepseek-v3",
            List.of(
                    DIGIT + "{1,3}",
                    HAN_AND_KANA,
                    byCase(CONTRACTIONS + "?", DIGIT).replaceFirst("\\|\\\\p\\{N}\\|.*", "") + SIGNS),
            "flint",
            List.of(CONTRACTIONS + "|" + LEAD + "\\p{L}+|\\p{N}{1}| ?[^\\s\\p{L}\\p{N}\\r\\n]+|\\s*[\\r\\n]+" + BLANKS),
            "seed-coder");

    private static String byLetters(String digits) {
        return CONTRACTIONS + "|" + LEAD + "\\p{L}+|" + digits + SYMBOLS + "[\\r\\n]*|\\s*[\\r\\n]+" + BLANKS;
    }

    private static String byCase(String ending, String digits) {
        return LEAD + UPPER + "*" + LOWER + "+" + ending + "|" + LEAD + UPPER + "+" + LOWER + "*" + ending + "|"
                + digits + SYMBOLS + "[\\r\\n/]*|\\s*[\\r\\n]+" + BLANKS;
    }

    /** The pipeline of vocab.json and merges.txt, which only the class in tokenizer_config.json determines. */
    static TokenizerJsonPreprocessing ofClass(JsonValue settings) {
        if (settings.get("add_prefix_space").flag(false)) {
            throw settings.get("add_prefix_space").unsupported("only false for byte-level BPE");
        }
        return switch (settings.get("tokenizer_class").text("")) {
            case "Qwen2Tokenizer", "Qwen2TokenizerFast" ->
                new TokenizerJsonPreprocessing("qwen2", true, false, Spaces.KEEP);
            default ->
                throw new MalformedException(
                        "tokenizer.json is missing, and vocab.json does not say how text is split into words. Copy tokenizer.json from the model or its base model.");
        };
    }

    static TokenizerJsonPreprocessing of(JsonValue tokenizer) {
        JsonValue normalizer = tokenizer.get("normalizer");
        JsonValue preTokenizer = tokenizer.get("pre_tokenizer");
        List<String> normalizers = steps(normalizer, "normalizers").stream()
                .map(TokenizerJsonPreprocessing::normalizerName)
                .toList();
        List<JsonValue> splits = steps(preTokenizer, "pretokenizers");
        JsonValue model = tokenizer.get("model");
        boolean ignoreMerges = model.get("ignore_merges").flag(false);
        if (splits.stream().anyMatch(step -> is(step, "ByteLevel"))) {
            if (!normalizers.stream().allMatch("NFC"::equals)) {
                throw normalizer.unsupported("only NFC for byte-level BPE");
            }
            String pre = BYTE_LEVEL.get(patterns(splits));
            if (pre == null) {
                throw preTokenizer.unsupported(
                        "the pre-tokenizers of DeepSeek V3, Flint, GPT-2, GPT-4o, Llama 3, Qwen, Seed, SmolLM and Tekken");
            }
            // To llama.cpp the name llama-bpe also means ignore_merges.
            return new TokenizerJsonPreprocessing(
                    pre.equals("llama-bpe") && !ignoreMerges ? "smaug-bpe" : pre,
                    !normalizers.isEmpty(),
                    ignoreMerges,
                    Spaces.KEEP);
        }
        if (!model.get("byte_fallback").flag(false)) {
            throw model.get("byte_fallback").unsupported("byte-level BPE, and BPE with byte fallback");
        }
        if (ignoreMerges) {
            throw model.get("ignore_merges").unsupported("it only for byte-level BPE");
        }
        if (normalizers.isEmpty() && splits.size() == 1 && is(splits.getFirst(), "Metaspace")) {
            return new TokenizerJsonPreprocessing("default", false, false, metaspace(splits.getFirst()));
        }
        // Gemma splits at spaces, of which its normalizer has left none.
        if (!splits.stream()
                .allMatch(step -> step.get("pattern").get("String").text("").equals(" ")
                        && !step.get("invert").flag(false))) {
            throw preTokenizer.unsupported("the pre-tokenizers of Llama 2, Mistral and Gemma");
        }
        return switch (String.join(" ", normalizers)) {
            case "Replace" -> new TokenizerJsonPreprocessing("default", false, false, Spaces.REPLACE);
            case "Prepend Replace", "Replace Prepend" ->
                new TokenizerJsonPreprocessing("default", false, false, Spaces.PREPEND);
            default -> throw normalizer.unsupported("the normalizers of Llama 2, Mistral and Gemma");
        };
    }

    /** Flattens a component that may be absent, a single step, or a Sequence with its steps under the key. */
    static List<JsonValue> steps(JsonValue component, String key) {
        if (!component.isPresent()) {
            return List.of();
        }
        if (!is(component, "Sequence")) {
            return List.of(component);
        }
        var steps = new ArrayList<JsonValue>();
        for (JsonValue step : component.get(key).elements()) {
            steps.addAll(steps(step, key));
        }
        return steps;
    }

    static boolean is(JsonValue step, String type) {
        return step.get("type").text().equals(type);
    }

    private static String normalizerName(JsonValue step) {
        String type = step.get("type").text();
        boolean known = switch (type) {
            case "NFC" -> true;
            case "Prepend" -> step.get("prepend").text().equals("▁");
            case "Replace" ->
                step.get("pattern").get("String").text("").equals(" ")
                        && step.get("content").text().equals("▁");
            default -> false;
        };
        if (!known) {
            throw step.unsupported("NFC and SentencePiece's marking of spaces");
        }
        return type;
    }

    /** The regular expressions that the steps split by, or none if a step does anything else. */
    private static List<String> patterns(List<JsonValue> splits) {
        var patterns = new ArrayList<String>();
        for (JsonValue step : splits.subList(0, splits.size() - 1)) {
            if (is(step, "Digits") && step.get("individual_digits").flag(false)) {
                patterns.add(DIGIT);
                continue;
            }
            String regex = step.get("pattern")
                    .get("Regex")
                    .text("")
                    .replace("\r", "\\r")
                    .replace("\n", "\\n");
            String behavior = step.get("behavior").text("");
            // Keeping only the matches equals isolating them if the pattern covers every character.
            boolean keepsAll = behavior.equals("Removed") && step.get("invert").flag(false) && regex.endsWith(BLANKS);
            if (!is(step, "Split") || !(behavior.equals("Isolated") || keepsAll)) {
                return List.of();
            }
            patterns.add(regex);
        }
        JsonValue byteLevel = splits.getLast();
        if (byteLevel.get("add_prefix_space").flag(true)) {
            throw byteLevel.get("add_prefix_space").unsupported("only false for byte-level BPE");
        }
        if (byteLevel.get("use_regex").flag(true)) {
            patterns.add(GPT2);
        }
        return patterns;
    }

    private static Spaces metaspace(JsonValue step) {
        if (!step.get("replacement").text().equals("▁") || step.get("split").flag(true)) {
            throw step.unsupported("Metaspace with U+2581 and without split");
        }
        return switch (step.get("prepend_scheme").text("always")) {
            case "always" -> Spaces.METASPACE_ALWAYS;
            case "first" -> Spaces.METASPACE_FIRST;
            case "never" -> Spaces.METASPACE_NEVER;
            default -> throw step.get("prepend_scheme").invalid("always, first or never");
        };
    }

    boolean isByteLevel() {
        return spaces == Spaces.KEEP;
    }

    boolean addsSpacePrefix() {
        return switch (spaces) {
            case PREPEND, METASPACE_FIRST, METASPACE_ALWAYS -> true;
            case KEEP, REPLACE, METASPACE_NEVER -> false;
        };
    }
}
