package shoal.codec.text.grammar;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/**
 * Writes a deterministic automaton as GBNF, one rule a state. It holds what GBNF has no operator for: look-ahead, several patterns at
 * once, and a pattern with lengths.
 */
final class PatternAutomaton {
    /** A grammar travels with each request. Beyond this many states, the longest strings are left out. */
    private static final int MAX_STATES = 2_000;

    /** A pattern is refused if strings this short would be left out. */
    private static final int MIN_COMPLETE_LENGTH = 40;

    /** @param length is counted only as far as the limits need it */
    private record State(RegexDerivatives.Term rest, int length) {}

    /** @param ending the GBNF with which the string may end here */
    private record Row(
            Map<State, CodePoints> next, @Nullable String ending) {}

    private final RegexDerivatives derivatives;
    private final int min;
    private final int max;
    private final Map<State, Row> rows = new LinkedHashMap<>();
    private final Map<RegexDerivatives.Term, Map<RegexDerivatives.Term, CodePoints>> transitions = new HashMap<>();

    private final CodePoints alphabet;
    private final Function<CodePoints, String> spelling;

    /**
     * @param max may be {@link Regex#UNBOUNDED}
     * @param spelling gives the GBNF for one character out of a part of the alphabet
     */
    PatternAutomaton(
            RegexDerivatives derivatives,
            int min,
            int max,
            CodePoints alphabet,
            Function<CodePoints, String> spelling) {
        this.alphabet = alphabet;
        this.spelling = spelling;
        this.derivatives = derivatives;
        this.min = min;
        this.max = max;
    }

    /** Adds the automaton's rules, and returns the name of the first. */
    String gbnf(RegexDerivatives.Term pattern, SchemaRules rules) {
        var start = new State(pattern, 0);
        boolean complete = explore(start);
        Map<State, String> names = new LinkedHashMap<>();
        live().forEach(state -> names.put(state, rules.reserve()));
        String first = names.get(start);
        if (first == null) {
            throw complete
                    ? new MalformedException("no text fits the JSON schema's 'pattern' or 'format' and its lengths")
                    : RegexDerivatives.tooComplex();
        }
        Map<CodePoints, String> classes = new HashMap<>();
        names.forEach((state, name) -> {
            Row row = Objects.requireNonNull(rows.get(state));
            List<String> options = new ArrayList<>();
            row.next.forEach((next, characters) -> {
                if (names.containsKey(next)) {
                    options.add(classes.computeIfAbsent(characters, set -> rules.add(spelling.apply(set))) + " "
                            + names.get(next));
                }
            });
            if (row.ending != null) {
                options.add(row.ending);
            }
            rules.define(name, String.join("|", options));
        });
        return first;
    }

    /** Searches breadth first, and returns whether all states were reached. */
    private boolean explore(State start) {
        Set<State> frontier = Set.of(start);
        for (int length = 0; !frontier.isEmpty(); length++) {
            if (rows.size() + frontier.size() > MAX_STATES) {
                if (length <= MIN_COMPLETE_LENGTH) {
                    throw RegexDerivatives.tooComplex();
                }
                return false;
            }
            Set<State> reached = new LinkedHashSet<>();
            for (State state : frontier) {
                Row row = row(state);
                rows.put(state, row);
                reached.addAll(row.next.keySet());
            }
            reached.removeIf(rows::containsKey);
            frontier = reached;
        }
        return true;
    }

    private Row row(State state) {
        boolean atStart = state.length == 0;
        boolean firstVisit = !atStart && !transitions.containsKey(state.rest);
        Map<RegexDerivatives.Term, CodePoints> steps = atStart
                ? derivatives.transitions(state.rest, true, alphabet)
                : transitions.computeIfAbsent(state.rest, rest -> derivatives.transitions(rest, false, alphabet));
        derivatives.charge(steps.size());
        boolean mayEnd = derivatives.mayEnd(state.rest, atStart);
        // One repetition holds a tail such as [a-z]* at any length. One for each visit would make the compiled grammar
        // quadratic.
        if (firstVisit && mayEnd && steps.size() == 1 && steps.get(state.rest) instanceof CodePoints repeated) {
            String counts = Math.max(0, min - state.length) + "," + (max == Regex.UNBOUNDED ? "" : max - state.length);
            return new Row(Map.of(), spelling.apply(repeated) + "{" + counts + "}");
        }
        Map<State, CodePoints> next = new LinkedHashMap<>();
        if (state.length != max) {
            int length = max == Regex.UNBOUNDED ? Math.min(state.length + 1, Math.max(min, 1)) : state.length + 1;
            steps.forEach((rest, characters) -> next.put(new State(rest, length), characters));
        }
        return new Row(next, mayEnd && state.length >= min ? "\"\"" : null);
    }

    /** Returns the states from which the string can end. In any other, generation would be stuck. */
    private Set<State> live() {
        Map<State, List<State>> before = new HashMap<>();
        var queue = new ArrayDeque<State>();
        rows.forEach((state, row) -> {
            row.next
                    .keySet()
                    .forEach(next ->
                            before.computeIfAbsent(next, _ -> new ArrayList<>()).add(state));
            if (row.ending != null) {
                queue.add(state);
            }
        });
        Set<State> live = new LinkedHashSet<>();
        while (!queue.isEmpty()) {
            State state = queue.remove();
            if (live.add(state)) {
                queue.addAll(before.getOrDefault(state, List.of()));
            }
        }
        return live;
    }
}
