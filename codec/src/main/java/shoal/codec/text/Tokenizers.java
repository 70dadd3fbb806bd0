package shoal.codec.text;

import java.util.List;
import java.util.Locale;
import java.util.function.Function;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.Vocabulary.Defaults;

/** The table of tokenizer models. */
public final class Tokenizers {
    private static final Pattern WHITE_SPACE = Pattern.compile("\\p{IsWhite_Space}+");

    private Tokenizers() {}

    /** Reads metadata alone; a vocabulary file will do. @throws MalformedException naming a tokenizer that is not supported */
    public static Tokenizer of(Gguf header) {
        header.requireModel();
        String model = header.requiredText("tokenizer.ggml.model");
        TokenizerRules rules = TokenizerRules.read(header);
        return switch (model) {
            case "llama" ->
                new SentencePieceTokenizer(
                        Vocabulary.read(header, Defaults.SENTENCE_PIECE, rules),
                        TokenizerRules.tokenIds(header, TokenizerRules.MERGES));
            case "gpt2", "gemma4", "whitespace" -> {
                String name = model.equals("gemma4") ? model : header.text("tokenizer.ggml.pre");
                PreTokenizer words = PreTokenizer.of(name == null ? "default" : name);
                if (words.alphabet() != PreTokenizer.Alphabet.BYTES) {
                    yield ofCharacters(header, words, model.equals("whitespace"), rules);
                }
                yield new BpeTokenizer(
                        Vocabulary.read(header, Defaults.bytePair(words.addsBegin()), rules),
                        rules == null ? words : words.asPublished(rules.ignoreMerges()),
                        header.requiredTexts("tokenizer.ggml.merges"));
            }
            case "bert" -> {
                boolean lowerCase = header.booleanValue("tokenizer.ggml.normalizer.lowercase", true);
                yield new WordPieceTokenizer(
                        Vocabulary.read(header, Defaults.WORD_PIECE, null),
                        lowerCase,
                        header.booleanValue("tokenizer.ggml.normalizer.strip_accents", lowerCase),
                        header.intValue(TokenizerRules.MAX_WORD_LENGTH, 0));
            }
            default ->
                throw new MalformedException(
                        "tokenizer model " + model
                                + " is not supported; supported are llama (SentencePiece), gpt2, gemma4, whitespace (byte pairs) and bert (WordPiece)");
        };
    }

    private static Tokenizer ofCharacters(
            Gguf header, PreTokenizer words, boolean dropsSpaces, @Nullable TokenizerRules rules) {
        var vocabulary = Vocabulary.read(
                header,
                words.alphabet() == PreTokenizer.Alphabet.GEMMA ? Defaults.GEMMA4 : Defaults.bytePair(false),
                rules);
        boolean lowerCase = header.booleanValue("tokenizer.ggml.normalizer.lowercase", false);
        Function<String, List<String>> withoutSpaces = text -> WHITE_SPACE
                .splitAsStream(lowerCase ? text.toLowerCase(Locale.ROOT) : text)
                .filter(word -> !word.isEmpty())
                .toList();
        return new CharacterPairTokenizer(
                vocabulary,
                words,
                new BpeMerges(vocabulary, header.requiredTexts("tokenizer.ggml.merges")),
                dropsSpaces ? withoutSpaces : words::split);
    }
}
