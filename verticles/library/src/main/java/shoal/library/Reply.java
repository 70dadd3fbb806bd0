package shoal.library;

import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.IntStream;
import shoal.codec.text.reply.ReplyEvent;

/** Gathers the events of one reply into a message. */
final class Reply {
    private final StringBuilder text = new StringBuilder();
    private final StringBuilder thought = new StringBuilder();
    private final List<String> calls = new ArrayList<>();
    private final List<StringBuilder> arguments = new ArrayList<>();

    /** Chat templates write the space before an earlier answer themselves. */
    private boolean dropsSpace;

    Reply(boolean chat) {
        dropsSpace = chat;
    }

    /** Returns what the event adds to the text, perhaps nothing. */
    String add(ReplyEvent event) {
        switch (event) {
            case ReplyEvent.Text(String more) -> {
                String shown = dropsSpace && more.startsWith(" ") ? more.substring(1) : more;
                dropsSpace = false;
                text.append(shown);
                return shown;
            }
            case ReplyEvent.Thought(String more) -> thought.append(more);
            case ReplyEvent.CallStart(String name) -> {
                calls.add(name);
                arguments.add(new StringBuilder());
            }
            case ReplyEvent.Arguments(String json) -> arguments.getLast().append(json);
            case ReplyEvent.CallEnd _ -> {}
        }
        return "";
    }

    Message message() {
        List<ToolCall> made = IntStream.range(0, calls.size())
                .mapToObj(i -> new ToolCall(
                        "call_"
                                + HexFormat.of()
                                        .toHexDigits(ThreadLocalRandom.current().nextLong()),
                        calls.get(i),
                        arguments.get(i).toString()))
                .toList();
        return new Message(Message.Role.ASSISTANT, text.toString(), thought.toString(), made, "");
    }
}
