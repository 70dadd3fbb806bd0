package shoal.codec.text;

import java.nio.charset.StandardCharsets;
import java.text.Normalizer;
import java.util.Locale;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import shoal.codec.text.Vocabulary.Fragment;

/**
 * BERT's WordPiece as llama.cpp does it (llama-vocab.cpp, llm_tokenizer_wpm): words between white space, punctuation
 * and Chinese characters alone, each spelled by the longest tokens from its left; a word that cannot be spelled is the
 * unknown token. Decoding is lossy: case, accents and white space are lost.
 *
 * <p>A file with {@link TokenizerRules#MAX_WORD_LENGTH} follows Hugging Face's tokenizers library where the two differ:
 * it keeps all letters of a Hangul syllable and the spacing vowel signs of Indic scripts, and takes an overlong word as
 * unknown.
 */
final class WordPieceTokenizer implements Tokenizer {
    /** In front of the first piece of a word. */
    private static final char WORD_START = '▁';

    /** Longer tokens are never matched, so that time is bounded by the text's length. */
    private static final int MAX_PIECE = 256;

    private final Vocabulary vocabulary;
    private final boolean lowerCase;
    private final boolean stripAccents;
    private final int longestPiece;
    private final int maxWordLength;

    /** @param maxWordLength in characters; 0 for llama.cpp's rules */
    WordPieceTokenizer(Vocabulary vocabulary, boolean lowerCase, boolean stripAccents, int maxWordLength) {
        this.maxWordLength = maxWordLength;
        this.vocabulary = vocabulary;
        this.lowerCase = lowerCase;
        this.stripAccents = stripAccents;
        int longest = 0;
        for (int id = 0; id < vocabulary.size(); id++) {
            longest = Math.max(longest, vocabulary.text(id).length());
        }
        longestPiece = Math.min(longest, MAX_PIECE);
    }

    @Override
    public int[] encode(String text, boolean addSpecial, boolean parseSpecial) {
        TokenIdList ids = new TokenIdList();
        if (addSpecial && vocabulary.addsBegin()) {
            ids.add(vocabulary.beginOfText());
        }
        for (Fragment fragment : vocabulary.split(text, parseSpecial)) {
            switch (fragment) {
                case Fragment.Token(int id) -> ids.add(id);
                case Fragment.Text(String stretch) -> {
                    forEachWord(maxWordLength > 0 ? normaliseAsPublished(stretch) : normalise(stretch), word -> {
                        if (isUnknown(word)) {
                            ids.add(vocabulary.unknown());
                        } else {
                            spell(WORD_START + word, ids);
                        }
                    });
                }
            }
        }
        if (addSpecial) {
            ids.add(vocabulary.separator());
        }
        return ids.toArray();
    }

    Vocabulary vocabulary() {
        return vocabulary;
    }

    /** The word-start mark is an invention of GGUF, so in a text it must not match the pieces that carry it. */
    private boolean isUnknown(String word) {
        return maxWordLength > 0
                && (word.codePointCount(0, word.length()) > maxWordLength || word.indexOf(WORD_START) >= 0);
    }

    private void spell(String word, TokenIdList ids) {
        int before = ids.count();
        int at = 0;
        while (at < word.length()) {
            int end = Math.min(word.length(), at + longestPiece);
            Integer id = null;
            while (end > at && (id = vocabulary.id(word.substring(at, end))) == null) {
                end--;
            }
            if (id == null) {
                ids.truncate(before);
                ids.add(vocabulary.unknown());
                return;
            }
            ids.add(id);
            at = end;
        }
    }

    private IntStream normalise(String text) {
        return text.codePoints()
                .map(c -> stripAccents ? base(c) : c)
                .filter(c -> isWhiteSpace(c) || !(isDropped(c) || (stripAccents && isMark(Character.getType(c)))))
                .map(c -> lowerCase ? Character.toLowerCase(c) : c);
    }

