package shoal.bridge.model.text.reply;

import static shoal.bridge.model.text.reply.Marker.GAP;

import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.reply.PairForm.Content;

/** Translates pairs of key and value into a JSON object. Strings are passed on as they grow, other values when they are whole. */
final class PairArguments implements ArgumentReader {
    /** The patterns of a {@link PairForm}, which are compiled once for a reply. */
    static final class Syntax {
        private final PairForm form;
        private final List<Variant> variants = new ArrayList<>();
        private final Pattern end;
        private final Pattern quote;

        Syntax(CallForm calls, PairForm form) {
            this.form = form;
            // A tail such as ")" is too common inside a value to end it alone.
            boolean distinct = !Markup.tags(calls.tail().text()).isEmpty();
            end = Pattern.compile(GAP
                    + calls.tail().regex()
                    + (distinct
                            ? ""
                            : GAP + "(?:" + calls.next().regex() + "|"
                                    + calls.last().regex() + ")"));
            quote = Pattern.compile(Marker.unlessBlank(form.quote()).regex());
            String separator = GAP + form.separator().regex();
            String anyOpen =
                    form.variants().stream().map(each -> each.open().regex()).collect(Collectors.joining("|"));
            String follows = "(?=" + separator + GAP + "(?:" + anyOpen + ")|" + end + ")";
            for (PairForm.Variant each : form.variants()) {
                String open = separator + "?" + GAP + each.open().regex()
                        + optional(Markup.trailingSpace(each.open().text()));
                String close = optional(Markup.leadingSpace(each.close().text()))
                        + each.close().regex();
                variants.add(new Variant(
                        Pattern.compile(open),
                        Pattern.compile(close),
                        Pattern.compile(close + follows),
                        each.content(),
                        each.close().text().isBlank()));
            }
        }

        private static String optional(String space) {
            return "(?:" + Pattern.quote(space) + ")?";
        }
    }

    /**
     * @param end the closing marker where another pair or the call's end follows; elsewhere it is a part of the value
     * @param bare whether there is no closing marker, so that only brackets show where the value can end
     */
    private record Variant(Pattern open, Pattern close, Pattern end, Content content, boolean bare) {}

    private final Syntax syntax;
    private final ValueType parameters;
    private boolean first = true;
    private @Nullable ArgumentReader value;

    PairArguments(Syntax syntax, ValueType parameters) {
        this.syntax = syntax;
        this.parameters = parameters;
    }

    @Override
    public boolean read(Lookahead in, StringBuilder json) {
        while (in.ready()) {
            if (value != null) {
                value = value.read(in, json) ? null : value;
            } else if (in.at(syntax.end) || endsInsideTail(in)) {
                json.append(first ? "{}" : "}");
                return true;
            } else if (!open(in, json) && in.ready()) {
                return true;
            }
        }
        return false;
    }

    /**
     * Models stop before their last closing tag sometimes. That counts as an end once no further pair could be meant.
     */
    private boolean endsInsideTail(Lookahead in) {
        return syntax.variants.stream().noneMatch(variant -> in.isCutOff(variant.open)) && in.takeCutOff(syntax.end);
    }

    @Override
    public void breakOff(StringBuilder json) {
        if (value != null) {
            value.breakOff(json);
        }
    }

    private boolean open(Lookahead in, StringBuilder json) {
        for (Variant variant : syntax.variants) {
            if (in.take(variant.open)) {
                json.append(first ? '{' : ',')
                        .append(Literals.json(in.captured()))
                        .append(':');
                first = false;
                ValueType type = parameters.member(in.captured());
                if (variant.content == Content.STRING || variant.content == Content.UNTYPED && type.onlyString()) {
                    json.append('"');
                    value = (rest, out) -> readString(variant, rest, out);
                } else if (syntax.form.notation() == PairForm.Notation.NESTED_PAIRS) {
                    value = new NestedPairs(variant.open, variant.close, type);
                } else {
                    value = new WholeValue(variant, type);
                }
                return true;
            }
        }
        return false;
    }

    private static boolean closes(Variant variant, Lookahead in) {
        return in.take(variant.end) || in.isCutOff(variant.end) && in.take(variant.close);
    }

    private static boolean readString(Variant variant, Lookahead in, StringBuilder json) {
        while (!closes(variant, in)) {
            if (!in.ready()) {
                return false;
            }
            Literals.escape(in.next(), json);
        }
        json.append('"');
        return true;
    }

    private final class WholeValue implements ArgumentReader {
        private final Variant variant;
        private final ValueType type;
        private final StringBuilder text = new StringBuilder();
        private final Brackets brackets = new Brackets("\"'");
        private boolean quoted;

        WholeValue(Variant variant, ValueType type) {
            this.variant = variant;
            this.type = type;
        }

        @Override
        public boolean read(Lookahead in, StringBuilder json) {
            while (in.ready()) {
                if ((!variant.bare || brackets.balanced() && !quoted) && closes(variant, in)) {
                    String whole = text.toString();
                    json.append(
                            variant.content == Content.UNTYPED
                                    ? type.json(whole)
                                    : Literals.toJson(whole, syntax.form.quote())
                                            .orElseGet(() -> Literals.json(whole)));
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
