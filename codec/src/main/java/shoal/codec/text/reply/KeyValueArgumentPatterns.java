package shoal.codec.text.reply;

import static shoal.codec.text.reply.Marker.END;
import static shoal.codec.text.reply.Marker.GAP;

import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import shoal.codec.text.reply.KeyValueArgumentSyntax.Content;

/** The patterns of a {@link KeyValueArgumentSyntax}, which are compiled once for a reply. */
final class KeyValueArgumentPatterns {
    private static final String LINE_START = "(?:\\n[ \\t]{0,64}+)?";

    /**
     * @param end the closing marker where another pair or the call's end follows
     * @param bare whether there is no closing marker, so that only brackets show where the value can end
     * @param guarded whether the closing marker is a tag that the model was free to get wrong; see {@link TaggedValue}
     */
    record Variant(
            KeyValueArgumentSyntax.Variant form,
            Pattern open,
            Pattern close,
            Pattern end,
            Pattern doubledClose,
            boolean bare,
            boolean guarded) {
        Content content() {
            return form.content();
        }

        /** Takes the closing marker if it ends the value. */
        boolean closes(LookaheadBuffer in) {
            return in.take(end) || in.isCutOff(end) && in.take(close);
        }
    }

    final KeyValueArgumentSyntax form;
    final List<Variant> variants;
    final Pattern quote;

    /** The end of the call, with or without its closing tags. */
    final Pattern end;

    /** Inside a value: a pair's opening with its tags, and one without any. Both capture the key. */
    final Pattern taggedOpen;

    final Pattern bareOpen;

    /** Inside a value: the call's tail, and after it nothing that could belong to a value. */
    final Pattern lastTail;

    /** Inside a value: any other markup of calls. */
    final Pattern markup;

    /** Inside a value between quotation marks: the opening of another call. */
    final Pattern nextCall;

    /** The tags around keys and values. */
    final List<String> pairTags;

    private final String anyOpen;
    private final String tail;

