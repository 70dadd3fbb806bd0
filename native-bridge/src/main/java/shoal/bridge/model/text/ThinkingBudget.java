package shoal.bridge.model.text;

import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/**
 * The most tokens that a reply may think, and how its family closes a thought. It travels as a comment before the request's grammar, so
 * it reaches each node that samples and each standby coordinator, and it depends on nothing but the tokens so far.
 *
 * @param isOpened whether the prompt has opened the thought
 * @param open the marker that opens a thought
 * @param close the marker that closes one
 * @param signs any of these texts ends a thought
 * @param closing the tokens of {@code close}
 * @param opening the tokens of {@code open}, as far as they tell it from the beginning of an answer
 */
public record ThinkingBudget(
        int tokens,
        boolean isOpened,
        String open,
        String close,
        List<String> signs,
        List<Integer> closing,
        List<Integer> opening) {
    /** The template variable that carries a request's budget. Seed-OSS's template has the same. */
    public static final String VARIABLE = "thinking_budget";

    private static final String COMMENT = "# shoal thinking ";
    private static final String FREE = " # no other grammar";
    private static final int MOST_MARKER = 512;

    public ThinkingBudget {
        Bounds.requireRange("the budget for thinking", tokens, 0, Integer.MAX_VALUE);
        Bounds.requireRange("the tokens that close a thought", closing.size(), 1, MOST_MARKER);
        Bounds.requireRange("the tokens that open a thought", opening.size(), 1, MOST_MARKER);
        Bounds.requireRange(
                "the markers of a thought",
                open.length() + close.length() + String.join(" ", signs).length(),
                1,
                4 * MOST_MARKER);
    }

    /** Negative if the variables set none. */
    public static int askedFor(Map<String, ? extends @Nullable Object> variables) {
        return variables.get(VARIABLE) instanceof Number tokens
                ? Math.clamp(tokens.longValue(), -1, Integer.MAX_VALUE)
                : -1;
    }

    /** @param grammar empty for none. A comment alone is no GBNF, so it then gets one that allows all */
    public String before(String grammar, Tokenizer tokenizer) {
        int end = tokenizer.endOfGeneration().stream()
                .min(Comparator.naturalOrder())
                .orElse(0);
        return COMMENT + JsonMapper.shared().writeValueAsString(this) + "\n"
                + (grammar.isEmpty() ? "root ::= !<[" + end + "]>*" + FREE : grammar);
    }

    /** Null if the grammar has none. @throws MalformedException if the comment cannot be read, or names other tokens than the vocabulary has */
    public static @Nullable ThinkingBudget in(String grammar, Tokenizer tokenizer) {
        if (!grammar.startsWith(COMMENT)) {
            return null;
        }
        try {
            ThinkingBudget budget = JsonMapper.shared()
                    .readValue(
                            grammar.lines().findFirst().orElseThrow().substring(COMMENT.length()),
                            ThinkingBudget.class);
            if (budget != null
                    && Stream.concat(budget.closing.stream(), budget.opening.stream())
                            .allMatch(id -> id != null && id >= 0 && id < tokenizer.size())) {
                return budget;
            }
            throw new MalformedException("the grammar's first comment names tokens that this model does not have");
        } catch (JacksonException unreadable) {
            throw new MalformedException("the grammar's first comment is no budget for thinking", unreadable);
        }
    }

    /** Undoes {@link #before}. */
    public static String without(String grammar) {
        return !grammar.startsWith(COMMENT)
                ? grammar
                : grammar.endsWith(FREE) ? "" : grammar.substring(grammar.indexOf('\n') + 1);
    }
}
