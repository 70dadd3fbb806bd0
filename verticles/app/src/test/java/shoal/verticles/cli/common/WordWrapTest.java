package shoal.verticles.cli.common;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jline.utils.WCWidth;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class WordWrapTest {
    private int columns = 11;
    private final WordWrap wrap = new WordWrap(() -> columns);

    /** The lines that a terminal shows, before it breaks any itself. */
    private static String shown(String printed) {
        Matcher erased = Pattern.compile("\033\\[(\\d+)D\033\\[K").matcher(printed);
        if (!erased.find()) {
            return printed.replaceAll(" *\n", "|");
        }
        int start = erased.start();
        for (int left = Integer.parseInt(erased.group(1)); left > 0; ) {
            left -= WCWidth.wcwidth(printed.charAt(--start));
        }
        return shown(printed.substring(0, start) + printed.substring(erased.end()));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '~', textBlock = """
            one two three four five ~ one two|three four|five
            1234567890 a|b ~ 1234567890|a|b
            see http://example.org/a b ~ see|http://example.org/a|b
            日本語の文章を書きます。 ~ 日本語の文|章を書きま|す。
            一二三四五。 ~ 一二三四|五。
            cafe\u0301 cafe\u0301s x ~ cafe\u0301 cafe\u0301s|x
            ```|int a = b + c + d;|```|one two three ~ ```|int a = b + c + d;|```|one two|three
            """)
    void breaksAlikeHoweverTheTextIsCut(String written, String lines) {
        String text = written.replace('|', '\n');
        assertEquals(lines, shown(new WordWrap(() -> columns).next(text)));
        assertEquals(
                lines,
                shown(text.codePoints()
                        .mapToObj(Character::toString)
                        .map(wrap::next)
                        .collect(Collectors.joining())));
    }

    @Test
    void followsTheWindow() {
        String printed = wrap.next("one two ");
        columns = 20;
        printed += wrap.next("three four five six");
        columns = 11;
        assertEquals("one two three four|five six|seven", shown(printed + wrap.next(" seven")));
    }

    @Test
    void theModelCannotSteerTheTerminal() {
        assertFalse(wrap.next("\033[2J").contains("\033"));
    }
}