    /** Each character is taken alone: the library knows no final sigma, and the JDK sorts a run of marks in quadratic time. */
    private IntStream normaliseAsPublished(String text) {
        return text.codePoints()
                .filter(c -> c == '\t' || c == '\n' || c == '\r' || !isDropped(c))
                .mapMulti((c, out) -> {
                    if (c < 0x80) {
                        out.accept(lowerCase ? Character.toLowerCase(c) : c);
                        return;
                    }
                    String parts = stripAccents
                            ? Normalizer.normalize(Character.toString(c), Normalizer.Form.NFD)
                            : Character.toString(c);
                    (lowerCase ? parts.toLowerCase(Locale.ROOT) : parts)
                            .codePoints()
                            .filter(part -> !stripAccents || Character.getType(part) != Character.NON_SPACING_MARK)
                            .forEach(out);
                });
    }

    private static void forEachWord(IntStream characters, Consumer<String> words) {
        StringBuilder word = new StringBuilder();
        characters.forEach(c -> {
            int type = Character.getType(c);
            if (isWhiteSpace(c)) {
                finish(word, words);
            } else if (isPunctuation(type) || c < 0x7f && isSymbol(type) || isChinese(c)) {
                finish(word, words);
                words.accept(Character.toString(c));
            } else {
                word.appendCodePoint(c);
            }
        });
        finish(word, words);
    }

    private static boolean isDropped(int c) {
        return c == 0xfffd || isControl(Character.getType(c));
    }

    private static void finish(StringBuilder word, Consumer<String> words) {
        if (!word.isEmpty()) {
            words.accept(word.toString());
            word.setLength(0);
        }
    }

    /** The first character of the canonical decomposition. */
    private static int base(int c) {
        return c < 0x80 || c >= 0xd800 && c <= 0xdfff
                ? c
                : Normalizer.normalize(Character.toString(c), Normalizer.Form.NFD)
                        .codePointAt(0);
    }

    private static boolean isWhiteSpace(int c) {
        return Character.isSpaceChar(c) || c >= '\t' && c <= '\r' || c == 0x85;
    }

    private static boolean isControl(int type) {
        return type == Character.CONTROL
                || type == Character.FORMAT
                || type == Character.PRIVATE_USE
                || type == Character.SURROGATE;
    }

    private static boolean isMark(int type) {
        return type == Character.NON_SPACING_MARK
                || type == Character.COMBINING_SPACING_MARK
                || type == Character.ENCLOSING_MARK;
    }

    private static boolean isPunctuation(int type) {
        return type == Character.CONNECTOR_PUNCTUATION
                || type == Character.DASH_PUNCTUATION
                || type == Character.START_PUNCTUATION
                || type == Character.END_PUNCTUATION
                || type == Character.INITIAL_QUOTE_PUNCTUATION
                || type == Character.FINAL_QUOTE_PUNCTUATION
                || type == Character.OTHER_PUNCTUATION;
    }

    private static boolean isSymbol(int type) {
        return type == Character.MATH_SYMBOL
                || type == Character.CURRENCY_SYMBOL
                || type == Character.MODIFIER_SYMBOL
                || type == Character.OTHER_SYMBOL;
    }

    private static boolean isChinese(int c) {
        return c >= 0x4e00 && c <= 0x9fff
                || c >= 0x3400 && c <= 0x4dbf
                || c >= 0x20000 && c <= 0x2a6df
                || c >= 0x2a700 && c <= 0x2b73f
                || c >= 0x2b740 && c <= 0x2b81f
                // A Unicode block begins at 2b820, but the models were trained with this bound.
                || c >= 0x2b920 && c <= 0x2ceaf
                || c >= 0xf900 && c <= 0xfaff
                || c >= 0x2f800 && c <= 0x2fa1f;
    }

    @Override
    public byte[] bytes(int token, boolean special) {
        String text = vocabulary.checkedText(token);
        return switch (vocabulary.kind(token)) {
            case CONTROL, UNKNOWN -> (special ? text : "").getBytes(StandardCharsets.UTF_8);
            case USER_DEFINED -> text.getBytes(StandardCharsets.UTF_8);
            case NORMAL, UNUSED, BYTE -> text.replace(WORD_START, ' ').getBytes(StandardCharsets.UTF_8);
        };
    }

    @Override
    public int size() {
        return vocabulary.size();
    }

    @Override
    public Set<Integer> endOfGeneration() {
        return vocabulary.endOfGeneration();
    }

    @Override
    public int beginOfText() {
        return vocabulary.beginOfText();
    }
}
