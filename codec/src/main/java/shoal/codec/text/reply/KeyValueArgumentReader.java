package shoal.codec.text.reply;

import java.util.EnumSet;
import java.util.HashSet;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.reply.KeyValueArgumentPatterns.Variant;
import shoal.codec.text.reply.KeyValueArgumentSyntax.Content;
import shoal.codec.text.reply.TaggedValue.Doubt;

/** Translates pairs of key and value into a JSON object. Strings are passed on as they grow, other values when they are whole. */
final class KeyValueArgumentReader implements ToolArgumentReader {
    /** A string whose quotes were left out, and that cannot be the remains of anything else. */
    private static final Pattern WORDS = Pattern.compile("[^<>(){}\\[\\]\"']*+");

    private final KeyValueArgumentPatterns syntax;
    private final JsonSchemaTypes parameters;
    private final Set<String> keys = new HashSet<>();
    private final Set<Doubt> doubts = EnumSet.noneOf(Doubt.class);
    private @Nullable ToolArgumentReader value;

    KeyValueArgumentReader(KeyValueArgumentPatterns syntax, JsonSchemaTypes parameters) {
        this.syntax = syntax;
        this.parameters = parameters;
    }

    @Override
    public boolean read(LookaheadBuffer in, StringBuilder json) {
        while (in.ready() || value == null && in.isUsedUp()) {
            if (value != null) {
                value = value.read(in, json) ? null : value;
            } else if (in.at(syntax.end) || endsInsideTail(in)) {
                json.append(keys.isEmpty() ? "{}" : isCertain() ? "}" : AMBIGUOUS);
                return true;
            } else if (!open(in, json) && !in.waits()) {
                return true;
            }
        }
        return false;
    }

    /** A stray closing tag cannot hide a parameter if all of them have come. */
    private boolean isCertain() {
        Set<String> declared = parameters.members().keySet();
        return !doubts.contains(Doubt.DAMAGED)
                && (!doubts.contains(Doubt.STRAY_CLOSE) || !doubts.contains(Doubt.REPAIRED) && keys.equals(declared));
    }

    private boolean isExpected(String key) {
        return parameters.members().containsKey(key) && !keys.contains(key);
    }

    /**
     * Models stop before their last closing tag sometimes. That counts as an end once no further pair could be meant.
     */
    private boolean endsInsideTail(LookaheadBuffer in) {
        return in.isFinished() && !opensTooLate(in) && in.takeCutOff(syntax.end);
    }

    private boolean opensTooLate(LookaheadBuffer in) {
        return syntax.variants.stream().anyMatch(variant -> in.isCutOff(variant.open()));
    }

    @Override
    public void breakOff(StringBuilder json) {
        if (value != null) {
            value.breakOff(json);
        }
    }

    private boolean open(LookaheadBuffer in, StringBuilder json) {
        for (Variant variant : syntax.variants) {
            if (in.take(variant.open())) {
                String key = in.captured();
                json.append(keys.isEmpty() ? '{' : ',')
                        .append(LiteralConverter.json(key))
                        .append(':');
                if (!keys.add(key)) {
                    doubts.add(Doubt.DAMAGED);
                }
                JsonSchemaTypes type = parameters.member(key);
                boolean isString = variant.content() == Content.STRING
                        || variant.content() == Content.UNTYPED && type.onlyString();
                if (isString) {
                    json.append('"');
                    value = new StringValue(new TaggedValue(syntax, variant, key, this::isExpected));
                } else if (syntax.form.notation() == KeyValueArgumentSyntax.Notation.NESTED_PAIRS) {
                    value = new NestedArgumentReader(syntax, variant, key, type, () -> doubts.add(Doubt.DAMAGED));
                } else if (variant.bare()) {
                    value = new BareValue(variant);
                } else {
                    value = new TypedValue(variant, type, new TaggedValue(syntax, variant, key, this::isExpected));
                }
                return true;
            }
        }
        return false;
    }

    private String literal(String text) {
        return LiteralConverter.toJson(text, syntax.form.quote()).orElseGet(() -> {
            doubts.add(WORDS.matcher(text).matches() ? Doubt.NONE : Doubt.DAMAGED);
            return LiteralConverter.json(text);
        });
    }

    private final class StringValue implements ToolArgumentReader {
        private final TaggedValue tagged;
        private int sent;

        StringValue(TaggedValue tagged) {
            this.tagged = tagged;
        }

        @Override
        public boolean read(LookaheadBuffer in, StringBuilder json) {
            boolean over = tagged.read(in);
            while (sent < tagged.text().length()) {
                LiteralConverter.escape(tagged.text().charAt(sent++), json);
            }
            if (over) {
                json.append('"');
                doubts.add(tagged.doubt());
            }
            return over;
        }
    }

    private final class TypedValue implements ToolArgumentReader {
        private final Variant variant;
        private final JsonSchemaTypes type;
        private final TaggedValue tagged;

        TypedValue(Variant variant, JsonSchemaTypes type, TaggedValue tagged) {
            this.variant = variant;
            this.type = type;
            this.tagged = tagged;
        }

        @Override
        public boolean read(LookaheadBuffer in, StringBuilder json) {
            if (!tagged.read(in)) {
                return false;
            }
            String whole = tagged.text().toString();
            json.append(
                    variant.content() == Content.UNTYPED && type.allows("string") ? type.json(whole) : literal(whole));
            doubts.add(tagged.doubt());
            return true;
        }

        @Override
        public void breakOff(StringBuilder json) {
            json.append(tagged.text());
        }
    }

    private final class BareValue implements ToolArgumentReader {
        private final Variant variant;
        private final StringBuilder text = new StringBuilder();
        private final BracketTracker brackets = new BracketTracker("\"'");
        private boolean quoted;

        BareValue(Variant variant) {
            this.variant = variant;
        }

        @Override
        public boolean read(LookaheadBuffer in, StringBuilder json) {
            while (in.ready()) {
                if (brackets.balanced() && !quoted && variant.closes(in)) {
                    json.append(literal(text.toString()));
                    doubts.add(text.isEmpty() ? Doubt.DAMAGED : Doubt.NONE);
                    return true;
                }
                if (!brackets.inString() && in.take(syntax.quote)) {
                    text.append(in.taken());
                    quoted = !quoted;
                } else if (in.ready()) {
                    if (!quoted) {
                        brackets.accept(in.peek());
                    }
                    text.append(in.next());
                }
            }
            return false;
        }

        @Override
        public void breakOff(StringBuilder json) {
            json.append(text);
        }
    }
}
