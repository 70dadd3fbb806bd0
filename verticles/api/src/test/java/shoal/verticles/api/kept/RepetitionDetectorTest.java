package shoal.verticles.api.kept;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.function.IntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

class RepetitionDetectorTest {
    private static final int MOST = 12;
    private static final String PARAGRAPH = joined(15, i -> "The fox came to tree " + i + " and sat down. ") + "\n\n";

    private static String joined(int count, IntFunction<String> part) {
        return IntStream.rangeClosed(1, count).mapToObj(part).collect(Collectors.joining());
    }

    /** The length at which the text is stopped, or -1. */
    private static int stop(String whole) {
        var text = new StringBuilder();
        var detector = new RepetitionDetector(text, MOST);
        for (int i = 0; i < whole.length(); i++) {
            text.append(whole.charAt(i));
            if (detector.loops()) {
                return text.length();
            }
        }
        return -1;
    }

    static Stream<String> passages() {
        return Stream.of(
                "\n", "!", "🐟", "狐狸跑了。", "Wait, let me check.\r\n", PARAGRAPH, PARAGRAPH.repeat(5) + "Again:");
    }

    @ParameterizedTest(name = "{index}")
    @MethodSource("passages")
    void aLoopStopsSoonAfterItsLimit(String passage) {
        String opening = joined(300, i -> "Day " + i + ";");
        int limit = opening.length() + Math.max(RepetitionDetector.LEAST_CHARS, (MOST + 1) * passage.length());
        int stop = stop(opening + passage.repeat(100_000 / passage.length()));
        assertTrue(stop >= limit && stop < 1.07 * limit, stop + " for a limit of " + limit);
    }

    @Test
    void aListThatOnlyCountsOnIsALoop() {
        assertTrue(stop(joined(300, i -> i + ". The fox is quick.\n")) > 0);
    }

    static Stream<String> meant() {
        return Stream.of(
                PARAGRAPH.repeat(MOST),
                "I will not talk in class.\n".repeat(100),
                joined(99, i -> "Verse " + i + "\n" + PARAGRAPH.repeat(2)),
                joined(2000, i -> "| " + i + " | yes | yes | no |\n"),
                "|      |      |      |\n".repeat(100),
                joined(5000, i -> i + "\n"),
                joined(5000, i -> i + ".5\n"),
                joined(500, i -> "    case " + i + ":\n        return null;\n"),
                ("  {" + "0, ".repeat(32) + "},\n").repeat(32));
    }

    @ParameterizedTest(name = "{index}")
    @MethodSource("meant")
    void repetitionThatIsMeantGoesOn(String text) {
        assertEquals(-1, stop(text));
    }

    @Test
    void fewerRepeatsExplainWhyATextWasCutOff() {
        assertTrue(new RepetitionDetector(PARAGRAPH.repeat(4) + "The f", MOST).wasCutOffInLoop());
        assertFalse(new RepetitionDetector(PARAGRAPH.repeat(3), MOST).wasCutOffInLoop());
        assertFalse(new RepetitionDetector("", MOST).wasCutOffInLoop());
    }

    @Test
    void theCostIsLinear() {
        assertTrue(readsPerChar(200_000) < 1.5 * readsPerChar(20_000));
    }

    private static double readsPerChar(int chars) {
        String whole = joined(chars / 1000, i -> "a".repeat(1000) + i);
        var text = new CharSequence() {
            int length;
            long reads;

            @Override
            public int length() {
                return length;
            }

            @Override
            public char charAt(int index) {
                reads++;
                return whole.charAt(index);
            }

            @Override
            public CharSequence subSequence(int from, int to) {
                reads += to - from;
                return whole.substring(from, to);
            }

            @Override
            public String toString() {
                return subSequence(0, length).toString();
            }
        };
        var detector = new RepetitionDetector(text, MOST);
        for (; text.length < chars; text.length += 50) {
            assertFalse(detector.loops());
        }
        return (double) text.reads / chars;
    }
}
