package shoal.codec.text.reply;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.grammar.GrammarBuilder;
import shoal.codec.text.grammar.Schema;

/**
 * Writes the grammar of a whole reply, in which thoughts and text are free up to the marker that ends them. It is plain GBNF, so the
 * node that samples needs to know nothing of tools, and another node can take over from the tokens alone.
 */
final class ReplyGrammar {
    private final GrammarBuilder rules = new GrammarBuilder();
    private final List<Schema> anyArguments =
            Schema.of(Map.of("type", "object")).cases();
    private final ReplySyntax form;
    private final MarkerGrammar markers;
    private final List<ToolDefinition> tools;
    private final ToolChoice choice;
    private final @Nullable Object responseSchema;

    /** @param responseSchema what the text must be if there is no call; null for any text */
    ReplyGrammar(
            ReplySyntax form,
            Map<Integer, String> markerTokens,
            List<ToolDefinition> tools,
            ToolChoice choice,
            @Nullable Object responseSchema) {
        this.tools = tools;
        this.choice = choice;
        this.responseSchema = responseSchema;
        this.form = form;
        markers = new MarkerGrammar(rules, markerTokens);
    }

    String gbnf(ReplyStart start) {
        List<String> options = new ArrayList<>();
        String open = markers.gap()
                + (form.textOpen().exists() && start != ReplyStart.IN_TEXT ? " " + markers.of(form.textOpen()) : "");
        String close = form.textClose().exists() ? markers.of(form.textClose()) + "?" : "";
        if (!tools.isEmpty()) {
            options.add(markers.gap() + " " + calls(form.calls().first()) + " " + close);
        }
        if (choice.mode() != ToolChoice.Mode.REQUIRED) {
            if (responseSchema != null) {
                options.add(String.join(" ", open, rules.json(Schema.of(responseSchema)), close));
            } else {
                Marker call = form.calls().afterText();
                options.add(
                        String.join(" ", open, rules.textWithout(call.signs()), close, "(", calls(call), close, ")?"));
            }
        }
        return rules.gbnf(thought(start) + " " + rules.anyOf(options)) + leeway().comment;
    }

    private ParserTolerance leeway() {
        if (responseSchema != null
                || choice.mode() == ToolChoice.Mode.REQUIRED
                || tools.stream().anyMatch(ToolDefinition::strict)) {
            return ParserTolerance.NONE;
        }
        return choice.parallel() ? ParserTolerance.ANY : ParserTolerance.ONE_CALL;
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

    private String calls(Marker first) {
        ToolCallSyntax calls = form.calls();
        boolean several =
                choice.parallel() && choice.name() == null && calls.next().exists();
        return String.join(
                " ", call(first), several ? call(calls.next()) + "*" : "", markers.of(calls.last()), "\"\\n\"{0,2}");
    }

    /** The text before the name is matched once for all tools, so that free text costs the same with forty tools as with one. */
    private String call(Marker head) {
        Map<String, List<String>> afterName = head.spellings().stream()
                .collect(Collectors.groupingBy(
                        each -> TemplateOutputDiff.before(each, Marker.NAME),
                        LinkedHashMap::new,
                        Collectors.mapping(each -> TemplateOutputDiff.after(each, Marker.NAME), Collectors.toList())));
        List<String> options = new ArrayList<>();
        afterName.forEach((before, after) -> {
            List<String> named = new ArrayList<>();
            for (ToolDefinition tool : tools) {
                String name = GrammarBuilder.literal(tool.name());
                named.add(name + " " + markers.of(new Marker(after), name) + " " + arguments(tool));
            }
            options.add(markers.of(before, "") + " " + rules.anyOf(named));
        });
        return rules.rule(rules.anyOf(options) + " " + markers.of(form.calls().tail()));
    }

    /** A model that would like to write arguments fills an empty object with white space, if it may. */
    private String jsonObject(Schema object) {
        return object.hasOnly("properties", "required", "additionalProperties")
                        && object.properties().isEmpty()
                        && object.otherProperties().cases().isEmpty()
                ? "\"{}\""
                : rules.json(object);
    }

    private String arguments(ToolDefinition tool) {
        KeyValueArgumentSyntax pairs = form.calls().pairs();
        Function<Schema, String> object = pairs == null
                ? this::jsonObject
                : new KeyValueArgumentGrammar(rules, markers, form.calls(), pairs)::arguments;
        boolean bySchema = tool.strict() || responseSchema != null || choice.mode() == ToolChoice.Mode.REQUIRED;
        return rules.rule(
                tool,
                () -> (bySchema ? tool.arguments() : anyArguments)
                        .stream().map(object).collect(Collectors.joining(" | ")));
    }
}
