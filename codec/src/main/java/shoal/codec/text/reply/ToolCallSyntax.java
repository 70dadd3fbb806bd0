package shoal.codec.text.reply;

import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * How calls are written: {@code first ARGUMENTS tail (next ARGUMENTS tail)* last}. The tool's name stands in first and next.
 *
 * @param next does not exist if a reply holds one call only
 * @param pairs null if the arguments are a JSON object
 */
record ToolCallSyntax(
        Marker first,
        Marker tail,
        Marker next,
        Marker last,
        @Nullable KeyValueArgumentSyntax pairs) {
    /** @param arguments a map, or the text of arguments that are no JSON object */
    record Call(String name, Object arguments) {}

    /** The marker of a call that follows text. A bare name opens a call only at the beginning of a reply. */
    Marker afterText() {
        return first.text().stripLeading().startsWith(Marker.NAME) ? next : first;
    }

    /** Whether JSON arguments stand inside an object, which the tail closes. */
    boolean wrapsArguments() {
        return pairs == null && tail.text().contains("}");
    }

    ToolCallSyntax openedBy(Marker opening) {
        return new ToolCallSyntax(opening, tail, next, last, pairs);
    }

    /** The forms that are left when the opening loses all up to its first tag, its second, and so on. */
    Stream<ToolCallSyntax> withoutFirstTags() {
        String opening = first.text();
        return TemplateOutputDiff.TAG
                .matcher(TemplateOutputDiff.before(opening, Marker.NAME))
                .results()
                .map(tag -> opening.substring(tag.end()).strip())
                .map(rest -> openedBy(Marker.of(rest).or(text -> text.replace(ToolSignatures.NAMESPACE, ""))));
    }

    /** Those of them that open with one tag around the name, such as {@code <function=NAME>}. */
    Stream<ToolCallSyntax> withNameInTag() {
        return withoutFirstTags().filter(each -> each.first.text().matches("<[^<>]*>"));
    }

    Stream<Marker> markers() {
        return Stream.concat(Stream.of(first, tail, next, last), pairs == null ? Stream.of() : pairs.markers());
    }

    /** Writes calls as the model would. @param markup is applied to the form's own text, and not to names and arguments */
    String write(List<Call> calls, UnaryOperator<String> markup) {
        var out = new StringBuilder();
        for (int i = 0; i < calls.size(); i++) {
            Call call = calls.get(i);
            out.append(numbered(markup.apply((i == 0 ? first : next).text()), i).replace(Marker.NAME, call.name));
            if (call.arguments instanceof Map<?, ?> object) {
                out.append(pairs == null ? LiteralConverter.spacedJson(object) : pairs.write(object, markup));
            } else {
                out.append(call.arguments);
            }
            out.append(numbered(markup.apply(tail.text()), i));
        }
        return out.append(markup.apply(last.text())).toString();
    }

    private static String numbered(String marker, int index) {
        return marker.replace(Marker.INDEX, Integer.toString(index)).replace(Marker.ID, "call" + index);
    }
}
