package shoal.codec.text.grammar;

import java.util.List;

/** The syntax tree of a schema's pattern. */
sealed interface Regex {
    int UNBOUNDED = -1;

    record Characters(CodePoints allowed) implements Regex {}

    record Sequence(List<Regex> parts) implements Regex {}

    record Choice(List<Sequence> options) implements Regex {}

    /** @param max may be {@link #UNBOUNDED} */
    record Repeat(Regex repeated, int min, int max) implements Regex {}

    record LookAhead(Regex expected, boolean negated) implements Regex {}

    enum Anchor implements Regex {
        START,
        END
    }
}
