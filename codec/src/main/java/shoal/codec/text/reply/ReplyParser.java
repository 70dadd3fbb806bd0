package shoal.codec.text.reply;

import static shoal.codec.text.reply.Marker.GAP;

import java.util.List;
import java.util.Objects;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Splits the text of one reply into events as it streams. It takes time linear in the text, never throws, and gives the
 * same result however the text is cut. White space beside a marker is dropped; all other text is passed on.
 *
 * <p>What may be a call, but may as well be quoted, is read on {@link Trial}: its events are held back, and if the trial
 * fails, the same characters are read again as text or thought.
 */
final class ReplyParser {
    private static final Pattern SPACE = Pattern.compile("\\s");
    private static final Pattern OBJECT = Pattern.compile(GAP + "(?=\\{)");

    private enum State {
        START,
        /** A marker has ended one part of the reply, and the next part has not begun. */
        BETWEEN,
        HEADER,
        /** After a header with a recipient. */
        ADDRESSED,
        THOUGHT_START,
        THOUGHT,
        TEXT,
        /** On trial, in the wrapping before a call. */
        BEFORE_CALL,
        CALL,
        AFTER_CALL
    }

    /** What must happen for calls to count. */
    private enum Trial {
        NONE,
        /** A tag or an earlier call has announced one: it must be valid. */
        ANNOUNCED,
        /** No tag marks them: they must be the whole answer. */
        WHOLE_ANSWER,
        /** They stand in code or in a thought: the model must end its turn with them. */
        LAST
    }

    private record Syntax(Pattern thoughtOpen, Pattern thoughtClose, Pattern textOpen, Pattern textClose) {}

    private final LookaheadBuffer in = new LookaheadBuffer();
    private final ReplyEventBuffer out;
    private final CodeSpanTracker code = new CodeSpanTracker();
    private final ToolSignatures tools;
    private final ToolCallParser own;
    private final ToolCallParser ownInText;
    private final boolean ownIsBare;
    private final Pattern ownLast;
    private final @Nullable LenientToolCallFinder loose;
    private final Pattern wrappingOpen;
    private final Pattern wrappingClose;
    private boolean followsThought;
    private boolean isWrapped;
    private Syntax syntax;
    private State state;
    private boolean inChannels;
    private HarmonyHeaderParser header = new HarmonyHeaderParser();
    private CallReader reader;
    private boolean lastWasValid;
    private boolean answered;

    private Trial trial = Trial.NONE;
    private State beforeTrial = State.TEXT;
    private boolean calledOnTrial;
    private boolean bareOnTrial;
    private boolean closedThought;

    /** No call begins before this position, up to which a trial has failed. So each character is read a bounded number of times. */
    private long quietUntil;

    ReplyParser(ReplySyntax form, ToolSignatures tools, ReplyStart start, ParserTolerance leeway) {
        this.tools = tools;
        out = new ReplyEventBuffer(leeway == ParserTolerance.ONE_CALL);
        syntax = syntax(form);
        inChannels = form == KnownReplySyntaxes.HARMONY;
        ToolCallSyntax calls = form.calls();
        boolean exact = leeway == ParserTolerance.NONE;
        own = new ToolCallParser(calls, exact, tools, in, out);
        ownInText = calls.afterText().equals(calls.first())
                ? own
                : new ToolCallParser(calls.openedBy(calls.afterText()), exact, tools, in, out);
        ownIsBare = calls.afterText().text().strip().startsWith("{");
        ownLast = Pattern.compile(GAP + Marker.unlessBlank(calls.last().text()).looseRegex());
        loose = exact || tools.isEmpty() ? null : new LenientToolCallFinder(calls, tools, in, out);
        KnownReplySyntaxes.Tags wrapping = form.wrapping();
        wrappingOpen = Pattern.compile(wrapping == null ? Marker.NEVER : GAP + Pattern.quote(wrapping.open()) + GAP);
        wrappingClose = Pattern.compile(
                wrapping == null ? Marker.NEVER : GAP + Pattern.quote(wrapping.close()) + GAP + Marker.END);
        followsThought = start == ReplyStart.NO_THOUGHT && form.thinks();
        reader = own;
        answered = start == ReplyStart.IN_TEXT;
        state = switch (start) {
            case MAY_THINK, NO_THOUGHT -> State.START;
            case THOUGHT_OPENED -> State.THOUGHT_START;
            case IN_THOUGHT -> State.THOUGHT;
            case IN_TEXT -> State.TEXT;
        };
    }

