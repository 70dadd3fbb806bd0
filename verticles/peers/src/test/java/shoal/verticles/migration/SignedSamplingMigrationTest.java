package shoal.verticles.migration;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.ThinkingBudget;

class SignedSamplingMigrationTest {

    /** As Shoal 0.7 has signed it. */
    private static final String COMMENT = """
            # shoal thinking {"tokens":8,"isOpened":true,"open":"<think>","close":"</think>","signs":["</think>"],"closing":[5],"opening":[4]}
            """;

    private static final ThinkingBudget BUDGET =
            new ThinkingBudget(8, true, "<think>", "</think>", List.of("</think>"), List.of(5), List.of(4));

    @Test
    void aBudgetInACommentBecomesItsField() {
        assertEquals(
                Sampling.GREEDY.withThinking(BUDGET),
                SignedSamplingMigration.read(
                        Sampling.GREEDY.withGrammar(COMMENT + "root ::= !<[2]>* # no other grammar")));
        Sampling yes = Sampling.GREEDY.withGrammar("root ::= \"yes\"");
        assertEquals(yes.withThinking(BUDGET), SignedSamplingMigration.read(yes.withGrammar(COMMENT + yes.grammar())));
        assertEquals(yes, SignedSamplingMigration.read(yes));
    }
}
