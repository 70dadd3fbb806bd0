package shoal.codec.text.reply;

import java.util.ArrayDeque;
import java.util.Deque;

/** Reads one value in the notation {@link KeyValueArgumentSyntax.Notation#NESTED_PAIRS}, up to and with its closing marker. */
final class NestedArgumentReader implements ToolArgumentReader {
    private final KeyValueArgumentPatterns syntax;
    private final KeyValueArgumentPatterns.Variant variant;
    private final Runnable damaged;
    private final Deque<Element> elements = new ArrayDeque<>();
    private final StringBuilder text = new StringBuilder();

    private static final class Element {
        private final String key;
        private final JsonSchemaTypes type;
        private boolean hasMembers;
        private boolean isList;

        Element(String key, JsonSchemaTypes type) {
            this.key = key;
            this.type = type;
        }
    }

    /** @param damaged is told when the tags do not pair up, or text stands between them */
    NestedArgumentReader(
            KeyValueArgumentPatterns syntax,
            KeyValueArgumentPatterns.Variant variant,
            String key,
            JsonSchemaTypes type,
            Runnable damaged) {
        this.syntax = syntax;
        this.variant = variant;
        this.damaged = damaged;
        elements.push(new Element(key, type));
    }

    @Override
    public boolean read(LookaheadBuffer in, StringBuilder json) {
        while (in.ready() && !elements.isEmpty()) {
            if (in.take(variant.open())) {
                check(text.toString().isBlank());
                begin(in.captured(), json);
                text.setLength(0);
            } else if (in.take(variant.close())) {
                Element closed = elements.element();
                check(closed.key.equals(in.captured())
                        && (closed.hasMembers
                                ? text.toString().isBlank()
                                : syntax.pairTags.stream().noneMatch(text.toString()::contains)
                                        && !TaggedValue.hasUnpairedTag(text.toString(), closed.key)));
                json.append(ending(elements.pop()));
                text.setLength(0);
            } else if (in.ready()) {
                text.append(in.next());
            }
        }
        return elements.isEmpty();
    }

    private void check(boolean intact) {
        if (!intact) {
            damaged.run();
        }
    }

    private void begin(String key, StringBuilder json) {
        Element parent = elements.element();
        if (parent.hasMembers) {
            json.append(',');
        } else {
            parent.hasMembers = true;
            parent.isList = key.equals(KeyValueArgumentSyntax.ITEM) && parent.type.allows("array");
            json.append(parent.isList ? '[' : '{');
        }
        if (!parent.isList) {
            json.append(LiteralConverter.json(key)).append(':');
        }
        elements.push(new Element(key, parent.type.member(parent.isList ? JsonSchemaTypes.OTHERS : key)));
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
