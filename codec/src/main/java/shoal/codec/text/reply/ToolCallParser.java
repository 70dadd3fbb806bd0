package shoal.codec.text.reply;

import static shoal.codec.text.reply.Marker.GAP;

import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * Reads calls of a {@link ToolCallSyntax}, and passes their arguments on as they grow. Only the names of offered tools match, so a
 * call of any other stays text. The brace that makes the arguments valid comes last, when the call's end has shown that they
 * are all and nothing but what the model meant. So a client of a stream never holds a whole call that is wrong.
 */
final class ToolCallParser implements CallReader {
    private final ToolCallSyntax form;
    private final ToolSignatures tools;
    private final LookaheadBuffer in;
    private final ReplyEventBuffer out;
    private final @Nullable KeyValueArgumentPatterns pairs;
    private final Pattern first;
    private final Pattern next;
    private final Pattern tail;
    private final StringBuilder json = new StringBuilder();
    private @Nullable ToolArgumentReader arguments;
    private Result result = Result.PENDING;

    /** @param exact whether a grammar has steered the model, so that nothing needs repair */
    ToolCallParser(ToolCallSyntax form, boolean exact, ToolSignatures tools, LookaheadBuffer in, ReplyEventBuffer out) {
        this.form = form;
        this.tools = tools;
        this.in = in;
        this.out = out;
        pairs = form.pairs() == null ? null : new KeyValueArgumentPatterns(form, form.pairs(), tools, exact);
        first = opening(form.first());
        next = opening(form.next());
        // The braces around JSON arguments are read with them.
        tail = Pattern.compile(GAP
                + (pairs == null && form.wrapsArguments()
                                ? Marker.of(TemplateOutputDiff.after(form.tail().text(), "}"))
                                : form.tail().orOneTagLess())
                        .looseRegex());
    }

    private Pattern opening(Marker marker) {
        return Pattern.compile(
                GAP + marker.regex(tools.regex()) + (pairs == null ? GAP + "(?=\\{)" : pairs.argumentsAhead()));
    }

    @Override
    public boolean begins() {
        return begins(first);
    }

    @Override
    public boolean continues() {
        return begins(next);
    }

    private boolean begins(Pattern opening) {
        boolean found = in.take(opening);
        if (found) {
            begin(in.captured());
        }
        return found;
    }

    boolean isAhead() {
        return in.at(first);
    }

    /** Begins a call whose opening has been consumed. */
    void begin(String name) {
        out.add(new ReplyEvent.CallStart(name));
        json.setLength(0);
        arguments = pairs == null
                ? new JsonArguments(form, name)
                : new KeyValueArgumentReader(pairs, tools.parameters(name));
    }

    @Override
    public Result read() {
        if (arguments != null) {
            int sent = json.length();
            boolean over = arguments.read(in, json);
            if (!over && in.isUsedUp()) {
                arguments.breakOff(json);
                over = true;
            }
            out.arguments().append(json, sent, json.length());
            if (!over) {
                return Result.PENDING;
            }
            boolean valid = LiteralConverter.parse(json.toString()).isObject();
            out.add(new ReplyEvent.CallEnd(valid));
            result = valid ? Result.VALID : Result.BROKEN;
            arguments = null;
        }
        return in.takeCutOff(tail) || in.take(tail) || !in.waits() ? result : Result.PENDING;
    }
}
