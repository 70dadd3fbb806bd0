package shoal.core.expert;

import java.text.Normalizer;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/** The words of a prompt, without regard to case. Scripts that are written without spaces count character by character. */
public final class PromptWords {
    /** What was written last tells most of what comes next. */
    public static final int MOST_CHARACTERS = 4096;

    /** Words are kept as hashes below this, so that a trained gatekeeper holds no text. */
    public static final int HASHES = 1 << 16;

    private static final String UNSPACED = "\\p{IsHan}\\p{IsHiragana}\\p{IsKatakana}\\p{IsThai}";
    private static final Pattern WORD =
            Pattern.compile("[" + UNSPACED + "]|[\\p{L}\\p{M}\\p{N}&&[^" + UNSPACED + "]]+[+#]{0,2}");

    private final List<String> words;

    public PromptWords(String text) {
        String end = text.substring(Math.max(0, text.length() - MOST_CHARACTERS));
        words = WORD.matcher(Normalizer.normalize(end, Normalizer.Form.NFKC).toLowerCase(Locale.ROOT))
                .results()
                .map(MatchResult::group)
                .toList();
    }

    public boolean isEmpty() {
        return words.isEmpty();
    }

    /** Whether the phrase's words stand here in a row. */
    public boolean contains(PromptWords phrase) {
        return !phrase.isEmpty() && Collections.indexOfSubList(words, phrase.words) >= 0;
    }

    /** Each word once. */
    public Set<Integer> hashes() {
        return words.stream().map(word -> word.hashCode() * 0x9e3779b1 >>> 16).collect(Collectors.toUnmodifiableSet());
    }
}
