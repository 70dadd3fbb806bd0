package shoal.bridge.model.text.reply;

import java.util.EnumSet;
import java.util.HashSet;
import java.util.Set;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.reply.PairForm.Content;
import shoal.bridge.model.text.reply.PairSyntax.Variant;
import shoal.bridge.model.text.reply.TaggedValue.Doubt;

/** Translates pairs of key and value into a JSON object. Strings are passed on as they grow, other values when they are whole. */
final class PairArguments implements ArgumentReader {
    /** A string whose quotes were left out, and that cannot be the remains of anything else. */
    private static final Pattern WORDS = Pattern.compile("[^<>(){}\\[\\]\"']*+");

    private final PairSyntax syntax;
    private final ValueType parameters;
    private final Set<String> keys = new HashSet<>();
    private final Set<Doubt> doubts = EnumSet.noneOf(Doubt.class);
    private @Nullable ArgumentReader value;

    PairArguments(PairSyntax syntax, ValueType parameters) {
        this.syntax = syntax;
        this.parameters = parameters;
    }

    @Override
    public boolean read(Lookahead in, StringBuilder json) {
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
    private boolean endsInsideTail(Lookahead in) {
        return in.isFinished() && !opensTooLate(in) && in.takeCutOff(syntax.end);
    }

    private boolean opensTooLate(Lookahead in) {
        return syntax.variants.stream().anyMatch(variant -> in.isCutOff(variant.open()));
    }

    @Override
    public void breakOff(StringBuilder json) {
        if (value != null) {
            value.breakOff(json);
        }
    }

    private boolean open(Lookahead in, StringBuilder json) {
        for (Variant variant : syntax.variants) {
            if (in.take(variant.open())) {
                String key = in.captured();
                json.append(keys.isEmpty() ? '{' : ',')
                        .append(Literals.json(key))
                        .append(':');
                if (!keys.add(key)) {
                    doubts.add(Doubt.DAMAGED);
                }
                ValueType type = parameters.member(key);
                boolean isString = variant.content() == Content.STRING
                        || variant.content() == Content.UNTYPED && type.onlyString();
                if (isString) {
                    json.append('"');
                    value = new StringValue(new TaggedValue(syntax, variant, key, this::isExpected));
                } else if (syntax.form.notation() == PairForm.Notation.NESTED_PAIRS) {
                    value = new NestedPairs(syntax, variant, key, type, () -> doubts.add(Doubt.DAMAGED));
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
        return Literals.toJson(text, syntax.form.quote()).orElseGet(() -> {
            doubts.add(WORDS.matcher(text).matches() ? Doubt.NONE : Doubt.DAMAGED);
            return Literals.json(text);
        });
    }

    private final class StringValue implements ArgumentReader {
        private final TaggedValue tagged;
        private int sent;

        StringValue(TaggedValue tagged) {
            this.tagged = tagged;
        }

        @Override
        public boolean read(Lookahead in, StringBuilder json) {
            boolean over = tagged.read(in);
            while (sent < tagged.text().length()) {
                Literals.escape(tagged.text().charAt(sent++), json);
            }
            if (over) {
                json.append('"');
                doubts.add(tagged.doubt());
            }
            return over;
        }
    }

    private final class TypedValue implements ArgumentReader {
        private final Variant variant;
        private final ValueType type;
        private final TaggedValue tagged;

        TypedValue(Variant variant, ValueType type, TaggedValue tagged) {
            this.variant = variant;
            this.type = type;
            this.tagged = tagged;
        }

        @Override
        public boolean read(Lookahead in, StringBuilder json) {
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

    private final class BareValue implements ArgumentReader {
        private final Variant variant;
        private final StringBuilder text = new StringBuilder();
        private final Brackets brackets = new Brackets("\"'");
        private boolean quoted;

        BareValue(Variant variant) {
            this.variant = variant;
        }

        @Override
        public boolean read(Lookahead in, StringBuilder json) {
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
