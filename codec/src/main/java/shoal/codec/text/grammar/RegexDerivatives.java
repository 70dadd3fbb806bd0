package shoal.codec.text.grammar;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.Supplier;
import shoal.codec.base.MalformedException;

/**
 * Computes what a pattern still demands after one more character (Brzozowski, "Derivatives of Regular Expressions",
 * 1964). Each term describes the whole rest of the string, so a look-ahead is an intersection. One instance bounds the
 * work of one schema.
 */
final class RegexDerivatives {
    private static final int MAX_STEPS = 3_000_000;
    private static final int MAX_TERMS = 100_000;
    private static final int MAX_DEPTH = 200;

    /** Stands for the end of the string where a character is expected. */
    private static final int END_OF_TEXT = -1;

    private enum Kind {
        CHARACTER,
        AT_START,
        AT_END,
        AND,
        OR,
        NOT,
        LOOP
    }

    private record Shape(Kind kind, CodePoints characters, List<Term> operands) {}

    /** A set of strings. Terms of equal shape are one object. */
    static final class Term {
        private final int id;
        private final Shape shape;

        private Term(int id, Shape shape) {
            this.id = id;
            this.shape = shape;
        }
    }

    private final Map<Shape, Term> terms = new HashMap<>();
    private final Set<Term> enteredLoops = new HashSet<>();
    private int made;
    private int steps;
    private final Term anything = term(Kind.AND, List.of());
    private final Term nothing = term(Kind.OR, List.of());

    /** Returns the strings in which the pattern matches somewhere. */
    Term search(Regex pattern) {
        Term here = followedBy(pattern, anything);
        boolean anchored = here.shape.kind == Kind.AT_START;
        return anchored ? here : loop(new Regex.Characters(CodePoints.ALL), here);
    }

    Term allBut(String excluded) {
        Term rest = term(Kind.AT_END, List.of(anything));
        for (int c : excluded.codePoints().boxed().toList().reversed()) {
            rest = followedBy(new Regex.Characters(CodePoints.of(c)), rest);
        }
        return not(rest);
    }

    Term and(List<Term> all) {
        return combined(Kind.AND, all, nothing);
    }

    boolean matches(Term term, String value) {
        Term rest = term;
        int[] characters = value.codePoints().toArray();
        for (int i = 0; i < characters.length; i++) {
            rest = after(rest, characters[i], i == 0, new HashSet<>(), 0);
        }
        return mayEnd(rest, value.isEmpty());
    }

    boolean mayEnd(Term term, boolean atStart) {
        return after(term, END_OF_TEXT, atStart, new HashSet<>(), 0) == anything;
    }

    /** Returns each derivative that may still match, with the characters of the alphabet that lead to it. */
    Map<Term, CodePoints> transitions(Term term, boolean atStart, CodePoints alphabet) {
        Map<Term, CodePoints> found = new LinkedHashMap<>();
        CodePoints left = alphabet;
        while (!left.ranges().isEmpty()) {
            int sample = left.ranges().getFirst().first();
            Set<CodePoints> tested = new HashSet<>();
            Term next = after(term, sample, atStart, tested, 0);
            CodePoints alike = left;
            for (CodePoints set : tested) {
                charge(alike.ranges().size() * set.ranges().size());
                alike = alike.and(set.contains(sample) ? set : set.complement());
            }
            if (next != nothing) {
                found.merge(next, alike, CodePoints::or);
            }
            charge(left.ranges().size() * alike.ranges().size());
            left = left.and(alike.complement());
        }
        return found;
    }

