package shoal.codec.text.reply;

import static shoal.codec.text.reply.Marker.KEY;
import static shoal.codec.text.reply.Marker.NAME;
import static shoal.codec.text.reply.ProbeConversations.VALUE;
import static shoal.codec.text.reply.TemplateOutputDiff.after;
import static shoal.codec.text.reply.TemplateOutputDiff.before;
import static shoal.codec.text.reply.TemplateOutputDiff.between;
import static shoal.codec.text.reply.TemplateOutputDiff.commonPrefix;
import static shoal.codec.text.reply.TemplateOutputDiff.withoutSuffix;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BiFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.reply.KeyValueArgumentSyntax.Content;
import shoal.codec.text.reply.KeyValueArgumentSyntax.Notation;
import shoal.codec.text.reply.KeyValueArgumentSyntax.Variant;

/** Derives the format of tool calls from a template, by comparing renderings that differ in one thing. */
final class ToolCallSyntaxProbe {
    private static final String LATER_KEY = "probeKeyB";
    private static final int NUMBER = 73_519;
    private static final Map<String, String> ARGUMENTS = Map.of(ProbeConversations.KEY, VALUE);
    private static final Pattern JSON_ARGUMENTS =
            Pattern.compile("\\{\\s*\"" + KEY + "\"\\s*:\\s*\"" + VALUE + "\"\\s*}");

    private final ProbeConversations samples;
    private final AssistantTurnProbe turns;
    private final String single;

    ToolCallSyntaxProbe(ProbeConversations samples, AssistantTurnProbe turns) {
        this.samples = samples;
        this.turns = turns;
        single = render(List.of(ARGUMENTS));
    }

    boolean showsArguments() {
        return single.contains(VALUE);
    }

    /** Is empty unless the template writes the name, a key and its value in this order. */
    Optional<ToolCallSyntax> form() {
        if (!showsArguments()
                || !before(single, VALUE).contains(KEY)
                || !before(single, KEY).contains(NAME)) {
            return Optional.empty();
        }
        Matcher json = JSON_ARGUMENTS.matcher(single);
        Optional<ToolCallSyntax> form = json.find() ? around(json.group(), null) : withPairs();
        return form.filter(
                found -> found.markers().allMatch(marker -> marker.text().length() <= AssistantTurnProbe.MAX_MARKER));
    }

    private Optional<ToolCallSyntax> around(String arguments, @Nullable KeyValueArgumentSyntax pairs) {
        // Qwen3-Coder often leaves out the tag before <function=NAME>.
        Marker first = Marker.of(before(single, arguments))
                .or(text -> text.replaceFirst("^\\s*<[^<>]+>\\s+(?=<\\w+=" + NAME + ")", ""));
        if (!first.text().contains(NAME)) {
            return Optional.empty();
        }
        if (first.text().startsWith("{")) {
            // Llama 3 writes a bare object in several ways, and no tag tells the grammar that a call begins.
            first = first.or(text -> "{\"type\": \"function\", " + text.substring(1))
                    .or(text -> text.replace(" ", ""));
        }
        String end = turns.closing(after(single, arguments));
        String[] parts = render(List.of(ARGUMENTS, ARGUMENTS)).split(Pattern.quote(arguments), -1);
        if (parts.length != 3 || !parts[1].contains(NAME)) {
            return Optional.of(new ToolCallSyntax(first, tail(end), Marker.NONE, Marker.of(""), pairs));
        }
        String tail = commonPrefix(parts[1], end).stripTrailing();
        Marker last = Marker.of(after(turns.closing(parts[2]), tail), after(end, tail));
        return Optional.of(new ToolCallSyntax(first, tail(tail), Marker.of(after(parts[1], tail)), last, pairs));
    }

    /** An id after the arguments is the client's, so a model may well write none. */
    private static Marker tail(String text) {
        return Marker.of(text).or(each -> each.replaceFirst(",\\s*\"\\w+\":\\s*\"" + Marker.ID + "\"", ""));
    }

    private Optional<ToolCallSyntax> withPairs() {
        Map<String, String> two = new LinkedHashMap<>(Map.of(LATER_KEY, VALUE));
        two.putAll(ARGUMENTS);
        String keyToValue = KEY + between(single, KEY, VALUE);
        String valueToKey = withoutSuffix(between(render(List.of(two)), VALUE, VALUE), keyToValue);
        // A shared ">" ends the tag before, and is no part of the pair.
        String beforeKey =
                TemplateOutputDiff.commonSuffix(before(single, KEY), valueToKey).replaceFirst("^>", "");
        String closeAndSeparator = withoutSuffix(valueToKey, beforeKey);
        String close = commonPrefix(closeAndSeparator, after(single, VALUE));
        if (close.isBlank()) {
            return Optional.empty();
        }

        List<Variant> variants = new ArrayList<>();
        String rest = after(after(single, VALUE), close);
        BiFunction<Object, Content, Variant> variant = (value, content) -> {
            String call = withValue(value);
            String open = KEY + between(call, KEY, value.toString()).replaceAll("\\b(number|integer)\\b", Marker.TYPE);
            return new Variant(
                    Marker.of(beforeKey + open),
                    Marker.of(withoutSuffix(after(call, value.toString()), rest)),
                    content);
        };
        Variant string = variant.apply(VALUE, Content.STRING);
        String withMarkup = VALUE + "<&" + VALUE;
        if (withValue(withMarkup).contains(withMarkup)
                && !variant.apply(withMarkup, Content.STRING).equals(string)) {
            variants.add(variant.apply(withMarkup, Content.STRING)); // Such as a CDATA section.
        }
        boolean showsNumbers = withValue(NUMBER).contains(Integer.toString(NUMBER));
        if (!showsNumbers || variant.apply(NUMBER, Content.STRING).equals(string)) {
            variants.add(variant.apply(VALUE, Content.UNTYPED));
        } else {
            boolean escapes = withValue(VALUE + "\n" + VALUE).contains(VALUE + "\\n");
            if (!escapes) {
                variants.add(string);
            }
            variants.add(variant.apply(NUMBER, Content.LITERAL));
        }
        String order = samples.turn("", "", List.of(two));
        return around(
                beforeKey + keyToValue + VALUE + close,
                new KeyValueArgumentSyntax(
                        variants,
                        Marker.of(after(closeAndSeparator, close)),
                        notation(string),
                        order.lastIndexOf(ProbeConversations.KEY) < order.lastIndexOf(LATER_KEY)));
    }

    private Notation notation(Variant string) {
        String nested = after(withValue(List.of(ARGUMENTS)), KEY);
        String quote = string.close().text();
        if (nested.contains("{" + KEY + ":" + quote + VALUE + quote)) {
            return Notation.BARE_KEYS;
        }
        if (nested.contains(string.open().text() + VALUE)) {
            return Notation.NESTED_PAIRS;
        }
        return nested.contains("{'" + KEY) ? Notation.PYTHON : Notation.JSON;
    }

    private String withValue(Object value) {
        return render(List.of(Map.of(ProbeConversations.KEY, value)));
    }

    /** Renders the calls, with placeholders for all that varies but the values. */
    private String render(List<? extends Map<String, ?>> calls) {
        String turn = samples.turn("", "", calls);
        String header = before(turn, ProbeConversations.TOOL);
        return (turns.opening(header) + turn.substring(header.length()))
                .replace(ProbeConversations.TOOL, NAME)
                .replace(ProbeConversations.KEY, KEY)
                .replace(LATER_KEY, KEY)
                .replaceAll(ProbeConversations.ID + "\\d", Marker.ID)
                .replaceAll("\\b[012]\\b", Marker.INDEX);
    }
}
