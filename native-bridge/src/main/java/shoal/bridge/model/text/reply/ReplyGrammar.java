package shoal.bridge.model.text.reply;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.grammar.GrammarBuilder;
import shoal.bridge.model.text.grammar.Schema;

/**
 * Writes the grammar of a whole reply, in which thoughts and text are free up to the marker that ends them. It is plain GBNF, so the
 * node that samples needs to know nothing of tools, and another node can take over from the tokens alone.
 */
final class ReplyGrammar {
    private final GrammarBuilder rules = new GrammarBuilder();
    private final List<Schema> anyArguments =
            Schema.of(Map.of("type", "object")).cases();
    private final ReplyForm form;
    private final MarkerGrammar markers;

    ReplyGrammar(ReplyForm form, Map<Integer, String> markerTokens) {
        this.form = form;
        markers = new MarkerGrammar(rules, markerTokens);
    }

    /** @param responseSchema what the text must be if there is no call; null for any text */
    String gbnf(ReplyStart start, List<Tool> tools, ToolChoice choice, @Nullable Object responseSchema) {
        List<String> options = new ArrayList<>();
        String open = markers.gap()
                + (form.textOpen().exists() && start != ReplyStart.IN_TEXT ? " " + markers.of(form.textOpen()) : "");
        String close = form.textClose().exists() ? markers.of(form.textClose()) + "?" : "";
        if (!tools.isEmpty()) {
            options.add(markers.gap() + " " + calls(form.calls().first(), tools, choice) + " " + close);
        }
        if (choice.mode() != ToolChoice.Mode.REQUIRED) {
            if (responseSchema != null) {
                options.add(String.join(" ", open, rules.json(Schema.of(responseSchema)), close));
            } else {
                Marker call = form.calls().afterText();
                options.add(String.join(
                        " ",
                        open,
                        rules.textWithout(call.signs()),
                        close,
                        "(",
                        calls(call, tools, choice),
                        close,
                        ")?"));
            }
        }
        return rules.gbnf(thought(start) + " " + rules.anyOf(options));
    }

    private String thought(ReplyStart start) {
        String rest = rules.textWithout(form.thoughtClose().signs()) + " " + markers.of(form.thoughtClose());
        return switch (start) {
            case THOUGHT_OPENED, IN_THOUGHT -> rest;
            // Some families write the closing marker alone when they skip the thought.
            case MAY_THINK ->
                String.join(
                        " ",
                        "(",
                        markers.gap(),
                        "(",
                        markers.of(form.thoughtOpen()),
                        rest,
                        "|",
                        markers.of(form.thoughtClose()),
                        "))?");
            case NO_THOUGHT, IN_TEXT -> "";
        };
    }

    private String calls(Marker first, List<Tool> tools, ToolChoice choice) {
        CallForm calls = form.calls();
        boolean several =
                choice.parallel() && choice.name() == null && calls.next().exists();
        return String.join(
                " ",
                call(first, tools, choice),
                several ? call(calls.next(), tools, choice) + "*" : "",
                markers.of(calls.last()),
                "\"\\n\"{0,2}");
    }

    /** The text before the name is matched once for all tools, so that free text costs the same with forty tools as with one. */
    private String call(Marker head, List<Tool> tools, ToolChoice choice) {
        Map<String, List<String>> afterName = head.spellings().stream()
                .collect(Collectors.groupingBy(
                        each -> Markup.before(each, Marker.NAME),
                        LinkedHashMap::new,
                        Collectors.mapping(each -> Markup.after(each, Marker.NAME), Collectors.toList())));
        List<String> options = new ArrayList<>();
        afterName.forEach((before, after) -> {
            List<String> named = new ArrayList<>();
            for (Tool tool : tools) {
                String name = GrammarBuilder.literal(tool.name());
                named.add(name + " " + markers.of(new Marker(after), name) + " " + arguments(tool, choice));
            }
            options.add(markers.of(before, "") + " " + rules.anyOf(named));
        });
        return rules.rule(rules.anyOf(options) + " " + markers.of(form.calls().tail()));
    }

    private String arguments(Tool tool, ToolChoice choice) {
        PairForm pairs = form.calls().pairs();
        Function<Schema, String> object =
                pairs == null ? rules::json : new PairGrammar(rules, markers, form.calls(), pairs)::arguments;
        boolean bySchema = tool.strict() || choice.mode() == ToolChoice.Mode.REQUIRED;
        return rules.rule(
                tool,
                () -> (bySchema ? tool.arguments() : anyArguments)
                        .stream().map(object).collect(Collectors.joining(" | ")));
    }
}