    private Term followedBy(Regex regex, Term rest) {
        charge(1);
        return switch (regex) {
            case Regex.Characters(CodePoints set) -> {
                charge(set.ranges().size());
                yield terms.computeIfAbsent(new Shape(Kind.CHARACTER, set, List.of(rest)), this::newTerm);
            }
            case Regex.Anchor anchor -> term(anchor == Regex.Anchor.START ? Kind.AT_START : Kind.AT_END, List.of(rest));
            case Regex.Choice choice ->
                or(choice.options().stream()
                        .map(option -> followedBy(option, rest))
                        .toList());
            case Regex.LookAhead(Regex expected, boolean negated) -> {
                Term ahead = followedBy(expected, anything);
                yield and(List.of(negated ? not(ahead) : ahead, rest));
            }
            case Regex.Sequence(List<Regex> parts) -> {
                Term all = rest;
                for (Regex part : parts.reversed()) {
                    all = followedBy(part, all);
                }
                yield all;
            }
            case Regex.Repeat(Regex repeated, int min, int max) -> {
                Term all = max == Regex.UNBOUNDED ? loop(repeated, rest) : rest;
                for (int i = min; i < max; i++) {
                    all = or(List.of(rest, followedBy(repeated, all)));
                }
                for (int i = 0; i < min; i++) {
                    all = followedBy(repeated, all);
                }
                yield all;
            }
        };
    }

    private Term loop(Regex repeated, Term rest) {
        Term loop = newTerm(new Shape(Kind.LOOP, CodePoints.ALL, new ArrayList<>()));
        loop.shape.operands.add(or(List.of(rest, followedBy(repeated, loop))));
        return loop;
    }

    /** @param tested receives the character sets on which the result depends */
    private Term after(Term term, int c, boolean atStart, Set<CodePoints> tested, int depth) {
        if (depth > MAX_DEPTH) {
            throw tooComplex();
        }
        Shape shape = term.shape;
        charge(shape.characters.ranges().size());
        Supplier<List<Term>> operands = () -> {
            List<Term> all = new ArrayList<>();
            for (Term operand : shape.operands) {
                all.add(after(operand, c, atStart, tested, depth + 1));
            }
            return all;
        };
        return switch (shape.kind) {
            case CHARACTER -> {
                tested.add(shape.characters);
                yield shape.characters.contains(c) ? shape.operands.getFirst() : nothing;
            }
            case AT_START -> atStart ? operands.get().getFirst() : nothing;
            case AT_END -> c == END_OF_TEXT ? operands.get().getFirst() : nothing;
            case AND -> and(operands.get());
            case OR -> or(operands.get());
            case NOT -> not(operands.get().getFirst());
            case LOOP -> {
                if (!enteredLoops.add(term)) {
                    yield nothing; // A turn that reads no character adds no match.
                }
                Term next = operands.get().getFirst();
                enteredLoops.remove(term);
                yield next;
            }
        };
    }

    private Term or(List<Term> any) {
        return combined(Kind.OR, any, anything);
    }

    private Term not(Term term) {
        if (term == anything || term == nothing) {
            return term == anything ? nothing : anything;
        }
        return term(Kind.NOT, List.of(term));
    }

    /** Flattens and sorts the operands, so that derivatives repeat and the automaton ends. */
    private Term combined(Kind kind, List<Term> operands, Term absorbing) {
        var flat = new TreeSet<Term>(Comparator.comparingInt(term -> term.id));
        for (Term operand : operands) {
            List<Term> parts = operand.shape.kind == kind ? operand.shape.operands : List.of(operand);
            charge(parts.size());
            flat.addAll(parts);
        }
        if (flat.contains(absorbing)) {
            return absorbing;
        }
        return flat.size() == 1 ? flat.first() : term(kind, List.copyOf(flat));
    }

    private Term term(Kind kind, List<Term> operands) {
        return terms.computeIfAbsent(new Shape(kind, CodePoints.ALL, operands), this::newTerm);
    }

    private Term newTerm(Shape shape) {
        if (made == MAX_TERMS) {
            throw tooComplex();
        }
        return new Term(made++, shape);
    }

    void charge(int more) {
        steps += more;
        if (steps > MAX_STEPS) {
            throw tooComplex();
        }
    }

    static MalformedException tooComplex() {
        return new MalformedException(
                "the JSON schema's 'pattern' is too complex for a grammar; simplify it, or leave out its lengths");
    }
}
