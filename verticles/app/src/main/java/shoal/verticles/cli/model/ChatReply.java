package shoal.verticles.cli.model;

import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.reply.ReplyEvent;
import shoal.verticles.cli.common.Output;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.common.TerminalSize;
import shoal.verticles.cli.common.WordWrap;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.json.JsonMapper;

/** One reply of a chat. The answer is printed to standard output and the thoughts to standard error, as they come. */
final class ChatReply {
    private final Environment environment;
    private final ChatSettings settings;
    private final PrintStream out;
    private final PrintStream err;
    private final @Nullable WordWrap textWrap;
    private final @Nullable WordWrap thoughtWrap;
    private final StringBuilder text = new StringBuilder();
    private final StringBuilder thought = new StringBuilder();
    private final long askedNanos = System.nanoTime();
    private long firstNanos = askedNanos;
    private boolean begun;
    private boolean thinking;

    /** Shows that the model is at work while its thoughts are hidden. */
    private @Nullable ProgressDisplay hidden;

    ChatReply(Environment environment, ChatSettings settings) {
        this.environment = environment;
        out = Terminal.forModelText(environment);
        err = Terminal.escaping(environment.err(), StandardCharsets.UTF_8);
        this.settings = settings;
        // A line break within a string would spoil JSON for whoever copies it.
        textWrap = wrap(settings.schema == null && Terminal.showsOutput(environment));
        thoughtWrap = wrap(Terminal.showsErrors(environment));
    }

    private @Nullable WordWrap wrap(boolean isShown) {
        return isShown && !settings.leavesLines ? new WordWrap(TerminalSize.followColumns()) : null;
    }

    void add(List<ReplyEvent> events) {
        for (ReplyEvent event : events) {
            firstNanos = firstNanos == askedNanos ? System.nanoTime() : firstNanos;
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
        if (!settings.json && !settings.hidesThoughts) {
            print(err, thoughtWrap, thinking ? more : "(thinking) " + more);
            thinking = true;
        } else if (!settings.json && !begun && hidden == null && TerminalSize.isTerminal(environment)) {
            hidden = new ProgressDisplay(environment);
            hidden.show("thinking");
        }
        thought.append(more);
    }

    private void endHidden() {
        if (hidden != null) {
            hidden.close();
            hidden = null;
        }
    }

    private void say(String more) {
        endHidden();
        if (thinking) {
            print(err, thoughtWrap, "\n(done thinking)\n");
        }
        if (!settings.json) {
            print(out, textWrap, more);
        }
        text.append(more);
        thinking = false;
        begun = true;
    }

    private static void print(PrintStream to, @Nullable WordWrap wrap, String more) {
        if (wrap != null) {
            Terminal.control(to, wrap.next(more));
        }
        Output.show(to, wrap == null ? more : "");
    }

    /** Ends the line of a reply that has broken off, so that the reason begins its own. */
    void breakOff() {
        endHidden();
        if (thinking || begun && !settings.json) {
            (thinking ? err : out).println();
        }
    }

    /** @param told what {@code --json} prints beside the message; with {@code tokens} and {@code prompt_tokens} where they are known */
    void end(Map<String, Object> told) {
        endHidden();
        Map<String, Object> line = message();
        if (settings.hidesThoughts) {
            line.remove("reasoning_content");
        }
        line.putAll(told);
        String speed = "";
        if (settings.verbose && told.get("tokens") instanceof Integer tokens) {
            double first = (firstNanos - askedNanos) / 1e9;
            double rate = Math.max(0, tokens - 1) * 1e9 / Math.max(1, System.nanoTime() - firstNanos);
            line.put("first_token_seconds", first);
            line.put("tokens_per_second", rate);
            speed = String.format(
                    Locale.ROOT,
                    "(%s tokens at %.1f tokens/s, the first after %.2f s; prompt of %s tokens)",
                    tokens,
                    rate,
                    first,
                    told.get("prompt_tokens"));
        }
        Output.show(out, (settings.json ? JsonMapper.shared().writeValueAsString(line) : "") + System.lineSeparator());
        if (!settings.json && !speed.isEmpty()) {
            Conversation.tell(environment, speed);
        }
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