    private static Syntax syntax(ReplySyntax form) {
        Pattern textOpen = Pattern.compile(pattern(form.textOpen())
                + Pattern.quote(TemplateOutputDiff.trailingSpace(form.textOpen().text())));
        Pattern textClose = Pattern.compile(form.textClose().regex());
        return new Syntax(pattern(form.thoughtOpen()), pattern(form.thoughtClose()), textOpen, textClose);
    }

    private static Pattern pattern(Marker marker) {
        return Pattern.compile(GAP + marker.regex());
    }

    List<ReplyEvent> next(String piece) {
        in.append(piece);
        parse();
        return out.drain();
    }

    /** @param finished whether the model has ended its turn, and was not cut off */
    List<ReplyEvent> end(String lastPiece, boolean finished) {
        in.append(lastPiece);
        in.end(finished);
        parse();
        while (state == State.CALL || trial != Trial.NONE) {
            state = state == State.CALL
                    ? call()
                    : finished && calledOnTrial && state != State.BEFORE_CALL ? pass() : fail();
            parse();
        }
        if (finished
                && (state == State.HEADER || state == State.ADDRESSED)
                && header.body() == HarmonyHeaderParser.Body.CALL) {
            out.text().append(header.written());
        }
        return out.drain();
    }

    private void parse() {
        while (in.ready()) {
            state = switch (state) {
                case START -> start();
                case BETWEEN -> in.take(SPACE) ? state : nextPart();
                case HEADER -> header();
                case ADDRESSED -> addressed();
                // Some models open the thought that their prompt has opened.
                case THOUGHT_START ->
                    in.take(SPACE) || !inChannels && in.take(syntax.thoughtOpen) || in.waits() ? state : State.THOUGHT;
                case THOUGHT -> thought();
                case TEXT -> text();
                case BEFORE_CALL -> beforeCall();
                case CALL -> call();
                case AFTER_CALL -> afterCall();
            };
        }
    }

    /** Files of gpt-oss come with all kinds of templates, so its channels are recognised under any. */
    private State start() {
        if (!inChannels && in.at(KnownReplySyntaxes.CHANNEL_FIRST)) {
            syntax = syntax(KnownReplySyntaxes.HARMONY);
            inChannels = true;
        }
        return nextPart();
    }

    private State nextPart() {
        if (inChannels) {
            if (in.take(syntax.thoughtClose)
                    || state == State.BETWEEN
                            && (in.takeCutOff(syntax.thoughtClose)
                                    || !in.isFinished() && in.takeCutOff(HarmonyHeaderParser.START))) {
                return State.BETWEEN;
            }
            if (in.at(HarmonyHeaderParser.START)) {
                header = new HarmonyHeaderParser();
                return State.HEADER;
            }
        } else if (in.take(syntax.thoughtOpen)) {
            return State.THOUGHT_START;
        } else if (in.take(syntax.thoughtClose)) {
            return State.BETWEEN;
        } else if (followsThought && !answered && !isWrapped && in.take(wrappingOpen)) {
            isWrapped = true;
            return State.BETWEEN;
        } else if (own.begins()) {
            return reading(own);
        } else if (in.take(syntax.textOpen)) {
            return State.TEXT;
        }
        boolean announced = loose != null && (lastWasValid || loose.isAnnounced());
        if (in.waits()) {
            return state;
        }
        return loose == null || answered && !announced
                ? State.TEXT
                : begin(announced ? Trial.ANNOUNCED : Trial.WHOLE_ANSWER, State.TEXT);
    }

    private State header() {
        if (!header.read(in)) {
            return state;
        }
        return switch (header.body()) {
            case THOUGHT -> State.THOUGHT_START;
            case TEXT -> header.isComplete() ? State.TEXT : State.BETWEEN;
            case CALL -> State.ADDRESSED;
        };
    }

    private State addressed() {
        String tool = header.tool(tools);
        if (!tool.isEmpty() && in.take(OBJECT)) {
            var arguments = new ToolCallParser(KnownReplySyntaxes.HARMONY.calls(), false, tools, in, out);
            arguments.begin(tool);
            return reading(arguments);
        }
        if (in.waits()) {
            return state;
        }
        out.text().append(header.written());
        return State.TEXT;
    }

