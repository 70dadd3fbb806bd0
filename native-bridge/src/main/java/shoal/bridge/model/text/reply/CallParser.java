package shoal.bridge.model.text.reply;

import static shoal.bridge.model.text.reply.Marker.GAP;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/** Parses the calls of one reply. Only the names of offered tools match, so a call of any other stays text. */
final class CallParser {
    private static final List<String> NAME_FIELDS = List.of("name", "tool_name");
    private static final List<String> ARGUMENT_FIELDS = List.of("arguments", "parameters");

    private enum State {
        OUTSIDE,
        ARGUMENTS,
        /** The call is a JSON object with its fields in another order than the template's, and is read as a whole. */
        OBJECT,
        TAIL,
        AFTER_CALL
    }

    /** The patterns of a marker that opens a call: up to the arguments, and up to the JSON object around them. */
    private record Opening(Pattern arguments, Pattern object) {}

    private final ToolSignatures tools;
    private final Lookahead in;
    private final Events out;
    private final PairArguments.@Nullable Syntax pairs;
    private final Opening first;
    private final Opening afterText;
    private final Opening next;
    private final Pattern tail;
    private final Pattern partOfTail;
    private final Pattern last;
    private final StringBuilder json = new StringBuilder();
    private State state = State.OUTSIDE;
    private ArgumentReader reader = new JsonArguments();
    private String objectOpening = "";
    private boolean called;

    CallParser(CallForm form, ToolSignatures tools, Lookahead in, Events out) {
        this.tools = tools;
        this.in = in;
        this.out = out;
        pairs = form.pairs() == null ? null : new PairArguments.Syntax(form, form.pairs());
        first = opening(form.first(), true);
        afterText = opening(form.afterText(), !form.afterText().text().strip().startsWith("{"));
        next = opening(form.next(), true);
        tail = Pattern.compile(GAP + form.tail().regex());
        partOfTail = Pattern.compile(GAP
                + form.tail()
                        .or(text -> Markup.after(text, "}"))
                        .or(text -> text.startsWith("}") ? "}" : text)
                        .regex());
        last = Pattern.compile(GAP + form.last().regex());
    }

    private Opening opening(Marker marker, boolean anyOrder) {
        if (tools.isEmpty()) {
            return new Opening(Pattern.compile(Marker.NEVER), Pattern.compile(Marker.NEVER));
        }
        String names = tools.names().stream()
                .sorted(Comparator.comparingInt(String::length).reversed())
                .map(Pattern::quote)
                .collect(Collectors.joining("|"));
        int brace = Markup.before(marker.text(), Marker.NAME).lastIndexOf('{');
        String object = brace < 0 || !anyOrder
                ? Marker.NEVER
                : GAP + Marker.of(marker.text().substring(0, brace)).regex() + GAP + "(?=\\{" + GAP
                        + "\"(?:name|tool_name|arguments|parameters|type|id)\")";
        return new Opening(
                Pattern.compile(GAP + marker.regex(names) + (pairs == null ? GAP + "(?=\\{)" : "")),
                Pattern.compile(object));
    }

    /** Takes the opening of a call if one comes next. {@link #read} then continues. */
    boolean begins(boolean inText) {
        return begins(inText ? afterText : first);
    }

    private boolean begins(Opening opening) {
        json.setLength(0);
        if (in.take(opening.arguments)) {
            out.add(new ReplyEvent.CallStart(in.captured()));
            reader = pairs == null ? new JsonArguments() : new PairArguments(pairs, tools.parameters(in.captured()));
            state = State.ARGUMENTS;
            return true;
        }
        if (in.take(opening.object)) {
            objectOpening = in.taken();
            reader = new JsonArguments();
            state = State.OBJECT;
            return true;
        }
        return false;
    }

    /** Consumes what it can, and returns true when the run of calls is over. */
    boolean read() {
        while (in.ready()) {
            switch (state) {
                case OUTSIDE -> {
                    return true;
                }
                case ARGUMENTS -> {
                    int sent = json.length();
                    boolean over = reader.read(in, json);
                    out.arguments().append(json, sent, json.length());
                    if (over) {
                        endCall(json.toString());
                    }
                }
                case OBJECT -> {
                    if (reader.read(in, json)) {
                        endObject();
                    }
                }
                case TAIL -> state = in.takeCutOff(tail) || skips(partOfTail) ? State.AFTER_CALL : state;
                case AFTER_CALL -> {
                    if (!begins(next) && skips(last)) {
                        state = State.OUTSIDE;
                    }
                }
            }
        }
        return false;
    }

    /** Whether the run ended with a call, and not with an object that turned out to be text. */
    boolean endedWithCall() {
        return called;
    }

    /** Skips a closing marker, which may be missing. Returns false while that is undecided. */
    private boolean skips(Pattern marker) {
        return in.take(marker) || in.takeCutOff(marker) || in.ready();
    }

    /** Passes on what there is of a call in which the reply has ended. */
    void breakOff() {
        if (state == State.ARGUMENTS) {
            int sent = json.length();
            reader.breakOff(json);
            out.arguments().append(json, sent, json.length());
            endCall(json.toString());
        } else if (state == State.OBJECT) {
            endObject();
        }
    }

    private void endCall(String arguments) {
        out.add(new ReplyEvent.CallEnd(Literals.parse(arguments).isObject()));
        called = true;
        state = State.TAIL;
    }

    private void endObject() {
        JsonNode object = Literals.parse(json.toString());
        Optional<String> name = field(object, NAME_FIELDS).filter(tools.names()::contains);
        Optional<String> arguments = field(object, ARGUMENT_FIELDS);
        if (name.isEmpty() || arguments.isEmpty() && object.size() > 1) {
            out.text().append(objectOpening).append(json);
            called = false;
            state = State.OUTSIDE;
            return;
        }
        out.add(new ReplyEvent.CallStart(name.get()));
        out.arguments().append(arguments.orElse("{}"));
        endCall(arguments.orElse("{}"));
    }

    private static Optional<String> field(JsonNode object, List<String> names) {
        return names.stream()
                .filter(object::hasNonNull)
                .map(object::get)
                .map(value -> value.isString() ? value.asString() : value.toString())
                .findFirst();
    }
}
