package shoal.codec.text.reply;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import tools.jackson.databind.json.JsonMapper;

/** The sum of a reply's events. */
record Reply(String thought, String text, List<Call> calls) {
    /** @param arguments a map if they are valid, else their text */
    record Call(String name, Object arguments) {}

    /** Also checks the order that {@link ReplyEvent} promises. */
    static Reply of(List<ReplyEvent> events) {
        var thought = new StringBuilder();
        var text = new StringBuilder();
        var json = new StringBuilder();
        List<Call> calls = new ArrayList<>();
        String open = "";
        for (ReplyEvent event : events) {
            assertEquals(
                    !open.isEmpty(),
                    event instanceof ReplyEvent.Arguments || event instanceof ReplyEvent.CallEnd,
                    events::toString);
            switch (event) {
                case ReplyEvent.Thought(String more) -> thought.append(more);
                case ReplyEvent.Text(String more) -> text.append(more);
                case ReplyEvent.CallStart(String name) -> open = name;
                case ReplyEvent.Arguments(String more) -> json.append(more);
                case ReplyEvent.CallEnd(boolean valid) -> {
                    calls.add(new Call(
                            open, valid ? JsonMapper.shared().readValue(json.toString(), Map.class) : json.toString()));
                    json.setLength(0);
                    open = "";
                }
            }
        }
        assertEquals("", open, "a call without an end");
        return new Reply(thought.toString(), text.toString(), calls);
    }
}