    KeyValueArgumentPatterns(ToolCallSyntax calls, KeyValueArgumentSyntax form, ToolSignatures tools, boolean exact) {
        this.form = form;
        pairTags = form.markers()
                .flatMap(marker -> Stream.concat(
                        TemplateOutputDiff.tags(marker.text()).stream(),
                        Stream.of("<![CDATA[", "]]>").filter(marker.text()::contains)))
                .distinct()
                .toList();
        quote = Pattern.compile(Marker.unlessBlank(form.quote()).regex());
        anyOpen = form.variants().stream().map(each -> open(each, exact)).collect(Marker.anyOf());

        String last =
                calls.last().text().isBlank() ? Marker.NEVER : calls.last().looseRegex();
        // Without a tag, only a tool's name tells the next call from code in a string.
        String next = calls.next().text().contains("<")
                ? Stream.concat(Stream.of(calls.next()), calls.withNameInTag().map(ToolCallSyntax::first))
                        .map(Marker::regex)
                        .collect(Marker.anyOf())
                : calls.next().regex(tools.regex());
        String quoteThenName =
                Marker.unlessBlank(form.variants().getFirst().close().text()).regex() + "\\W{1,4}+" + tools.regex();
        nextCall = Pattern.compile(exact ? Marker.NEVER : next + "|(?=.[^,]{0,2},)" + quoteThenName);
        String afterCall = GAP + "(?:" + next + "|" + last + "|"
                + calls.last().orOneTagLess().regex() + GAP + END + ")";
        // A tail such as ")" is too common inside a value to end it alone.
        List<String> tags = TemplateOutputDiff.tags(calls.tail().text());
        String whole = exact ? calls.tail().regex() : calls.tail().looseRegex();
        String lastTag = exact
                        || tags.isEmpty()
                        || !calls.tail().text().endsWith(tags.getLast())
                        || pairTags.contains(tags.getLast())
                ? Marker.NEVER
                : Marker.of(tags.getLast()).regex();
        String shorter = calls.tail().orOneTagLess().spellings().stream()
                .map(each -> Marker.unlessBlank(each).regex())
                .collect(Marker.anyOf());
        tail = tags.isEmpty()
                ? whole + "(?=" + afterCall + ")"
                : "(?:" + whole + "|" + lastTag + (exact ? "" : "|" + shorter + "(?=" + afterCall + ")") + ")";
        // The last call of a reply, or one before a call that opens with a tag, may lack its whole tail.
        String noTail = exact || tags.isEmpty() ? "" : "|" + afterCall;
        end = Pattern.compile(GAP + "(?:" + tail + noTail + ")");

        String separator = GAP + form.separator().regex();
        String follows = "(?=" + separator + GAP + anyOpen + "|" + end + ")";
        variants = form.variants().stream()
                .map(each -> {
                    String close =
                            space(TemplateOutputDiff.leadingSpace(each.close().text()), LINE_START)
                                    + each.close().regex();
                    // Without the tail's bracket, a bare value's last bracket could be the tail's.
                    String closed = each.close().text().isBlank() ? "(?!" + GAP + lastTag + ")" : "";
                    return new Variant(
                            each,
                            Pattern.compile(separator + "?" + GAP + open(each, exact)
                                    + space(
                                            TemplateOutputDiff.trailingSpace(
                                                    each.open().text()),
                                            "(?:[ \\t\\r]{0,64}+\\n)?")),
                            Pattern.compile(close),
                            Pattern.compile(close + closed + follows),
                            Pattern.compile(close + close + follows),
                            each.close().text().isBlank(),
                            !exact && isTagged(each));
                })
                .toList();

        taggedOpen = Pattern.compile(lineStart(form.variants().getLast().open()) + opens(true, follows));
        bareOpen = Pattern.compile(opens(false, follows));
        String tagged = calls.tail().orOneTagLess().spellings().stream()
                .filter(each -> each.contains("<"))
                .map(each -> Marker.of(each).regex())
                .collect(Marker.anyOf());
        lastTail = Pattern.compile(lineStart(calls.tail()) + tagged + "(?=" + afterCall + ")");
        markup = Pattern.compile(calls.markers()
                .flatMap(marker -> Stream.concat(
                        TemplateOutputDiff.tags(marker.text()).stream().map(Pattern::quote),
                        marker.text().contains(Marker.NAME) && marker.text().contains("<")
                                ? Stream.of(marker.regex())
                                : Stream.of()))
                .distinct()
                .collect(Marker.anyOf()));
    }

    private static String lineStart(Marker marker) {
        return marker.text().startsWith("\n") ? LINE_START : "";
    }

    private static boolean isTagged(KeyValueArgumentSyntax.Variant variant) {
        return variant.close().text().contains("<");
    }

    /** GLM leaves out the tag that closes a key, which the tag before the value makes up for. */
    private static String open(KeyValueArgumentSyntax.Variant variant, boolean exact) {
        return exact
                ? variant.open().regex()
                : variant.open()
                        .or(text -> text.replaceFirst(Marker.KEY + "</[^<>]+>(?=\\s*<)", Marker.KEY))
                        .looseRegex();
    }

    /** Where one mark opens and closes, a string that ends like a key is no opening. */
    private String opens(boolean tagged, String follows) {
        return form.variants().stream()
                .filter(each -> isTagged(each) == tagged)
                .map(each -> form.separator().regex()
                        + each.open().regex()
                        + (tagged && each.open().text().endsWith(each.close().text()) ? "(?!" + follows + ")" : ""))
                .collect(Marker.anyOf());
    }

    /** White space that belongs to a marker. A line end may have blanks beside it. */
    private static String space(String space, String lineEnd) {
        return space.equals("\n") ? lineEnd : "(?:" + Pattern.quote(space) + ")?";
    }

    /** Tells a call from text that only mentions its opening. */
    String argumentsAhead() {
        return "(?=" + GAP + "(?:" + anyOpen + "|" + tail + "))";
    }
}
