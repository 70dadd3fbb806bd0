package shoal.codec.text.reply;

import static shoal.codec.text.reply.Marker.GAP;

import java.util.List;
import java.util.regex.Pattern;
import tools.jackson.databind.JsonNode;

/**
 * Passes on arguments that are a JSON object. Models miscount braces, and the object then closes too early or too late. So its
 * last brace waits for what follows, and a missing or surplus brace is forgiven only if its place makes no difference.
 */
final class JsonArguments implements ToolArgumentReader {
    private static final Pattern PYTHON = Pattern.compile("\\{" + GAP + "'");
    static final Pattern MEMBER = Pattern.compile(GAP + "," + GAP + "(?=\"[^\"\\n]{0,128}+\"" + GAP + ":)");
    static final Pattern BRACE = Pattern.compile(GAP + "}");

    /** The rest of a string, another member, or the tag that closes one parameter of a form with pairs. */
    private static final Pattern MORE_ARGUMENTS = Pattern.compile(" ?\"|" + MEMBER + "|" + GAP + "</(?:param|arg_)");

    private static final Pattern MARKUP = Pattern.compile(GAP + "(?:[<\\[\\]`]|[,;]?" + GAP + "\\{)");
    private static final Pattern BLANK = Pattern.compile(GAP + "\\S");

    private enum State {
        START,
        ARGUMENTS,
        AFTER_ARGUMENTS,
        /** Further members of the object around the arguments. */
        MEMBERS,
        BRACES
    }

    private final ToolCallSyntax form;
    private final String name;
    private final StringBuilder arguments = new StringBuilder();
    private final StringBuilder members = new StringBuilder();
    private JsonObjectCopier text = new JsonObjectCopier();
    private State state = State.START;
    private boolean python;
    private int sent;
    private int braces;

    JsonArguments(ToolCallSyntax form, String name) {
        this.form = form;
        this.name = name;
    }

    @Override
    public boolean read(LookaheadBuffer in, StringBuilder json) {
        if (state == State.START) {
            python = in.at(PYTHON);
            state = in.waits() ? state : State.ARGUMENTS;
        }
        if (state == State.ARGUMENTS) {
            boolean over = text.copy(in, arguments);
            if (over && !text.isWhole()) {
                breakOff(json);
                return true;
            }
            if (!python) {
                send(arguments.length() - (over ? 1 : 0), json);
            }
            state = over ? State.AFTER_ARGUMENTS : state;
        }
        if (state == State.AFTER_ARGUMENTS) {
            if (form.wrapsArguments() && in.take(MEMBER)) {
                text = new JsonObjectCopier();
                text.add('{', members);
                state = State.MEMBERS;
            } else if (!in.waits()) {
                state = State.BRACES;
            }
        }
        if (state == State.MEMBERS && (text.copy(in, members) || in.isUsedUp())) {
            if (text.isWhole()) {
                braces++;
            } else {
                members.append('}');
            }
            state = State.BRACES;
        }
        return state == State.BRACES && ends(in, json);
    }

    private boolean ends(LookaheadBuffer in, StringBuilder json) {
        while (in.take(BRACE)) {
            braces++;
        }
        int surplus = braces - (form.wrapsArguments() ? 1 : 0);
        boolean goesOn = in.at(MORE_ARGUMENTS) || surplus < 0 && in.at(BLANK) && !in.at(MARKUP);
        if (in.waits()) {
            return false;
        }
        String whole =
                python ? LiteralConverter.toJson(arguments.toString(), "").orElse("") : arguments.toString();
        JsonNode object = LiteralConverter.parse(whole);
        if (!object.isObject()) {
            breakOff(json);
        } else if (goesOn
                || surplus != 0 && LiteralConverter.repeatsAKey(whole)
                || surplus > 0 && (members.isEmpty() ? mayHaveClosedEarly(object) : hasInnerObject(object))
                || surplus < 0 && (mayHaveClosedLate(object) || mayHoldTheId(object))
                || !members.isEmpty() && !JsonToolCallSyntax.agrees(members.toString(), name, object)) {
            json.append(whole, sent, whole.length() - 1).append(AMBIGUOUS);
        } else {
            json.append(whole, sent, whole.length());
        }
        return true;
    }

    static boolean hasInnerObject(JsonNode object) {
        return object.valueStream().anyMatch(JsonNode::isObject);
    }

    /** Whether the members after an inner object could be meant as its own. */
    private static boolean mayHaveClosedEarly(JsonNode object) {
        List<JsonNode> values = object.valueStream().toList();
        int inner = values.stream().map(JsonNode::isObject).toList().indexOf(true);
        return inner >= 0 && (inner < values.size() - 1 || mayHaveClosedEarly(values.getLast()));
    }

    /** Whether the last members of an inner object could be meant to follow it. */
    private static boolean mayHaveClosedLate(JsonNode object) {
        return object.valueStream()
                .reduce((_, later) -> later)
                .filter(last -> last.isObject() && !last.isEmpty())
                .isPresent();
    }

    private boolean mayHoldTheId(JsonNode object) {
        return form.tail().text().contains(Marker.ID) && members.isEmpty() && object.has("id");
    }

    private void send(int end, StringBuilder json) {
        json.append(arguments, sent, end);
        sent = end;
    }

    @Override
    public void breakOff(StringBuilder json) {
        send(arguments.length(), json);
    }
}
