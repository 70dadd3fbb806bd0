package shoal.codec.text.grammar;

import static shoal.codec.text.grammar.SchemaValues.count;
import static shoal.codec.text.grammar.SchemaValues.times;

import java.math.BigInteger;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.StringJoiner;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Writes the GBNF of a string from a schema's patterns, format and lengths. */
final class StringGrammar {

    private static final String DATE =
            "(\\d{4}-((0[13578]|1[02])-(0[1-9]|[12]\\d|3[01])|(0[469]|11)-(0[1-9]|[12]\\d|30)"
                    + "|02-(0[1-9]|1\\d|2[0-8]))|(\\d\\d(0[48]|[2468][048]|[13579][26])|([02468][048]|[13579][26])00)-02-29)";
    private static final String TIME =
            "([01]\\d|2[0-3]):[0-5]\\d:[0-5]\\d(\\.\\d{1,9})?(Z|[-+]([01]\\d|2[0-3]):[0-5]\\d)";
    private static final String UUID = "[0-9a-fA-F]{8}(-[0-9a-fA-F]{4}){3}-[0-9a-fA-F]{12}";
    /** ISO 8601, as RFC 3339 has it in its appendix A. */
    private static final String DURATION = "P(\\d+W|(\\d+D|\\d+M(\\d+D)?|\\d+Y(\\d+M(\\d+D)?)?)(TIME)?|TIME)"
            .replace("TIME", "T(\\d+H(\\d+M(\\d+S)?)?|\\d+M(\\d+S)?|\\d+S)");

    /** The labels are few and short enough for the 253 characters of a whole name. Two hyphens would begin Punycode. */
    private static final String LABEL = "[a-zA-Z0-9]{1,24}(-[a-zA-Z0-9]{1,11}){0,2}";

    /** The signs that addresses have in practice. Four of these fit the 64 characters before the "@". */
    private static final String ATOM = "[a-zA-Z0-9'_%+-]{1,15}";

    private static final String OCTET = "(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)";
    private static final Map<String, String> FORMATS = Map.of(
            "date",
            DATE,
            "time",
            TIME,
            "date-time",
            DATE + "T" + TIME,
            "duration",
            DURATION,
            "uuid",
            UUID,
            "hostname",
            LABEL + "(\\." + LABEL + "){0,4}",
            "email",
            "(" + ATOM + "(\\.?" + ATOM + "){0,3})@(" + LABEL + "\\.){1,4}[a-zA-Z]{2,24}",
            "ipv4",
            OCTET + "(\\." + OCTET + "){3}",
            "ipv6",
            ipv6());

    /**
     * pydantic 2.12 begins a Decimal's pattern with this. Some of those lack their last anchor, and would allow "12
     * apples".
     */
    private static final String PYDANTIC_DECIMAL = "^(?!^[-+.]*$)";

    private record Constraints(
            List<String> patterns, BigInteger min, @Nullable BigInteger max, List<String> excluded) {}

    private final SchemaRules rules;
    private final RegexDerivatives derivatives = new RegexDerivatives();
    private final Map<Constraints, String> made = new HashMap<>();
    private final Map<String, RegexDerivatives.Term> searches = new HashMap<>();

    StringGrammar(SchemaRules rules) {
        this.rules = rules;
    }

    /** Eight groups, or up to seven around a "::". */
    private static String ipv6() {
        var forms = new StringJoiner("|", "(", ")").add("H(:H){7}");
        for (int before = 0; before <= 7; before++) {
            forms.add((before == 0 ? "" : "H(:H){" + (before - 1) + "}") + "::"
                    + (before == 7 ? "" : "(H(:H){0," + (6 - before) + "})?"));
        }
        return forms.toString().replace("H", "[0-9a-fA-F]{1,4}");
    }

    /** A pattern beside a format spells it out, as zod's do. Both together would need an automaton of too many states. */
    static boolean holdsFormat(Map<String, @Nullable Object> schema) {
        return schema.get("pattern") == null
                && schema.get("format") instanceof String name
                && FORMATS.containsKey(name);
    }

    /** Returns the name of a rule for the strings that the schema allows, except the excluded ones. */
    String gbnf(Map<String, @Nullable Object> schema, Set<String> excluded) {
        return made.computeIfAbsent(
                constraints(schema, excluded), wanted -> rules.add("\"\\\"\" (" + content(wanted) + ") \"\\\"\""));
    }

    boolean allows(Map<String, @Nullable Object> schema, String value) {
        Constraints wanted = constraints(schema, Set.of());
        var length = BigInteger.valueOf(value.codePointCount(0, value.length()));
        return length.compareTo(wanted.min) >= 0
                && (wanted.max == null || length.compareTo(wanted.max) <= 0)
                && derivatives.matches(term(wanted), value);
    }

    private static Constraints constraints(Map<String, @Nullable Object> schema, Set<String> excluded) {
        List<String> patterns = new ArrayList<>();
        if (schema.get("pattern") != null) {
            for (String pattern : SchemaMerger.Patterns.of(schema.get("pattern"))) {
                patterns.add(pattern.startsWith(PYDANTIC_DECIMAL) ? pattern + "$" : pattern);
            }
        } else if (holdsFormat(schema)) {
            patterns.add("^" + FORMATS.get(String.valueOf(schema.get("format"))) + "$");
        }
        BigInteger min = Objects.requireNonNullElse(count(schema, "minLength"), BigInteger.ZERO);
        return new Constraints(patterns, min, count(schema, "maxLength"), List.copyOf(excluded));
    }

    private String content(Constraints wanted) {
        String lengths = times(wanted.min, wanted.max);
        if (wanted.excluded.isEmpty() && wanted.patterns.isEmpty()) {
            return "char" + lengths;
        }
        if (wanted.excluded.isEmpty()
                && wanted.patterns.size() == 1
                && wanted.min.signum() == 0
                && wanted.max == null) {
            String direct = PatternGrammar.gbnf(RegexParser.parse(wanted.patterns.getFirst()));
            if (direct != null) {
                return direct;
            }
        }
        return automaton(wanted, PatternGrammar.WRITABLE, PatternGrammar::inJson);
    }

    /** Returns the GBNF of the same strings without quotes and escapes, or null if the schema allows every string. */
    @Nullable String unquoted(Map<String, @Nullable Object> schema, CodePoints alphabet) {
        Constraints wanted = constraints(schema, Set.of());
        String lengths = times(wanted.min, wanted.max);
        if (!wanted.patterns.isEmpty()) {
            return automaton(wanted, alphabet, PatternGrammar::characterClass);
        }
        return wanted.min.signum() == 0 && wanted.max == null
                ? null
                : PatternGrammar.characterClass(alphabet) + lengths;
    }

    private String automaton(Constraints wanted, CodePoints alphabet, Function<CodePoints, String> spelling) {
        int max = wanted.max == null
                ? Regex.UNBOUNDED
                : wanted.max.min(BigInteger.valueOf(GbnfParser.MAX_REPEAT)).intValue();
        return new PatternAutomaton(derivatives, wanted.min.intValue(), max, alphabet, spelling)
                .gbnf(term(wanted), rules);
    }

    private RegexDerivatives.Term term(Constraints wanted) {
        List<RegexDerivatives.Term> all = new ArrayList<>();
        wanted.patterns.forEach(pattern ->
                all.add(searches.computeIfAbsent(pattern, _ -> derivatives.search(RegexParser.parse(pattern)))));
        wanted.excluded.forEach(name -> all.add(derivatives.allBut(name)));
        return derivatives.and(all);
    }
}
