package shoal.codec.text.reply;

import static shoal.codec.text.grammar.GrammarBuilder.literal;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.text.grammar.GrammarBuilder;

/** Writes markers as GBNF. Control tokens have no bytes for a grammar to match, so they are named by their ids. */
final class MarkerGrammar {
    private final GrammarBuilder rules;
    private final Map<String, String> special = new HashMap<>();
    private final Pattern pieces;

    MarkerGrammar(GrammarBuilder rules, Map<Integer, String> markerTokens) {
        this.rules = rules;
        markerTokens.forEach((id, text) -> special.put(text, "<[" + id + "]>"));
        special.put(Marker.ID, "[a-zA-Z0-9_-]{1,40}");
        special.put(Marker.INDEX, "[0-9]{1,4}");
        special.put(
                Marker.TYPE,
                rules.anyOf(Marker.TYPES.stream().map(GrammarBuilder::literal).toList()));
        pieces = Pattern.compile(special.keySet().stream()
                        .sorted(Comparator.comparingInt(String::length).reversed())
                        .map(Pattern::quote)
                        .collect(Collectors.joining("|"))
                + "|\\s*\\n\\s*|(?<=[:,]) ");
    }

    /** Optional white space, short enough that a model cannot get lost in it. */
    String gap() {
        return rules.rule("\"\\n\"{0,3} \" \"{0,12}");
    }

    String of(Marker marker) {
        return of(marker, "");
    }

    /** @param variable the GBNF of the name or key */
    String of(Marker marker, String variable) {
        return rules.anyOf(
                marker.spellings().stream().map(each -> of(each, variable)).toList());
    }

    /** The fixed parts get rules of their own, which all tools share. */
    String of(String spelling, String variable) {
        return Stream.of(spelling.split(Marker.NAME + "|" + Marker.KEY, -1))
                .map(this::fixed)
                .collect(Collectors.joining(" " + variable + " "));
    }

    private String fixed(String text) {
        List<String> parts = new ArrayList<>();
        String[] split = pieces.splitWithDelimiters(text, -1);
        for (int i = 0; i < split.length; i++) {
            parts.add(
                    i % 2 == 0
                            ? literal(split[i])
                            : special.getOrDefault(split[i], split[i].equals(" ") ? "\" \"?" : gap()));
        }
        return rules.rule(String.join(" ", parts));
    }
}
