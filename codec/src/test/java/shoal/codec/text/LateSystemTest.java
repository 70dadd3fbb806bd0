package shoal.codec.text;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class LateSystemTest {
    /** As DeepSeek's, it moves all system messages to the top. */
    private static final ChatTemplate HOISTING = ChatTemplate.of(
            "{% for m in messages if m.role == 'system' %}{{ m.content }}{% endfor %}{% for m in messages if m.role != 'system' %}<{{ m.role }}>{{ m.content }}{% endfor %}");

    @Test
    void eachTurnBeginsWithTheLast() {
        var messages = new ArrayList<Object>(List.of(Map.of("role", "system", "content", "Be brief.")));
        String last = "";
        for (int turn = 0; turn < 3; turn++) {
            messages.add(Map.of("role", "user", "content", "Question " + turn));
            messages.add(Map.of("role", "system", "content", "Reminder " + turn));
            String prompt = HOISTING.prompt(messages, null, Map.of());
            assertTrue(prompt.startsWith(last) && prompt.contains("Reminder " + turn), prompt);
            last = prompt;
            messages.add(Map.of("role", "assistant", "content", "Yes."));
        }
    }
}
