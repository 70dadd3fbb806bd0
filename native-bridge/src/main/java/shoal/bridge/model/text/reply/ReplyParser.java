package shoal.bridge.model.text.reply;

import static shoal.bridge.model.text.reply.Marker.GAP;

import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Splits the text of one reply into events as it streams. It takes time linear in the text, never throws, and gives the
 * same result however the text is cut. White space beside a marker is dropped; all other text is passed on.
 */
final class ReplyParser {
    private static final Pattern CHANNEL = Pattern.compile(Pattern.quote(KnownForms.CHANNEL));
    private static final Pattern SPACE = Pattern.compile("\\s");

    private enum State {
        START,
        /** A marker has ended one part of the reply, and the next part has not begun. */
        BETWEEN,
        THOUGHT_START,
        THOUGHT,
        TEXT,
        CALLS
    }

    private record Syntax(
            Pattern thoughtOpen, Pattern thoughtClose, Pattern textOpen, Pattern textClose, CallParser calls) {}

    private final Lookahead in = new Lookahead();
    private final Events out = new Events();
    private final ToolSignatures tools;
    private Syntax syntax;
    private State state;
    private boolean inChannels;

    ReplyParser(ReplyForm form, ToolSignatures tools, ReplyStart start) {
        this.tools = tools;
        syntax = syntax(form);
        state = switch (start) {
            case MAY_THINK, NO_THOUGHT -> State.START;
            case THOUGHT_OPENED -> State.THOUGHT_START;
            case IN_THOUGHT -> State.THOUGHT;
            case IN_TEXT -> State.TEXT;
        };
    }

    private Syntax syntax(ReplyForm form) {
        Pattern textOpen = Pattern.compile(pattern(form.textOpen())
                + Pattern.quote(Markup.trailingSpace(form.textOpen().text())));
        Pattern textClose = Pattern.compile(form.textClose().regex());
        return new Syntax(
                pattern(form.thoughtOpen()),
                pattern(form.thoughtClose()),
                textOpen,
                textClose,
                new CallParser(form.calls(), tools, in, out));
    }

    private static Pattern pattern(Marker marker) {
        return Pattern.compile(GAP + marker.regex());
    }

    List<ReplyEvent> next(String piece) {
        in.append(piece);
        parse();
        return out.drain();
    }

    List<ReplyEvent> end(String lastPiece) {
        in.append(lastPiece);
        in.end();
        parse();
        syntax.calls.breakOff();
        return out.drain();
    }

    private void parse() {
        while (in.ready()) {
            state = switch (state) {
                case START -> start();
                case BETWEEN -> between();
                case THOUGHT_START -> in.take(SPACE) ? state : State.THOUGHT;
                case THOUGHT -> thought();
                case TEXT -> text();
                case CALLS -> !syntax.calls.read() ? state : syntax.calls.endedWithCall() ? State.BETWEEN : State.TEXT;
            };
        }
    }

    /** Files of gpt-oss come with all kinds of templates, so its channels are recognised under any. */
    private State start() {
        if (in.at(CHANNEL)) {
            syntax = syntax(KnownForms.HARMONY);
            inChannels = true;
            return State.BETWEEN;
        }
        return nextPart();
    }

    private State between() {
        boolean skipped = in.take(SPACE)
                || inChannels
                        && Stream.of(syntax.thoughtOpen, syntax.thoughtClose, syntax.textOpen)
                                .anyMatch(in::takeCutOff);
        return skipped ? state : nextPart();
    }

    private State nextPart() {
        if (in.take(syntax.thoughtOpen)) {
            return State.THOUGHT_START;
        }
        if (in.take(syntax.thoughtClose)) {
            return State.BETWEEN;
        }
        if (syntax.calls.begins(false)) {
            return State.CALLS;
        }
        return in.take(syntax.textOpen) || in.ready() ? State.TEXT : state;
    }

    private State thought() {
        if (in.take(syntax.thoughtClose) || inChannels && in.at(CHANNEL)) {
            return State.BETWEEN;
        }
        if (in.ready()) {
            out.thought().append(in.next());
        }
        return state;
    }

    private State text() {
        if (syntax.calls.begins(true)) {
            return State.CALLS;
        }
        if (in.take(syntax.textClose)) {
            return State.BETWEEN;
        }
        if (in.ready()) {
            out.text().append(in.next());
        }
        return state;
    }
}
