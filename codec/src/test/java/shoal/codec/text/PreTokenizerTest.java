package shoal.codec.text;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.MalformedException;

/** Words as the models' own patterns cut them, and no text that makes cutting slow or deep. */
class PreTokenizerTest {
    @Test
    void cutsAsTheFamiliesDo() {
        String text = "I'LL pay  12345 FooBar's\n\n x";
        assertEquals(
                List.of("I", "'", "LL", " pay", " ", " 12345", " FooBar", "'s", "\n\n", " x"),
                PreTokenizer.of("gpt-2").split(text));
        assertEquals(
                List.of("I", "'LL", " pay", " ", " ", "123", "45", " FooBar", "'s", "\n\n", " x"),
                PreTokenizer.of("llama-bpe").split(text));
        assertEquals(
                List.of("I'LL", " pay", " ", " ", "123", "45", " Foo", "Bar's", "\n\n", " x"),
                PreTokenizer.of("gpt-4o").split(text));
    }

    /** The words of llama.cpp's unicode_regex_split, with _ between them and ~ for a new line. */
    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "minicpm5 | I_'LL_ pay_  _123_45_,_ FooBar_'s_~~_ (_x_…",
                "laguna | I_'LL_ pay_ _ _1_2_3_4_5_,_ FooBar_'s_~~_ (_x_…",
                "seed-coder | I_'LL_ pay_ _ _1_2_3_4_5_,_ FooBar_'s_~~_ (_x_…",
                "bailingmoe | I_'LL_ pay_ _ _1_2_3_4_5_,_ FooBar_'s_~~_ (_x_…",
                "deepseek-llm | I_'_LL_ pay_  _12345_,_ FooBar_'_s_~_~_ (_x_…",
                "poro-chat | I'LL_ pay_ _ 12345_,_ FooBar's_~~ (_x_…",
                "bloom | I'LL_ pay_ _ 12345_,_ FooBar's_~~ (_x_…",
                "viking | I'LL_ pay_ _ _1_2_3_4_5_,_ FooBar's_~~ (_x_…",
                "chameleon | I_'_LL_ pay_  _1_2_3_4_5_,_ FooBar_'_s_~_~_ _(_x_…",
            })
    void cutsAsLlamaCppDoes(String name, String words) {
        String text = "I'LL pay  12345, FooBar's\n\n (x…";
        assertEquals(words, String.join("_", PreTokenizer.of(name).split(text)).replace('\n', '~'));
    }

    /** A text that counts how often its characters are looked at. */
    private static final class CountedText implements CharSequence {
        private final String text;
        private long looks;

        CountedText(String text) {
            this.text = text;
        }

        @Override
        public int length() {
            return text.length();
        }

        @Override
        public char charAt(int index) {
            looks++;
            return text.charAt(index);
        }

        @Override
        public CharSequence subSequence(int start, int end) {
            return text.subSequence(start, end);
        }

        @Override
        public String toString() {
            return text;
        }
    }

    /** Each character is looked at a bounded number of times, and the stack does not grow with the text. */
    @ParameterizedTest
    @ValueSource(
            strings = {
                "gpt-2",
                "starcoder",
                "llama-bpe",
                "qwen2",
                "qwen35",
                "gpt-4o",
                "tekken",
                "deepseek-coder",
                "deepseek-v3",
                "falcon",
                "default",
                "minicpm5",
                "laguna",
                "seed-coder",
                "deepseek-llm",
                "viking",
                "chameleon"
            })
    void staysLinearOnHostileText(String name) {
        PreTokenizer words = PreTokenizer.of(name);
        for (String unit : List.of(
                "a", "A", "Aa", "aA", " ", "\n", " \n", "\u00a0", "1", "'", "'l", "!", "e\u0301", "中", "😀", "\t ")) {
            for (Pattern pattern : words.patterns()) {
                CountedText text = new CountedText(unit.repeat(5_000) + "x");
                Matcher matcher = pattern.matcher(text);
                while (matcher.find()) {
                    assertTrue(
                            text.looks < 40L * text.length(),
                            name + " on " + unit + ": " + text.looks + " looks up to " + matcher.end());
                }
                assertTrue(text.looks < 40L * text.length(), name + " on " + unit + ": " + text.looks);
            }
            String text = unit.repeat(30_000) + "x";
            assertEquals(text, String.join("", words.split(text)), name + " on " + unit);
        }
    }

    @Test
    void refusesUnknownNames() {
        MalformedException refused = assertThrows(MalformedException.class, () -> PreTokenizer.of("martian"));
        assertTrue(
                refused.getMessage().contains("martian") && refused.getMessage().contains("gpt-2"),
                refused.getMessage());
    }
}
