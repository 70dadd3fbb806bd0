package shoal.engine.generate;

import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.grammar.Grammar;
import shoal.codec.text.grammar.GrammarMatcher;
import shoal.codec.wire.Sampling;
import shoal.core.draft.Proposal;
import shoal.engine.sampling.TokenHistory;

/** Answers a {@link DraftPolicy}'s questions for one generation: from its grammar where that leaves no choice, and else from a draft model. */
public final class DraftAnswers {
    private static final int MOST_FORCED_BYTES = 128;
    /** The model may still spell forced text with other tokens, so they are verified like any draft. */
    private static final double FORCED = 0.95;
    /** The last token of a forced text may reach on into what follows. */
    private static final double LAST_FORCED = 0.55;

    private final Tokenizer tokenizer;
    private @Nullable GrammarMatcher grammar;

    public DraftAnswers(Sampling sampling, Tokenizer tokenizer) {
        this.tokenizer = tokenizer;
        String gbnf = sampling.grammar();
        grammar = gbnf.isEmpty() ? null : new GrammarMatcher(Grammar.parse(gbnf, tokenizer), tokenizer);
    }

    /**
     * Returns consecutive tokens that may follow the history; perhaps none.
     *
     * @param sure how many tokens of the history are no drafts
     * @param model null to ask the grammar alone
     */
    public List<Proposal> after(TokenHistory history, int sure, @Nullable ModelDrafter model) {
        try {
            List<Proposal> forced = grammar == null ? List.of() : forced(grammar, history);
            if (model == null || !forced.isEmpty() && forced.getFirst().confidence() == FORCED) {
                return forced;
            }
            return model.next(history, sure, grammar) instanceof Proposal next ? List.of(next) : List.of();
        } catch (IllegalStateException tooAmbiguous) {
            grammar = null; // A wrong draft may lead where the real text never goes.
            return List.of();
        }
    }

    private List<Proposal> forced(GrammarMatcher matcher, TokenHistory history) {
        matcher.goTo(history.toArray(), history.promptSize());
        int named = matcher.forcedToken();
        if (named >= 0 && !tokenizer.endOfGeneration().contains(named)) {
            return List.of(new Proposal(named, Proposal.Source.GRAMMAR, FORCED));
        }
        int[] tokens = spell(history.get(history.size() - 1), matcher.forcedBytes(MOST_FORCED_BYTES));
        return Arrays.stream(tokens)
                .limit(Math.max(1, tokens.length - 1))
                .mapToObj(
                        token -> new Proposal(token, Proposal.Source.GRAMMAR, tokens.length > 1 ? FORCED : LAST_FORCED))
                .toList();
    }

    /** Encodes bytes in the middle of a text, where no tokenizer adds a space. A line feed stands in if they would merge with the token before. */
    private int[] spell(int before, byte[] bytes) {
        // The bytes may end within a character.
        String text = new String(bytes, StandardCharsets.UTF_8).split("\uFFFD", 2)[0];
        if (text.isEmpty()) {
            return new int[0];
        }
        for (String start : List.of(new String(tokenizer.bytes(before, false), StandardCharsets.UTF_8), "\n", "")) {
            int[] tokens = tokenizer.encode(start + text, false, false);
            int first = tokens.length;
            int left = text.getBytes(StandardCharsets.UTF_8).length;
            while (left > 0 && first > 0) {
                left -= tokenizer.bytes(tokens[--first], false).length;
            }
            if (left == 0) {
                return Arrays.copyOfRange(tokens, first, tokens.length);
            }
        }
        return new int[0];
    }
}
