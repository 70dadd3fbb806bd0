package shoal.verticles.cli.model;

import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.reply.ReplyEvent;
import shoal.verticles.cli.common.Output;
import shoal.verticles.cli.common.Terminal;

/** One reply of {@code shoal chat}. The answer is printed to standard output and the thoughts to standard error, as they come. */
final class ChatReply {
    private final @Nullable PrintStream out;
    private final PrintStream err = Terminal.escaping(System.err, StandardCharsets.UTF_8);
    private final StringBuilder text = new StringBuilder();
    private final StringBuilder thought = new StringBuilder();
    private boolean begun;
    private boolean thinking;

    /** @param out null to print nothing */
    ChatReply(@Nullable PrintStream out) {
        this.out = out;
    }

    void add(List<ReplyEvent> events) {
        for (ReplyEvent event : events) {
            switch (event) {
                case ReplyEvent.Thought(String more) -> think(more);
                // Templates write the space before an earlier answer themselves.
                case ReplyEvent.Text(String more) -> say(!begun && more.startsWith(" ") ? more.substring(1) : more);
                case ReplyEvent.CallStart _, ReplyEvent.Arguments _, ReplyEvent.CallEnd _ ->
                    throw new IllegalStateException("a call, though no tool was offered");
            }
        }
    }

    private void think(String more) {
        if (out != null) {
            err.print(thinking ? more : "(thinking) " + more);
        }
        thought.append(more);
        thinking = true;
    }

    private void say(String more) {
        if (out != null) {
            if (thinking) {
                err.println();
                err.println("(done thinking)");
            }
            Output.show(out, more);
        }
        text.append(more);
        thinking = false;
        begun = true;
    }

    /** The reply as a message of the conversation. */
    Map<String, Object> message() {
        Map<String, Object> message = ChatPrompt.message("assistant", text.toString());
        if (!thought.isEmpty()) {
            message.put("reasoning_content", thought.toString());
        }
        return message;
    }
}
