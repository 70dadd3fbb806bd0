package shoal.bridge.model.text.reply;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.regex.Pattern;

/** Reads one value in the notation {@link PairForm.Notation#NESTED_PAIRS}, up to and with its closing marker. */
final class NestedPairs implements ArgumentReader {
    private final Pattern open;
    private final Pattern close;
    private final Deque<Element> elements = new ArrayDeque<>();
    private final StringBuilder text = new StringBuilder();

    private static final class Element {
        private final ValueType type;
        private boolean hasMembers;
        private boolean isList;

        Element(ValueType type) {
            this.type = type;
        }
    }

    NestedPairs(Pattern open, Pattern close, ValueType type) {
        this.open = open;
        this.close = close;
        elements.push(new Element(type));
    }

    @Override
    public boolean read(Lookahead in, StringBuilder json) {
        while (in.ready() && !elements.isEmpty()) {
            if (in.take(open)) {
                begin(in.captured(), json);
                text.setLength(0);
            } else if (in.take(close)) {
                json.append(ending(elements.pop()));
                text.setLength(0);
            } else if (in.ready()) {
                text.append(in.next());
            }
        }
        return elements.isEmpty();
    }

    private void begin(String key, StringBuilder json) {
        Element parent = elements.element();
        if (parent.hasMembers) {
            json.append(',');
        } else {
            parent.hasMembers = true;
            parent.isList = key.equals(PairForm.ITEM) && parent.type.allows("array");
            json.append(parent.isList ? '[' : '{');
        }
        if (!parent.isList) {
            json.append(Literals.json(key)).append(':');
        }
        elements.push(new Element(parent.type.member(parent.isList ? ValueType.OTHERS : key)));
    }

    private String ending(Element element) {
        if (element.hasMembers) {
            return element.isList ? "]" : "}";
        }
        if (text.isEmpty() && !element.type.allows("string")) {
            return element.type.allows("array") ? "[]" : element.type.allows("object") ? "{}" : "null";
        }
        return element.type.json(text.toString());
    }

    @Override
    public void breakOff(StringBuilder json) {
        json.append(text);
    }
}
