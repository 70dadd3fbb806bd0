package shoal.verticles.coordinator.requests;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.text.reply.ToolChoice;
import shoal.verticles.bus.JobMessage;

class ChatTruncationPointsTest {
    /** Each word is a message, whose first letter is its role. {@code c1} is a call and {@code t1} its result. */
    private static JobMessage.Prompt.Chat chat(List<String> words) {
        Map<Character, String> roles = Map.of('s', "system", 'u', "user", 'a', "assistant");
        List<?> messages = words.stream()
                .map(word -> switch (word.charAt(0)) {
                    case 'c' ->
                        Map.of(
                                "role",
                                "assistant",
                                "content",
                                word,
                                "tool_calls",
                                List.of(Map.of("id", word.substring(1))));
                    case 't' -> Map.of("role", "tool", "content", word, "tool_call_id", word.substring(1));
                    default -> Map.of("role", roles.get(word.charAt(0)), "content", word);
                })
                .toList();
        return new JobMessage.Prompt.Chat(messages, null, Map.of(), ToolChoice.AUTO, null);
    }

    private static List<String> kept(List<String> words, int most) {
        JobMessage.Prompt.Chat chat = chat(words);
        var turns = new ChatTruncationPoints(chat.messages());
        int cut = turns.firstCut(each -> turns.from(each, chat).messages().size() <= most);
        return turns.from(cut, chat).messages().stream()
                .map(message -> (String) ((Map<?, ?>) message).get("content"))
                .toList();
    }

    @Test
    void oldTurnsGoFirstAndThenAnAgentsOldSteps() {
        List<String> words = List.of("s u1 a1 u2 c1 t1 a2 u3 c2 t2 c3 t3".split(" "));
        assertEquals(words, kept(words, 12));
        assertEquals("s u2 c1 t1 a2 u3 c2 t2 c3 t3", String.join(" ", kept(words, 11)));
        assertEquals("s u3 c2 t2 c3 t3", String.join(" ", kept(words, 9)));
        assertEquals("s u3 c3 t3", String.join(" ", kept(words, 0)));
    }

    @Test
    void noCutPartsACallFromItsResultOrTakesWhatMustStay() {
        for (int seed = 0; seed < 500; seed++) {
            var random = new Random(seed);
            List<String> words = new ArrayList<>(List.of("u"));
            for (int i = 0; i < 12; i++) {
                words.add("suac".charAt(random.nextInt(4)) + String.valueOf(i));
            }
            for (String word : List.copyOf(words)) {
                if (word.startsWith("c")) {
                    words.add(
                            Math.min(words.size(), words.indexOf(word) + 1 + random.nextInt(3)),
                            "t" + word.substring(1));
                }
            }
            List<String> kept = kept(words, random.nextInt(words.size()));
            String told = "seed " + seed + ": " + kept + " of " + words;
            assertEquals(words.stream().filter(kept::contains).toList(), kept, told);
            assertTrue(kept.contains(words.getLast()), told);
            assertTrue(
                    kept.contains(words.stream()
                            .filter(word -> word.startsWith("u"))
                            .toList()
                            .getLast()),
                    told);
            for (String word : words) {
                assertTrue(!word.startsWith("s") || kept.contains(word), told);
                assertTrue(
                        !word.startsWith("c") || kept.contains(word) == kept.contains("t" + word.substring(1)), told);
            }
        }
    }

    @Test
    void aLongConversationIsMeasuredOnlyAFewTimes() {
        var measured = new AtomicInteger();
        var turns = new ChatTruncationPoints(chat(IntStream.range(0, 4096)
                        .mapToObj(i -> i % 2 == 0 ? "u" : "a")
                        .toList())
                .messages());
        assertEquals(3002, turns.firstCut(cut -> measured.incrementAndGet() > 0 && cut > 3000));
        assertEquals(11, measured.get());
    }

    @Test
    void aMissIsFoundInItsMessage() {
        var turns = new ChatTruncationPoints(chat(List.of("system text", "user one", "answer one", "user two"))
                .messages());
        assertEquals(0, turns.firstBeyond("<s>system t"));
        assertEquals(2, turns.firstBeyond("<s>system text<u>user one<a>ans"));
        assertEquals(3, turns.firstBeyond("<s>system text<u>user one<a>rewritten<u>user t"));
    }
}