    private State thought() {
        followsThought = true;
        if (in.take(syntax.thoughtClose) || inChannels && in.at(HarmonyHeaderParser.TAG)) {
            return State.BETWEEN;
        }
        if (!inChannels && mayBegin() && loose != null && (loose.isAnnounced() || !ownIsBare && ownInText.isAhead())) {
            return begin(Trial.LAST, State.THOUGHT);
        }
        if (in.ready()) {
            out.thought().append(in.next());
        }
        return state;
    }

    private State text() {
        if (inChannels && !code.inLine() && in.at(HarmonyHeaderParser.TAG)) {
            return State.BETWEEN;
        }
        if (!inChannels && mayBegin()) {
            boolean quotable = code.inCode() || ownIsBare;
            if (ownInText.isAhead()) {
                return quotable ? begin(Trial.LAST, State.TEXT) : ownInText.begins() ? reading(ownInText) : state;
            }
            if (loose != null && loose.isAnnounced()) {
                return begin(code.inCode() ? Trial.LAST : Trial.ANNOUNCED, State.TEXT);
            }
        }
        if (!code.inLine() && in.take(syntax.textClose)
                || isWrapped && (in.take(wrappingClose) || in.takeCutOff(wrappingClose))) {
            return State.BETWEEN;
        }
        if (in.ready()) {
            char c = in.next();
            code.accept(c);
            out.text().append(c);
            answered |= !Character.isWhitespace(c);
            lastWasValid = false;
        }
        return state;
    }

    private boolean mayBegin() {
        return !tools.isEmpty() && in.position() >= quietUntil;
    }

    private State reading(CallReader begun) {
        reader = begun;
        return State.CALL;
    }

    private State beforeCall() {
        // An example in a bare object does not become a call because a real one follows it.
        if (bareOnTrial && (own.isAhead() || Objects.requireNonNull(loose).isAnnounced())) {
            return fail();
        }
        if (ownInText.begins()) {
            return reading(ownInText);
        }
        CallReader begun = loose == null ? null : loose.begins();
        if (begun != null) {
            bareOnTrial |= trial == Trial.WHOLE_ANSWER
                    && !calledOnTrial
                    && !Objects.requireNonNull(loose).isTagged();
            return reading(begun);
        }
        return loose != null && loose.skipsWrapping() || in.waits() ? state : fail();
    }

    private State call() {
        CallReader.Result result = reader.read();
        if (result == CallReader.Result.PENDING) {
            return state;
        }
        boolean valid = result == CallReader.Result.VALID;
        if (trial != Trial.NONE) {
            // Arguments that never closed may have swallowed the end of the thought.
            boolean swallowed = beforeTrial == State.THOUGHT && in.hasPassed(syntax.thoughtClose, quietUntil - 1);
            quietUntil = in.position();
            if (!valid || swallowed) {
                return fail();
            }
            calledOnTrial = true;
        }
        lastWasValid = valid;
        return trial == Trial.ANNOUNCED ? pass() : State.AFTER_CALL;
    }

    private State afterCall() {
        if (!closedThought && reader.continues()) {
            return State.CALL;
        }
        if (in.take(ownLast)
                || in.takeCutOff(ownLast)
                || isWrapped && in.take(wrappingClose)
                || loose != null && loose.skipsClosing()
                || in.waits()) {
            return state;
        }
        if (trial == Trial.NONE) {
            return State.BETWEEN;
        }
        if (beforeTrial == State.THOUGHT && !closedThought && in.take(syntax.thoughtClose)) {
            closedThought = true;
            return state;
        }
        if (in.take(SPACE) || in.take(syntax.textClose) || in.waits()) {
            return state;
        }
        if (loose != null) {
            loose.reset(true);
        }
        return closedThought ? fail() : State.BEFORE_CALL;
    }

    private State begin(Trial kind, State otherwise) {
        trial = kind;
        beforeTrial = otherwise;
        quietUntil = in.position() + 1;
        in.mark();
        out.hold();
        if (loose != null) {
            loose.reset(false);
        }
        return State.BEFORE_CALL;
    }

    private State pass() {
        in.unmark();
        out.release();
        endTrial();
        return State.AFTER_CALL;
    }

    private State fail() {
        in.returnToMark();
        out.discard();
        endTrial();
        lastWasValid = false;
        if (loose != null) {
            loose.reset(false);
        }
        return beforeTrial;
    }

    private void endTrial() {
        trial = Trial.NONE;
        calledOnTrial = false;
        bareOnTrial = false;
        closedThought = false;
    }
}
